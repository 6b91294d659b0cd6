//! The traffic classes of one forwarding table.

use std::net::IpAddr;
use std::sync::Arc;

use twinrail_datapath_sys::htb;
use twinrail_proto::domain::{AdapterId, Name};

use super::{AdapterQos, Pacer, QosClass, QosTable};
use crate::fast_map::FastMap;
use crate::kernel::Cell;
use crate::peer::{Machine, PeerEntry, PeerTable};

/// A class has 16 bits, of which [`handle`] uses 13. Further adapters share the default class.
const MAX_CLASSES: u32 = 8_191;
/// The remaining classes are kept for adapters with a policy.
const MAX_WITHOUT_POLICY: usize = 6_000;

/// The bits of a vNIC's `QOS` word in `bpf/common.h`, above its class.
const ONE_RAIL: u64 = 1 << 32;
const PEER_CLASS: u64 = 1 << 33;
const PRIORITY_SHIFT: u32 = 61;

/// Returns the peer to which a class sends at the moment. None: its adapter does not use this machine now.
pub(crate) type Receiver = Box<dyn Fn() -> Option<Arc<PeerEntry>> + Send + Sync>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Class {
    /// The HTB class, and so the priority of its packets; 0 without QoS.
    pub id: u32,
    pub policy: AdapterQos,
    /// Present if the policy has a limit.
    pub pacer: Option<Arc<Pacer>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Owner {
    Adapter(AdapterId),
    /// By its address on rail A.
    Peer(IpAddr),
}

pub(super) struct Member {
    pub class: Class,
    /// A vNIC's LAN port on a director.
    pub port: Option<String>,
    pub receiver: Receiver,
}

#[derive(Default)]
pub(crate) struct Classes {
    /// None: QoS is off, and there are no classes.
    pub(super) table: Option<QosTable>,
    /// ESP protects the tunnel. Its replay window is too short for classes that overtake each other, so all tunnelled
    /// frames to a peer share one class.
    pub(super) esp: bool,
    /// The devices of a director's LAN ports.
    pub ports: Vec<String>,
    pub(super) members: FastMap<Owner, Member>,
    pub(super) owners: FastMap<u32, Owner>,
}

impl Class {
    pub const NONE: &Self =
        &Self { id: 0, policy: AdapterQos { min_mbps: 0, max_mbps: 0, burst_kib: 0, priority: 0 }, pacer: None };

    /// The number that selects a frame's rail. A vNIC with a limit uses one rail, since each rail enforces the whole limit.
    pub fn flow(&self, adapter: AdapterId, hash: u32) -> u32 {
        if self.policy.max_mbps == 0 { hash } else { adapter.0 }
    }

    pub fn has_rates(&self) -> bool {
        self.policy.min_mbps != 0 || self.policy.max_mbps != 0
    }
}

impl Classes {
    /// Starts with the classes of the vHBAs. `machine` tells the role of their peers.
    pub fn new(
        table: Option<QosTable>,
        esp: bool,
        former: &Self,
        peers: &PeerTable,
        machine: fn(Name) -> Machine,
    ) -> Self {
        let vhbas = table.as_ref().map(|it| it.vhbas.clone()).unwrap_or_default();
        let mut new = Self { table, esp, ..Self::default() };
        for (id, peer) in vhbas {
            let peer = peers.index_of(&machine(peer)).map(|it| Arc::clone(peers.entry(it)));
            new.add(Owner::Adapter(id), (former, true), None, Box::new(move || peer.clone()));
        }
        new
    }

    pub fn is_on(&self) -> bool {
        self.table.is_some()
    }

    pub(super) fn is_on_demand(&self) -> bool {
        self.table.as_ref().is_some_and(|table| table.on_demand)
    }

    /// `same_binding`: the frames that the vNIC has queued may stay. Otherwise it gets a new class.
    pub fn add_vnic(&mut self, id: AdapterId, former: &Self, same_binding: bool, port: Option<String>, to: Receiver) {
        self.add(Owner::Adapter(id), (former, same_binding), port, to);
    }

    pub fn add_peer(&mut self, peer: &Arc<PeerEntry>, former: &Self) {
        let peer = Arc::clone(peer);
        self.add(Owner::Peer(peer.addresses.a), (former, true), None, Box::new(move || Some(Arc::clone(&peer))));
    }

    pub fn of_adapter(&self, id: AdapterId) -> &Class {
        self.of(Owner::Adapter(id))
    }

    pub fn of_peer(&self, peer: &PeerEntry) -> &Class {
        self.of(Owner::Peer(peer.addresses.a))
    }

    pub fn describe(&self, id: AdapterId) -> QosClass {
        let class = self.of_adapter(id);
        QosClass { priority: class.id, policy: class.policy }
    }

    pub fn contains(&self, class: u32) -> bool {
        self.owners.contains_key(&class)
    }

    /// Whether a vNIC has a guarantee or a limit on this LAN port.
    pub fn has_rates_on(&self, port: &str) -> bool {
        self.members.values().any(|member| member.port.as_deref() == Some(port) && member.class.has_rates())
    }

    /// Whether the vNIC needs a class of its own, which the tunnel cannot give it.
    pub fn needs_user_space(&self, id: AdapterId) -> bool {
        self.esp && self.of_adapter(id).has_rates()
    }

    /// Passes the classes to the eBPF programs.
    pub fn write<'a>(&self, peers: &PeerTable, vnics: impl Iterator<Item = (AdapterId, &'a Option<Cell>)>) {
        for peer in peers.entries() {
            peer.cell.iter().for_each(|it| it.set_qos(self.of_peer(peer).id.into()));
        }
        for (id, cell) in vnics {
            let Class { id, policy, .. } = *self.of_adapter(id);
            let flags = if policy.max_mbps == 0 { 0 } else { ONE_RAIL } | if self.esp { PEER_CLASS } else { 0 };
            cell.iter().for_each(|it| it.set_qos(u64::from(id) | flags | u64::from(policy.priority) << PRIORITY_SHIFT));
        }
    }

    fn of(&self, owner: Owner) -> &Class {
        self.members.get(&owner).map_or(Class::NONE, |it| &it.class)
    }

    fn add(&mut self, owner: Owner, (former, keeps): (&Self, bool), port: Option<String>, receiver: Receiver) {
        let Some(table) = self.table.as_ref().filter(|_| !self.members.contains_key(&owner)) else { return };
        // The search for a number starts at the adapter's own, so a restarted agent finds its classes again.
        let (policy, first) = match owner {
            Owner::Adapter(id) => (table.policies.get(&id).copied().unwrap_or_default(), id.0 % MAX_CLASSES),
            Owner::Peer(_) => (AdapterQos::default(), MAX_CLASSES / 2),
        };
        if policy == AdapterQos::default() && self.owners.len() >= MAX_WITHOUT_POLICY {
            return;
        }
        let kept = former.members.get(&owner).filter(|_| keeps).map(|it| &it.class);
        let free =
            || (first..MAX_CLASSES).chain(0..first).map(handle).find(|&it| !self.contains(it) && !former.contains(it));
        let Some(id) = kept.map(|it| it.id).or_else(free) else { return };
        let pacer = (policy.max_mbps != 0).then(|| kept.and_then(|it| it.pacer.clone()).unwrap_or_default());
        self.owners.insert(id, owner);
        self.members.insert(owner, Member { class: Class { id, policy, pacer }, port, receiver });
    }
}

