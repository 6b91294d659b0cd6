use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    Adapter, AdapterId, AdapterKind, AdminState, DirectorRole, Home, HomeMove, Name, TrafficState,
};

use crate::Health;

/// A LAN, by the kind of its adapters, or a SAN: both may have the same name.
pub type NetworkKey<'a> = (AdapterKind, &'a Name);

/// A director's place in the list sorted by name. Comparing places compares names.
pub(super) type Place = usize;

/// The world as the planner sees it. It borrows from the state, so that looking costs no copies.
#[derive(Clone, Debug)]
pub struct View<'a> {
    /// All directors of the cluster, in any order.
    pub directors: Vec<DirectorView<'a>>,
    /// All adapters of the cluster, in any order: those that stay are the load that the others are spread around.
    pub adapters: Vec<AdapterView<'a>>,
    pub reach: &'a Reach,
}

#[derive(Clone, Debug)]
pub struct DirectorView<'a> {
    pub name: &'a Name,
    pub role: DirectorRole,
    pub admin_state: AdminState,
    pub health: Health,
    /// The networks (LANs and SANs) that it has a port to.
    pub uplinks: BTreeSet<NetworkKey<'a>>,
    /// Those of them whose port does not work now.
    pub uplinks_down: BTreeSet<NetworkKey<'a>>,
    /// Those of them whose port may not work: what is there stays, and nothing comes.
    pub uplinks_in_doubt: BTreeSet<NetworkKey<'a>>,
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
    /// False: any director can carry it, with or without a port to its network.
    pub needs_uplink: bool,
    pub home: &'a Home,
    /// By which server it is used. For an adapter that is about to be bound or moved: as it will be.
    pub traffic: TrafficState<'a>,
    /// The guaranteed bandwidth in Mb/s, or 0.
    pub guarantee: u32,
}

/// Which directors each server has a path to. A server that is not in here is unknown: it is planned for as though it
/// reached all.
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
        }
    }

    /// The server that is using or releasing the adapter, if any.
    pub(super) fn server(&self) -> Option<&'a Name> {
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

    /// None: nothing is known of this server.
    pub fn directors_of(&self, server: &Name) -> Option<&BTreeSet<Name>> {
        self.0.get(server)
    }
}

/// What is to be committed. Every adapter is named at most once, in the order of the ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// New homes: the epoch of each of these adapters grows.
    pub moves: Vec<HomeMove>,
    /// New successors with the same home (`to` is the present one): no epoch grows and no traffic is touched. Not urgent:
    /// commit them after the moves, in a command of their own.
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
