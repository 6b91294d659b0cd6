//! Admission of bandwidth guarantees.
//!
//! ```text
//!   server's rail ──▶ home's rail ──▶ home's LAN port (vNICs only)
//! ```
//!
//! A deployed adapter reserves its guarantee on each of these links. An operator's change is rejected if it overcommits
//! a link. A failover is never rejected: the guarantees that do not fit are suspended until there is room again. A link
//! of unknown speed admits everything.
//!
//! Only enforced policies count. Releases 0.1 and 0.2 have none, so their logs replay with the same result.

mod admission;
mod link;
mod reservations;
mod speed;

use std::collections::BTreeMap;

use twinrail_proto::domain::{Adapter, AdapterId, QosPolicy, Revision};

pub use link::{Link, LinkLoad, LinkSpeeds, reservable};
pub(super) use reservations::{Admitted, Reservations};

use super::draft::Changes;
use super::{Operation, State};

impl State {
    /// Whether any deployed adapter has an enforced policy.
    pub fn is_qos_active(&self) -> bool {
        self.index.policy_users.keys().filter_map(|it| self.qos_policies().get(it)).any(|it| it.value.enforced)
    }

    /// Whether any enforced policy has a guarantee, even an unused one.
    pub fn has_guarantees(&self) -> bool {
        self.qos_policies().values().any(|it| it.value.guarantee() > 0)
    }

    /// The last revision at which [`Self::is_qos_active`] or [`Self::suspended_guarantees`] changed.
    pub fn qos_revision(&self) -> Revision {
        self.record.qos.revision
    }

    pub fn enforced_policy(&self, adapter: &Adapter<'_>) -> Option<&QosPolicy> {
        self.qos_policies().get(adapter.qos?).map(|it| &it.value).filter(|it| it.enforced)
    }

    /// The adapters that are served without their guarantee, each with a link on which it does not fit.
    pub fn suspended_guarantees(&self) -> &BTreeMap<AdapterId, Link> {
        &self.record.qos.suspended
    }

    pub fn configured_speed(&self, link: &Link) -> Option<u32> {
        link.configured_speed(&self.record)
    }

    /// The configured speed, or else the recorded one.
    pub fn link_speed(&self, link: &Link) -> Option<u32> {
        link.speed(&self.record, &self.record.qos.link_speeds)
    }

    /// The sum of the guarantees on a link, including suspended ones.
    pub fn guaranteed_on(&self, link: &Link) -> u64 {
        self.index.reservations.totals.on(link)
    }

    pub fn link_load(&self, link: &Link) -> Option<LinkLoad> {
        Some(LinkLoad {
            speed_mbps: self.link_speed(link)?,
            guaranteed_mbps: self.guaranteed_on(link),
            link: link.clone(),
        })
    }

    /// The operation that updates the recorded speeds, if any has changed. A link without a reading keeps its speed.
    pub fn speed_update(&self, detect: impl Fn(&Link) -> Option<u32>) -> Option<Operation> {
        let servers = self.servers().keys().cloned().map(Link::ServerRail);
        let directors = self.directors().keys().cloned().map(Link::DirectorRail);
        let ports = self.lans().values().flat_map(|it| &it.value.uplinks).map(|(at, device)| Link::port(at, device));
        let recorded = &self.record.qos.link_speeds;
        let entry = |it: Link| Some((it.key(), detect(&it).or_else(|| recorded.get(&it.key()).copied())?));
        let speeds: LinkSpeeds = servers.chain(directors).chain(ports).filter_map(entry).collect();
        (speeds != *recorded).then_some(Operation::RecordLinkSpeeds(speeds))
    }

    /// Runs after the tables were committed.
    pub(super) fn commit_qos(&mut self, changes: &mut Changes, was_active: bool) {
        let mut changed = was_active != self.is_qos_active();
        let qos = &mut self.record.qos;
        if let Some(speeds) = changes.extras.link_speeds.take() {
            qos.link_speeds = speeds;
        }
        if let Some(Admitted { reservations, suspended }) = changes.extras.admitted.take() {
            changed |= suspended != qos.suspended;
            (self.index.reservations, qos.suspended) = (reservations.into(), suspended);
        }
        if changed {
            qos.revision = changes.revision;
        }
    }
}