/// The low three bits are 0, because with DCB, Intel's drivers send them as the 802.1Q priority. `pfifo_fast` also treats
/// such a priority as ordinary, on a device without the HTB.
fn handle(number: u32) -> u32 {
    htb::HANDLE | (number + 1) << 3
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_vnics(former: &Classes, vnics: &[(u32, bool)]) -> (Classes, Vec<u32>) {
        let mut classes = Classes::new(Some(<_>::default()), false, former, &PeerTable::default(), Machine::Server);
        vnics.iter().for_each(|&(id, same)| classes.add_vnic(AdapterId(id), former, same, None, Box::new(|| None)));
        let minors = vnics.iter().map(|it| classes.of_adapter(AdapterId(it.0)).id & 0xffff).collect();
        (classes, minors)
    }

    #[test]
    fn a_class_is_unique_and_lasts_as_long_as_its_binding() {
        let (first, minors) = with_vnics(&Classes::default(), &[(7, true), (9, true)]);
        assert_eq!(minors, [0x40, 0x50]);
        let (_, minors) = with_vnics(&first, &[(7 + MAX_CLASSES, true), (7, true), (9, false)]);
        assert_eq!(minors, [0x48, 0x40, 0x58]);
    }

    #[test]
    fn no_class_sets_a_switch_priority() {
        let fixed = [htb::CONTROL, super::super::plan::ROOT, super::super::plan::DEFAULT];
        for class in (0..MAX_CLASSES).map(handle) {
            assert!(class & 7 == 0 && class & !0xffff == htb::HANDLE && !fixed.contains(&class), "{class:x}");
        }
    }

    #[test]
    fn adapters_without_a_policy_leave_classes_for_the_others() {
        let last = AdapterId(10_000);
        let policies = [(last, AdapterQos { min_mbps: 100, ..AdapterQos::default() })].into();
        let (table, former) = (QosTable { policies, ..QosTable::default() }, Classes::default());
        let mut classes = Classes::new(Some(table), false, &former, &PeerTable::default(), Machine::Server);
        (1..=last.0).for_each(|id| classes.add_vnic(AdapterId(id), &former, true, None, Box::new(|| None)));
        assert!(classes.of_adapter(last).has_rates());
    }
}
