//! A Fibre Channel fabric for the kernel's own stack. `fcoe` and LIO are machine-wide, so it runs in the guest only.
//!
//! ```text
//!   d1: fcoe on hba1 ──┐
//!   d2: fcoe on hba2 ──┼── veth pairs ── Switch, on a thread ── fcoe on hba0 ── tcm_fc ── the medium
//!   d3: fcoe on hba3 ──┘
//! ```

mod frame;
mod switch;
mod writes;

use std::ops::Range;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::net::{RecvFlags, recv};
use twinrail_datapath_sys::{Epoll, Events, PacketSocket};

use super::scenario::wait_until;
use super::setting::setting;
use super::{Lab, shell};
pub use switch::{ARRAY_LINKS, Switch};

/// Link N belongs to director dN.
const DIRECTORS: usize = 3;
const ADVERTISE_EVERY: Duration = Duration::from_secs(1);
const ONLINE_WITHIN: Duration = Duration::from_secs(5);
/// A [`PacketSocket`] has this before each packet.
const OFFLOAD_HEADER: [u8; 10] = [0; 10];

/// Dropping it removes the HBAs.
pub struct Fabric {
    switch: Arc<Mutex<Switch>>,
    links: Range<usize>,
}

impl Fabric {
    /// The array has one or two ports.
    pub fn start(array_ports: usize) -> Result<Self> {
        ensure!(setting().emulated, "Fibre Channel runs in the guest only: see docs/internals/testing.md");
        script("modprobe -a fcoe tcm_fc sg sd_mod")?;
        let fabric = Self { switch: Arc::default(), links: 0..DIRECTORS + array_ports };
        let mut sockets = Vec::new();
        for link in fabric.links.clone() {
            script(&format!(
                "ip link add hba{link} address 02:00:00:00:fa:0{link} mtu 2500 up type veth peer name fc{link} mtu 2500
                 ip link set fc{link} up
                 printf hba{link} > /sys/bus/fcoe/ctlr_create"
            ))?;
            sockets.push(PacketSocket::open(&format!("fc{link}"))?);
        }
        let switch = Arc::downgrade(&fabric.switch);
        std::thread::spawn(move || forward(&sockets, &switch).expect("the switch failed"));
        script("for it in /sys/bus/fcoe/devices/ctlr_*; do echo 1 > $it/enabled; done")?;
        fabric.links.clone().try_for_each(|link| fabric.connect(link))?;
        Ok(fabric)
    }

    /// The WWPN of the HBA on a link. `fcoe` derives it from the MAC address.
    pub fn wwpn(link: usize) -> String {
        format!("20:00:02:00:00:00:fa:0{link}")
    }

    /// Starts the lab's directors with the sysfs of the initial network namespace, the only one that shows FCoE HBAs.
    pub fn show_hbas(lab: &mut Lab) -> Result<()> {
        let (wrapper, twinrail) = (lab.run_dir().join("director.sh"), lab.programs.twinrail()?.display());
        let mount = "nsenter --target 1 --net mount -t sysfs sysfs /sys";
        std::fs::write(&wrapper, format!("#!/bin/sh -e\n{mount}\nexec '{twinrail}' \"$@\"\n"))?;
        shell::run(Command::new("chmod").arg("+x").arg(&wrapper))?;
        for name in lab.layout.director_names() {
            lab.launch(&name)?.program = Some(wrapper.clone());
        }
        Ok(())
    }

    pub fn switch(&self) -> MutexGuard<'_, Switch> {
        self.switch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Disables a switch port, which ends its logins.
    pub fn disconnect(&self, link: usize) -> Result<()> {
        script(&format!("ip link set fc{link} down"))?;
        self.switch().link_down(link);
        wait_until(ONLINE_WITHIN, "an HBA to lose its link", || is_logged_in(link).map(|it| !it))
    }

    pub fn connect(&self, link: usize) -> Result<()> {
        script(&format!("ip link set fc{link} up"))?;
        wait_until(ONLINE_WITHIN, "an HBA's fabric login", || is_logged_in(link))
    }
}

impl Drop for Fabric {
    fn drop(&mut self) {
        // The array is last, so that the other ports can log out.
        for link in self.links.clone().rev() {
            if let Err(error) = script(&format!("printf hba{link} > /sys/bus/fcoe/ctlr_destroy; ip link del hba{link}"))
            {
                eprintln!("could not remove an HBA: {error:#}");
            }
        }
    }
}

pub(super) fn script(text: &str) -> Result<String> {
    shell::run(Command::new("sh").args(["-ec", text]))
}

fn is_logged_in(link: usize) -> Result<bool> {
    Ok(std::fs::read_dir("/sys/class/fc_host")?.flatten().any(|host| {
        let read = |name| std::fs::read_to_string(host.path().join(name)).unwrap_or_default();
        read("port_name").contains(&Fabric::wwpn(link).replace(':', "")) && read("port_id").trim() != "0x000000"
    }))
}

/// Runs until the switch is dropped.
fn forward(sockets: &[PacketSocket], switch: &Weak<Mutex<Switch>>) -> Result<()> {
    let (epoll, mut events) = (Epoll::new()?, Events::with_room_for(sockets.len()));
    sockets.iter().zip(0..).try_for_each(|(socket, link)| epoll.add(socket, link))?;
    let (mut buffer, mut advertised) = ([0; 4096], Instant::now());
    while let Some(switch) = switch.upgrade() {
        epoll.wait(&mut events, Some(ADVERTISE_EVERY))?;
        let mut switch = switch.lock().unwrap_or_else(PoisonError::into_inner);
        for link in events.iter().map(|it| it.token as usize) {
            while let Ok((length, _)) = recv(&sockets[link], &mut buffer, RecvFlags::DONTWAIT) {
                switch.receive(link, &buffer[OFFLOAD_HEADER.len()..length]);
            }
        }
        if advertised.elapsed() >= ADVERTISE_EVERY {
            advertised = Instant::now();
            switch.output.extend((0..sockets.len()).map(|link| (link, frame::advertisement(None))));
        }
        for (link, packet) in switch.output.drain(..) {
            // The link may be down.
            sockets[link].send(&[&OFFLOAD_HEADER[..], &packet].concat()).ok();
        }
    }
    Ok(())
}
