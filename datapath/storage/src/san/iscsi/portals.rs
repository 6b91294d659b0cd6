use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::Name;

use super::login::Agreement;
use super::probes::Probes;
use crate::lock;
use crate::san::{STILL_RUNNING, SessionId};
use crate::scsi::Lun;

/// The portals by which directors log in to one target: the portal group of each, as far as it is known, and which have failed.
///
/// A login ends the former session of the same identity only within one group (RFC 7143, 4.4.2): an I_T nexus is the initiator's name, its
/// session id and the *target portal group*.
#[derive(Clone, Debug, Default)]
pub struct Portals {
    known: Arc<Mutex<Known>>,
}

/// Whose session it is, and where.
#[derive(Clone)]
pub(super) struct Place {
    pub vhba: SessionId,
    pub portal: SocketAddr,
    /// The director's further portals.
    pub others: Vec<SocketAddr>,
    pub portals: Portals,
}

/// A portal where a former session of a vHBA may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Former {
    pub portal: SocketAddr,
    /// Set if another director reaches the SAN under a target name of its own.
    pub target: Option<String>,
    /// When this director became the home, if the session may be a former home's.
    pub takeover: Option<Nanos>,
    /// If it is not reached, the new session waits until then. None: an earlier login has ended what was there, or has waited for it.
    pub until: Option<Nanos>,
}

/// A director without a [lease gate](twinrail_datapath::LeaseGate). Only its process can stop its writes.
#[derive(Clone, Debug)]
pub struct Ungated {
    pub director: Name,
    pub portals: Vec<SocketAddr>,
    /// When its process last answered.
    pub answered_at: Option<Nanos>,
}

#[derive(Debug, Default)]
struct Known {
    others: Vec<SocketAddr>,
    other_targets: BTreeSet<(SocketAddr, String)>,
    ungated: Vec<Ungated>,
    groups: BTreeMap<SocketAddr, u16>,
    /// The groups that discovery has listed.
    discovered: BTreeMap<SocketAddr, u16>,
    /// The portals that lose packets while another one does not.
    lossy: BTreeSet<SocketAddr>,
    /// When sessions ended there that nobody wanted to end.
    failed: BTreeMap<SocketAddr, Nanos>,
    /// See [`Portals::set_stopped_after`].
    stopped_after: Option<Duration>,
    vhbas: BTreeMap<SessionId, OfVhba>,
    /// The target refused a login that offered SHA-256, and took the next one.
    md5_only: bool,
    /// They end with the last session that needs them.
    probes: Weak<Mutex<Probes>>,
}

/// What holds for one vHBA and not for the others.
#[derive(Debug, Default)]
struct OfVhba {
    preferred: Option<SocketAddr>,
    left_lossy_at: Option<Nanos>,
    /// When its first login began. Nothing is known of sessions before that.
    known_since: Option<Nanos>,
    /// Its earlier sessions were ended or waited for before this one.
    last: Option<LastSession>,
    /// When portals refused it.
    refused: BTreeMap<SocketAddr, Nanos>,
    /// The target port group (SCSI's, not iSCSI's portal group) of each portal for each LUN.
    groups: BTreeMap<SocketAddr, BTreeMap<Lun, u16>>,
}

#[derive(Clone, Copy, Debug)]
struct LastSession {
    portal: SocketAddr,
    admitted: Nanos,
    /// [`Nanos::MAX`]: it is open.
    silent_since: Nanos,
}

/// Four times what a director carries. Beyond that all is forgotten, and learnt again.
const MOST_VHBAS: usize = 16_384;

/// A portal that has failed is not the first choice for so long.
const LEFT_FOR: Nanos = 60_000_000_000;

/// A vHBA leaves a lossy portal at most once in this time. Each change resets its LUNs, and ALUA may send it back.
const LEAVE_LOSSY_EVERY: Nanos = 600_000_000_000;

