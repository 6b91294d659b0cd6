//! Failed services are restarted and moved, within limits, and operators stop and start them.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout};

use super::harness::{for_sites, for_sites_in};

pub const WITHIN: Duration = Duration::from_secs(30);
const CHECKED: &str = "kill_after_s = 1\ncheck = { url = 'http://{address}/starts', interval_s = 1, timeout_s = 2 }";

#[test]
fn a_service_that_exits_is_not_running_and_a_stop_leaves_no_process() -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        std::fs::write(lab.run_dir().join("s2/exit-after-start"), "")?;
        // Without supervision, the process may only have been a helper.
        cli.run_all(["profile update shop --on-failure nothing", "profile deploy shop --server s2"])?;
        reports(cli, "REASON_SERVICE_UNMONITORED")?;
        set_up_agent(lab, "s1", CHECKED, |_| ())?;
        std::fs::write(lab.run_dir().join("s1/leave-worker"), "")?;
        cli.run_all(["profile move shop --server s1", "profile update shop --on-failure restart"])?;
        std::fs::remove_file(lab.run_dir().join("s1/leave-worker"))?;
        let worker_has_ended =
            || lab.script("s1", &format!("flock --nonblock {}/s1/worker true", lab.run_dir().display())).is_ok();
        ensure!(!worker_has_ended(), "the worker did not start");
        cli.must_fail("profile move shop --server s2", "httpd gives up")?;
        ensure!(worker_has_ended(), "a worker has outlived the stop");
        cli.run("profile update shop --on-failure nothing")?;
        site.wait_for_starts(lab, &["s1", "s1"])?;
        signal(lab, "s1", "KILL")?;
        reports(cli, "has exited")?;
        // The first start repairs it, and the second one finds nothing to do.
        cli.run_all(["profile start shop", "profile start shop"])?;
        site.wait_for_starts(lab, &["s1"; 3])?;
        cli.run("profile restart shop")?;
        site.wait_for_starts(lab, &["s1"; 4])?;
        a_neighbour_does_not_pass_the_check(lab, cli)
    })
}

/// Both services listen on all addresses. The second one cannot, but keeps a process.
fn a_neighbour_does_not_pass_the_check(lab: &mut Lab, cli: &Cli) -> Result<()> {
    let script = lab.run_dir().join("s2/greedy");
    let start = "setsid sh -c 'busybox httpd -f -p 8099 -h /proc/self; sleep 600' > /dev/null 2>&1 &";
    lab.script(
        "s2",
        &format!(
            "cat > {0} <<'END'\n#!/bin/sh\n[ $1 = start ] || exit 0\n{start}\nEND\nchmod +x {0}",
            script.display()
        ),
    )?;
    let keys = "name = 'greedy'\ntimeout_s = 3\nkill_after_s = 1\ncheck = { port = 8099, interval_s = 1 }";
    let application: toml::Table = format!("{keys}\nscript = '{}'", script.display()).parse()?;
    set_up_agent(lab, "s2", "", |config| {
        config["applications"].as_array_mut().expect("a list").push(application.into())
    })?;
    cli.run_all([
        "profile create first --service greedy",
        "profile create second --service greedy --on-failure nothing",
    ])?;
    cli.run("profile deploy first --server s2")?;
    cli.must_fail("profile deploy second --server s2", "the service of profile first answers at 127.0.0.1:8099")?;
    let first = cli.json("profile show first")?;
    ensure!(first["status"]["state"] == "PROFILE_STATE_READY", "{first}");
    Ok(())
}

#[test]
fn a_stopped_profile_has_its_mounts_on_any_server() -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.must_fail("profile update shop --mount data,vhba=hba0,lun=1,options=suid", "noatime")?;
        cli.run("profile update shop --mount data,vhba=hba0,lun=1,options=noatime --apart shops")?;
        cli.run_all(["profile stop shop", "profile deploy shop --server s1"])?;
        lab.script("s1", &format!("cd {}; findmnt . | grep noatime; echo filled > starts", site.directory(lab, "s1")))?;

        cli.run_all(["profile create twin --apart shops", "profile deploy twin --server s2"])?;
        cli.must_fail("server evacuate s1 --to s2", "kept apart")?;
        let warning = cli.remarks("profile move shop --server s2")?;
        ensure!(warning.contains("kept apart"), "{warning}");
        reports(cli, "APPLICATION_STATE_STOPPED")?;
        cli.run("profile start shop")?;
        site.wait_for_starts(lab, &["filled", "s2"])?;
        cli.run("profile stop shop")?;
        ensure!(site.get(lab, "starts").is_err(), "the stopped service answers");
        lab.script("s2", &format!("cat {}/starts", site.directory(lab, "s2"))).map(drop)
    })
}

#[test]
fn a_failed_service_is_restarted_and_then_moved() -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        set_up_agent(lab, "s1", CHECKED, |_| ())?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run("profile update shop --on-failure move --max-restarts 2 --spare-old-server")?;
        cli.run("profile deploy shop --server s1")?;
        signal(lab, "s1", "KILL")?;
        site.wait_for_starts(lab, &["s1"; 2])?;
        runs_on(cli, "s1")?;
        signal(lab, "s1", "STOP")?;
        site.wait_for_starts(lab, &["s1"; 3])?;
        runs_on(cli, "s1")?;

        std::fs::write(lab.run_dir().join("s1/fail-start"), "")?;
        signal(lab, "s1", "KILL")?;
        reports(cli, "reached its limit of 2 restarts")?;
        reports(cli, "REASON_NO_SPARE")?;
        cli.run_all(["profile update shop --maintenance", "server update s2 --spare"])?;
        is_uncovered(cli, "REASON_MAINTENANCE")?;
        cli.run("profile update shop --no-maintenance")?;
        runs_on(cli, "s2")?;
        site.wait_for_starts(lab, &["s1", "s1", "s1", "s2"])?;
        is_uncovered(cli, "s1 has recently failed to run it")
    })
}

