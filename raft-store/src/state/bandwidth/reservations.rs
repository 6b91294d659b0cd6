//! The bandwidth that deployed adapters reserve on each link. It is derived from the resources, and never stored.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Adapter, AdapterId, AdapterKind, Lan, Name, Profile, QosPolicy};

use super::Link;
use crate::state::stored_resource::Resources;

#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::state) struct Reservations {
    pub adapters: BTreeMap<AdapterId, Reservation>,
    pub totals: Totals,
}

#[derive(Clone, Debug, PartialEq)]
pub(in crate::state) struct Reservation {
    pub mbps: u64,
    /// The links that the adapter's traffic crosses.
    pub path: Vec<Link>,
    /// The rail of the server to which its profile is moving.
    target: Option<Link>,
}

/// The guarantees after a command.
#[derive(Debug)]
pub(in crate::state) struct Admitted {
    pub reservations: Reservations,
    pub suspended: BTreeMap<AdapterId, Link>,
}

/// Mb/s by link.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::state) struct Totals(pub BTreeMap<Link, u64>);

impl Totals {
    pub fn on(&self, link: &Link) -> u64 {
        self.0.get(link).copied().unwrap_or(0)
    }

    pub fn add<'a>(&mut self, links: impl IntoIterator<Item = &'a Link>, mbps: u64) {
        links.into_iter().for_each(|it| *self.0.entry(it.clone()).or_default() += mbps);
    }
}

impl Reservations {
    pub fn build(resources: &impl Resources) -> Self {
        let adapters: BTreeMap<_, _> = resources.all().flat_map(|it| of_profile(resources, it)).collect();
        let mut totals = Totals::default();
        adapters.values().for_each(|it| totals.add(it.path.iter().chain(&it.target), it.mbps));
        Self { adapters, totals }
    }
}

pub(super) fn of_profile(
    resources: &impl Resources,
    profile: &Profile,
) -> impl Iterator<Item = (AdapterId, Reservation)> {
    profile.adapters().filter_map(|adapter| {
        let binding = profile.binding.as_ref()?;
        let mbps = resources.get(adapter.qos?).map(QosPolicy::guarantee).filter(|it| *it > 0)?.into();
        let mut path = vec![Link::ServerRail(binding.server.clone())];
        path.extend(adapter.home.director.iter().flat_map(|it| links_at(resources, &adapter, it)));
        Some((adapter.id, Reservation { mbps, path, target: binding.target().cloned().map(Link::ServerRail) }))
    })
}

/// The links of a director that the adapter uses if that director is its home.
pub(super) fn links_at(resources: &impl Resources, adapter: &Adapter<'_>, director: &Name) -> Vec<Link> {
    let lan = resources.get::<Lan>(adapter.network).filter(|_| adapter.kind == AdapterKind::Vnic);
    let port = lan.and_then(|it| it.uplinks.get(director)).map(|device| Link::port(director, device));
    [Link::DirectorRail(director.clone())].into_iter().chain(port).collect()
}
