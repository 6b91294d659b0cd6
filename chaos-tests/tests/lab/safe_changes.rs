//! A change lists what it would stop or lose, and takes no disk or running profile away unless that is safe or forced.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::peer::nbd;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{SAN, VHBA};
use twinrail_lab::{Cli, Lab, Layout, Process, shell};

use crate::harness::{with_cards, with_disk};
use crate::steps::{lose_store, says};

const PATIENCE: Duration = Duration::from_secs(20);
const PENDING: &str = "exit status: 3";

/// The file system on LUN 1, mounted in the mount namespace of a process on the server.
///
/// Only child processes open its files. A process that another test starts has a copy of this program's descriptors until
/// it calls `exec`, and would keep the mount busy.
struct Mount {
    owner: Process,
    path: PathBuf,
}

impl Mount {
    fn new(lab: &Lab, server: &str, format: bool) -> Result<Self> {
        let device = lab.any_cli()?.wait_for_device_node(1, PATIENCE)?.display().to_string();
        if format {
            shell::run(Command::new("mkfs.ext4").args(["-q", "-F", &device]))?;
        }
        let path = lab.run_dir().join(format!("mount-{server}"));
        std::fs::create_dir_all(&path)?;
        let script = format!("mount {device} {} && exec sleep 600", path.display());
        let mount = Self { owner: lab.spawn(server, "mount", Path::new("sh"), &["-c", &script])?, path };
        wait_until(PATIENCE, "the mount", || Ok(mount.file("lost+found").exists()))?;
        Ok(mount)
    }

    fn file(&self, name: &str) -> PathBuf {
        format!("/proc/{}/root{}/{name}", self.owner.pid(), self.path.display()).into()
    }

    /// Writes and closes a file, and leaves its data in the page cache.
    fn write(&self, name: &str) -> Result<()> {
        shell::run(Command::new("cp").arg(self.original(name)?).arg(self.file(name))).map(drop)
    }

    fn check(&self, name: &str) -> Result<()> {
        let compared = shell::run(Command::new("cmp").arg(self.original(name)?).arg(self.file(name)));
        compared.map(drop).with_context(|| format!("the file {name} was lost"))
    }

    /// Creates the file's content outside the mount.
    fn original(&self, name: &str) -> Result<PathBuf> {
        let path = self.path.with_extension("original");
        std::fs::write(&path, content(name))?;
        Ok(path)
    }

    fn unmount(self) -> Result<()> {
        let owner = self.owner.pid().to_string();
        shell::run(Command::new("nsenter").args(["--mount", "--target", &owner, "umount"]).arg(&self.path)).map(drop)
    }
}

fn content(name: &str) -> Vec<u8> {
    name.bytes().cycle().take(3_000_000).collect()
}

fn with_device_nodes() -> Result<Layout> {
    Ok(Layout { server_extra: "[vhba]\ndevice_nodes = true".parse()?, ..Layout::with_servers(2).short_timeouts() })
}

fn arrives(cli: &Cli, profile: &str, server: &str) -> Result<()> {
    let is_there = |it: &Value| {
        it["binding"]["server"] == format!("servers/{server}") && it["binding"]["state"] == "BINDING_STATE_ACTIVE"
    };
    cli.wait_until(&format!("profile show {profile}"), PATIENCE, is_there).map(drop)
}

/// The reason codes in a command's plan, without their prefix. Those that block end in `!`.
fn plan(cli: &Cli, line: &str) -> Result<Vec<String>> {
    let answer = cli.json(&format!("{line} --dry-run"))?;
    let code = |it: &Value| {
        let reason = it["reason"].as_str().unwrap_or_default().trim_start_matches("REASON_");
        format!("{reason}{}", if it["blocking"] == true { "!" } else { "" })
    };
    Ok(answer["outcome"]["disruptions"].as_array().into_iter().flatten().map(code).collect())
}

fn check_plan(cli: &Cli, line: &str, expected: &[&str]) -> Result<()> {
    let found = plan(cli, line)?;
    ensure!(found == expected, "`{line}` lists {found:?} instead of {expected:?}");
    Ok(())
}

