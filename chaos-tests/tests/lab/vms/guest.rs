//! A running guest, as the LAN host sees it.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::layout::{ECHO_PORT, LAN_HOST_NAME};
use twinrail_lab::scenario::{eventually, wait_until};
use twinrail_lab::{Lab, Namespace};

use super::WITHIN;

/// The number of blocks in the workload's ring.
const RING: u64 = 256;

pub struct Guest {
    pub mac: String,
    pub address: Ipv4Addr,
    lan_host: Namespace,
}

impl Guest {
    /// Waits until the guest has an address from DHCP, and its workload runs.
    pub fn booted(lab: &Lab, profile: &str) -> Result<Self> {
        let mac = lab.any_cli()?.vnic(profile, "eth0")?.mac;
        let address = eventually(WITHIN, "the guest's DHCP lease", || {
            let leases = std::fs::read_to_string(lab.run_dir().join("dnsmasq.leases"))?;
            Ok(leases.lines().find(|it| it.contains(&mac)).and_then(|it| it.split(' ').nth(2)?.parse().ok()))
        })?;
        let guest = Self { mac, address, lan_host: lab.namespace(LAN_HOST_NAME)?.clone() };
        wait_until(WITHIN, "the guest's workload", || Ok(guest.run("cat /status").is_ok_and(|it| !it.is_empty())))?;
        Ok(guest)
    }

    pub fn echo(&self) -> SocketAddr {
        (self.address, ECHO_PORT).into()
    }

    pub fn run(&self, script: &str) -> Result<String> {
        self.lan_host.run(|| {
            let mut stream = TcpStream::connect_timeout(&(self.address, 23).into(), Duration::from_secs(20))?;
            stream.set_read_timeout(Some(WITHIN))?;
            stream.write_all(format!("{script}; exit\n").as_bytes())?;
            let mut output = String::new();
            stream.read_to_string(&mut output)?;
            Ok(output)
        })
    }

    /// Waits until the workload has verified every block that it had written before this call.
    pub fn verify_disk(&self) -> Result<()> {
        let writes = || -> Result<u64> {
            let status = self.run("cat /status")?;
            let (writes, faults) = status.trim().split_once(' ').context("no status")?;
            ensure!(faults == "0 0", "I/O errors and stale blocks after {writes} writes: {faults}");
            Ok(writes.parse()?)
        };
        let goal = writes()? + RING;
        wait_until(WITHIN, "the guest's writes", || {
            std::thread::sleep(Duration::from_millis(300));
            Ok(writes()? > goal)
        })
    }
}
