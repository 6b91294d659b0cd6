//! Rails that look like IPoIB to a machine: devices with InfiniBand's link type, no Ethernet header and no offloads.
//!
//! ```text
//!   the machine: TUN device ── a thread adds or removes the Ethernet header ── TAP device ── bridge of the rail
//! ```
//!
//! The TAP device has the name of an ordinary cable's switch port, so all faults apply. Only IPv4 passes. Unlike real
//! IPoIB, the devices need no address resolution, and keep their carrier when the cable is cut.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::thread::JoinHandle;

use anyhow::Result;
use twinrail_datapath::Priority;
use twinrail_datapath_sys::{EventFd, Interest, Tap, create_infiniband_tun, wait_ready};
use twinrail_proto::rail::{ETHERNET_HEADER_LENGTH, OFFLOAD_LENGTH};

use super::{Namespace, Segment};

const IPV4: [u8; 2] = [0x08, 0x00];
const HEADERS: usize = OFFLOAD_LENGTH + ETHERNET_HEADER_LENGTH;

/// Dropping it removes both devices.
pub struct Cable {
    stop: Arc<EventFd>,
    thread: Option<JoinHandle<io::Result<()>>>,
}

impl Cable {
    pub fn connect(fabric: &Namespace, port: &str, machine: &Namespace, rail: Segment, mtu: u32) -> Result<Self> {
        let tun = machine.run(|| Ok(create_infiniband_tun(rail.device())?))?;
        machine.ip(&format!("link set {} mtu {mtu}\n", rail.device()))?;
        let tap = fabric.run(|| Ok(Tap::create(port)?))?;
        fabric.ip(&format!("link set {port} mtu {mtu} master {} up\n", rail.bridge()))?;
        let stop = Arc::new(EventFd::new()?);
        let stopped = Arc::clone(&stop);
        Ok(Self { stop, thread: Some(std::thread::spawn(move || forward(&tun, &tap, &stopped))) })
    }
}

impl Drop for Cable {
    fn drop(&mut self) {
        self.stop.wake();
        if let Some(Ok(Err(error))) = self.thread.take().map(JoinHandle::join) {
            eprintln!("an IPoIB cable failed: {error}");
        }
    }
}

/// A write fails while its device is down, and the packet is lost.
fn forward(mut tun: &File, tap: &Tap, stop: &EventFd) -> io::Result<()> {
    // A real cable does not wait for the machines' programs.
    Priority::Beacons.take();
    let mut buffer = vec![0; 1 << 16];
    loop {
        let ready @ [.., stopped] =
            wait_ready([(&tun, Interest::READ), (tap, Interest::READ), (stop, Interest::READ)], None)?;
        if stopped.readable || ready.iter().any(|device| device.closed) {
            return Ok(());
        }
        while let Ok(length) = tun.read(&mut buffer) {
            if let Some(frame) = frame_of(&buffer[..length]) {
                tap.write(&frame).ok();
            }
        }
        while let Ok(length) = tap.read(&mut buffer) {
            if let Some((_, packet)) =
                buffer[..length].split_at_checked(HEADERS).filter(|(head, _)| head.ends_with(&IPV4))
            {
                tun.write_all(packet).ok();
            }
        }
    }
}

/// An IPv4 packet as a TAP device takes it, with MACs that follow from its addresses.
fn frame_of(packet: &[u8]) -> Option<Vec<u8>> {
    let header = packet.first_chunk::<20>().filter(|header| header[0] >> 4 == 4)?;
    let mac = |at: usize| {
        let [a, b, c, d] = *header[at..].first_chunk()?;
        Some(if Ipv4Addr::new(a, b, c, d).is_multicast() { [0xff; 6] } else { [0x02, 0x1b, a, b, c, d] })
    };
    Some([&[0; OFFLOAD_LENGTH][..], &mac(16)?, &mac(12)?, &IPV4, packet].concat())
}
