//! PostgreSQL under pgbench, while the leader, the agent or the driver is killed at each call of the driver.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use rustix::process::{Signal, kill_process_group};
use twinrail_lab::array::{Array, MANAGED, managed_san_line};
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::postgresql::{self, ADDRESS, CREATE_DATABASE, Connection, PROGRAMS};
use twinrail_lab::scenario::{eventually, network_lines, wait_until};
use twinrail_lab::{Cli, Lab, Layout, shell, storage};

use super::gate::Gate;
use super::{has_what_is_listed, items, snapshots};
use crate::harness::in_lab;
use crate::recovery::WITHIN;

/// The number of commits, and whether each is whole.
const TALLY: &str = "select count(*) || ' ' || (coalesce(sum(delta), 0) = (select sum(abalance) from pgbench_accounts)) \
                     from pgbench_history";

#[derive(Clone, Copy, Debug)]
enum Victim {
    Leader,
    Agent,
    Driver,
}

struct Trial<'a> {
    lab: &'a mut Lab,
    gate: Gate,
    cli: Cli,
}

#[test]
#[ignore = "takes several minutes: `make test-long` runs it"]
fn every_snapshot_has_every_earlier_commit() -> Result<()> {
    let layout = Layout { san: true, applications: true, control_groups: true, ..Layout::with_servers(2).calm() };
    in_lab(layout, |lab| {
        postgresql::define_application(lab)?;
        let cli = lab.start_cluster()?;
        let array = Array::start(lab, None)?;
        let mut trial = Trial { gate: Gate::define(lab, &array)?, lab, cli };
        trial.deploy()?;
        // A restore ends pgbench's connections.
        let load = format!(
            "while :; do {PROGRAMS}/pgbench -n -c 4 -T 3600 -h {ADDRESS} -U postgres postgres; sleep 0.2; done"
        );
        let load = trial.lab.spawn(LAN_HOST_NAME, "pgbench", Path::new("sh"), &["-c", &load])?;
        trial.measure_pauses()?;
        for (round, victim) in [Victim::Leader, Victim::Agent, Victim::Driver].into_iter().enumerate() {
            trial.survive(victim, round).with_context(|| format!("with the {victim:?} killed"))?;
            has_what_is_listed(&trial.cli, &array)?;
        }
        drop(load);
        trial.cli.run("profile undeploy db --timeout 60s").map(drop)
    })
}