/// The usual lease, and what clocks may differ by.
const USUAL: Duration = Duration::from_millis(1_650);

/// The time that an array has for the commands of a lost session that cannot be ended at its portal, from the silence on.
const SETTLED_AFTER: Nanos = 1_650_000_000;

impl Known {
    fn of(&mut self, vhba: SessionId) -> &mut OfVhba {
        if self.vhbas.len() > MOST_VHBAS {
            self.vhbas.clear();
        }
        self.vhbas.entry(vhba).or_default()
    }

    fn share_group(&self, one: SocketAddr, other: SocketAddr) -> bool {
        let group = |portal| self.groups.get(&portal).or(self.discovered.get(&portal));
        group(one).is_some() && group(one) == group(other)
    }

    fn failed_at(&self, vhba: SessionId, portal: SocketAddr) -> Option<Nanos> {
        self.failed.get(&portal).max(self.vhbas.get(&vhba).and_then(|it| it.refused.get(&portal))).copied()
    }
}

impl Portals {
    /// By which other directors log in.
    pub fn set_others(&self, others: Vec<SocketAddr>) {
        lock(&self.known).others = others;
    }

    /// The portals and targets of the directors that use another target name, as with one name for each controller.
    pub fn set_other_targets(&self, targets: BTreeSet<(SocketAddr, String)>) {
        lock(&self.known).other_targets = targets;
    }

    pub fn set_ungated(&self, ungated: Vec<Ungated>) {
        lock(&self.known).ungated = ungated;
    }

    /// A director that may still send to this portal, although its lease has ended.
    pub(super) fn late_writer(&self, former: &Former) -> Option<Name> {
        let may_hang = |other: &&Ungated| other.portals.contains(&former.portal) && other.answered_at < former.takeover;
        lock(&self.known).ungated.iter().find(may_hang).map(|other| other.director.clone())
    }

    /// What a login has told. Arrays with one group only may leave it out.
    pub fn learn(&self, portal: SocketAddr, agreement: &Agreement) {
        lock(&self.known).groups.insert(portal, agreement.portal_group.unwrap_or_default());
    }

    /// A portal's group is remembered while the portal is unreachable, which is when a stand-in needs it.
    pub fn learn_from_discovery(&self, groups: impl IntoIterator<Item = (SocketAddr, u16)>) {
        lock(&self.known).discovered.extend(groups);
    }

    pub fn set_lossy(&self, lossy: BTreeSet<SocketAddr>) {
        lock(&self.known).lossy = lossy;
    }

    /// Whether the session must end because its portal is lossy. If so, the vHBA's next login goes to another one.
    pub(super) fn leave_if_lossy(&self, place: &Place, now: Nanos) -> bool {
        let mut known = lock(&self.known);
        let is_recent = |time: Option<Nanos>, period| time.is_some_and(|time| now < time + period);
        let is_usable = |other: &SocketAddr| {
            !known.lossy.contains(other) && !is_recent(known.failed_at(place.vhba, *other), LEFT_FOR)
        };
        let leaves = known.lossy.contains(&place.portal)
            && place.others.iter().any(is_usable)
            && !is_recent(known.of(place.vhba).left_lossy_at, LEAVE_LOSSY_EVERY);
        if leaves {
            known.of(place.vhba).left_lossy_at = Some(now);
            known.failed.insert(place.portal, now);
        }
        leaves
    }

    /// Where the next login goes: to the first that has not failed lately, beginning with the preferred one; where all have, to the one that did so first.
    pub fn next_of(&self, vhba: SessionId, own: &[SocketAddr], now: Nanos) -> Option<SocketAddr> {
        let known = lock(&self.known);
        let failed = |it: &&SocketAddr| known.failed_at(vhba, **it).filter(|at| now < at.saturating_add(LEFT_FOR));
        let preferred = known.vhbas.get(&vhba).and_then(|it| it.preferred);
        own.iter().min_by_key(|it| (failed(it), Some(**it) != preferred, known.lossy.contains(it))).copied()
    }

