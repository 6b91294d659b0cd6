//! Mounts lose no data: not to a second writer, a read-only mount, an unmounted path or a shutdown.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use twinrail_lab::array::Array;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Layout, shell};

use super::harness::{for_sites, for_sites_in};

const WITHIN: Duration = Duration::from_secs(20);
/// The smallest size that mkfs.xfs accepts.
const XFS_BYTES: u64 = 300 << 20;

#[test]
fn a_disk_has_one_writer() -> Result<()> {
    for_sites_in(Layout::with_servers(2), |lab, cli, array| {
        add_san(cli, array, "twice", &[(1, 16 << 20)])?;
        on_host("mkfs.ext4 -q $0", &array.medium("twice", 1))?;
        for profile in ["a", "b"] {
            add_profile(cli, array, profile, "twice", "--mount data,vhba=hba0,lun=1")?;
        }
        let deploy = |profile: &str, server: &str| cli.run(&format!("profile deploy {profile} --server {server}"));
        let (first, second) = std::thread::scope(|scope| {
            let first = scope.spawn(|| deploy("a", "s1"));
            (deploy("b", "s2"), first.join().expect("the command does not panic"))
        });
        let (writer, refused, other_server, error) = match (second, first) {
            (Ok(_), Err(error)) => ("a", "b", "s2", error),
            (Err(error), Ok(_)) => ("b", "a", "s1", error),
            both => anyhow::bail!("exactly one deployment must fail: {both:?}"),
        };
        ensure!(format!("{error:#}").contains(&format!("profile {writer} on server")), "{error:#}");
        let is_mounted =
            |profile: &str| Ok(lab.script(other_server, "cat /proc/mounts")?.contains(&format!("/{profile}/data ")));
        cli.run(&format!("profile move {writer} --server {other_server}"))?;
        ensure!(is_mounted(writer)? && !is_mounted(refused)?, "the move lost the disk");

        add_profile(cli, array, "raw", "twice", "")?;
        let remarks = cli.remarks("profile deploy raw --server s1")?;
        ensure!(remarks.contains("LUN 1 is the same disk") && remarks.contains("a/hba0"), "no warning: {remarks}");

        cli.run(&format!("profile update {writer} --remove-mount data"))?;
        wait_until(WITHIN, "the second profile to get the disk", || is_mounted(refused))?;

        cli.must_fail("profile update raw --mount disk,vhba=hba0,lun=1,raw --wait", "writes to the same disk")?;
        let has_link = || Ok(lab.script("s1", &format!("test -b {}/s1/mnt/raw/disk", lab.run_dir().display())).is_ok());
        ensure!(!has_link()?, "a second writer got the raw disk");
        cli.run(&format!("profile update {refused} --remove-mount data"))?;
        wait_until(WITHIN, "the link to the raw disk", has_link)?;
        cli.must_fail(&format!("profile update {writer} --mount data,vhba=hba0,lun=1 --wait"), "profile raw on server")
            .map(drop)
    })
}

#[test]
fn a_read_only_mount_writes_nothing_and_failures_name_their_cause() -> Result<()> {
    for_sites_in(Layout::one_director(2).short_timeouts(), |lab, cli, array| {
        let sizes = [(1, 16 << 20), (2, XFS_BYTES), (3, XFS_BYTES), (4, 16 << 20)];
        add_san(cli, array, "disks", &sizes)?;
        let [ext4, xfs, clone, broken] = sizes.map(|(lun, _)| array.medium("disks", lun));
        on_host("mkfs.ext4 -q $0", &ext4)?;
        on_host(&format!("mkfs.xfs -q $0; dd if=$0 of={} bs=1M conv=sparse,notrunc", clone.display()), &xfs)?;
        let mounts = "--mount ext4,vhba=hba0,lun=1 --mount xfs,vhba=hba0,lun=2 --mount clone,vhba=hba0,lun=3";
        add_profile(cli, array, "writer", "disks", mounts)?;
        cli.run("profile deploy writer --server s1")?;

        // The power cut leaves journals that need recovery, and an orphaned file.
        let directory = format!("{}/s1/mnt/writer", lab.run_dir().display());
        let write = format!("cd {directory}; for fs in ext4 xfs; do echo kept > $fs/file; sync $fs/file; done");
        lab.script("s1", &format!("{write}; exec 3> ext4/orphan; rm ext4/orphan; sync -f ext4; sleep 600 >&- 2>&- &"))?;
        lab.power_cut("s1")?;
        let unmounted =
            format!("cd {directory}; ! touch ext4/file && ! mkdir xfs/db && ! rmdir ext4 && stat -c %a ext4");
        ensure!(lab.script("s1", &unmounted)?.trim() == "0", "a mount point is usable after a power cut");

        let checksums = || shell::run(Command::new("cksum").args([&ext4, &xfs]));
        let before = checksums()?;
        add_profile(cli, array, "backup", "disks", "")?;
        for (kind, lun) in [("ext4", 1), ("xfs", 2)] {
            cli.run(&format!("profile update backup --mount data,vhba=hba0,lun={lun},read-only"))?;
            cli.must_fail("profile deploy backup --server s2", "cannot replay its journal").context(kind)?;
            cli.run("profile undeploy backup")?;
            cli.run("profile update backup --remove-mount data")?;
        }
        ensure!(checksums()? == before, "a refused read-only mount wrote to its disk");

        on_host("e2fsck -y -E journal_only $0 || test $? = 1", &ext4)?;
        let before = checksums()?;
        cli.run("profile update backup --mount ext4,vhba=hba0,lun=1,read-only")?;
        cli.run("profile deploy backup --server s2")?;
        let read = lab.script("s2", &format!("cat {}/s2/mnt/backup/ext4/file", lab.run_dir().display()))?;
        ensure!(
            read == "kept
",
            "read {read:?}"
        );
        cli.run("profile undeploy backup")?;
        ensure!(checksums()? == before, "a read-only mount wrote to its disk");

        add_profile(cli, array, "other", "disks", "--mount data,vhba=hba0,lun=4")?;
        on_host("mkfs.ext4 -q $0; debugfs -w -R 'feature FEATURE_I31' $0", &broken)?;
        cli.must_fail("profile deploy other --server s2", "unsupported optional features")?;
        on_host("truncate -s 0 $0", &broken)?;
        let is_unreadable = |it: &serde_json::Value| it["application"].to_string().contains("REASON_DISK_UNREADABLE");
        cli.wait_until("profile show other", WITHIN, is_unreadable).map(drop)
    })
}