#[test]
fn only_a_fit_spare_is_cover_and_a_failed_one_is_followed_by_the_next() -> Result<()> {
    for_sites_in(monitored(3), |lab, cli, array| {
        set_up_agent(lab, "s1", "user = 'root'", |_| ())?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run_all(["server update s2 --spare", "profile deploy shop --server s1"])?;
        for (settings, device, cause) in [
            ("script = '/no/script'", "", "/no/script"),
            ("user = 'daemon'", "", "belongs to uid 0"),
            ("", "ip link add shop type bridge", "device named shop"),
        ] {
            lab.script("s2", device)?;
            set_up_agent(lab, "s2", settings, |_| ())?;
            is_uncovered(cli, cause)?;
            let plan = cli.run("profile move shop --server s2 --dry-run").unwrap_or_else(|error| format!("{error:#}"));
            ensure!(plan.contains(cause), "a planned move accepts the spare: {plan}");
        }
        lab.script("s2", "ip link delete shop")?;
        cli.wait_until("cluster show", WITHIN, |cluster| cluster["spareCoverage"]["serverLossesCovered"] == 1)?;

        std::fs::write(lab.run_dir().join("s2/fail-start"), "")?;
        cli.run("server update s3 --spare")?;
        lab.power_cut("s1")?;
        runs_on(cli, "s3")?;
        ensure!(cli.json("profile show shop")?["lastMove"]["from"] == "servers/s2", "s2 was not tried");
        site.wait_for_starts(lab, &["s1", "s3"])
    })
}

#[test]
#[ignore = "takes minutes: `make test-long` runs it"]
fn a_hung_server_is_replaced_but_not_one_without_an_agent() -> Result<()> {
    for_sites(2, |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run_all(["server update s2 --spare", "profile deploy shop --server s1"])?;
        let _pings = lab.spawn(LAN_HOST_NAME, "ping", Path::new("ping"), &["-w", "400", &site.address.to_string()])?;
        lab.kill("s1")?;
        std::thread::sleep(Duration::from_secs(70));
        is_uncovered(cli, "running without its agent")?;
        lab.start("s1")?;
        runs_on(cli, "s1")?;

        let hung_at = Instant::now();
        lab.signal_all("s1", Signal::STOP)?;
        is_uncovered(cli, "its adapters have traffic")?;
        reports(cli, "REASON_REPLACEMENT_WITHHELD")?;
        std::thread::sleep(Duration::from_secs(50).saturating_sub(hung_at.elapsed()));
        runs_on(cli, "s2")?;
        ensure!(hung_at.elapsed() >= Duration::from_secs(60), "replaced after {:?}", hung_at.elapsed());
        lab.signal_all("s1", Signal::CONT)?;
        super::applications::is_gone_from(lab, &site, "s1")
    })
}

/// The agents find the processes of a script through control groups.
pub fn monitored(servers: u8) -> Layout {
    Layout { control_groups: true, ..Layout::one_director(servers).short_timeouts() }
}

/// Restarts an agent, with these keys in its application and further changes of its configuration.
pub fn set_up_agent(lab: &mut Lab, server: &str, keys: &str, edit: impl FnOnce(&mut toml::Table)) -> Result<()> {
    let keys: toml::Table = keys.parse()?;
    lab.stop(server)?;
    lab.start_with(server, |config| {
        config["applications"][0].as_table_mut().expect("a table").extend(keys);
        edit(config);
    })?;
    lab.cli(server)?.run("server wait").map(drop)
}

/// Returns the status of the application.
pub fn runs_on(cli: &Cli, server: &str) -> Result<Value> {
    let runs = |profile: &Value| {
        profile["binding"]["server"] == format!("servers/{server}")
            && profile["application"]["state"] == "APPLICATION_STATE_RUNNING"
    };
    Ok(cli.wait_until("profile show shop", WITHIN, runs)?["application"].take())
}

/// Waits until the status of the application contains the text.
pub fn reports(cli: &Cli, text: &str) -> Result<()> {
    cli.wait_until("profile show shop", WITHIN, |profile| profile["application"].to_string().contains(text)).map(drop)
}

fn is_uncovered(cli: &Cli, cause: &str) -> Result<()> {
    let cluster =
        cli.wait_until("cluster show", WITHIN, |cluster| cluster["spareCoverage"].to_string().contains(cause))?;
    ensure!(cluster["spareCoverage"]["serverLossesCovered"].is_null(), "{}", cluster["spareCoverage"]);
    Ok(())
}

/// Sends a signal to the service of the profile `shop`.
pub fn signal(lab: &Lab, server: &str, signal: &str) -> Result<()> {
    lab.script(server, &format!("kill -{signal} $(cat {}/{server}/disks/shop.pid)", lab.run_dir().display())).map(drop)
}
