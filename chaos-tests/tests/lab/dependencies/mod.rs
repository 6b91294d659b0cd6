//! Applications that depend on each other recover without an operator, with and without `--after`.
//!
//! ```text
//!   db-1: PostgreSQL on s1 ◀── web: pgbench on s2 ◀── report: pgbench on s4          s3: the only spare
//! ```

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::postgresql::{self, ADDRESS, Connection, PROGRAMS};
use twinrail_lab::storage::PROFILE as DB;
use twinrail_lab::{Lab, Layout, preload};

use crate::harness::in_lab;

/// Counted from the time at which the database could work.
const WORKS_WITHIN: Duration = Duration::from_secs(90);
/// Long enough for `web` to use up its restarts while the spare is still free.
const SERVER_LOST_AFTER: Duration = Duration::from_secs(30);
/// Long enough for `web` to use up its restarts, and longer than the database's `timeout_s`.
const CRASH_RECOVERY: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(500);

const ADDRESS_POOL: &str = "pool create ips --ip-range 10.70.0.20-10.70.0.29/24";
const VISIT: &str = "INSERT INTO visits VALUES (current_setting('application_name'), now());\n";
/// Divides by zero unless `web` is connected.
const NEEDS_WEB: &str = "SELECT 1 / count(*) FROM pg_stat_activity WHERE application_name = 'web';\n";

#[test]
#[ignore = "needs PostgreSQL, and takes four minutes: `make test-long` runs it"]
fn a_client_recovers_with_its_database_without_a_declared_dependency() -> Result<()> {
    with_database_and_web(|lab| {
        lose_database_server(lab)?;
        restart_both_servers(lab)?;
        ensure!(starts(lab, "web")? > 3, "no start of web has failed, so the limits were not tested");
        Ok(())
    })
}

#[test]
#[ignore = "needs PostgreSQL, and takes five minutes: `make test-long` runs it"]
fn with_after_no_start_fails_and_no_client_moves() -> Result<()> {
    with_database_and_web(|lab| {
        lab.any_cli()?.run(&format!("profile update web --after {DB} --wait"))?;
        lose_database_server(lab)?;
        restart_both_servers(lab)?;
        ensure!(show(lab, "web")?["lastMove"].is_null(), "web has moved");

        deploy_client(lab, "report", "s4", &format!("{NEEDS_WEB}{VISIT}"))?;
        lab.any_cli()?.run("profile update report --after web --wait")?;
        cut_power_of_cluster(lab)
    })
}

/// The database gets the spare, although `web` fails first. The old server then returns as the spare.
fn lose_database_server(lab: &mut Lab) -> Result<()> {
    let could_work = Instant::now() + SERVER_LOST_AFTER;
    lab.power_cut("s1")?;
    wait_until_working(lab, &[DB, "web"], could_work).context("after the loss of the database's server")?;
    ensure!(postgresql::server(&lab.any_cli()?)? == "s3", "the database is not on the spare");
    lab.power_on("s1")?;
    let is_covered = |cluster: &Value| cluster["spareCoverage"]["serverLossesCovered"] == 1;
    lab.any_cli()?.wait_until("cluster show", SERVER_LOST_AFTER, is_covered).map(drop)
}

fn restart_both_servers(lab: &mut Lab) -> Result<()> {
    let last_move = show(lab, DB)?["lastMove"].take();
    let could_work = restart_with_slow_recovery(lab, &["s2", "s3"])?;
    wait_until_working(lab, &[DB, "web"], could_work).context("after the restart of both servers")?;
    ensure!(show(lab, DB)?["lastMove"] == last_move, "the database has moved");
    Ok(())
}

/// The servers return in the reverse order of the chain, and before the directors.
fn cut_power_of_cluster(lab: &mut Lab) -> Result<()> {
    let chain = [DB, "web", "report"];
    let placements = |lab: &Lab| -> Result<Vec<_>> {
        let placement = |mut profile: Value| (profile["binding"]["server"].take(), profile["lastMove"].take());
        chain.iter().map(|name| show(lab, name).map(placement)).collect()
    };
    let placed = placements(lab)?;
    let web_starts = starts(lab, "web")?;
    let report_starts = starts(lab, "report")?;

    let could_work = restart_with_slow_recovery(lab, &["s4", "s2", "s3", "s1", "d1", "d2", "d3"])?;
    wait_until_working(lab, &chain, could_work).context("after the power cut of the cluster")?;

    ensure!(placements(lab)? == placed, "a profile has moved: {placed:?} became {:?}", placements(lab)?);
    ensure!(starts(lab, "web")? == web_starts + 1, "a start of web has failed");
    ensure!(starts(lab, "report")? == report_starts + 1, "a start of report has failed");
    for name in chain {
        ensure!(show(lab, name)?["application"]["restarts"].is_null(), "{name} has used a restart");
    }
    Ok(())
}

