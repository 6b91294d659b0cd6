//! Turns observations of this director's own LAN or SAN ports into their [`Troubles`].

use std::collections::{BTreeMap, BTreeSet};

use twinrail_failover::uplinks::Uplinks;
use twinrail_proto::domain::{Name, ResourceKey, ResourceKind, UplinkState};

use crate::{Now, Trouble, Troubles};

/// The state of each port, by network. `None` if the director could not read the port's state.
pub type Seen = BTreeMap<Name, Option<UplinkState>>;

#[derive(Debug, PartialEq, Eq)]
pub struct PortChange {
    pub network: ResourceKey,
    pub state: UplinkState,
    pub was_in_trouble: bool,
}

pub struct Observed {
    pub changes: Vec<PortChange>,
    /// Whether the troubles have changed.
    pub news: bool,
    /// Whether the ports must be reopened: a device has appeared or disappeared, or may have been replaced.
    pub reopen: bool,
}

#[derive(Debug)]
pub struct Ports {
    pub judge: Uplinks,
    kind: ResourceKind,
    seen: BTreeMap<Name, UplinkState>,
    unseen: BTreeSet<Name>,
}

impl Ports {
    pub fn new(kind: ResourceKind) -> Self {
        Self { judge: Uplinks::default(), kind, seen: BTreeMap::new(), unseen: BTreeSet::new() }
    }

    /// Updates the entries in `troubles` for this kind of port. `seen` must include all ports of this kind.
    pub fn observe(&mut self, seen: Seen, troubles: &mut Troubles, now: Now) -> Observed {
        let before = troubles.clone();
        let reappeared = self.unseen.iter().any(|it| seen.get(it).is_some_and(Option::is_some));
        self.unseen = seen.iter().filter(|(_, state)| state.is_none()).map(|(it, _)| it.clone()).collect();
        let or_as_before = |(network, state): (Name, Option<UplinkState>)| {
            let state = state.unwrap_or_else(|| self.as_before(&network, troubles));
            (network, state)
        };
        self.seen = seen.into_iter().map(or_as_before).collect();
        troubles.retain(|it, _| it.kind != self.kind || self.seen.contains_key(&it.name));
        let changes = self.judge.observe(&self.seen, now.moment).into_iter().map(|(name, state)| {
            let network = ResourceKey { kind: self.kind, name };
            let former = match state {
                UplinkState::Up => troubles.remove(&network),
                state => troubles.insert(network.clone(), Trouble { state, since: now.wall }),
            };
            PortChange { network, state, was_in_trouble: former.is_some() }
        });
        let changes: Vec<PortChange> = changes.collect();
        let reopen = reappeared || changes.iter().any(|it| it.state != UplinkState::Up || it.was_in_trouble);
        Observed { changes, news: *troubles != before, reopen }
    }

    /// The state to assume for a port that could not be read. A port that was down only briefly must not become lost
    /// for that reason.
    fn as_before(&self, network: &Name, troubles: &Troubles) -> UplinkState {
        let key = ResourceKey { kind: self.kind, name: network.clone() };
        match self.seen.get(network) {
            Some(&state) if troubles.get(&key).is_some_and(Trouble::is_loss) => state,
            Some(_) => UplinkState::Up,
            None => UplinkState::Missing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{at, name};

    /// Observes one port at each of these seconds, and returns its trouble after each observation.
    fn troubles<const N: usize>(looks: [(u64, Option<UplinkState>); N]) -> [Option<Trouble>; N] {
        let (mut ports, mut troubles) = (Ports::new(ResourceKind::San), Troubles::new());
        looks.map(|(seconds, state)| {
            ports.observe([(name("array"), state)].into(), &mut troubles, at(seconds * 1000));
            troubles.values().next().copied()
        })
    }

    #[test]
    fn a_port_that_cannot_be_seen_is_as_before() {
        let (up, down) = (Some(UplinkState::Up), Some(UplinkState::Down));
        let found = troubles([(0, up), (10, None), (20, None), (30, down), (40, None), (50, None)]);
        assert_eq!(found.map(|it| it.map(|it| it.state)), [None, None, None, down, down, down]);
    }

    /// After a switch was off, all ports are settling. Adapters must not move from one port to the next meanwhile.
    #[test]
    fn a_port_that_settles_is_not_lost() {
        let found = troubles([(0, Some(UplinkState::Down)), (1, Some(UplinkState::Up))]);
        assert_eq!(found.map(|it| it.map(|it| it.is_loss())), [Some(true), Some(false)]);
    }
}