#[test]
fn a_move_waits_for_the_unmount_and_a_forced_move_flushes() -> Result<()> {
    with_disk(with_device_nodes()?, |storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        let mount = Mount::new(lab, "s1", true)?;
        mount.write("first")?;
        let said = cli.must_fail("profile move db-1 --server s2 --timeout 5s", PENDING)?;
        let named = format!("LUN 1 is mounted on {}", mount.path.display());
        ensure!(said.contains(&named) && said.contains("twinrail profile cancel db-1"), "{said}");
        ensure!(cli.run("profile show db-1")?.contains(&named), "the profile does not say what it waits for");
        cli.run("profile cancel db-1")?;
        arrives(&cli, "db-1", "s1")?;
        check_plan(&cli, "profile move db-1 --server s2", &["DISK_MOUNTED!"])?;

        // The disk stays in use while no agent runs, and the request survives its leader.
        lab.kill("s1")?;
        cli.must_fail("profile move db-1 --server s2 --timeout 5s", "the disks are still connected")?;
        lab.start("s1")?;
        let leader = cli.leader()?;
        cli.run(&format!("director transfer-leadership {}", lab.layout.another_director(&leader)?))?;
        mount.write("second")?;
        mount.unmount()?;
        arrives(&cli, "db-1", "s2")?;

        let mount = Mount::new(lab, "s2", false)?;
        ["first", "second"].iter().try_for_each(|it| mount.check(it))?;
        mount.write("third")?;
        let warning = cli.remarks("profile move db-1 --server s1 --force")?;
        ensure!(warning.contains("warning: db-1/hba0 on server s2: LUN 1 is mounted"), "{warning}");
        drop(mount);
        Mount::new(lab, "s1", false)?.check("third")
    })
}

#[test]
fn no_other_change_takes_a_disk_that_is_in_use() -> Result<()> {
    let layout = Layout { server_extra: with_device_nodes()?.server_extra, ..Layout::one_director(1).short_timeouts() };
    with_disk(layout, |storage| {
        let (cli, lab) = (storage.cli()?, &storage.lab);
        let mount = Mount::new(lab, "s1", true)?;
        mount.write("file")?;
        let other_target = storage.array.uri("other");
        for line in [
            format!("vhba delete {VHBA}"),
            format!("vhba update {VHBA} --luns 2"),
            format!("san update {SAN} --port {other_target}"),
            "server update s1 --forget-machine".to_owned(),
        ] {
            cli.must_fail(&line, "LUN 1 is mounted on")?;
        }
        let file = lab.run_dir().join("cluster.toml");
        std::fs::write(&file, cli.run("export")?.replace(&storage.array.uri(SAN), &other_target))?;
        cli.must_fail(&format!("apply -f {}", file.display()), "LUN 1 is mounted on")?;
        check_plan(&cli, "profile undeploy db-1", &["ADAPTER_REMOVED", "DISK_MOUNTED!"])?;
        cli.run(&format!("vhba update {VHBA} --luns 1,2"))?;

        cli.run(&format!("vhba delete {VHBA} --force"))?;
        drop(mount);
        cli.run(&format!("vhba create {VHBA} --san {SAN} --wwn-pool wwns --wait"))?;
        let mount = Mount::new(lab, "s1", false)?;
        mount.check("file")?;
        mount.unmount()?;

        let arguments =
            ["-oL", "qemu-io", "-f", "raw", "-c", "length", "-c", "sleep 600000", &nbd(&lab.export(&cli, 1)?)];
        let client = lab.spawn("s1", "client", Path::new("stdbuf"), &arguments)?;
        says(lab, "client", "16 MiB")?;
        let said = cli.remarks("profile undeploy db-1 --no-wait")?;
        ensure!(said.contains("is pending") && said.contains("1 NBD client"), "{said}");
        drop(client);
        cli.wait_until("profile show db-1", PATIENCE, |it| it["binding"].is_null()).map(drop)
    })
}

