//! A mount waits for its own volume, and uses another one only after an operator has accepted it.

use anyhow::{Result, ensure};
use twinrail_lab::Cli;
use twinrail_lab::web::Site;

use crate::harness::for_sites_in;
use crate::recovery::{WITHIN, monitored, reports, runs_on};

#[test]
fn a_mount_waits_for_its_volume_until_another_is_accepted() -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        let snapshot = array.medium("snapshot", 1);
        std::fs::copy(&site.medium, &snapshot)?;
        let untouched = std::fs::read(&snapshot)?;
        cli.run("profile deploy shop --server s1")?;

        let directory = site.directory(lab, "s1");
        for (other, reason) in [(None, "REASON_LUN_MISSING"), (Some(&*snapshot), "REASON_VOLUME_CHANGED")] {
            lab.script("s1", &format!("echo closed > {directory}/{reason}"))?;
            array.restart_without("shop", 1, other)?;
            lab.script("s1", &format!("cd {directory}; (sync {reason} && echo synced >> starts) > /dev/null 2>&1 &"))?;
            is_critical(cli, reason)?;
            array.present("shop", 1)?;
            site.wait_for(lab, |starts| starts.len() == 2 + usize::from(other.is_some()))?;
            runs_on(cli, "s1")?;
        }
        site.wait_for_starts(lab, &["s1", "synced", "synced"])?;

        // Another server knows the volume too.
        cli.run("profile undeploy shop")?;
        site.check_disk()?;
        array.restart_without("shop", 1, Some(&snapshot))?;
        cli.must_fail("profile deploy shop --server s2", "accept-volume")?;
        is_critical(cli, "REASON_VOLUME_CHANGED")?;
        ensure!(std::fs::read(&snapshot)? == untouched, "a write reached the other volume");
        array.present("shop", 1)?;
        site.wait_for_starts(lab, &["s1", "synced", "synced", "s2"])?;
        runs_on(cli, "s2")?;

        // Accepting a volume under a mounted file system discards the writes for the previous one.
        array.restart_without("shop", 1, Some(&snapshot))?;
        lab.script("s2", &format!("echo discarded >> {}/starts", site.directory(lab, "s2")))?;
        reports(cli, "REASON_VOLUME_CHANGED")?;
        let plan = cli.json("profile undeploy shop --force --dry-run")?.to_string();
        ensure!(plan.contains("including closed files"), "{plan}");
        cli.run("profile accept-volume shop data")?;
        site.wait_for_starts(lab, &["s2"])?;
        cli.run("profile undeploy shop")?;
        let site = Site { medium: snapshot, ..site };
        site.check_disk()?;

        // A server can leave although a volume is gone for good.
        cli.run("profile deploy shop --server s1")?;
        array.restart_without("shop", 1, None)?;
        lab.script("s1", &format!("echo lost >> {directory}/starts"))?;
        reports(cli, "REASON_LUN_MISSING")?;
        lab.stop("s1")?;
        let leave = format!(
            "timeout 120 {} server leave --config {}/s1.toml",
            cli.program().display(),
            lab.run_dir().display()
        );
        let output =
            lab.script("s1", &format!("{leave} 2>&1 || echo status $?; findmnt {directory} || echo unmounted"))?;
        ensure!(output.contains("does not present its volume") && output.contains("status 1\nunmounted"), "{output}");
        Ok(())
    })
}

fn is_critical(cli: &Cli, reason: &str) -> Result<()> {
    let is_listed = |cluster: &serde_json::Value| {
        let mut problems = cluster["problemList"]["problems"].as_array().into_iter().flatten();
        problems.any(|problem| problem["reason"] == reason && problem["severity"] == "SEVERITY_CRITICAL")
    };
    cli.wait_until("cluster show", WITHIN, is_listed).map(drop)
}
