//! The edges: where frames leave and enter the datapath. An [`Uplink`] is a director's port on a LAN, a [`Device`] an
//! adapter's network device on a server. Twins: `kernel` (AF_PACKET), `tap`, `pair` (veth, where the kernel carries) and
//! `memory` (queues, for tests and simulation).

use std::io;
use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::sync::Arc;

use twinrail_datapath_sys::{ReceiveQueue, SendQueue};
use twinrail_proto::domain::{AdapterId, Epoch, MacAddress, Mtu};
use twinrail_proto::rail::VlanTag;

use crate::Cause;
use crate::arena::{Arena, Lent, Piece};
use crate::error::EdgeError;
use crate::head::Head;

pub mod kernel;
#[cfg(feature = "testing")]
pub mod memory;
pub mod monitor;
pub mod own_network;
pub(crate) mod pair;
pub mod probe_port;
pub(crate) mod rounds;
pub(crate) mod settings;
pub mod tap;
pub mod vm;

/// A frame for the LAN: offload header and frame, first the head, then the body.
#[derive(Clone, Copy)]
pub struct UplinkFrame {
    /// Whose it is: the adapter's place in the table of the moment.
    pub adapter: u32,
    pub epoch: Epoch,
    /// The QoS class, or 0.
    pub class: u32,
    pub head: Head,
    pub body: Option<Piece>,
}

/// A frame from the LAN, in one of the lent buffers.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// Which of the buffers.
    pub buffer: usize,
    /// Offload header and frame together.
    pub length: usize,
    pub truncated: bool,
    pub tag: ArrivalTag,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArrivalTag {
    None,
    /// Taken out of the frame.
    Vlan(VlanTag),
    /// The tag of a provider's bridge, which no adapter may see.
    Service,
}

/// A director's port on a LAN. It has one *lane* for each thread that may send or receive at a time. All frames
/// for one MAC arrive in the same lane.
pub trait Uplink: Send + Sync {
    /// Sends the frames in order; those that did not go are added to `failed`, with the cause.
    fn send(
        &self,
        lane: usize,
        queue: &mut SendQueue,
        arena: &Arena,
        frames: &[UplinkFrame],
        failed: &mut Vec<(u32, Cause)>,
    );
    /// Receives frames into the buffers, without waiting.
    fn receive(
        &self,
        lane: usize,
        queue: &mut ReceiveQueue,
        buffers: &mut [Lent],
        into: &mut Vec<Arrival>,
    ) -> io::Result<()>;
    /// What to wait on; None: ask again.
    fn fd(&self, lane: usize) -> Option<BorrowedFd<'_>>;
    /// Whether it still is the device of this name: devices go away and come back as other ones.
    fn is_current(&self, device: &str) -> bool;
    /// The kernel's number of the device.
    fn index(&self) -> Option<u32> {
        None
    }
    /// None: it is not a device of the kernel.
    fn monitor(&self) -> Option<&monitor::PortMonitor> {
        None
    }
}

/// An adapter's network device on the server. One thread reads, another one writes.
pub trait Device: Send + Sync {
    /// One frame with its offload header; `WouldBlock`: no frame is waiting.
    fn read(&self, buffer: &mut [u8]) -> io::Result<usize>;
    fn write(&self, frame: &[u8]) -> io::Result<()>;
    fn fd(&self) -> Option<BorrowedFd<'_>>;
    /// Somebody else removed it.
    fn is_gone(&self) -> bool;
    /// The number of the device at which the kernel's program takes its frames.
    fn index(&self) -> Option<u32> {
        None
    }
    /// Restores the settings and filters that another program has changed. A vNIC that was renamed, or moved to another
    /// network namespace, keeps its settings.
    fn repair(&self, _spec: &DeviceSpec) -> io::Result<()> {
        Ok(())
    }
    /// It is to stay when this process ends, if it can.
    fn keep(&self) {}
}

/// What a device is to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceSpec {
    pub adapter: AdapterId,
    pub name: String,
    pub mac: MacAddress,
    pub mtu: Mtu,
    pub vm: Option<vm::VmPort>,
    /// The file of the network namespace in which the device is. `None`: that of the calling thread.
    pub network: Option<PathBuf>,
}

impl DeviceSpec {
    /// Whether a device of this specification can be changed to the other one.
    pub(crate) fn is_same_device(&self, other: &Self) -> bool {
        (&self.name, &self.network) == (&other.name, &other.network)
            && self.vm.map(|it| it.since) == other.vm.map(|it| it.since)
    }
}

/// Opens the ports of a director.
pub trait Ports: Send + Sync {
    fn open(&self, device: &str) -> Result<Arc<dyn Uplink>, EdgeError>;
}

/// Makes the devices of a server.
pub trait Devices: Send + Sync {
    fn create(&self, spec: &DeviceSpec) -> Result<Arc<dyn Device>, EdgeError>;
    /// Changes address and MTU of one that is there.
    fn change(&self, spec: &DeviceSpec) -> Result<(), EdgeError>;
    /// Removes the devices of an earlier process that are not among these, or that were made for another name. Where a
    /// device is now does not matter: it may have been renamed, or given to a container.
    fn keep_only(&self, _wanted: &[&DeviceSpec]) {}
    /// For devices that stand in for those of the kernel datapath.
    fn beacon_source(&self) -> Option<Arc<dyn crate::BeaconSource>> {
        None
    }
}