    /// The vHBA's next login goes there.
    pub(super) fn prefer(&self, vhba: SessionId, portal: SocketAddr) {
        let mut known = lock(&self.known);
        known.failed.remove(&portal);
        let own = known.of(vhba);
        own.refused.remove(&portal);
        own.preferred = Some(portal);
    }

    /// The portal works, but not for this vHBA.
    pub(super) fn refuse(&self, vhba: SessionId, portal: SocketAddr, now: Nanos) {
        lock(&self.known).of(vhba).refused.insert(portal, now);
    }

    /// The LUNs that have ALUA, of those that the vHBA has used.
    pub(super) fn luns_of(&self, vhba: SessionId) -> BTreeSet<Lun> {
        lock(&self.known).of(vhba).groups.values().flat_map(BTreeMap::keys).copied().collect()
    }

    pub(super) fn learn_groups(&self, vhba: SessionId, portal: SocketAddr, groups: &BTreeMap<Lun, u16>) {
        lock(&self.known).of(vhba).groups.entry(portal).or_default().extend(groups);
    }

    pub(super) fn groups_of(&self, vhba: SessionId, portal: SocketAddr) -> BTreeMap<Lun, u16> {
        lock(&self.known).vhbas.get(&vhba).and_then(|it| it.groups.get(&portal)).cloned().unwrap_or_default()
    }

    pub(super) fn has_failed(&self, vhba: SessionId, portal: SocketAddr, within: Nanos, now: Nanos) -> bool {
        lock(&self.known).failed_at(vhba, portal).is_some_and(|at| now < at.saturating_add(within))
    }

    pub(super) fn probes(&self) -> Arc<Mutex<Probes>> {
        let mut known = lock(&self.known);
        let probes = known.probes.upgrade().unwrap_or_default();
        known.probes = Arc::downgrade(&probes);
        probes
    }

    pub(super) fn enter(&self, vhba: SessionId, portal: SocketAddr, now: Nanos) {
        lock(&self.known).of(vhba).last = Some(LastSession { portal, admitted: now, silent_since: Nanos::MAX });
    }

    pub(super) fn leave(&self, vhba: SessionId, portal: SocketAddr, silent_since: Nanos) {
        if let Some(last) = lock(&self.known).of(vhba).last.as_mut().filter(|it| it.portal == portal) {
            last.silent_since = silent_since;
        }
    }

    /// See [`Offer::md5_only`](super::login::Offer::md5_only).
    pub(super) fn md5_only(&self) -> bool {
        lock(&self.known).md5_only
    }

    pub(super) fn set_md5_only(&self, md5_only: bool) {
        lock(&self.known).md5_only = md5_only;
    }

    /// A session ended there, or did not begin.
    pub fn fail(&self, portal: SocketAddr, now: Nanos) {
        lock(&self.known).failed.insert(portal, now);
    }

    /// When a former home has certainly stopped, from the moment when another one takes over.
    pub fn set_stopped_after(&self, stopped_after: Duration) {
        lock(&self.known).stopped_after = Some(stopped_after);
    }