/// `systemctl` is a script here. The package test shuts down a real systemd.
#[test]
fn a_disk_fails_over_while_its_server_shuts_down() -> Result<()> {
    for_sites(2, |lab, cli, array| {
        let systemctl = lab.run_dir().join("systemctl");
        std::fs::write(&systemctl, "#!/bin/sh\necho '104 shutdown.target start waiting'\n")?;
        std::fs::set_permissions(&systemctl, PermissionsExt::from_mode(0o755))?;
        let path = format!("{}:{}", lab.run_dir().display(), std::env::var("PATH")?);
        lab.stop("s1")?;
        lab.launch("s1")?.variables.extend([("PATH".into(), path.into()), ("NOTIFY_SOCKET".into(), "@none".into())]);
        lab.start("s1")?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run_all(["profile update shop --on-server-loss stay", "profile deploy shop --server s1"])?;
        let shown = cli.json("vhba show shop/hba0")?;
        let home = shown["home"]["director"].as_str().context("no home")?.trim_start_matches("directors/");

        let hold = lab.run_dir().join("s1/hold-stop");
        std::fs::write(&hold, "")?;
        kill_process(Pid::from_raw(lab.pid("s1")?.try_into()?).context("no process")?, Signal::TERM)?;
        let on_server = lab.cli("s1")?;
        on_server
            .wait_until("server status", WITHIN, |it| it["applications"][0]["state"] == "APPLICATION_STATE_STOPPING")?;
        lab.power_cut(home)?;
        lab.script("s1", &format!("echo closed > {}/last", site.directory(lab, "s1")))?;
        std::fs::remove_file(hold)?;
        ensure!(lab.wait_for_end("s1", WITHIN)?.success(), "the agent failed");
        ensure!(on_host("debugfs -R 'cat last' $0", &site.medium)? == "closed\n", "a closed file was lost");
        site.check_disk()?;

        // The directors know that the server has shut down, but not that one is off whose power was cut.
        lab.cut_off("s1")?;
        let cli = lab.any_cli()?;
        cli.run("profile move shop --to s2")?;
        lab.power_cut("s2")?;
        cli.run("profile undeploy shop --no-wait")?;
        cli.wait_until("profile show shop", WITHIN, |it| {
            it["binding"]["blockers"].to_string().contains("confirm-off s2")
        })?;
        cli.run("server confirm-off s2")?;
        cli.wait_until("profile show shop", WITHIN, |it| it["binding"].is_null()).map(drop)
    })
}

fn add_san(cli: &Cli, array: &mut Array, name: &str, luns: &[(u16, u64)]) -> Result<()> {
    array.add_target(name, luns)?;
    cli.run(&format!("san create {name} --port {}", array.uri(name))).map(drop)
}

fn add_profile(cli: &Cli, array: &mut Array, profile: &str, san: &str, mounts: &str) -> Result<()> {
    cli.run(&format!("profile create {profile} --vhba hba0,san={san},wwn-pool=wwns {mounts}"))?;
    let shown = cli.json(&format!("profile show {profile}"))?;
    array.admit(san, shown["vhbas"]["hba0"]["wwpn"].as_str().context("the vHBA has no WWPN")?)
}

/// Runs a script with the array's file as `$0`.
fn on_host(script: &str, medium: &Path) -> Result<String> {
    shell::run(Command::new("sh").args(["-ec", script]).arg(medium))
}
