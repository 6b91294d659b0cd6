use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    Adapter, AdapterId, AdapterKind, AdminState, DirectorRole, Grade, Home, HomeMove, Name, TrafficState,
};

use crate::Health;
use crate::vlan_probes::Probe;

/// Identifies a LAN or a SAN. The adapter kind distinguishes them, because a LAN and a SAN may have the same name.
pub type NetworkKey<'a> = (AdapterKind, &'a Name);

/// A director's index in the list sorted by name, so indexes compare like names.
pub(super) type Place = usize;

/// The planner's input. It borrows from the replicated state to avoid copies.
#[derive(Clone, Debug)]
pub struct View<'a> {
    /// All directors of the cluster, in any order.
    pub directors: Vec<DirectorView<'a>>,
    /// All adapters of the cluster, in any order. Those that do not move still count as load.
    pub adapters: Vec<AdapterView<'a>>,
    pub reach: &'a Reach,
}

#[derive(Clone, Debug)]
pub struct DirectorView<'a> {
    pub name: &'a Name,
    pub role: DirectorRole,
    pub admin_state: AdminState,
    pub health: Health,
    /// The LANs and SANs on which the director has a port.
    pub uplinks: BTreeSet<NetworkKey<'a>>,
    /// The networks in `uplinks` whose port is down.
    pub uplinks_down: BTreeSet<NetworkKey<'a>>,
    /// The networks in `uplinks` whose port may be down. The director keeps its adapters on them, but gets no new ones.
    pub uplinks_in_doubt: BTreeSet<NetworkKey<'a>>,
    /// The vNICs whose frames the director's port does not pass, each with a probe that shows this.
    pub failed_probes: BTreeMap<AdapterId, Probe>,
    /// The adapters whose traffic the director passes badly. They use it only if no director has a better grade.
    pub grades: BTreeMap<AdapterId, Grade>,
    pub reservable: Reservable<'a>,
}

/// The bandwidth that a director's links have for guarantees, in Mb/s. A link that is missing admits all guarantees.
#[derive(Clone, Debug, Default)]
pub struct Reservable<'a> {
    pub rail: Option<u64>,
    /// The device of each LAN, with its bandwidth. LANs may share a device.
    pub ports: BTreeMap<&'a Name, (&'a str, u64)>,
    /// The maximum number of vHBAs on each Fibre Channel SAN. Unlike bandwidth, this is never overcommitted.
    pub npiv_ports: BTreeMap<&'a Name, usize>,
}

#[derive(Clone, Copy, Debug)]
pub struct AdapterView<'a> {
    pub id: AdapterId,
    pub network: NetworkKey<'a>,
    /// If false, any director can serve the adapter, even without a port on its network.
    pub needs_uplink: bool,
    pub home: &'a Home,
    /// Which server uses the adapter. For an adapter that is about to be bound or moved, this is its future state.
    pub traffic: TrafficState<'a>,
    /// The guaranteed bandwidth in Mb/s, or 0.
    pub guarantee: u32,
    /// Its successors end with the directors that cannot serve now. An adapter needs them if it continues without a
    /// quorum, when the list can no longer change.
    pub lists_fallbacks: bool,
}

/// The directors that each server has a path to. A server without an entry is assumed to reach all directors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reach(BTreeMap<Name, BTreeSet<Name>>);

impl<'a> AdapterView<'a> {
    pub fn new(adapter: &Adapter<'a>, traffic: TrafficState<'a>, guarantee: u32) -> Self {
        Self {
            id: adapter.id,
            network: (adapter.kind, adapter.network),
            needs_uplink: true,
            home: adapter.home,
            traffic,
            guarantee,
            lists_fallbacks: false,
        }
    }

    /// The server that is using or releasing the adapter, if any.
    pub fn server(&self) -> Option<&'a Name> {
        match self.traffic {
            TrafficState::Carry(server) | TrafficState::Hold(server) => Some(server),
            TrafficState::Idle => None,
        }
    }

    pub(super) fn is_carried(&self) -> bool {
        matches!(self.traffic, TrafficState::Carry(_))
    }
}

impl Reach {
    pub fn insert(&mut self, server: Name, director: Name) {
        self.0.entry(server).or_default().insert(director);
    }

    /// Whether the server reaches the director, as far as is known.
    pub fn allows(&self, server: &Name, director: &Name) -> bool {
        self.directors_of(server).is_none_or(|directors| directors.contains(director))
    }

    /// `None` if the server's paths are unknown.
    pub fn directors_of(&self, server: &Name) -> Option<&BTreeSet<Name>> {
        self.0.get(server)
    }
}

/// The changes to commit. Each adapter appears at most once, and each list is sorted by adapter id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// New homes. Each of these increments the adapter's epoch.
    pub moves: Vec<HomeMove>,
    /// New successor lists for adapters that keep their home (`to` is the current one). They change no epoch and affect
    /// no traffic, so they are not urgent: commit them after the moves, in a separate command.
    pub successors: Vec<HomeMove>,
    /// Adapters that neither their home nor another director can serve. They keep their current home.
    pub stranded: Vec<AdapterId>,
}

impl Plan {
    /// Whether there is nothing to commit.
    pub fn is_empty(&self) -> bool {
        self.moves.is_empty() && self.successors.is_empty()
    }

    pub(super) fn sorted(mut self) -> Self {
        self.moves.sort_by_key(|it| it.adapter);
        self.successors.sort_by_key(|it| it.adapter);
        self.stranded.sort();
        self
    }
}