    /// Where a session may be that a login at `place` does not end: one of this director at another of its portals, or one
    /// of a former home. This director has been the vHBA's home `since` then.
    pub(super) fn former_of(&self, place: &Place, since: Nanos, now: Nanos) -> Vec<Former> {
        let mut known = lock(&self.known);
        let since = since.max(*known.of(place.vhba).known_since.get_or_insert(now));
        let stopped_after = known.stopped_after.unwrap_or(USUAL).as_nanos() as Nanos;
        let stopped = since.saturating_add(stopped_after);
        let (last, group) = (known.vhbas[&place.vhba].last, known.groups.get(&place.portal));
        let is_takeover = now < stopped || last.is_none_or(|it| it.admitted < since);
        let of_others = known.others.iter().filter(|_| is_takeover);
        let is_apart = |it: &&SocketAddr| **it != place.portal && (group.is_none() || known.groups.get(it) != group);
        let apart: BTreeSet<&SocketAddr> = place.others.iter().chain(of_others).filter(is_apart).collect();
        let settled = |portal| last.filter(|it| it.portal == portal).map(|it| now.min(it.silent_since) + SETTLED_AFTER);
        let until = |portal| settled(portal).max(is_takeover.then_some(stopped));
        let former =
            |portal, target| Former { portal, target, takeover: is_takeover.then_some(since), until: until(portal) };
        let other_targets = known.other_targets.iter().filter(|_| is_takeover);
        let other_targets = other_targets.map(|(portal, target)| former(*portal, Some(target.clone())));
        // A stand-in cannot outwait the home, but its own login ends the home's session within one group.
        let of_own_target =
            |portal: &SocketAddr| match stopped == STILL_RUNNING && known.share_group(*portal, place.portal) {
                true => Former { until: Some(now + stopped_after), ..former(*portal, None) },
                false => former(*portal, None),
            };
        apart.into_iter().map(of_own_target).chain(other_targets).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place() -> Place {
        let [portal, other] = ["192.0.2.1:1", "192.0.2.2:1"].map(|address| address.parse().unwrap());
        Place { vhba: SessionId([1; 6]), portal, others: vec![other], portals: Portals::default() }
    }

    #[test]
    fn a_stand_in_needs_an_unreachable_portal_unless_it_is_of_the_same_group() {
        for (groups, is_needed) in [(&[][..], true), (&[1], true), (&[1, 2], true), (&[1, 1], false)] {
            let place = place();
            place.portals.learn_from_discovery([place.portal, place.others[0]].into_iter().zip(groups.iter().copied()));
            let [former] = &place.portals.former_of(&place, STILL_RUNNING, 5)[..] else { panic!("it is always tried") };
            assert_eq!(former.until == Some(STILL_RUNNING), is_needed, "{groups:?}");
        }
    }

    #[test]
    fn a_lossy_portal_is_left_seldom_and_only_for_a_working_one() {
        let place = place();
        let leaves = |now| place.portals.leave_if_lossy(&place, now);
        assert!(!leaves(0));
        place.portals.set_lossy([place.portal].into());
        place.portals.fail(place.others[0], 0);
        assert_eq!([1, LEFT_FOR, 2 * LEFT_FOR, LEFT_FOR + LEAVE_LOSSY_EVERY].map(leaves), [false, true, false, true]);
    }

    #[test]
    fn a_portal_that_fails_is_left_for_the_next_and_comes_back() {
        let own: Vec<SocketAddr> = ["192.0.2.1:1", "192.0.2.2:1"].map(|it| it.parse().unwrap()).to_vec();
        let (portals, vhba) = (Portals::default(), SessionId([1; 6]));
        let next = |portals: &Portals, now| portals.next_of(vhba, &own, now).unwrap();
        assert_eq!(next(&portals, 1), own[0]);
        portals.fail(own[0], 1);
        assert_eq!(next(&portals, 2), own[1]);
        portals.fail(own[1], 3);
        assert_eq!(next(&portals, 4), own[0], "both have failed");
        portals.fail(own[0], 5);
        assert_eq!(next(&portals, 6), own[1]);
        assert_eq!(next(&portals, 6 + LEFT_FOR), own[0]);
        assert_eq!(portals.next_of(vhba, &[], 7), None);
        portals.refuse(vhba, own[0], 7 + LEFT_FOR);
        assert_eq!(next(&portals, 8 + LEFT_FOR), own[1]);
        assert_eq!(portals.next_of(SessionId([2; 6]), &own, 8 + LEFT_FOR), Some(own[0]), "others are not refused");
    }
}
