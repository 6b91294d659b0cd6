//! A home hangs with a write in its TCP queue, and the next home cannot reach that controller to end the session.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use twinrail_lab::array::{Array, Disk};
use twinrail_lab::layout::{ARRAY, ARRAY_NAME};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{PROFILE, TARGET, VHBA, plan_disk};
use twinrail_lab::{Cli, Lab, Layout};

use crate::harness::in_lab;

const WITHIN: Duration = Duration::from_secs(60);

#[test]
fn a_hung_directors_kernel_sends_no_write_after_its_lease() -> Result<()> {
    no_write_is_late([3260, 3261].map(|port| (ARRAY, port).into()), |lab, disk| {
        let array = Array::with_disk(lab, disk)?;
        Ok([array.second_controller()?, array])
    })
}

/// d1 uses the first portal, and the other directors reach only the second.
pub fn no_write_is_late<A>(portals: [SocketAddr; 2], start: impl FnOnce(&Lab, &Disk) -> Result<A>) -> Result<()> {
    in_lab(Layout { san: true, ..Layout::with_servers(1).short_timeouts() }, |lab| {
        let cli = lab.start_cluster()?;
        let [first, second] = portals.map(|portal| format!("iscsi://{portal}/{}", Array::target_name(TARGET)));
        let disk = plan_disk(&cli, &format!("--uplink d1={first} --uplink d2={second} --uplink d3={second}"), None)?;
        let _array = start(lab, &disk)?;
        drop_packets(lab, "d2", "output", &packets_to(portals[0]))?;
        drop_packets(lab, "d3", "output", &packets_to(portals[0]))?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let export = nbd(&lab.export(&cli, disk.lun)?);
        let server = lab.namespace("s1")?;
        let holds = |pattern: u8| qemu_io(server, &export, &[&format!("read -P {pattern} 0 4k")]);
        if cli.vhba(VHBA)?.home() != "d1" {
            // If d1 probed the portal before the array started, it refuses vHBAs until the connection is stable.
            cli.run_past_refusal(&format!("vhba move {VHBA} --to d1 --wait"), "does not work", WITHIN)?;
        }
        holds(0)?;
        let remove_gate = || lab.script("d1", "tc filter del dev san0 egress");
        remove_gate()?;
        wait_until(WITHIN, "the gate's repair", || {
            Ok(lab.script("d1", "tc filter show dev san0 egress")?.contains("lease_gate"))
        })?;
        an_earlier_filter_is_reported_or_overtaken(lab, &cli, &export)?;

        overtake_a_queued_write(lab, &export, portals[0])?;
        let before = dropped(lab)?;
        lab.script(ARRAY_NAME, "nft delete table inet blocked")?;
        wait_until(WITHIN, "a retransmission", || Ok(dropped(lab)? > before))?;
        holds(2)?;

        // The control: only the gate holds the write back.
        remove_gate()?;
        wait_until(WITHIN, "the old write to arrive without the gate", || Ok(holds(1).is_ok()))?;
        without_a_gate_the_takeover_waits(lab, &cli)?;
        qemu_io(lab.namespace("s1")?, &export, &["write 0 4k"])
    })
}

/// Leaves a filter on d1 that matches all packets, with a lower priority number than the gate's usual one.
fn an_earlier_filter_is_reported_or_overtaken(lab: &Lab, cli: &Cli, export: &str) -> Result<()> {
    let add =
        |priority| format!("tc filter add dev san0 egress prio {priority} protocol all u32 match u32 0 0 classid 1:4");
    let lacks_gate = || {
        qemu_io(lab.namespace("s1")?, export, &["read 0 4k"])?;
        anyhow::Ok(cli.run("cluster show --output json")?.to_string().contains("NO_LEASE_GATE"))
    };
    // The gate may already have taken this priority, while it was missing from its usual one.
    lab.script("d1", &format!("tc filter del dev san0 egress prio 1 || true; {}", add(1)))?;
    wait_until(WITHIN, "the report of the bypassed gate", lacks_gate)?;
    lab.script("d1", &format!("{}; tc filter del dev san0 egress prio 1", add(2)))?;
    wait_until(WITHIN, "the gate to overtake the filter", || Ok(!lacks_gate()?))?;
    // If d1 hung before the others know that, they would wait for an operator.
    wait_for_gate_report(lab, false)
}

fn wait_for_gate_report(lab: &Lab, is_missing: bool) -> Result<()> {
    for director in ["d2", "d3"] {
        lab.cli(director)?.wait_until("cluster show", WITHIN, |cluster| {
            cluster["directors"].to_string().contains("NO_LEASE_GATE") == is_missing
        })?;
    }
    Ok(())
}

/// Begins while d1 is paused.
fn without_a_gate_the_takeover_waits(lab: &mut Lab, cli: &Cli) -> Result<()> {
    let of_d2 = lab.cli("d2")?;
    lab.script("d1", "tc qdisc del dev san0 clsact; tc qdisc add dev san0 ingress")?;
    lab.resume("d1")?;
    wait_until(WITHIN, "the move back to d1", || Ok(cli.run(&format!("vhba move {VHBA} --to d1 --wait")).is_ok()))?;
    wait_for_gate_report(lab, true)?;
    lab.power_cut("d1")?;
    of_d2.wait_for_vhba(VHBA, WITHIN, |vhba| {
        vhba.session.iter().any(|session| session.problem.contains("confirm-off d1"))
    })?;
    of_d2.run("director confirm-off d1").map(drop)
}

/// Leaves the pattern 1 in the queue of d1, which hangs, and the pattern 2 on the disk.
fn overtake_a_queued_write(lab: &Lab, export: &str, portal: SocketAddr) -> Result<()> {
    let server = lab.namespace("s1")?;
    // The agent may identify the volume before it writes, and those small commands must pass.
    drop_packets(lab, ARRAY_NAME, "input", &format!("{} meta length > 1000", packets_to(portal)))?;
    std::thread::scope(|scope| {
        // LIO refuses the first late command, with the unit attention for the new home's LUN RESET.
        let commands = ["aio_write 8k 4k", "aio_write -P 1 0 4k", "aio_flush", "write -P 2 0 4k", "flush"];
        let writes = scope.spawn(move || qemu_io(server, export, &commands));
        let queued = format!("ss -Htn dst {portal} | awk '$3 >= 8192'");
        wait_until(WITHIN, "the write to be queued", || Ok(!lab.script("d1", &queued)?.trim().is_empty()))?;
        lab.pause("d1")?;
        writes.join().expect("the thread does not panic")
    })
}

fn packets_to(portal: SocketAddr) -> String {
    format!("ip daddr {} tcp dport {}", portal.ip(), portal.port())
}

fn drop_packets(lab: &Lab, machine: &str, hook: &str, packets: &str) -> Result<()> {
    let table = format!("table inet blocked {{ chain c {{ type filter hook {hook} priority 0; {packets} drop; }}; }}");
    lab.script(machine, &format!("nft '{table}'")).map(drop)
}

/// The number of packets that the gate of d1 has dropped.
fn dropped(lab: &Lab) -> Result<u64> {
    let qdiscs: Vec<serde_json::Value> = serde_json::from_str(&lab.script("d1", "tc -s -j qdisc show dev san0")?)?;
    Ok(qdiscs.iter().filter_map(|qdisc| qdisc["drops"].as_u64()).sum())
}
