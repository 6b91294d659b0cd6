//! Failures that are not the service's own: those of its dependencies, of its check, and of its server's resources.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;

use super::harness::for_sites_in;
use super::recovery::{WITHIN, monitored, reports, runs_on, set_up_agent, signal};

#[test]
fn a_profile_waits_for_its_dependency_and_a_useless_move_is_undone() -> Result<()> {
    for_sites_in(monitored(3), |lab, cli, array| {
        Site::create(cli, array, "db")?.format()?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run("profile update shop --after db --on-failure move --max-restarts 1 --spare-old-server")?;
        cli.must_fail("profile update db --after shop", "db after shop after db")?;
        cli.run_all(["server update s3 --spare", "profile deploy shop --server s1 --no-wait"])?;
        reports(cli, "REASON_WAITING_FOR_PROFILE")?;
        cli.run("profile deploy db --server s2")?;
        runs_on(cli, "s1")?;

        let warning = cli.remarks("profile stop db")?;
        ensure!(warning.contains("profile shop needs profile db"), "{warning}");
        let plan = cli.run("profile move shop --server s2 --dry-run").unwrap_or_else(|error| format!("{error:#}"));
        ensure!(plan.contains("profile db is not running"), "{plan}");
        cli.wait_until("problem list", WITHIN, |list| list.to_string().contains("REASON_APPLICATION_STOPPED"))?;
        signal(lab, "s1", "KILL")?;
        reports(cli, "waiting for profile db")?;
        cli.wait_until("problem list", WITHIN, |list| list.to_string().contains("profile db is stopped"))?;
        cli.run("profile start db")?;
        ensure!(runs_on(cli, "s1")?["restarts"].is_null(), "the failure was counted");
        site.wait_for_starts(lab, &["s1"; 2])?;

        cli.run("profile update shop --after none --wait")?;
        for server in ["s1", "s3"] {
            std::fs::write(lab.run_dir().join(server).join("fail-start"), "")?;
        }
        signal(lab, "s1", "KILL")?;
        cli.wait_until("profile show shop", WITHIN, |profile| {
            profile["lastMove"]["from"] == "servers/s3" && profile["binding"]["server"] == "servers/s1"
        })?;
        reports(cli, "once a minute")?;
        ensure!(cli.json("server show s1")?["spare"].is_null(), "s1 is still a spare");
        Ok(())
    })
}

#[test]
fn a_broken_check_a_long_recovery_and_much_output_do_not_stop_a_service() -> Result<()> {
    for_sites_in(monitored(1), |lab, cli, array| {
        let status = lab.run_dir().join("s1/status");
        let check = format!("command = ['/bin/sh', '-c', 'exit $(cat {})']", status.display());
        let keys = format!("timeout_s = 2\ncheck = {{ {check}, interval_s = 1, failures = 1, starting_status = 7 }}");
        set_up_agent(lab, "s1", &keys, |_| ())?;
        let site = Site::create(cli, array, "shop")?.format()?;
        let hold = lab.run_dir().join("s1/hold-start");
        std::fs::write(&status, "7")?;
        std::fs::write(&hold, "")?;
        cli.run_all(["profile update shop --on-failure restart", "profile deploy shop --server s1 --no-wait"])?;
        // The script outlasts its timeout, and then the check does.
        std::thread::sleep(Duration::from_secs(7));
        std::fs::remove_file(hold)?;
        reports(cli, "is still starting")?;
        std::thread::sleep(Duration::from_secs(5));
        lab.script("s1", &format!("echo 127 > {0}.new; mv {0}.new {0}", status.display()))?;
        reports(cli, "REASON_CHECK_UNUSABLE")?;
        ensure!(runs_on(cli, "s1")?["restarts"].is_null(), "the service was restarted");

        let output = format!("/proc/$(cat {}/s1/disks/shop.pid)/fd/1", lab.run_dir().display());
        lab.script("s1", &format!("head --bytes 20M /dev/zero >> {output}"))?;
        let is_short =
            || Ok(lab.script("s1", &format!("stat -L --format %s {output}"))?.trim().parse::<u64>()? <= 1 << 20);
        wait_until(WITHIN, "the log to be shortened", is_short)?;
        site.wait_for_starts(lab, &["s1"])
    })
}
