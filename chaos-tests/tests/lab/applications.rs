//! A web server moves with its profile: its address, its ext4 disk and its process.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_NAME};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab};

use super::harness::for_sites;

const WITHIN: Duration = Duration::from_secs(15);

#[test]
fn an_application_moves_with_its_profile() -> Result<()> {
    for_sites(2, |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?;
        an_empty_disk_is_left_to_the_operator(lab, cli, &site)?;
        changes_do_not_restart_it(lab, cli, &site)?;
        files_arrive_whole(lab, cli, &site)?;
        a_new_agent_restarts_nothing(lab, cli, &site)?;
        failed_moves_leave_it_running(lab, cli, &site)?;
        cli.run("server evacuate s2 --to s1")?;
        site.wait_for_starts(lab, &["s1", "s2", "s2", "s2", "s1"])?;
        it_stops_and_starts_with_the_cluster(lab, cli, &site)?;
        cli.run("profile undeploy shop")?;
        is_gone_from(lab, &site, "s1")?;
        site.check_disk()
    })
}

fn an_empty_disk_is_left_to_the_operator(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    cli.must_fail("profile deploy shop --server s1", "no file system")?;
    ensure!(std::fs::read(&site.medium)?.iter().all(|it| *it == 0), "the empty disk was written to");
    lab.script("s1", &format!("mkfs.ext4 -q {}/s1/disks/shop/hba0/lun1", lab.run_dir().display()))?;
    site.wait_for_starts(lab, &["s1"])?;
    let options = lab.script("s1", &format!("findmnt --noheadings --output OPTIONS {}", site.directory(lab, "s1")))?;
    ensure!(options.starts_with("rw,nosuid,nodev"), "mounted with {options}");
    Ok(())
}

fn changes_do_not_restart_it(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    cli.must_fail("profile update shop --service wbe", "does not define the application wbe")?;
    cli.run(&format!("vnic update shop/www --route 192.0.2.0/24@{LAN_HOST}"))?;
    let has_route = || Ok(lab.script("s1", "ip route")?.contains(&format!("192.0.2.0/24 via {LAN_HOST} dev shop")));
    wait_until(WITHIN, "the route", has_route)?;
    site.wait_for_starts(lab, &["s1"])?;
    cli.run("vnic update shop/www --address fd70::99/64")?;
    answers_over_ipv6(lab)
}

fn answers_over_ipv6(lab: &Lab) -> Result<()> {
    wait_until(WITHIN, "an answer from fd70::99", || Ok(lab.script(LAN_HOST_NAME, "ping -c1 -W1 fd70::99").is_ok()))
}

fn files_arrive_whole(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    let write = "for n in $(seq 30); do head -c 100000 /dev/urandom > file$n; done; sha256sum file*";
    let sums = lab.script("s1", &format!("cd {}; {write}", site.directory(lab, "s1")))?;
    let begin = Instant::now();
    cli.run("profile move shop --server s2")?;
    site.wait_for_starts(lab, &["s1", "s2"])?;
    let record = cli.json("profile show shop")?["lastMove"].take();
    println!("the site answered from s2 after {:?}: {}", begin.elapsed(), record["steps"]);
    let steps: Vec<&Value> = record["steps"].as_array().context("no steps")?.iter().map(|it| &it["phase"]).collect();
    ensure!(steps == ["stop", "unmount", "release", "devices", "addresses", "mounts", "start"], "{record}");
    ensure!(lab.script("s2", &format!("cd {}; sha256sum file*", site.directory(lab, "s2")))? == sums, "files differ");
    answers_over_ipv6(lab)?;
    is_gone_from(lab, site, "s1")
}

fn a_new_agent_restarts_nothing(lab: &mut Lab, cli: &Cli, site: &Site) -> Result<()> {
    for end in [Lab::kill, Lab::stop] {
        end(lab, "s2")?;
        let adopted = lab.log("s2")?.matches("application running").count();
        lab.start("s2")?;
        wait_until(WITHIN, "the new agent", || Ok(lab.log("s2")?.matches("application running").count() > adopted))?;
        site.wait_for_starts(lab, &["s1", "s2"])?;
    }
    cli.wait_until("profile show shop", WITHIN, |it| it["application"]["state"] == "APPLICATION_STATE_RUNNING")
        .map(drop)
}

fn failed_moves_leave_it_running(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    const MOVE: &str = "profile move shop --server s1";
    std::fs::write(lab.run_dir().join("s2/fail-stop"), "")?;
    cli.must_fail(MOVE, "httpd refuses to stop")?;
    std::fs::remove_file(lab.run_dir().join("s2/fail-stop"))?;
    site.wait_for_starts(lab, &["s1", "s2"])?;

    let hold = format!("cd {}; touch held; exec sleep infinity", site.directory(lab, "s2"));
    let user = lab.spawn("s2", "user", Path::new("sh"), &["-euc", &hold])?;
    wait_until(WITHIN, "a process in the mount", || Ok(site.get(lab, "held").is_ok()))?;
    cli.must_fail(MOVE, "cannot unmount")?;
    drop(user);
    site.wait_for_starts(lab, &["s1", "s2", "s2"])?;

    std::fs::write(lab.run_dir().join("s1/fail-start"), "")?;
    cli.must_fail(MOVE, "httpd refuses to start")?;
    std::fs::remove_file(lab.run_dir().join("s1/fail-start"))?;
    site.wait_for_starts(lab, &["s1", "s2", "s2", "s2"])?;
    is_gone_from(lab, site, "s1")
}

fn it_stops_and_starts_with_the_cluster(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    std::fs::write(lab.run_dir().join("s1/fail-stop"), "")?;
    ensure!(cli.run("cluster stop --timeout 500ms").is_err(), "the cluster has stopped with a running service");
    cli.wait_until("task list --open", WITHIN, |tasks| tasks.to_string().contains("profile shop: "))?;
    std::fs::remove_file(lab.run_dir().join("s1/fail-stop"))?;
    cli.run("cluster stop --timeout 30s")?;
    site.check_disk()?;
    cli.must_fail("profile move shop --server s2", "the cluster is stopped")?;
    cli.run("cluster start --timeout 30s")?;
    site.wait_for_starts(lab, &["s1", "s2", "s2", "s2", "s1", "s1"])
}

/// Waits until the server has neither the site's process, nor its mount, nor its address.
pub fn is_gone_from(lab: &Lab, site: &Site, server: &str) -> Result<()> {
    let traces = [
        ("mount", "cat /proc/mounts", site.directory(lab, server)),
        ("address", "ip address", format!(" {}/", site.address)),
        ("listener", "ss --listening --tcp --numeric", ":80 ".to_owned()),
    ];
    for (what, command, trace) in traces {
        let what = format!("{server} to drop the {what} of {}", site.profile);
        wait_until(WITHIN, &what, || Ok(!lab.script(server, command)?.contains(&trace)))?;
    }
    Ok(())
}
