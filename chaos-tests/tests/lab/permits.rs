//! A service with `on-server-loss = spare` runs only under a permit, and thus on one server at a time.

use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout};

use super::applications::is_gone_from;
use super::harness::{for_sites, in_lab};

const WITHIN: Duration = Duration::from_secs(20);
/// With the default `server_lost_after`, a service is killed this long after its last permit.
const KILLED_AFTER: Duration = Duration::from_secs(8);

#[test]
fn a_protected_service_runs_on_one_server_at_a_time() -> Result<()> {
    for_sites(2, |lab, cli, array| {
        // `ip netns exec` hides the control groups.
        lab.script("s1", "mount -t cgroup2 none /sys/fs/cgroup")?;
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run("profile deploy shop --server s1")?;
        an_election_and_a_new_agent_restart_nothing(lab, cli, &site)?;
        it_waits_for_a_quorum_and_returns_by_itself(lab, &site)?;
        the_device_daemon_kills_it_while_the_agent_hangs(lab, &site)?;
        it_is_killed_before_a_spare_starts(lab, cli, &site)?;
        a_service_that_cannot_be_killed_is_reported(lab, cli, &site)
    })
}

fn an_election_and_a_new_agent_restart_nothing(lab: &mut Lab, cli: &Cli, site: &Site) -> Result<()> {
    let leader = cli.leader()?;
    lab.power_cut(&leader)?;
    lab.kill("s1")?;
    lab.start("s1")?;
    std::thread::sleep(KILLED_AFTER);
    lab.power_on(&leader)?;
    site.wait_for_starts(lab, &["s1"])
}

/// The agent is replaced during the outage, so it enforces the permit without ever having had an assignment.
fn it_waits_for_a_quorum_and_returns_by_itself(lab: &mut Lab, site: &Site) -> Result<()> {
    lab.cut_off("s1")?;
    lab.kill("s1")?;
    lab.start("s1")?;
    wait_until(WITHIN, "the service and its address to go", || Ok(!listens(lab, "s1")? && !has_address(lab, site)?))?;
    ["d2", "d3"].iter().try_for_each(|director| lab.power_cut(director).map(drop))?;
    std::thread::sleep(twinrail_lab::setting::lease());
    lab.reconnect("s1")?;
    let on_server = lab.cli("s1")?;
    on_server
        .wait_until("server status", WITHIN, |it| it["applications"][0]["problem"]["reason"] == "REASON_NO_PERMIT")?;
    ensure!(!listens(lab, "s1")? && !has_address(lab, site)?, "a director without a quorum permitted the service");
    lab.script("s1", &format!("grep -q {} /proc/mounts", site.directory(lab, "s1")))?;
    ["d2", "d3"].iter().try_for_each(|director| lab.power_on(director))?;
    site.wait_for_starts(lab, &["s1", "s1"])
}

fn the_device_daemon_kills_it_while_the_agent_hangs(lab: &mut Lab, site: &Site) -> Result<()> {
    wait_until(WITHIN, "the service to listen", || listens(lab, "s1"))?;
    lab.pause("s1")?;
    wait_until(WITHIN, "the service to be killed", || Ok(!listens(lab, "s1")?))?;
    lab.resume("s1")?;
    site.wait_for_starts(lab, &["s1", "s1", "s1"])
}

/// The operator forces the move at once, so only the permit keeps the spare waiting.
fn it_is_killed_before_a_spare_starts(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    let hold = lab.run_dir().join("s1/hold-stop");
    std::fs::write(&hold, "")?;
    lab.cut_off("s1")?;
    std::thread::scope(|scope| {
        let moved = scope.spawn(|| cli.run("profile move shop --server s2 --force --timeout 60s"));
        wait_until(3 * WITHIN, "the service on s2", || listens(lab, "s2"))?;
        ensure!(!listens(lab, "s1")?, "the service runs on both servers");
        moved.join().expect("the command does not panic")
    })?;
    std::fs::remove_file(hold)?;
    site.wait_for_starts(lab, &["s1", "s1", "s1", "s2"])?;
    lab.reconnect("s1")?;
    is_gone_from(lab, site, "s1")
}

/// s2 has no control groups, so only the script can end the service.
fn a_service_that_cannot_be_killed_is_reported(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    let failure = lab.run_dir().join("s2/fail-stop");
    std::fs::write(&failure, "")?;
    cli.run("profile undeploy shop --force --timeout 60s")?;
    cli.wait_until("server show s2", WITHIN, |it| it.to_string().contains("shop may be running without a permit"))?;
    std::fs::remove_file(failure)?;
    is_gone_from(lab, site, "s2")?;
    cli.wait_until("server show s2", WITHIN, |it| !it.to_string().contains("without a permit")).map(drop)
}

fn listens(lab: &Lab, server: &str) -> Result<bool> {
    Ok(lab.script(server, "ss --listening --tcp --numeric")?.contains(":80 "))
}

fn has_address(lab: &Lab, site: &Site) -> Result<bool> {
    Ok(lab.script("s1", "ip address")?.contains(&format!("{}/", site.address)))
}

#[test]
#[ignore = "it needs the module softdog: `make test-guest TRIAL=permits` runs it"]
fn the_watchdog_resets_a_server_whose_agent_hangs() -> Result<()> {
    const PERMIT: Duration = Duration::from_secs(40);
    in_lab(Layout::with_servers(1).short_timeouts(), |lab| {
        lab.script("s1", "modprobe softdog soft_noboot=1")?;
        let device = lab.script("s1", "basename $(dirname $(grep -l Software /sys/class/watchdog/*/identity))")?;
        let is_armed = |lab: &Lab| {
            Ok(lab.script("s1", &format!("cat /sys/class/watchdog/{}/state", device.trim()))?.trim() == "active")
        };
        let has_fired = |lab: &Lab| Ok(lab.script("s1", "dmesg")?.contains("softdog: Triggered"));
        let script = lab.run_dir().join("idle");
        std::fs::write(&script, "#!/bin/sh\n")?;
        std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755))?;
        let settings = format!(
            "watchdog = '/dev/{}'\n[[applications]]\nname = 'idle'\nscript = '{}'",
            device.trim(),
            script.display()
        );
        let settings: toml::Table = settings.parse()?;
        let restart = |lab: &mut Lab| {
            lab.stop("s1")?;
            lab.start_with("s1", |config| config.extend(settings.clone()))
        };
        let cli = lab.start_cluster()?;
        restart(lab)?;
        cli.run(&format!("cluster update --server-lost-after {}s", PERMIT.as_secs()))?;
        cli.run("profile create idle --service idle --on-server-loss spare")?;
        cli.run("profile deploy idle --server s1 --timeout 120s")?;
        wait_until(WITHIN, "the watchdog to be armed", || is_armed(lab))?;
        cli.run("profile undeploy idle")?;
        wait_until(WITHIN, "the watchdog to be disarmed", || Ok(!is_armed(lab)?))?;

        cli.run("profile deploy idle --server s1 --timeout 120s")?;
        restart(lab)?;
        std::thread::sleep(PERMIT);
        ensure!(
            is_armed(lab)? && !has_fired(lab)?,
            "a restart of the agent disarmed the watchdog, or reset the server"
        );
        let hung_at = Instant::now();
        lab.pause("s1")?;
        wait_until(PERMIT, "the reset", || has_fired(lab))?;
        let waited = hung_at.elapsed();
        ensure!((PERMIT * 8 / 10..PERMIT).contains(&waited), "the reset came after {waited:?}");
        Ok(())
    })
}