#[test]
fn a_profile_keeps_running_until_its_target_can_take_it() -> Result<()> {
    with_cards(Layout::with_servers(2), &["s1"], |lab, cards| {
        let cli = lab.any_cli()?;
        let still_runs = |lab: &Lab| lab.check_mac("s1", &cards[0].vnic);
        lab.power_cut("s2")?;
        let said = cli.must_fail("profile move web-1 --server s2 --timeout 5s", PENDING)?;
        still_runs(lab)?;
        ensure!(said.contains("server s2, is offline"), "{said}");
        cli.must_fail("server delete s2", "profiles/web-1")?;
        cli.run("vnic update web-1/eth1 --mtu 1400 --wait")?;

        lab.namespace("s2")?.script("ip link add eth0 type bridge")?;
        lab.power_on("s2")?;
        let is_taken = |it: &Value| it["binding"]["blockers"][0]["reason"] == "REASON_DEVICE_NAME_TAKEN";
        cli.wait_until("profile show web-1", PATIENCE, is_taken)?;
        still_runs(lab)?;
        lab.namespace("s2")?.script("ip link delete eth0")?;
        arrives(&cli, "web-1", "s2")?;
        lab.wait_for_device("s2", "eth0")
    })
}

#[test]
fn a_plan_lists_what_a_change_would_stop() -> Result<()> {
    with_cards(Layout::with_servers(2), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        let typo = cli.run("lan update prod --port lna0 --dry-run")?;
        ensure!(typo.contains("its port lna0 does not exist") && typo.contains("web-1/eth0 on server s1"), "{typo}");
        let (unusable, removed) = ("LAN_PORT_UNUSABLE", ["ADAPTER_REMOVED"; 2]);
        check_plan(&cli, "lan update prod --port lna0", &[unusable, unusable, unusable, "NO_HOME", "NO_HOME"])?;
        check_plan(&cli, "lan update prod --uplink d2=lna0", &[unusable])?;
        check_plan(&cli, "lan update prod --port railA", &["LAN_PORT_CHANGED"; 2])?;
        check_plan(&cli, "server update s1 --forget-machine", &removed)?;
        check_plan(&cli, "profile undeploy web-1", &removed)?;
        check_plan(&cli, "vnic update web-1/eth0 --vlan 7", &["VNIC_CHANGED"])?;
        check_plan(&cli, "director update d2 --rail-a 10.71.1.9", &["ADDRESS_CHANGED"])?;
        for harmless in
            ["server update s2 --forget-machine", "profile move web-1 --server s2", "lan update prod --port lan0"]
        {
            check_plan(&cli, harmless, &[])?;
        }
        let warning = cli.remarks("vnic delete web-1/eth1")?;
        ensure!(warning.starts_with("warning: web-1/eth1 on server s1: "), "{warning}");
        Ok(())
    })
}

#[test]
fn a_restore_leaves_a_profile_on_the_server_that_runs_it() -> Result<()> {
    with_disk(with_device_nodes()?, |storage| {
        let (cli, lab) = (storage.lab.cli("d1")?, &mut storage.lab);
        let (backup, config) = (lab.run_dir().join("backup"), lab.run_dir().join("d1.toml"));
        let files = format!("{} --config {}", backup.display(), config.display());
        cli.run(&format!("cluster backup {files}"))?;
        cli.run("profile move db-1 --server s2")?;
        let mount = Mount::new(lab, "s2", true)?;
        mount.write("before")?;

        let directors = lab.layout.director_names();
        directors.iter().try_for_each(|name| lose_store(lab, name))?;
        cli.run(&format!("cluster restore {files} --yes"))?;
        // The former server reports first, and the present one has only its files to go by.
        lab.kill("s2")?;
        let starts = |lab: &Lab| Ok::<_, anyhow::Error>(lab.log("s1")?.matches("vHBA started").count());
        let before = starts(lab)?;
        directors.iter().try_for_each(|name| lab.start(name))?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| directors.iter().all(|name| cluster.is_alive(name)))?;
        lab.start("s2")?;
        cli.wait_for_vhba(VHBA, PATIENCE, |it| it.path.as_ref().is_some_and(|it| !it.director.is_empty()))?;
        arrives(&cli, "db-1", "s2")?;
        ensure!(starts(lab)? == before, "s1 got the disk meanwhile");
        ensure!(cli.run("cluster audit")?.contains("keep profiles/db-1 on s2"), "the audit trail does not say it");
        mount.write("after")?;
        mount.unmount()?;
        let mount = Mount::new(lab, "s2", false)?;
        ["before", "after"].iter().try_for_each(|it| mount.check(it))
    })
}
