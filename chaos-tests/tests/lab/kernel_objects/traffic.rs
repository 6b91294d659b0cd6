//! Full-size frames between a vNIC and the LAN host. They need no address, and a TAP device needs no real guest.

use std::fs::File;
use std::io::{Read, Write};
use std::time::{Duration, Instant};

use anyhow::Result;
use twinrail_datapath_sys::{PacketSocket, interface_index, open_tap};
use twinrail_lab::layout::{LAN_HOST_NAME, LAN_MTU};
use twinrail_lab::{Lab, setting};
use twinrail_proto::domain::MacAddress;
use twinrail_proto::rail::OFFLOAD_LENGTH;

const ARRIVES_WITHIN: Duration = Duration::from_millis(200);
const ALL_PROTOCOLS: u16 = 3;
/// The EtherType and header of an ARP reply, which access lists do not filter.
const ARP_REPLY: [u8; 10] = [8, 6, 0, 1, 8, 0, 6, 4, 0, 2];

pub struct Endpoint {
    pub machine: &'static str,
    pub device: &'static str,
    pub mac: MacAddress,
    pub vlan: Option<u8>,
    /// Like QEMU, it opens the TAP device only once.
    pub guest: Option<File>,
}

enum Port<'a> {
    Socket(PacketSocket),
    Guest(&'a File),
}

impl Endpoint {
    pub fn start_guest(&mut self, lab: &Lab) -> Result<()> {
        self.guest = Some(lab.namespace(self.machine)?.run(|| Ok(open_tap(self.device)?))?);
        Ok(())
    }

    /// Whether a frame passes in each direction.
    pub fn has_traffic(&self, lab: &Lab) -> Result<bool> {
        let open = |machine, device| {
            let open = || Ok(PacketSocket::open_for_protocol(interface_index(device)?, ALL_PROTOCOLS)?);
            lab.namespace(machine)?.run(open).map(Port::Socket)
        };
        let own = self.guest.as_ref().map_or_else(|| open(self.machine, self.device), |tap| Ok(Port::Guest(tap)))?;
        let host = open(LAN_HOST_NAME, "lan0")?;
        let host_mac: MacAddress = lab.mac_of(LAN_HOST_NAME, "lan0")?.parse()?;
        Ok(passes(&own, &host, &self.frame(self.mac, host_mac)) && passes(&host, &own, &self.frame(host_mac, self.mac)))
    }

    /// It has an offload header, and ends in random bytes.
    fn frame(&self, source: MacAddress, destination: MacAddress) -> Vec<u8> {
        let mut frame = [&[0; OFFLOAD_LENGTH][..], &destination.octets(), &source.octets()].concat();
        frame.extend(self.vlan.into_iter().flat_map(|vlan| [0x81, 0, 0, vlan]));
        let length = frame.len() + 2 + LAN_MTU as usize;
        frame.extend(ARP_REPLY.into_iter().chain(source.octets()));
        frame.resize(length - 8, 0);
        frame.extend(rand::random::<[u8; 8]>());
        frame
    }
}

fn passes(from: &Port, to: &Port, frame: &[u8]) -> bool {
    let sent = match *from {
        Port::Socket(ref socket) => socket.send(frame),
        Port::Guest(mut tap) => tap.write(frame),
    };
    let end = Instant::now() + setting::patience(ARRIVES_WITHIN);
    let mut buffer = [0; 2048];
    while sent.is_ok() && Instant::now() < end {
        let received = match *to {
            Port::Socket(ref socket) => socket.receive(&mut buffer),
            Port::Guest(mut tap) => tap.read(&mut buffer),
        };
        match received {
            Ok(length) if buffer[..length].ends_with(&frame[frame.len() - 8..]) => return true,
            Ok(_) => {}
            Err(_) => std::thread::sleep(Duration::from_millis(1)),
        }
    }
    false
}
