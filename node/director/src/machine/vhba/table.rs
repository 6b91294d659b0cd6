//! The table of a home director's vHBAs, built from the replicated state.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use twinrail_control::StandIns;
use twinrail_failover::takeover::FencedBy;
use twinrail_proto::domain::{
    AdapterId, Epoch, LunNumber, MAX_LUNS, Name, Profile, San as SanSettings, SanFence, SanKind, TrafficState, Vhba,
    Wwn,
};
use twinrail_proto::rail::command::Credits;
use twinrail_raft_store::state::State;
use twinrail_storage::commands::target::TargetConfig;
use twinrail_storage::commands::tcp::MEMORY;
use twinrail_storage::san::{LoginStatus, San};

/// vHBAs of one director: two for each of 1,000 servers, and as many again from a director that is lost. Each takes two descriptors, one at
/// the SAN and one at its server. Further ones (by their ids) are not carried, and their sessions say why.
pub const MAX_VHBAS: usize = 4096;

/// Everything that the thread of the vHBAs needs.
#[derive(Clone, Default)]
pub struct VhbaTable {
    pub vhbas: BTreeMap<AdapterId, HomedVhba>,
    /// Whose address is whose, on either rail. The names are those that the machines know.
    pub servers: BTreeMap<IpAddr, Name>,
    /// The socket priority that selects each vHBA's QoS class.
    pub priorities: BTreeMap<AdapterId, u32>,
    /// The thread of each vHBA. The default is the first.
    pub threads: BTreeMap<AdapterId, usize>,
}

impl VhbaTable {
    /// Moves the vHBAs of this thread to a table of their own.
    pub fn split_off(&mut self, thread: usize) -> Self {
        let vhbas = self.vhbas.extract_if(.., |it, _| self.threads.get(it).unwrap_or(&0) == &thread).collect();
        Self {
            vhbas,
            servers: self.servers.clone(),
            priorities: self.priorities.clone(),
            threads: self.threads.clone(),
        }
    }
}

/// A vHBA of which this director is the home or the stand-in.
#[derive(Clone)]
pub struct HomedVhba {
    pub epoch: Epoch,
    /// As its machine knows it, which says so when it attaches.
    pub server: Name,
    pub wwpn: Wwn,
    pub port: Port,
    pub fenced_by: FencedBy,
    pub credits: Credits,
    /// A planned move: what is in flight is finished, and nothing new goes out.
    pub letting_go: bool,
    /// Numbers of the LUNs that the server gets; empty: all.
    pub mask: BTreeSet<u16>,
    /// Some director may have a quorum grace for it: see [`Event::FollowServer`](twinrail_failover::takeover::Event::FollowServer).
    pub follows_server: bool,
    /// Another director is the committed home, so only a server lease covers it.
    pub is_stand_in: bool,
}

impl HomedVhba {
    /// Whether nothing differs. Why a port is unusable is always looked at.
    pub fn is(&self, other: &Self) -> bool {
        let all = |it: &Self| (it.epoch, it.wwpn, it.port.generation(), it.fenced_by, it.credits, it.letting_go);
        self.port.generation().is_some()
            && all(self) == all(other)
            && self.server == other.server
            && self.mask == other.mask
            && self.follows_server == other.follows_server
            && self.is_stand_in == other.is_stand_in
    }
}

/// How this director reaches a SAN.
#[derive(Clone)]
pub enum Port {
    Usable {
        /// Another number is another port: sessions by the one before are over.
        generation: u64,
        san: Arc<dyn San>,
    },
    Unusable {
        problem: String,
    },
}

impl Port {
    pub fn generation(&self) -> Option<u64> {
        match self {
            Self::Usable { generation, .. } => Some(*generation),
            Self::Unusable { .. } => None,
        }
    }

    pub fn status(&self, wwpn: Wwn) -> LoginStatus {
        let plain = |description| LoginStatus { description, problem: None, warnings: Vec::new() };
        match self {
            Self::Usable { san, .. } => san.status(wwpn).unwrap_or_else(|| plain(san.character().description)),
            Self::Unusable { .. } => plain(String::new()),
        }
    }
}

/// Selects the vHBAs that a director serves.
#[derive(Clone, Copy)]
pub struct Own<'a> {
    pub name: &'a Name,
    pub stand_ins: &'a StandIns,
}

/// The SANs of the vHBAs that `own` serves.
pub fn sans_in_use(state: &State, own: Own<'_>) -> Vec<Name> {
    let mut sans: Vec<Name> = homed(state, own).map(|it| it.vhba.san.clone()).collect();
    sans.sort_unstable();
    sans.dedup();
    sans
}

/// The WWNN for each WWPN that `own` serves.
pub fn node_names(state: &State, own: Own<'_>) -> BTreeMap<Wwn, Wwn> {
    homed(state, own).map(|it| (it.vhba.wwpn, it.vhba.wwnn)).collect()
}

/// Of an adapter's first home. Its names may have been another adapter's a moment ago, whose session a login does not replace.
const FIRST: Epoch = Epoch(1);

/// Without a mask of its own, a vHBA gets all LUNs except the managed volumes of others. `open`: see [`State::open_luns`].
fn mask(state: &State, vhba: &Vhba, open: Option<&BTreeSet<(LunNumber, &str)>>) -> BTreeSet<u16> {
    let Some((open, san)) = open.zip(state.sans().get(&vhba.san)).filter(|_| vhba.luns.mask.is_empty()) else {
        return vhba.luns.mask.iter().map(|lun| lun.get()).collect();
    };
    let own = san.value.initiator(vhba.wwpn);
    let mut shown: BTreeSet<u16> = (0..MAX_LUNS as u16).collect();
    for (lun, initiator) in open {
        _ = if *initiator == own { shown.insert(lun.get()) } else { shown.remove(&lun.get()) };
    }
    shown
}

