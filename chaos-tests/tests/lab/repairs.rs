//! The agent repairs the addresses and mounts that it has set up, whatever the profile's `on_failure` is.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;
use twinrail_lab::{Lab, shell};

use super::harness::for_sites_in;
use super::recovery::{WITHIN, monitored, reports, runs_on, set_up_agent};

const RESTORED: &str = "restored what was removed";

#[test]
fn removed_addresses_routes_and_rules_return() -> Result<()> {
    for_sites_in(monitored(1), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        let routes = format!("--route default@{LAN_HOST} --route 192.0.2.7/32 --route default@fd70::1");
        cli.run(&format!("vnic update shop/www --address fd70::99/64 {routes}"))?;
        cli.run("profile deploy shop --server s1")?;
        let show = "for v in -4 -6; do ip $v -o address; ip $v route show table all; ip $v rule; done \
                    | grep -E ' 74[0-9]{2}' | sort";
        let configured = lab.script("s1", show)?;
        let damages = [
            "ip address flush dev shop scope global",
            "ip link set shop down; ip link set shop up",
            "ip rule delete priority 7405",
            "ip route delete default dev shop",
            "ip link set shop down",
        ];
        for (earlier, damage) in damages.into_iter().enumerate() {
            lab.script("s1", damage)?;
            let is_restored =
                || Ok(lab.script("s1", show)? == configured && lab.log("s1")?.matches(RESTORED).count() > earlier);
            wait_until(Duration::from_secs(5), &format!("the repair of `{damage}`"), is_restored)?;
        }
        let repairs = lab.log("s1")?.matches(RESTORED).count();
        std::thread::sleep(Duration::from_secs(3));
        ensure!(lab.log("s1")?.matches(RESTORED).count() == repairs, "an intact configuration was repaired");
        site.wait_for_starts(lab, &["s1"])
    })
}

#[test]
fn a_dead_ext4_is_mounted_again_and_blocks_no_move() -> Result<()> {
    a_dead_file_system("mkfs.ext4")
}

#[test]
fn a_dead_xfs_is_mounted_again_and_blocks_no_move() -> Result<()> {
    a_dead_file_system("mkfs.xfs")
}

fn a_dead_file_system(mkfs: &str) -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?;
        array.grow("shop", 1, 320 << 20)?;
        shell::run(Command::new(mkfs).arg("-q").arg(&site.medium))?;
        cli.run("profile deploy shop --server s1")?;
        let shut_down = format!("xfs_io -x -c shutdown {}", site.directory(lab, "s1"));
        let stay = format!("cd {}; {shut_down}; exec sleep infinity", site.directory(lab, "s1"));
        let user = lab.spawn("s1", "user", Path::new("sh"), &["-euc", &stay])?;
        reports(cli, "(sleep)")?;
        drop(user);
        site.wait_for_starts(lab, &["s1", "s1"])?;
        runs_on(cli, "s1")?;

        cli.run("profile update shop --maintenance --wait")?;
        lab.script("s1", &shut_down)?;
        reports(cli, "REASON_FILE_SYSTEM_FAILED")?;
        cli.run_all(["profile move shop --server s2", "profile update shop --no-maintenance"])?;
        site.wait_for_starts(lab, &["s1", "s1", "s2"])?;
        lab.script("s2", &format!("mount -o remount,ro {}", site.directory(lab, "s2")))?;
        site.wait_for_starts(lab, &["s1", "s1", "s2", "s2"])?;
        lab.fail_disks("s2")?;
        site.wait_for_starts(lab, &["s1", "s1", "s2", "s2", "s2"])
    })
}

#[test]
fn mounts_outlast_an_outage_of_the_array() -> Result<()> {
    for_sites_in(monitored(1), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        let write = format!("cd {}; date > written; sync written", site.directory(lab, "s1"));
        let check = format!("check = {{ command = ['/bin/sh', '-ec', '{write}'], interval_s = 1, timeout_s = 3 }}");
        let restart = |lab: &mut Lab, mount_timeout_s: Option<i64>| {
            set_up_agent(lab, "s1", &check, |config| {
                config["vhba"].as_table_mut().expect("a table").insert("io_timeout_s".into(), 3.into());
                config.extend(mount_timeout_s.map(|seconds| ("mount_timeout_s".to_owned(), seconds.into())));
            })
        };
        restart(lab, None)?;
        cli.run_all(["profile update shop --on-failure restart", "profile deploy shop --server s1"])?;
        array.power_cut()?;
        std::thread::sleep(Duration::from_secs(12));
        reports(cli, "APPLICATION_STATE_FAILED")?;
        array.power_on()?;
        runs_on(cli, "s1")?;
        site.wait_for_starts(lab, &["s1"])?;

        // With a limit, the file system dies. Its repair uses none of the restarts.
        restart(lab, Some(2))?;
        runs_on(cli, "s1")?;
        array.power_cut()?;
        wait_until(WITHIN, "a write error", || Ok(lab.script("s1", &format!("{write}; sync -f .")).is_err()))?;
        _ = lab.script("s1", &format!("sync -f {}", site.directory(lab, "s1")));
        array.power_on()?;
        site.wait_for_starts(lab, &["s1", "s1"])?;
        let status = runs_on(cli, "s1")?;
        ensure!(status["restarts"].is_null(), "{status}");
        Ok(())
    })
}
