//! Edges of the kernel: AF_PACKET sockets on LAN ports, and the settings of an adapter's device.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use twinrail_datapath_sys::{
    LinkSettings, PacketSocket, ReceiveQueue, SendQueue, StrippedTag, configure_link, interface_flags, interface_index,
    interface_mac,
};
use twinrail_proto::domain::UplinkState;
use twinrail_proto::rail::VlanTag;

use super::monitor::PortMonitor;
use super::{Arrival, ArrivalTag, DeviceSpec, Ports, Uplink, UplinkFrame};
use crate::Cause;
use crate::arena::{Arena, Lent};
use crate::error::EdgeError;
use crate::kernel::{FOR_USER_SPACE, KernelDatapath, silence};
use crate::qos::SocketClass;

/// The longest device name (IFNAMSIZ without the closing zero).
const LONGEST_NAME: usize = 15;

/// Frames that may wait in a device: the kernel drops more. Enough for a burst while the thread is away for some ms.
const DEVICE_QUEUE: u32 = 2000;

/// Tries of one send: the first may only report that the port had been down before.
const SEND_TRIES: usize = 2;

/// The LAN ports of this machine. Where the kernel carries, their sockets get only what its program hands over.
pub(crate) struct KernelPorts {
    pub kernel: Option<Arc<KernelDatapath>>,
    /// 1 with the kernel datapath.
    pub lanes: u32,
}

struct KernelUplink {
    lanes: Vec<(PacketSocket, SocketClass)>,
    index: i32,
    monitor: PortMonitor,
}

impl Ports for KernelPorts {
    fn open(&self, device: &str) -> Result<Arc<dyn Uplink>, EdgeError> {
        let failed = |source| EdgeError::OpenPort { device: device.into(), source };
        let index = interface_index(device).map_err(failed)?;
        let open = |lane| match &self.kernel {
            Some(kernel) => {
                kernel.attach_to_edge(index).and_then(|()| PacketSocket::open_for_mark(index, FOR_USER_SPACE))
            }
            None => PacketSocket::open_lane(index, lane, self.lanes),
        };
        let lanes = (0..self.lanes).map(|it| Ok((open(it)?, SocketClass::default())));
        Ok(Arc::new(KernelUplink {
            lanes: lanes.collect::<io::Result<_>>().map_err(failed)?,
            index,
            monitor: PortMonitor::open(device, index).map_err(failed)?,
        }))
    }
}

impl Uplink for KernelUplink {
    fn send(
        &self,
        lane: usize,
        queue: &mut SendQueue,
        arena: &Arena,
        frames: &[UplinkFrame],
        failed: &mut Vec<(u32, Cause)>,
    ) {
        let mut rest = frames;
        while !rest.is_empty() {
            let mut batch = queue.start();
            // Only announcements have no body.
            let is_control = rest[0].body.is_none();
            let socket = if is_control { &self.monitor.control } else { &self.lanes[lane].0 };
            if !is_control {
                self.lanes[lane].1.select(socket, rest[0].class);
            }
            for frame in rest.iter().take_while(|it| it.body.is_none() == is_control && it.class == rest[0].class) {
                if !batch.has_room(2) {
                    break;
                }
                batch.message(None, None);
                batch.part(frame.head.bytes());
                if let Some(body) = frame.body {
                    batch.part(arena.piece(body));
                }
            }
            let count = batch.len();
            let (mut at, mut tries) = (0, 0);
            while at < count {
                match batch.send(socket, at) {
                    Ok(sent) => (at, tries) = (at + sent, 0),
                    Err(error) if is_full(&error) => {
                        failed.push((rest[at].adapter, Cause::UplinkFull));
                        (at, tries) = (at + 1, 0);
                    }
                    Err(_) if tries + 1 < SEND_TRIES => tries += 1,
                    Err(_) => {
                        failed.push((rest[at].adapter, Cause::UplinkRefused));
                        (at, tries) = (at + 1, 0);
                    }
                }
            }
            rest = &rest[count..];
        }
    }

    fn receive(
        &self,
        lane: usize,
        queue: &mut ReceiveQueue,
        buffers: &mut [Lent],
        into: &mut Vec<Arrival>,
    ) -> io::Result<()> {
        let count = queue.receive(&self.lanes[lane].0, buffers.iter_mut().map(|it| &mut it.buffer[..]))?;
        for buffer in 0..count {
            let received = queue.message(buffer);
            let tag = received.tag.map_or(ArrivalTag::None, arrival_tag);
            into.push(Arrival { buffer, length: received.length, truncated: received.truncated, tag });
        }
        Ok(())
    }

    fn fd(&self, lane: usize) -> Option<BorrowedFd<'_>> {
        Some(self.lanes[lane].0.as_fd())
    }

    fn is_current(&self, device: &str) -> bool {
        interface_index(device).map_or_else(|error| !is_missing(&error), |it| it == self.index)
    }

    fn index(&self) -> Option<u32> {
        Some(self.index as u32)
    }

    fn monitor(&self) -> Option<&PortMonitor> {
        Some(&self.monitor)
    }
}

/// How this machine's LAN port is at this moment; never settling: that is a judgement over time. None: it cannot be told, for want of descriptors,
/// say.
pub fn port_state(device: &str) -> Option<UplinkState> {
    match interface_flags(device) {
        Ok(flags) if flags.up && flags.running => Some(UplinkState::Up),
        Ok(flags) if flags.up => Some(UplinkState::NoCarrier),
        Ok(_) => Some(UplinkState::Down),
        Err(error) => is_missing(&error).then_some(UplinkState::Missing),
    }
}

/// The current MAC of a network device. None: there is no such device, or it cannot be read.
pub fn mac_of(device: &str) -> Option<[u8; 6]> {
    interface_mac(device).ok()
}

/// Whether that is the answer for a device that is not there.
pub(crate) fn is_missing(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(19 /* ENODEV */)
}

fn is_full(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::WouldBlock || error.raw_os_error() == Some(105 /* ENOBUFS */)
}

fn arrival_tag(tag: StrippedTag) -> ArrivalTag {
    const VLAN: u16 = 0x8100;
    match tag.protocol {
        VLAN => ArrivalTag::Vlan(VlanTag(tag.control)),
        _ => ArrivalTag::Service,
    }
}

/// Whether a new device can have this name.
pub(super) fn check_name(name: &str) -> Result<(), EdgeError> {
    match name.len() {
        length if length > LONGEST_NAME => Err(EdgeError::LongName { name: name.into(), length }),
        _ if interface_index(name).is_ok() => Err(EdgeError::NameTaken { name: name.into() }),
        _ => Ok(()),
    }
}

pub(super) fn configure(spec: &DeviceSpec, largest_packet: u32) -> Result<(), EdgeError> {
    if spec.vm.is_some() {
        silence(&spec.name);
    }
    let (mac, mtu) = (spec.mac.octets(), u32::from(spec.mtu.get()));
    let settings = LinkSettings { mac, mtu, queue: DEVICE_QUEUE, largest_packet };
    configure_link(&spec.name, &settings).map_err(|source| EdgeError::Configure { name: spec.name.clone(), source })
}
