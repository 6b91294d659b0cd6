//! The lease gate: an eBPF program that keeps a director's iSCSI connections from sending after their lease.
//!
//! A director closes those connections when the lease ends. But if its process hangs, the kernel retransmits their
//! writes for many minutes, and even a closed socket leaves packets that wait for ARP. The gate is a filter on the
//! egress of each device that leads to an array, so it comes after both queues. It stays when the process ends.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream};
use std::os::fd::AsFd;
use std::sync::Mutex;
use std::{fmt, io};

use aya::maps::{HashMap, MapData, SkStorage};
use aya::programs::SchedClassifier;
use aya::{Ebpf, include_bytes_aligned};
use twinrail_datapath_sys::{Hook, attach_classifier, detach_classifier, device_towards, has_classifier, monotonic_ns};
use twinrail_proto::domain::Wwn;

use super::lock;
use crate::Nanos;

const PROGRAM: &str = "lease_gate";
/// The key of the quorum lease, which is not a valid WWPN.
const QUORUM: u64 = 0;
/// The last byte of the director's address is added, so that directors in one network namespace keep their filters.
const FIRST_PRIORITY: u16 = 7424;

pub struct LeaseGate {
    loaded: Ebpf,
    priority: u16,
    sockets: Mutex<SkStorage<MapData, u64>>,
    leases: Mutex<Leases>,
    /// The addresses of all gated connections so far. An array may redirect a login to one that is not configured.
    destinations: Mutex<BTreeSet<IpAddr>>,
    /// The devices to which this process has attached the program.
    devices: Mutex<BTreeSet<i32>>,
}

struct Leases {
    in_kernel: HashMap<MapData, u64, [u64; 2]>,
    written: BTreeMap<u64, Lease>,
}

#[derive(Clone, Copy, Default, PartialEq)]
struct Lease {
    end: Nanos,
    /// The quorum lease does not cover a stand-in.
    is_stand_in: bool,
}

impl LeaseGate {
    /// `director` is one of the director's rail addresses.
    pub fn load(director: IpAddr) -> io::Result<Self> {
        let mut loaded = Ebpf::load(include_bytes_aligned!("../../bpf/lease_gate.o")).map_err(io::Error::other)?;
        let program = loaded.program_mut(PROGRAM).expect("the object has the program");
        <&mut SchedClassifier>::try_from(program).and_then(SchedClassifier::load).map_err(io::Error::other)?;
        let mut take_map = |name| loaded.take_map(name).expect("the object has the map");
        let sockets = take_map("sockets").try_into().map_err(io::Error::other)?;
        let in_kernel = take_map("leases").try_into().map_err(io::Error::other)?;
        let last_byte = match director {
            IpAddr::V4(address) => address.octets()[3],
            IpAddr::V6(address) => address.octets()[15],
        };
        Ok(Self {
            loaded,
            priority: FIRST_PRIORITY + u16::from(last_byte),
            sockets: Mutex::new(sockets),
            leases: Mutex::new(Leases { in_kernel, written: BTreeMap::new() }),
            destinations: Mutex::default(),
            devices: Mutex::default(),
        })
    }

    /// From now on, the socket sends only while the vHBA has a lease.
    pub fn cover(&self, socket: &TcpStream, destination: IpAddr, wwpn: Wwn) -> io::Result<()> {
        lock(&self.sockets).insert(socket, &wwpn.to_u64(), 0).map_err(io::Error::other)?;
        lock(&self.destinations).insert(destination);
        let device = device_to(destination).filter(|device| !lock(&self.devices).contains(device));
        // A device that refuses the program must not stop the disk. The next check reports it.
        _ = device.map(|device| self.attach(device));
        Ok(())
    }

    /// Attaches the program wherever it is missing on the way to these portals or to an earlier connection's.
    pub fn check(&self, portals: impl IntoIterator<Item = IpAddr>) -> io::Result<()> {
        let destinations = lock(&self.destinations).clone();
        let devices: BTreeSet<i32> = portals.into_iter().chain(destinations).filter_map(device_to).collect();
        let attached = lock(&self.devices).clone();
        let mut result = Ok(());
        for device in devices {
            if !attached.contains(&device) || !has_classifier(device, Hook::Egress, self.priority) {
                result = result.and(self.attach(device));
            }
        }
        result
    }

    pub fn extend_quorum_lease(&self, end: Nanos) {
        lock(&self.leases).change(QUORUM, |lease| lease.end = lease.end.max(end));
    }

    pub fn extend_server_lease(&self, wwpn: Wwn, end: Nanos) {
        lock(&self.leases).change(wwpn.to_u64(), |lease| lease.end = lease.end.max(end));
    }

    /// Also removes the leases that have ended.
    pub fn set_stand_ins(&self, stand_ins: &BTreeSet<Wwn>) {
        let mut leases = lock(&self.leases);
        let now = monotonic_ns();
        let stand_ins: BTreeSet<u64> = stand_ins.iter().map(|wwpn| wwpn.to_u64()).collect();
        for key in leases.written.keys().chain(&stand_ins).copied().collect::<Vec<_>>() {
            leases.change(key, |lease| {
                lease.is_stand_in = stand_ins.contains(&key);
                if lease.end <= now {
                    lease.end = 0;
                }
            });
        }
    }

    fn attach(&self, device: i32) -> io::Result<()> {
        let program = self.loaded.program(PROGRAM).and_then(|program| program.fd().ok()).expect("it is loaded");
        attach_classifier(device, Hook::Egress, self.priority, "twinrail lease_gate", program.as_fd())?;
        // The older `ingress` qdisc accepts a filter for the egress, but runs it on the ingress.
        if detach_classifier(device, Hook::Ingress, self.priority).is_ok() {
            return Err(io::Error::other("the device has an `ingress` qdisc; replace that with `clsact`"));
        }
        lock(&self.devices).insert(device);
        Ok(())
    }
}

impl fmt::Debug for LeaseGate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LeaseGate")
    }
}

impl Leases {
    fn change(&mut self, key: u64, change: impl FnOnce(&mut Lease)) {
        let before = self.written.get(&key).copied().unwrap_or_default();
        let mut lease = before;
        change(&mut lease);
        if lease == before {
            return;
        }
        let result = if lease == Lease::default() {
            self.in_kernel.remove(&key).map(|()| self.written.remove(&key))
        } else {
            let value = [lease.end, lease.is_stand_in.into()];
            self.in_kernel.insert(&key, &value, 0).map(|()| self.written.insert(key, lease))
        };
        if let Err(error) = result {
            tracing::error!(%error, "cannot update a lease in the lease gate");
        }
    }
}

/// `None` if there is no route.
fn device_to(destination: IpAddr) -> Option<i32> {
    let any = if destination.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    device_towards(any, destination).ok()
}
