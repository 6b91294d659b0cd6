//! Guests under libvirt, with one libvirtd on each server.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_NAME};
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Process};
use twinrail_proto::domain::Rail;

use super::guest::Guest;
use super::{WITHIN, block, boot_disk, is_on, layout, shell, start};
use crate::harness::in_lab;

const SERVICE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/samples/twinrail-libvirt");

#[test]
#[ignore = "takes minutes: `make test-long` runs it"]
fn a_guest_survives_failovers_and_migrations_and_restarts_on_a_spare() -> Result<()> {
    let mut layout = layout(3);
    layout.server_extra.extend(toml::toml! { [[applications]] name = "libvirt" script = SERVICE });
    in_lab(layout, |lab| {
        let mut array = start(lab)?;
        let _daemons = lab.layout.servers.iter().map(|it| libvirtd(lab, it)).collect::<Result<Vec<_>>>()?;
        boot_disk::build(lab.run_dir())?;
        shell(lab, "s1", &format!("{}\n{}", block("profile deploy")?, block("virsh define")?))?;
        let guest = Guest::booted(lab, "vm1")?;
        let transfer = lab.start_transfer(LAN_HOST_NAME, "transfer", LAN_HOST, guest.echo())?;
        let steps: [fn(&mut Lab, &Guest) -> Result<()>; 3] = [failovers, migrations, failed_migrations];
        steps.iter().try_for_each(|step| step(lab, &guest))?;
        neighbour(lab, &mut array, &guest)?;
        let report = transfer.finish()?;
        ensure!(report.lived, "{report:?}");
        lab.check_flights()?;
        spare(lab)
    })
}

fn libvirtd(lab: &Lab, server: &str) -> Result<Process> {
    let mut command = lab.command(server, "unshare".as_ref(), &["--uts", "sh", "-euc", include_str!("libvirtd.sh")])?;
    command.arg(lab.run_dir()).args([server, &lab.rail_address(server, Rail::A)?.to_string()]);
    let daemon = Process::spawn(&format!("{server}-libvirtd"), command, lab.run_dir())?;
    wait_until(WITHIN, "libvirtd", || Ok(lab.script(server, "virsh -c qemu:///system list").is_ok()))?;
    Ok(daemon)
}

fn failovers(lab: &mut Lab, guest: &Guest) -> Result<()> {
    let homes: [fn(&Lab) -> Result<String>; 2] = [
        |lab| Ok(lab.any_cli()?.vhba("vm1/hba0")?.home().to_owned()),
        |lab| Ok(lab.any_cli()?.vnic("vm1", "eth0")?.home().to_owned()),
    ];
    for (home, kill) in homes.into_iter().zip([true, false]) {
        let home = home(lab)?;
        lab.power_cut(&home)?;
        guest.verify_disk()?;
        lab.return_director(&home)?;
        lab.restart_agent("s1", "vm1", kill)?;
    }
    guest.verify_disk()
}

/// In the second half, the guest is the profile's service.
fn migrations(lab: &mut Lab, guest: &Guest) -> Result<()> {
    let mut prober =
        lab.start_prober_every(Duration::from_millis(5), LAN_HOST_NAME, "prober", LAN_HOST, guest.echo())?;
    for (round, (from, to)) in [("s1", "s2"), ("s2", "s1")].repeat(5).into_iter().enumerate() {
        if round == 5 {
            shell(lab, from, &block("--service libvirt")?)?;
        }
        let begin = clock::now();
        shell(lab, from, &block("virsh migrate")?.replace("s2", to))?;
        guest.verify_disk()?;
        is_on(lab, to)?;
        let job = lab.script(from, "virsh domjobinfo --completed vm1")?;
        let downtime = job.lines().find_map(|it| it.strip_prefix("Total downtime:")?.split_whitespace().next());
        let (downtime, window) = (downtime.context("no downtime")?, prober.window(begin, clock::now())?);
        println!(
            "migration to {to}: gap {} ms, of which QEMU's downtime {downtime} ms",
            window.longest_gap / 1_000_000
        );
    }
    Ok(())
}

fn failed_migrations(lab: &mut Lab, guest: &Guest) -> Result<()> {
    let epoch = lab.any_cli()?.vhba("vm1/hba0")?.epoch()?;
    for target in ["s2", "s3"] {
        let slowly = block("virsh migrate")?.replace("s2", target);
        shell(lab, "s1", &format!("{slowly} --bandwidth 1 > migration.log 2>&1 &"))?;
        let job = |lab: &Lab, words| Ok(lab.script("s1", "virsh domjobinfo vm1").is_ok_and(|it| it.contains(words)));
        wait_until(WITHIN, "the migration", || job(lab, "Memory processed"))?;
        if target == "s3" {
            lab.power_cut(target)?;
        }
        // libvirt may have ended the migration by itself.
        _ = lab.script("s1", "virsh domjobabort vm1");
        wait_until(WITHIN, "the end of the migration", || job(lab, "None"))?;
        lab.any_cli()?.run_past_refusal("profile cancel vm1", &format!("server {target}"), WITHIN)?;
        guest.verify_disk()?;
        ensure!(lab.any_cli()?.vhba("vm1/hba0")?.epoch()? == epoch, "a failed migration changed the epoch");
    }
    Ok(())
}

/// A second guest on the same server takes the MAC of the first one, and overwrites every disk that it has.
fn neighbour(lab: &Lab, array: &mut Array, first: &Guest) -> Result<()> {
    let cli = lab.any_cli()?;
    let run = |words| shell(lab, "s1", &block(words)?.replace("vm1", "vm2").replace("san=array", "san=other"));
    array.add_target("vm2", &[(1, boot_disk::SIZE)])?;
    cli.run(&format!("san create other --port {}", array.uri("vm2")))?;
    run("profile create")?;
    array.admit("vm2", &cli.vhba("vm2/hba0")?.wwpn)?;
    run("profile deploy").and_then(|_| run("virsh define"))?;
    let second = Guest::booted(lab, "vm2")?;
    let ping = |mac, to| format!("ip link set eth0 address {mac}; ping -c 1 -W 3 {to} > /dev/null; echo $?");
    let pings = [ping(&first.mac, LAN_HOST), ping(&second.mac, first.address)];
    let statuses = second.run(&pings.join("; "))?;
    ensure!(statuses == "1\n0\n", "ping with a stolen MAC, and with its own: {statuses}");
    ensure!(cli.json("vnic show vm2/eth0")?["device"]["wrongMacFrames"].as_str() > Some("0"), "no frame was dropped");
    // The guest's workload writes there with O_DIRECT. If that meets a dirty page, its kernel fails the next fsync.
    let overwrite = "dd if=/dev/zero of=$disk bs=1M seek=16 count=1 oflag=direct conv=fsync";
    let disks = second.run(&format!("for disk in /dev/vd?; do {overwrite}; done"))?;
    ensure!(disks.matches("records out").count() == 1, "{disks}");
    lab.script("s1", "virsh destroy vm2")?;
    first.verify_disk()
}

fn spare(lab: &mut Lab) -> Result<()> {
    let cli = lab.any_cli()?;
    cli.run_all(["server update s2 --spare", "cluster update --server-lost-after 3s"])?;
    lab.power_cut("s1")?;
    is_on(lab, "s2")?;
    Guest::booted(lab, "vm1")?.verify_disk()?;
    cli.run("profile undeploy vm1")?;
    let state = lab.script("s2", "virsh domstate --reason vm1")?;
    ensure!(state.trim() == "shut off (shutdown)", "the guest is {state}");
    Ok(())
}