/// Cuts the power of these machines, and restores it in this order. Returns the earliest end of the crash recovery.
fn restart_with_slow_recovery(lab: &mut Lab, machines: &[&str]) -> Result<Instant> {
    let library = preload::compile(lab.run_dir(), "slow_syncfs", include_str!("slow_syncfs.c"))?;
    let server = postgresql::server(&lab.any_cli()?)?;
    lab.launch(&server)?.variables = vec![
        ("LD_PRELOAD".to_owned(), library.into()),
        ("SLOW_SYNCFS_SECONDS".to_owned(), CRASH_RECOVERY.as_secs().to_string().into()),
    ];
    // Killing a machine's processes takes time, in which the other machines must not react.
    machines.iter().try_for_each(|machine| lab.cut_off(machine).map(drop))?;
    machines.iter().try_for_each(|machine| lab.power_cut(machine).map(drop))?;
    let could_work = Instant::now() + CRASH_RECOVERY;
    machines.iter().try_for_each(|machine| lab.power_on(machine))?;
    Ok(could_work)
}

/// Fails too if the profiles work before `could_work`, because the fault then did not have its effect.
fn wait_until_working(lab: &Lab, profiles: &[&str], could_work: Instant) -> Result<()> {
    while let Err(error) = profiles.iter().try_for_each(|profile| check_working(lab, profile)) {
        ensure!(Instant::now() < could_work + WORKS_WITHIN, "no recovery within {WORKS_WITHIN:?}: {error:#}");
        std::thread::sleep(POLL);
    }
    let delay = Instant::now().checked_duration_since(could_work).context("the outage was too short")?;
    ensure!(delay <= WORKS_WITHIN, "the recovery took {delay:?}");
    println!("{} worked {delay:.1?} after the database could", profiles.join(", "));
    Ok(())
}

/// A profile works if Twinrail reports it as running, and the database has a recent row from it.
fn check_working(lab: &Lab, profile: &str) -> Result<()> {
    let application = show(lab, profile)?["application"].take();
    ensure!(application["state"] == "APPLICATION_STATE_RUNNING", "{profile} is not running: {application}");
    let recent = format!("SELECT 1 FROM visits WHERE profile = '{profile}' AND time > now() - interval '2 s'");
    let statement = if profile == DB { "SELECT 1" } else { &recent };
    ensure!(!query(lab, statement)?.is_empty(), "{profile} commits no rows");
    Ok(())
}

fn with_database_and_web(test: impl FnOnce(&mut Lab) -> Result<()>) -> Result<()> {
    let layout = Layout { san: true, applications: true, control_groups: true, ..Layout::with_servers(4).calm() };
    in_lab(layout, |lab| {
        define_pgbench(lab)?;
        let _array = postgresql::deploy(lab)?;
        let lost_after = format!("cluster update --server-lost-after {}s", SERVER_LOST_AFTER.as_secs());
        lab.any_cli()?.run_all([&lost_after, "server update s2 --spare false", ADDRESS_POOL])?;
        query(lab, "CREATE TABLE visits (profile text, time timestamptz)")?;
        deploy_client(lab, "web", "s2", VISIT)?;
        test(lab)?;
        // Processes with a mounted disk cannot end once the array is gone.
        lab.any_cli()?.run(&format!("profile undeploy {DB} --timeout 60s")).map(drop)
    })
}

/// `min_uptime_s` exceeds pgbench's connection timeout, so that a start without the database counts as failed.
fn define_pgbench(lab: &mut Lab) -> Result<()> {
    let script = lab.run_dir().join("pgbench.sh").display().to_string();
    let text = include_str!("pgbench.sh").replace("PROGRAMS", PROGRAMS).replace("DATABASE", &ADDRESS.to_string());
    fs::write(&script, text)?;
    fs::set_permissions(&script, PermissionsExt::from_mode(0o755))?;
    let application = toml::toml! {
        name = "pgbench"
        script = script
        min_uptime_s = 5
    };
    postgresql::add_application(lab, application)
}

fn deploy_client(lab: &Lab, profile: &str, server: &str, statements: &str) -> Result<()> {
    fs::write(lab.run_dir().join(format!("{profile}.sql")), statements)?;
    lab.any_cli()?.run_all([
        format!("profile create {profile} --vnic {profile}0,lan=prod,mac-pool=macs,ip-pool=ips --service pgbench"),
        format!("profile update {profile} --on-failure move --on-server-loss spare"),
        format!("profile deploy {profile} --server {server} --timeout 2m"),
    ])?;
    check_working(lab, profile)
}

/// The number of starts of a client on all servers, including those that failed.
fn starts(lab: &Lab, profile: &str) -> Result<usize> {
    Ok(fs::read_to_string(lab.run_dir().join(format!("{profile}.starts")))?.lines().count())
}

fn show(lab: &Lab, profile: &str) -> Result<Value> {
    lab.any_cli()?.poll(&format!("profile show {profile}"))
}

fn query(lab: &Lab, statement: &str) -> Result<Vec<String>> {
    lab.namespace(LAN_HOST_NAME)?.run(|| Connection::open(ADDRESS)?.query(statement))
}
