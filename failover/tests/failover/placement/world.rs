//! A test world that owns the data of a view, and applies plans as the replicated state does.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use twinrail_failover::Health;
use twinrail_failover::placement::{AdapterView, DirectorView, NetworkKey, Plan, Reach, Reservable, View};
use twinrail_proto::domain::{
    AdapterId, AdapterKind, AdminState, DirectorRole, Epoch, Home, HomeMove, Name, TrafficState,
};

#[derive(Clone, Debug)]
pub struct World {
    pub directors: Vec<Director>,
    pub adapters: Vec<Adapter>,
    pub reach: Reach,
}

#[derive(Clone, Debug)]
pub struct Director {
    pub name: Name,
    pub role: DirectorRole,
    pub admin_state: AdminState,
    pub health: Health,
    pub uplinks: BTreeSet<Name>,
    pub uplinks_down: BTreeSet<Name>,
    /// The bandwidth for guarantees on the rail, and on the one port that all its LANs share.
    pub rail: Option<u64>,
    pub port: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    Carried,
    Releasing,
    Idle,
}

#[derive(Clone, Debug)]
pub struct Adapter {
    pub id: AdapterId,
    pub network: Name,
    pub server: Name,
    pub used: Use,
    pub home: Home,
    pub guarantee: u32,
}

pub fn lan(name: &Name) -> NetworkKey<'_> {
    (AdapterKind::Vnic, name)
}

pub fn name(text: impl Into<String>) -> Name {
    Name::new(text).unwrap()
}

impl World {
    /// Equivalent directors d1, d2, …, and servers s0000, s0001, … with `vnics` adapters each. No adapter has a home.
    pub fn uniform(directors: usize, servers: usize, vnics: usize) -> Self {
        let director = |index: usize| Director {
            name: name(format!("d{index}")),
            role: DirectorRole::Active,
            admin_state: AdminState::Enabled,
            health: Health::Alive,
            uplinks: BTreeSet::from([name("lan")]),
            uplinks_down: BTreeSet::new(),
            rail: None,
            port: None,
        };
        let adapter = |index: usize| Adapter {
            id: AdapterId(index as u32 + 1),
            network: name("lan"),
            server: name(format!("s{:04}", index / vnics)),
            used: Use::Carried,
            home: Home::default(),
            guarantee: 0,
        };
        Self {
            directors: (1..=directors).map(director).collect(),
            adapters: (0..servers * vnics).map(adapter).collect(),
            reach: Reach::default(),
        }
    }

    pub fn view(&self) -> View<'_> {
        let directors = self.directors.iter().map(|it| DirectorView {
            name: &it.name,
            role: it.role,
            admin_state: it.admin_state,
            health: it.health,
            uplinks: it.uplinks.iter().map(lan).collect(),
            uplinks_down: it.uplinks_down.iter().map(lan).collect(),
            uplinks_in_doubt: BTreeSet::new(),
            failed_probes: Default::default(),
            grades: Default::default(),
            reservable: Reservable {
                rail: it.rail,
                ports: it.uplinks.iter().filter_map(|lan| Some((lan, ("eno1", it.port?)))).collect(),
                ..Reservable::default()
            },
        });
        let adapters = self.adapters.iter().map(Adapter::view);
        View { directors: directors.collect(), adapters: adapters.collect(), reach: &self.reach }
    }

    pub fn director(&mut self, wanted: &str) -> &mut Director {
        self.directors.iter_mut().find(|it| it.name.as_str() == wanted).unwrap()
    }

    pub fn adapter(&self, id: AdapterId) -> &Adapter {
        self.adapters.iter().find(|it| it.id == id).unwrap()
    }

    pub fn settled(mut self) -> Self {
        self.commit(twinrail_failover::placement::refresh);
        self
    }

    /// Makes a plan and applies it.
    pub fn commit(&mut self, plan: impl FnOnce(&View) -> Plan) -> Plan {
        let plan = plan(&self.view());
        self.apply(&plan);
        plan
    }

    /// Applies a plan as the replicated state does: the expected epoch must match, and a new home increments it.
    pub fn apply(&mut self, plan: &Plan) {
        self.change(&plan.moves);
        self.change(&plan.successors);
    }

    pub fn change(&mut self, moves: &[HomeMove]) {
        let index: BTreeMap<AdapterId, usize> = self.adapters.iter().enumerate().map(|(at, it)| (it.id, at)).collect();
        for HomeMove { adapter, expected, to, successors, fallbacks } in moves {
            let home = &mut self.adapters[index[adapter]].home;
            assert_eq!(*expected, home.epoch, "the plan names the epoch that it saw");
            if *to != home.director {
                home.epoch = home.epoch.next();
            }
            home.director = to.clone();
            home.successors = successors.clone();
            home.fallbacks = fallbacks.clone();
        }
    }

    pub fn loads(&self) -> BTreeMap<Name, i64> {
        let mut loads: BTreeMap<Name, i64> = self.directors.iter().map(|it| (it.name.clone(), 0)).collect();
        for home in self.adapters.iter().filter(|it| it.used != Use::Idle).filter_map(|it| it.home.director.as_ref()) {
            *loads.entry(home.clone()).or_default() += 1;
        }
        loads
    }

    /// The difference between the highest and the lowest load.
    pub fn gap(&self) -> i64 {
        let loads = self.loads();
        loads.values().max().unwrap() - loads.values().min().unwrap()
    }

    /// How many adapters of a server are at a director.
    pub fn spread(&self, server: &Name, director: &Name) -> usize {
        let there = |it: &&Adapter| it.used != Use::Idle && it.server == *server;
        self.adapters.iter().filter(there).filter(|it| it.home.director.as_ref() == Some(director)).count()
    }

    /// Whether the director is eligible for the adapter. This is a simple, independent version of the planner's check.
    pub fn fits(&self, director: &Director, adapter: &Adapter) -> bool {
        let alone = self.directors.iter().all(|it| !self.reach.allows(&adapter.server, &it.name));
        director.role != DirectorRole::Witness
            && director.admin_state == AdminState::Enabled
            && director.health == Health::Alive
            && director.uplinks.contains(&adapter.network)
            && !director.uplinks_down.contains(&adapter.network)
            && (alone || self.reach.allows(&adapter.server, &director.name))
    }

    /// The directors that may become the adapter's home. Spares qualify only if an active director has an uplink to the
    /// network, but no active director is eligible.
    pub fn candidates(&self, adapter: &Adapter) -> BTreeSet<Name> {
        let fit = || self.directors.iter().filter(|it| self.fits(it, adapter));
        let active = |it: &&Director| it.role == DirectorRole::Active;
        let names = |list: Vec<&Director>| list.into_iter().map(|it| it.name.clone()).collect::<BTreeSet<Name>>();
        let meant = self.directors.iter().filter(active).any(|it| it.uplinks.contains(&adapter.network));
        match fit().filter(active).count() {
            0 if meant => names(fit().collect()),
            0 => BTreeSet::new(),
            _ => names(fit().filter(active).collect()),
        }
    }
}

