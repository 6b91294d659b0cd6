//! `doctor` and `support-bundle`.

use std::process::Command;

use anyhow::{Result, ensure};
use twinrail_lab::scenario::network_lines;
use twinrail_lab::{Cli, Lab, Layout, shell};
use twinrail_proto::domain::DirectorRole;

use crate::harness::in_lab;

const SECRET: &str = "a-secret-of-the-test";

#[test]
fn doctor_finds_a_firewall_and_a_low_mtu_and_the_bundle_has_no_secrets() -> Result<()> {
    in_lab(Layout::of(&[("d1", DirectorRole::Active)], 1), |lab| {
        let cli = lab.start_cluster()?;
        let directory = lab.run_dir().display();
        let doctor = format!("{} doctor --config {directory}/s1.toml", cli.program().display());
        lab.script("s1", &doctor)?;
        let firewall = "table inet test { chain input { type filter hook input priority 0; iifname railA tcp dport 7404 drop; }; }";
        lab.script("d1", &format!("ip link set railB mtu 1500; nft '{firewall}'"))?;
        let report = lab.script("s1", &format!("! {doctor}"))?;
        for expected in ["cannot reach 7404/tcp of d1 on rail A", "d1 on rail B does not answer packets of 9216 bytes"]
        {
            ensure!(report.contains(expected), "{expected:?} is missing from:\n{report}");
        }

        lab.script("d1", &format!("cd {directory}; echo {SECRET} > chap; echo '# {SECRET}' >> d1.toml"))?;
        cli.run(&format!("san create array --port iscsi://127.0.0.1/iqn.2026-11.example:a --chap-user chap-anna --chap-secret-file {directory}/chap"))?;
        cli.set_access_list("create", "web", &["allow in", "allow out"])?;
        let bundle = format!("support-bundle {directory}/bundle.tar.gz --config {directory}/d1.toml");
        let content = shell::run(Command::new("tar").args(["-xzOf", cli.run(&bundle)?.trim()]))?;
        for expected in
            ["chap-anna", "data_dir", "twinrail_insecure", "create sans/array", "railB", "accessLists/web", "allow out"]
        {
            ensure!(content.contains(expected), "the bundle lacks {expected:?}");
        }
        ensure!(!content.contains(SECRET) && !content.contains("PRIVATE KEY"), "the bundle has a secret");
        cli.must_fail(&bundle, "exists")?;

        lab.script("d1", "ip link set railB mtu 9216; nft delete table inet test")?;
        cli.run("san delete array")?;
        the_production_checks_notice_a_single_director_and_stopped_processes(lab, &cli)?;
        the_hosts_settings_are_restored(lab, &cli)?;
        the_rails_can_be_tested_without_a_cluster(lab, &cli)
    })
}

/// The director has stopped in order, and the agent was killed.
fn the_hosts_settings_are_restored(lab: &Lab, cli: &Cli) -> Result<()> {
    let settings =
        |machine| lab.script(machine, "cd /proc/sys/net/ipv4/neigh/railA; cat retrans_time_ms mcast_resolicit");
    ensure!(settings("s1")? == "20\n147\n", "{}", settings("s1")?);
    lab.script(
        "s1",
        &format!("{} server leave --config {}/s1.toml", cli.program().display(), lab.run_dir().display()),
    )?;
    for machine in ["d1", "s1"] {
        ensure!(settings(machine)? == "1000\n0\n", "{machine} has {}", settings(machine)?);
    }
    Ok(())
}

fn the_rails_can_be_tested_without_a_cluster(lab: &Lab, cli: &Cli) -> Result<()> {
    let doctor =
        |option: &str| format!("{} doctor {option} 10.71.1.1,10.72.1.1; echo status $?", cli.program().display());
    let test = || {
        std::thread::scope(|scope| {
            let listener = scope.spawn(|| lab.script("d1", &format!("set +e; {}", doctor("--listen"))));
            lab.script("d1", "timeout 20 sh -c 'until ss -Hltn | grep -q 10.72.1.1:7404; do sleep 0.05; done'")?;
            lab.script("s1", "bash -c 'echo this is not the other doctor > /dev/tcp/10.71.1.1/7402'")?;
            let report = lab.script("s1", &format!("set +e; {}", doctor("--peer")))?;
            Ok::<_, anyhow::Error>(report + &listener.join().expect("the script does not panic")?)
        })
    };
    let report = test()?;
    ensure!(report.matches("status 0").count() == 2 && report.matches("in both directions").count() == 16, "{report}");

    let rules = "iifname railA udp dport 7403 drop; iifname railB ip daddr 224.0.0.0/4 drop; iifname railB meta length > 1500 drop";
    lab.script(
        "s1",
        &format!("nft 'table inet test {{ chain input {{ type filter hook input priority 0; {rules}; }}; }}'"),
    )?;
    let report = test()?;
    for expected in [
        "rail A: datagrams to 7403/udp from 10.71.1.1 are lost",
        "rail A: datagrams to 7403/udp to 10.71.1.101 are lost",
        "rail A: datagrams to 7405/udp pass",
        "rail B: packets of 9216 bytes from 10.72.1.1 are lost",
        "rail B: multicast beacons from 10.72.1.1 are lost",
        "status 1",
    ] {
        ensure!(report.contains(expected), "{expected:?} is missing from:\n{report}");
    }
    Ok(())
}

fn the_production_checks_notice_a_single_director_and_stopped_processes(lab: &mut Lab, cli: &Cli) -> Result<()> {
    cli.run_all(network_lines())?;
    let doctor = format!("doctor --production --config {}/d1.toml", lab.run_dir().display());
    let report = cli.run(&doctor)?;
    for expected in ["cannot lose a director", "traffic stops if the quorum is lost", "cannot fail over: prod"] {
        ensure!(report.contains(expected), "{expected:?} is missing from:\n{report}");
    }
    let on_server = format!("{} {}", cli.program().display(), doctor.replace("d1.toml", "s1.toml"));
    lab.cli("s1")?.run("server wait")?;
    lab.script("s1", &on_server)?;
    lab.kill("s1")?;
    let report = lab.script("s1", &format!("! {on_server}"))?;
    ensure!(report.contains("no agent is running"), "{report}");

    lab.stop("d1")?;
    let report = lab.script("d1", &format!("! {} {doctor}", cli.program().display()))?;
    ensure!(report.contains("cannot ask the local director"), "{report}");
    Ok(())
}
