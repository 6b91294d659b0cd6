//! What a prepared server's disks do, and what moves the profile there.

use std::io::Read;
use std::os::unix::net::UnixStream;

use anyhow::{Result, ensure};
use twinrail_lab::counters::Counter;
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_NAME};
use twinrail_lab::scenario::wait_until;

use super::{WITHIN, is_on, layout, start};
use crate::harness::in_lab;

const DISK: &str = "'nbd+unix:///?socket=/run/twinrail/vm1/hba0/lun1.sock'";

#[test]
fn only_the_guest_moves_a_prepared_profile() -> Result<()> {
    in_lab(layout(2), |lab| {
        let (_array, cli) = (start(lab)?, lab.any_cli()?);
        let io = |commands: &str| format!("qemu-io -f raw {commands} {DISK}");
        cli.run_all(["profile deploy vm1 --server s1", "profile move vm1 --server s2 --live"])?;
        ensure!(cli.vhba("vm1/hba0")?.luns.iter().all(|it| it.device.as_os_str().is_empty()), "s1 has a block device");
        let server_root = format!("/proc/{}/root", lab.pid("s1")?);
        // This process stands for a QEMU that outlives the move.
        let socket = format!("{server_root}/run/twinrail/vm1/hba0/lun1.sock");
        let is_admitted = || anyhow::Ok(UnixStream::connect(&socket)?.read(&mut [0])? > 0);
        ensure!(is_admitted()?, "the source refuses its guest");
        let size = lab.script("s2", &format!("nbdinfo --size {DISK}"))?;
        ensure!(size.trim() == super::boot_disk::SIZE.to_string(), "the prepared disk has {size} bytes");
        lab.script("s2", &format!("! {}", io("-c 'read 0 512'")))?;
        lab.script("s2", &format!("! timeout 1 {}", io("-c 'read 1M 512'")))?;
        lab.script("s2", "! busybox udhcpc -i twr_v1 -n -t 1 -T 1 -s /bin/true")?;
        lab.script("s1", &io("-c 'write -P 1 0 8k'"))?;
        cli.must_fail("profile undeploy vm1", "cancel that move first")?;

        // The write outlasts the agent that should report it.
        lab.kill("s2")?;
        let write = io("-c 'write -P 2 0 4k' -c 'read -P 1 4k 4k'");
        let mut writer = lab.command("s2", "sh".as_ref(), &["-c", &write])?.spawn()?;
        lab.script("s1", &format!("sleep 1; {}", io("-c 'read -P 1 0 8k'")))?;
        lab.start("s2")?;
        ensure!(writer.wait()?.success(), "the first write failed");
        is_on(lab, "s2")?;

        cli.run_all(["vnic delete vm1/eth0", "profile move vm1 --server s1 --live", "profile cancel vm1"])?;
        cli.run("profile move vm1 --server s1 --live")?;
        ensure!(!is_admitted()?, "a guest from before the move is admitted");
        lab.script("s2", &io("-c 'write -P 3 4k 4k'"))?;
        lab.script("s1", &io("-c 'read -P 3 4k 4k' -c 'read -P 2 0 4k'"))?;
        is_on(lab, "s1")
    })
}

#[test]
fn restrictions_hold_during_a_live_move() -> Result<()> {
    in_lab(layout(2), |lab| {
        let (_array, cli) = (start(lab)?, lab.any_cli()?);
        let stolen = Counter::start(lab, LAN_HOST_NAME, "stolen", "ip saddr 10.70.0.222")?;
        cli.run_all([
            "vnic update vm1/eth0 --enforce-addresses --allow-source 10.70.0.8/31",
            "profile deploy vm1 --server s1",
            "profile move vm1 --server s2 --live",
        ])?;
        let host_mac = lab.mac_of(LAN_HOST_NAME, "lan0")?;
        let mut pings = Vec::new();
        for (server, own) in [("s1", "10.70.0.8"), ("s2", "10.70.0.9")] {
            for address in [own, "10.70.0.222"] {
                lab.script(server, &format!("ip address add {address}/24 dev twr_v1"))?;
                lab.script(server, &format!("ip neighbour replace {LAN_HOST} lladdr {host_mac} dev twr_v1"))?;
                let arguments = ["-q", "-i", "0.005", "-W", "0.005", "-I", address, &LAN_HOST.to_string()];
                pings.push(lab.spawn(server, &format!("ping-{server}-{address}"), "ping".as_ref(), &arguments)?);
            }
        }
        let from_source = Counter::start(lab, LAN_HOST_NAME, "from_source", "ip saddr 10.70.0.8")?;
        let from_target = Counter::start(lab, LAN_HOST_NAME, "from_target", "ip saddr 10.70.0.9")?;
        wait_until(WITHIN, "pings from the source", || Ok(from_source.packets()? > 20))?;
        lab.script("s2", &format!("qemu-io -f raw -c 'write 0 4k' {DISK}"))?;
        is_on(lab, "s2")?;
        wait_until(WITHIN, "pings from the target", || Ok(from_target.packets()? > 20))?;
        ensure!(stolen.packets()? == 0, "{} forbidden packets have passed", stolen.packets()?);
        Ok(())
    })
}