impl Trial<'_> {
    fn deploy(&self) -> Result<()> {
        self.cli.run_all(network_lines())?;
        self.cli.run_all([
            storage::POOL_LINE,
            &managed_san_line("tgt"),
            &format!(
                "profile create db --vnic net0,lan=prod,address={ADDRESS}/24 --vhba hba0,san={MANAGED} \
                 --mount data,size=300MiB,format=xfs --service postgresql"
            ),
            "profile stop db",
            "profile deploy db --server s1",
        ])?;
        let directory = format!("{}/s1/mnt/db/data", self.lab.run_dir().display());
        shell::run(&mut self.lab.command("s1", Path::new("sh"), &["-euc", CREATE_DATABASE, PROGRAMS, &directory])?)?;
        self.lab.script("s1", &format!("echo 'max_wal_size = 32MB' >> {directory}/main/postgresql.conf"))?;
        self.cli.run("profile start db")?;
        self.lab.script(LAN_HOST_NAME, &format!("{PROGRAMS}/pgbench -i -q -h {ADDRESS} -U postgres postgres")).map(drop)
    }

    fn measure_pauses(&self) -> Result<()> {
        for _ in 0..10 {
            self.commits()?;
            self.cli.run("snapshot create db timed")?;
            let pause = items(&self.cli.json("snapshot list db")?).next().context("no snapshot")?["pause"].clone();
            println!("writes paused for {pause}, of which the driver took {} ms", self.gate.last_snapshot_ms()?);
            self.cli.run("snapshot delete db timed")?;
        }
        Ok(())
    }

    fn survive(&mut self, victim: Victim, round: usize) -> Result<()> {
        let started = self.query("select pg_postmaster_start_time()")?;
        for (step, place) in ["before-grow", "after-grow"].into_iter().enumerate() {
            let size = 320 + 40 * round + 20 * step;
            self.interrupt(&format!("profile update db --mount data,size={size}MiB"), place, victim)?;
        }
        for place in ["before-snapshot", "after-snapshot"] {
            let earlier = self.commits()?;
            self.interrupt(&format!("snapshot create db {place}"), place, victim)?;
            self.has_commits(place, earlier, victim)?;
        }
        ensure!(self.query("select pg_postmaster_start_time()")? == started, "PostgreSQL has restarted");

        for place in ["after-clone", "after-map", "before-unmap"] {
            let earlier = self.commits()?;
            self.interrupt("snapshot restore db after-snapshot", place, victim)?;
            let replaced = snapshots(&self.cli, "db")?.pop().context("the replaced data was not kept")?;
            self.cli.run(&format!("profile clone db test --snapshot {replaced} --vlan 99"))?;
            self.check_clone(earlier)?;
            self.cli.run(&format!("snapshot delete db {replaced}"))?;
        }
        self.interrupt("snapshot delete db before-snapshot", "before-delete", victim)?;
        self.interrupt("snapshot delete db after-snapshot", "after-delete", victim)?;
        let create = format!("profile create new-{round} --vhba hba0,san={MANAGED} --mount data,size=16MiB");
        self.interrupt(&create, "after-create", victim)?;
        self.commits().map(drop)
    }

    /// Runs a command, and kills the victim while the driver waits at `place`. The command must still succeed.
    fn interrupt(&mut self, line: &str, place: &str, victim: Victim) -> Result<()> {
        let leader = self.cli.leader()?;
        let cli = self.lab.cli(&self.lab.layout.another_director(&leader)?)?;
        self.gate.close(place)?;
        std::thread::scope(|scope| {
            let command = scope.spawn(|| cli.run(&format!("{line} --timeout 3m")));
            let driver = self.gate.wait_for_call()?;
            let machine = match victim {
                Victim::Leader => Some(leader.as_str()),
                Victim::Agent => Some("s1"),
                Victim::Driver => None,
            };
            match machine {
                Some(machine) => self.lab.kill(machine)?,
                None => kill_process_group(driver, Signal::KILL)?,
            }
            self.gate.open(place)?;
            machine.map(|machine| self.lab.start(machine)).transpose()?;
            command.join().expect("it does not panic")
        })
        .with_context(|| format!("at {place}"))?;
        self.lab.wait_for_directors().map(drop)
    }

    fn has_commits(&mut self, snapshot: &str, earlier: u64, victim: Victim) -> Result<()> {
        self.interrupt(&format!("profile clone db test --snapshot {snapshot} --vlan 99"), "before-clone", victim)?;
        self.check_clone(earlier)
    }

    /// Starts an unchanged PostgreSQL on the clone `test`, and then deletes the clone.
    fn check_clone(&self, earlier: u64) -> Result<()> {
        self.cli.run("profile deploy test --server s2 --timeout 2m")?;
        let (program, directory) = (self.cli.program().display(), self.lab.run_dir().display());
        let psql = format!("{PROGRAMS}/psql -h {ADDRESS} -U postgres -Atc \"{TALLY}\"");
        let tally =
            self.lab.script("s2", &format!("{program} profile exec test --config {directory}/s2.toml -- {psql}"))?;
        let commits = whole_commits(&tally)?;
        ensure!(commits >= earlier, "the snapshot has {commits} of {earlier} earlier commits");
        self.cli.run_all(["profile undeploy test --timeout 2m", "profile delete test"])?;
        let listed = self.cli.json("volume list")?;
        let unused = items(&listed).filter(|volume| volume["state"] == "VOLUME_STATE_UNUSED");
        self.cli.run_all(unused.filter_map(|volume| Some(format!("volume delete {} --yes", volume["name"].as_str()?))))
    }

    /// Waits until pgbench has made progress.
    fn commits(&self) -> Result<u64> {
        let first = whole_commits(&self.query(TALLY)?)?;
        let mut commits = first;
        wait_until(WITHIN, "commits", || {
            commits = whole_commits(&self.query(TALLY)?)?;
            Ok(commits > first + 20)
        })?;
        Ok(commits)
    }

    fn query(&self, statement: &str) -> Result<String> {
        let host = self.lab.namespace(LAN_HOST_NAME)?;
        eventually(WITHIN, "an answer of PostgreSQL", || {
            Ok(host.run(|| Connection::open(ADDRESS)?.query(statement)).ok().and_then(|mut rows| rows.pop()))
        })
    }
}

fn whole_commits(tally: &str) -> Result<u64> {
    Ok(tally.trim().strip_suffix(" true").with_context(|| format!("the balances do not add up: {tally}"))?.parse()?)
}
