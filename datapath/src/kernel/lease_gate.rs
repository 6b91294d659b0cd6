//! The lease gate: an eBPF program that keeps a director's iSCSI connections from sending after their lease.
//!
//! A director closes those connections when the lease ends. But if its process hangs, the kernel retransmits their
//! writes for many minutes, and even a closed socket leaves packets that wait for ARP. The gate is a filter on the
//! egress of each device that leads to an array, so it comes after both queues. It stays when the process ends.
//!
//! An earlier filter can end the classification before the gate. So the program counts each socket's packets, and the
//! gate is trusted only while the count of each working connection rises.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, Weak};
use std::{fmt, io};

use aya::maps::{HashMap, MapData, SkStorage};
use aya::programs::SchedClassifier;
use aya::{Ebpf, include_bytes_aligned};
use twinrail_datapath_sys::{
    Hook, attach_classifier, attach_first_classifier, detach_classifier, device_towards, has_classifier, monotonic_ns,
    next_hop_devices,
};
use twinrail_proto::domain::Wwn;

use super::lock;
use crate::Nanos;

const PROGRAM: &str = "lease_gate";
/// The key of the quorum lease, which is not a valid WWPN.
const QUORUM: u64 = 0;
/// The last byte of the director's address is added, so that directors in one network namespace keep their filters.
const FIRST_PRIORITY: u16 = 7424;
const NAME: &str = "twinrail lease_gate";
/// TCP acknowledges received data within half of this time.
const COUNT_EVERY: Nanos = 1_000_000_000;

/// The source and destination of a connection.
type Way = (IpAddr, IpAddr);

pub struct LeaseGate {
    loaded: Ebpf,
    priority: u16,
    /// Each socket's WWPN, and its number of packets.
    sockets: Mutex<SkStorage<MapData, [u64; 2]>>,
    /// For each open connection, whether its packets miss the program.
    connections: Mutex<Vec<(Way, Weak<AtomicBool>)>>,
    leases: Mutex<Leases>,
    /// The addresses of all gated connections so far. An array may redirect a login to one that is not configured.
    ways: Mutex<BTreeSet<Way>>,
    /// The devices to which this process has attached the program.
    devices: Mutex<BTreeSet<i32>>,
}

/// Observes whether the packets of one connection pass through the gate.
pub struct GateProof {
    gate: Arc<LeaseGate>,
    is_bypassed: Arc<AtomicBool>,
    count_at: Nanos,
    /// The last two counts, the older one first.
    counts: [u64; 2],
}

impl GateProof {
    /// Call it when the socket has received data. The acknowledgement of one call's data is sent just before or after
    /// that call, so the count must rise between the previous call and the next.
    pub fn on_received(&mut self, socket: &TcpStream, now: Nanos) {
        if now < self.count_at {
            return;
        }
        let [_, packets] = lock(&self.gate.sockets).get(socket, 0).unwrap_or_default();
        self.is_bypassed.store(packets == self.counts[0], Relaxed);
        (self.count_at, self.counts) = (now + COUNT_EVERY, [self.counts[1], packets]);
    }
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
            connections: Mutex::default(),
            ways: Mutex::default(),
            devices: Mutex::default(),
        })
    }

    /// From now on, the socket sends only while the vHBA has a lease.
    pub fn cover(self: &Arc<Self>, socket: &TcpStream, destination: IpAddr, wwpn: Wwn) -> io::Result<GateProof> {
        lock(&self.sockets).insert(socket, &[wwpn.to_u64(), 0], 0).map_err(io::Error::other)?;
        let way = (socket.local_addr()?.ip(), destination);
        lock(&self.ways).insert(way);
        for device in devices_on(way) {
            if !lock(&self.devices).contains(&device) {
                // A device that refuses the program must not stop the disk. The next check reports it.
                _ = self.attach(device);
            }
        }
        let is_bypassed = Arc::default();
        lock(&self.connections).push((way, Arc::downgrade(&is_bypassed)));
        Ok(GateProof { gate: Arc::clone(self), is_bypassed, count_at: 0, counts: [0; 2] })
    }

    /// Attaches the program wherever it is missing on the way to these portals or to an earlier connection's. Fails
    /// if that is impossible, or while the packets of a connection miss the program.
    pub fn check(&self, portals: impl IntoIterator<Item = IpAddr>) -> io::Result<()> {
        let ways = lock(&self.ways).clone();
        let devices: BTreeSet<i32> =
            portals.into_iter().map(from_any_source).chain(ways).flat_map(devices_on).collect();
        let attached = lock(&self.devices).clone();
        let mut result = Ok(());
        for device in devices {
            if !attached.contains(&device) || !has_classifier(device, Hook::Egress, self.priority) {
                result = result.and(self.attach(device));
            }
        }
        result.and_then(|()| self.overtake_other_filters())
    }

    /// The gate takes the first priority only when it must, because no other kind of filter can then be added there.
    fn overtake_other_filters(&self) -> io::Result<()> {
        let bypassed: BTreeSet<Way> = {
            let mut connections = lock(&self.connections);
            connections.retain(|(_, is_bypassed)| is_bypassed.strong_count() > 0);
            let bypassed = connections.iter().filter(|(_, flag)| flag.upgrade().is_some_and(|flag| flag.load(Relaxed)));
            bypassed.map(|(way, _)| *way).collect()
        };
        for device in bypassed.iter().copied().flat_map(devices_on) {
            // The next count shows whether this has helped.
            _ = attach_first_classifier(device, Hook::Egress, self.priority, NAME, self.program());
        }
        bypassed.first().map_or(Ok(()), |(_, portal)| {
            Err(io::Error::other(format!(
                "packets to {portal} bypass it; if the port has a `tc` filter of priority 1, give that a higher number"
            )))
        })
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

    fn program(&self) -> BorrowedFd<'_> {
        self.loaded.program(PROGRAM).and_then(|program| program.fd().ok()).expect("it is loaded").as_fd()
    }

    fn attach(&self, device: i32) -> io::Result<()> {
        attach_classifier(device, Hook::Egress, self.priority, NAME, self.program())?;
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

fn from_any_source(destination: IpAddr) -> Way {
    (if destination.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() }, destination)
}

/// Empty if there is no route.
fn devices_on((source, destination): Way) -> impl Iterator<Item = i32> {
    device_towards(source, destination).into_iter().chain(next_hop_devices(source, destination).unwrap_or_default())
}