impl Adapter {
    pub fn view(&self) -> AdapterView<'_> {
        let traffic = match self.used {
            Use::Carried => TrafficState::Carry(&self.server),
            Use::Releasing => TrafficState::Hold(&self.server),
            Use::Idle => TrafficState::Idle,
        };
        AdapterView {
            id: self.id,
            network: lan(&self.network),
            needs_uplink: true,
            lists_fallbacks: false,
            home: &self.home,
            traffic,
            guarantee: self.guarantee,
        }
    }
}

pub fn world() -> impl Strategy<Value = World> {
    let directors = proptest::collection::vec(director(), 1..7);
    directors.prop_flat_map(|list| {
        let count = list.len();
        let directors: Vec<Director> =
            list.into_iter().enumerate().map(|(at, it)| Director { name: name(format!("d{at}")), ..it }).collect();
        let adapters = proptest::collection::vec(adapter(count), 0..40);
        let paths = proptest::collection::btree_set((0..6usize, 0..count), 0..12);
        (Just(directors), adapters, paths).prop_map(assemble)
    })
}

fn assemble((directors, adapters, paths): (Vec<Director>, Vec<Adapter>, BTreeSet<(usize, usize)>)) -> World {
    let number = |(at, it): (usize, Adapter)| Adapter { id: AdapterId(at as u32 + 1), ..it };
    let mut reach = Reach::default();
    for (server, director) in paths {
        reach.insert(name(format!("s{server}")), directors[director].name.clone());
    }
    World { directors, adapters: adapters.into_iter().enumerate().map(number).collect(), reach }
}

fn director() -> impl Strategy<Value = Director> {
    let role = prop_oneof![
        4 => Just(DirectorRole::Active),
        1 => Just(DirectorRole::Spare),
        1 => Just(DirectorRole::Witness)
    ];
    let admin_state = prop_oneof![5 => Just(AdminState::Enabled), 1 => Just(AdminState::Drained)];
    let health = prop_oneof![5 => Just(Health::Alive), 1 => Just(Health::Suspect), 1 => Just(Health::Failed)];
    let uplinks = proptest::sample::subsequence(vec!["lan-a", "lan-b", "san"], 1..=3);
    let down = prop_oneof![4 => Just(vec![]), 1 => proptest::sample::subsequence(vec!["lan-a", "lan-b", "san"], 1..=2)];
    (role, admin_state, health, uplinks, down).prop_map(|(role, admin_state, health, uplinks, down)| Director {
        name: name("d"),
        role,
        admin_state,
        health,
        uplinks: uplinks.into_iter().map(name).collect(),
        uplinks_down: down.into_iter().map(name).collect(),
        rail: None,
        port: None,
    })
}

fn adapter(directors: usize) -> impl Strategy<Value = Adapter> {
    let network = proptest::sample::select(vec!["lan-a", "lan-b", "san"]);
    let used = prop_oneof![6 => Just(Use::Carried), 1 => Just(Use::Releasing), 1 => Just(Use::Idle)];
    let home = proptest::option::weighted(0.7, 0..directors);
    // The range includes one unknown director, because a list may still name a director that was removed.
    let successors = proptest::collection::vec(0..=directors, 0..4);
    (network, 0..8usize, used, home, 0u64..9, successors).prop_map(
        |(network, server, used, home, epoch, successors)| Adapter {
            id: AdapterId(0),
            network: name(network),
            server: name(format!("s{server}")),
            used,
            guarantee: 0,
            home: Home {
                director: home.map(|it| name(format!("d{it}"))),
                epoch: Epoch(epoch),
                successors: successors.into_iter().map(|it| name(format!("d{it}"))).collect(),
                fallbacks: Vec::new(),
            },
        },
    )
}
