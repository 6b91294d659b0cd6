//! The state of every director's ports on LANs and SANs.
//!
//! Each director watches its own ports, and reports those in trouble with every lease request. The leader's grant
//! includes the reports of all directors, for `cluster show` and for the next leader.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_failover::vlan_probes::{Faults, Probe};
use twinrail_proto::domain::{
    AdapterId, AdapterKind, Grade, Name, Profile, ResourceKey, ResourceKind, UnixMillis, UplinkState,
};
use twinrail_raft_store::state::State;

use crate::impairments::{self, Judge};
use crate::ports::{Observed, Ports};
use crate::world::VlanFault;
use crate::{Now, Seen, Trouble, Troubles};

#[derive(Debug)]
pub struct Uplinks {
    own: Name,
    lans: Ports,
    sans: Ports,
    /// Always has an entry for this director.
    troubles: BTreeMap<Name, Troubles>,
    vlan_faults: Vec<VlanFault>,
    pub(crate) quality: Judge,
}

impl Uplinks {
    /// Ports to arrays start as settling: a director that starts while an array is off must not appear to reach it.
    pub fn new(own: Name, state: &State, since: UnixMillis) -> Self {
        let sans = state.sans().values().map(|it| &it.value);
        let arrays = sans.filter(|it| it.array_port(&own).is_some());
        let keys = arrays.map(|it| ResourceKey { kind: ResourceKind::San, name: it.name.clone() });
        let in_doubt = keys.map(|it| (it, Trouble { state: UplinkState::Settling, since })).collect();
        let (lans, sans) = (Ports::new(ResourceKind::Lan), Ports::new(ResourceKind::San));
        Self {
            troubles: [(own.clone(), in_doubt)].into(),
            own,
            lans,
            sans,
            vlan_faults: Vec::new(),
            quality: Judge::default(),
        }
    }

    pub fn set_san_lost_after(&mut self, lost_after: Duration) {
        self.sans.judge.set_lost_after(lost_after);
    }

    pub fn all(&self) -> &BTreeMap<Name, Troubles> {
        &self.troubles
    }

    pub fn own(&self) -> &Troubles {
        &self.troubles[&self.own]
    }

    pub fn observe(&mut self, kind: ResourceKind, seen: Seen, now: Now) -> Observed {
        let ports = if kind == ResourceKind::San { &mut self.sans } else { &mut self.lans };
        ports.observe(seen, self.troubles.entry(self.own.clone()).or_default(), now)
    }

    pub fn vlan_faults(&self) -> &[VlanFault] {
        &self.vlan_faults
    }

    pub fn set_vlan_faults(&mut self, faults: Faults, changed: UnixMillis) {
        let faults = faults.into_iter().map(|((lan, director), failed)| VlanFault { lan, director, failed, changed });
        self.vlan_faults = faults.collect();
    }

    /// Combines all that is wrong with this director's ports into a grade for each affected adapter of the profile.
    pub fn own_grades(&self, profile: &Profile, state: &State) -> BTreeMap<AdapterId, Grade> {
        let mut grades = impairments::grades(&self.quality.impairments, &self.own, profile);
        for adapter in profile.adapters() {
            let kind = if adapter.kind == AdapterKind::Vnic { ResourceKind::Lan } else { ResourceKind::San };
            if let Some(trouble) = self.own().get(&ResourceKey { kind, name: adapter.network.clone() }) {
                grades.push((adapter.id, if trouble.is_loss() { Grade::Blocked } else { Grade::Marginal }));
            }
        }
        let own_id = state.directors().get(&self.own).map(|director| director.value.id);
        for fault in self.vlan_faults.iter().filter(|fault| Some(fault.director) == own_id) {
            let on_lan = profile.vnics.values().filter(|vnic| vnic.settings.lan == fault.lan);
            let affected = on_lan.filter(|vnic| Probe::affecting(&fault.failed, &vnic.settings).is_some());
            grades.extend(affected.map(|vnic| (vnic.id, Grade::Blocked)));
        }
        // The map keeps the last grade of each adapter.
        grades.sort();
        grades.into_iter().collect()
    }

    /// On the leader: stores another director's report. Returns whether it has changed.
    pub fn hear(&mut self, director: Name, troubles: Troubles) -> bool {
        let news = self.troubles.remove(&director).unwrap_or_default() != troubles;
        if !troubles.is_empty() {
            self.troubles.insert(director, troubles);
        }
        news
    }

    /// Adopts the leader's view of the other directors' ports.
    pub fn adopt(&mut self, mut troubles: BTreeMap<Name, Troubles>) {
        troubles.extend(self.troubles.remove_entry(&self.own));
        self.troubles = troubles;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{at, name};

    fn down(kind: ResourceKind, network: &str) -> Troubles {
        [(ResourceKey { kind, name: name(network) }, Trouble { state: UplinkState::Down, since: 7 })].into()
    }

    fn see(uplinks: &mut Uplinks, kind: ResourceKind, down: &[&str]) -> bool {
        uplinks.observe(kind, down.iter().map(|it| (name(it), Some(UplinkState::Down))).collect(), at(7)).news
    }

    #[test]
    fn a_report_is_news_once_and_ends_with_the_trouble() {
        let mut uplinks = Uplinks::new(name("d2"), &State::default(), 0);
        let mut hear = |troubles| uplinks.hear(name("d1"), troubles);
        assert!(!hear(Troubles::new()), "it always worked");
        assert!(hear(down(ResourceKind::Lan, "prod")));
        assert!(!hear(down(ResourceKind::Lan, "prod")));
        assert!(hear(down(ResourceKind::San, "prod")), "a SAN of that name is another network");
        assert!(hear(Troubles::new()));
        assert!(!uplinks.all().contains_key(&name("d1")));
    }

    #[test]
    fn a_look_at_the_lans_leaves_the_sans() {
        let mut uplinks = Uplinks::new(name("d1"), &State::default(), 0);
        assert!(see(&mut uplinks, ResourceKind::San, &["fast"]));
        assert!(see(&mut uplinks, ResourceKind::Lan, &["prod"]));
        assert_eq!(uplinks.own().len(), 2);
        assert!(!see(&mut uplinks, ResourceKind::Lan, &["prod"]));
        assert!(see(&mut uplinks, ResourceKind::Lan, &[]));
        assert_eq!(*uplinks.own(), down(ResourceKind::San, "fast"));
    }

    #[test]
    fn the_leader_s_view_counts_for_all_other_directors() {
        let mut uplinks = Uplinks::new(name("d2"), &State::default(), 0);
        see(&mut uplinks, ResourceKind::Lan, &["own"]);
        uplinks.hear(name("d3"), down(ResourceKind::Lan, "gone"));
        let with = |own| [("d1", "prod"), ("d2", own)].map(|(of, lan)| (name(of), down(ResourceKind::Lan, lan))).into();
        uplinks.adopt(with("stale"));
        assert_eq!(*uplinks.all(), with("own"));
    }
}