/// The table of the director `own`, which has these ports.
pub fn vhba_table(state: &State, ports: &BTreeMap<Name, Port>, own: Own<'_>) -> VhbaTable {
    let mut homed: Vec<Homed<'_>> = homed(state, own).collect();
    homed.sort_unstable_by_key(|it| it.vhba.id);
    let credits = share(homed.len());
    let own = own.name;
    let open_luns = state.open_luns();
    let vhbas = homed.into_iter().enumerate().map(|(place, Homed { profile, server, letting_go, vhba })| {
        let unknown = || Port::Unusable { problem: format!("director {own} has no uplink to SAN {}", vhba.san) };
        let full = || Port::Unusable { problem: format!("director {own} has reached its limit of {MAX_VHBAS} vHBAs") };
        let port = ports.get(&vhba.san).cloned().unwrap_or_else(unknown);
        let homed = HomedVhba {
            epoch: vhba.home.epoch,
            server: state.servers().get(server).map_or(server, |it| it.value.name_there()).clone(),
            wwpn: vhba.wwpn,
            port: if place < MAX_VHBAS { port } else { full() },
            fenced_by: match state.sans().get(&vhba.san) {
                Some(san) if vhba.home.epoch > FIRST => fenced_by(&san.value),
                _ => FencedBy::LunReset,
            },
            credits,
            letting_go,
            mask: mask(state, vhba, open_luns.get(&vhba.san)),
            follows_server: !state.possible_grace(profile).is_none(),
            is_stand_in: vhba.home.director.as_ref() != Some(own),
        };
        (vhba.id, homed)
    });
    VhbaTable { vhbas: vhbas.collect(), servers: servers(state), ..VhbaTable::default() }
}

struct Homed<'a> {
    profile: &'a Profile,
    server: &'a Name,
    letting_go: bool,
    vhba: &'a twinrail_proto::domain::Vhba,
}

fn homed<'a>(state: &'a State, own: Own<'a>) -> impl Iterator<Item = Homed<'a>> {
    state.profiles().values().flat_map(move |it| homed_of(&it.value, own))
}

fn homed_of<'a>(profile: &'a Profile, own: Own<'a>) -> impl Iterator<Item = Homed<'a>> {
    let bound = match profile.traffic_state() {
        TrafficState::Carry(server) => Some((server, false)),
        TrafficState::Hold(server) => Some((server, true)),
        TrafficState::Idle => None,
    };
    bound.into_iter().flat_map(move |(server, letting_go)| {
        let homed = profile.vhbas.values().filter(move |vhba| {
            vhba.home.director.as_ref() == Some(own.name) || own.stand_ins.get(&vhba.id) == Some(&vhba.home.epoch)
        });
        homed.map(move |vhba| Homed { profile, server, letting_go, vhba })
    })
}

fn servers(state: &State) -> BTreeMap<IpAddr, Name> {
    let known = state.servers().values().filter_map(|it| Some((it.value.name_there(), it.value.rails?)));
    known.flat_map(|(name, rails)| [(rails.a, name.clone()), (rails.b, name.clone())]).collect()
}

/// A login says nothing of a former session that came by another port, or another portal of it: that one may belong to another portal group.
fn fenced_by(san: &SanSettings) -> FencedBy {
    let one_portal = match &san.kind {
        SanKind::Iscsi { ports, .. } => {
            ports.values().all(|it| it.portals.len() == 1 && Some(it) == ports.values().next())
        }
        SanKind::Fc { .. } => false,
        SanKind::Files { .. } | SanKind::Unreached { .. } => true,
    };
    match san.fence {
        SanFence::Login if one_portal => FencedBy::Login,
        SanFence::Login | SanFence::LunReset => FencedBy::LunReset,
    }
}

/// The credits for each of `count` vHBAs. They shrink if [`MEMORY`] is not enough for all, but always allow one
/// command. They change in steps, because every change is sent to all servers.
fn share(count: usize) -> Credits {
    let (most, least) = (TargetConfig::DEFAULT_CREDITS, Credits::LEAST);
    let bytes = MEMORY / count.next_power_of_two() as u64;
    Credits { bytes: bytes.clamp(least.bytes, most.bytes), ..most }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::SanSpec;

    use super::*;

    #[test]
    fn a_login_is_a_fence_only_where_all_use_one_port() {
        let uplinks = |ports: [&str; 2]| {
            let [a, b] = ports.map(|it| format!("iscsi://{it}/iqn.a").parse().unwrap());
            [("d1".parse().unwrap(), a), ("d2".parse().unwrap(), b)].into()
        };
        let declared = |ports| {
            SanSpec { fence: SanFence::Login, ..SanSpec::plain("array".parse().unwrap(), uplinks(ports)) }
                .check()
                .unwrap()
        };
        assert_eq!(fenced_by(&declared(["10.0.0.1:3260"; 2])), FencedBy::Login);
        assert_eq!(fenced_by(&declared(["10.0.0.1:3260", "10.0.0.2:3260"])), FencedBy::LunReset);
        assert_eq!(fenced_by(&declared(["10.0.0.1:3260,10.0.0.2:3260"; 2])), FencedBy::LunReset);
    }

    #[test]
    fn the_memory_is_shared_as_long_as_there_is_enough_for_a_command_of_each() {
        assert_eq!(share(0), TargetConfig::DEFAULT_CREDITS);
        assert_eq!(share(1), TargetConfig::DEFAULT_CREDITS);
        for count in [1, 100, 200, 256] {
            assert!(share(count).bytes * count as u64 <= MEMORY);
        }
        assert_eq!(share(MAX_VHBAS).bytes, Credits::LEAST.bytes);
    }
}
