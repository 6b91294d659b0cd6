//! The check of a command's effect on the guarantees. It covers all changes of the draft, whatever the operation.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use twinrail_proto::domain::{
    Adapter, AdapterId, AdapterKind, AdminState, Director, DirectorRole, FailoverCause, Lan, Name, Profile, QosPolicy,
    San, Server,
};

use super::reservations::{Admitted, Reservations, Totals, links_at, of_profile};
use super::{Link, LinkLoad, reservable};
use crate::state::draft::Draft;
use crate::state::{MoveStep, Operation, Rejection};

impl Operation {
    /// False for operations that follow a loss or record a fact: those suspend the guarantees that do not fit.
    fn must_fit(&self) -> bool {
        match self {
            Self::ChangeHomes { receipt, .. } => receipt
                .as_ref()
                .is_some_and(|it| matches!(it.cause, FailoverCause::Operator | FailoverCause::Rebalance)),
            Self::AdvanceMove { step, .. } => matches!(step, MoveStep::Stop { .. } | MoveStep::Prepare { .. }),
            Self::TakeBack { operation, .. } => operation.must_fit(),
            Self::CompleteRelease { .. }
            | Self::ControlService { .. }
            | Self::AcceptVolume { .. }
            | Self::AcceptLunVolume { .. }
            | Self::Claim { .. }
            | Self::Finalize { .. }
            | Self::KeepBinding { .. }
            | Self::RecordLinkSpeeds(_)
            | Self::Rename { .. } => false,
            _ => true,
        }
    }
}

impl Draft<'_> {
    pub fn admit(&mut self, operation: &Operation) -> Result<(), Rejection> {
        if !self.affects_guarantees() {
            return Ok(());
        }
        let reservations = Reservations::build(self);
        if operation.must_fit() {
            reservations.totals.0.iter().try_for_each(|(link, total)| self.check_link(link, *total))?;
            self.check_homeless(&reservations)?;
        }
        self.extras.admitted = Some(Admitted { suspended: self.suspend(&reservations), reservations });
        Ok(())
    }

    fn affects_guarantees(&self) -> bool {
        let differs = |name: &Name| {
            let before =
                self.record().profiles.get(name).into_iter().flat_map(|it| of_profile(self.record(), &it.value));
            before.ne(self.get(name).into_iter().flat_map(|it| of_profile(self, it)))
        };
        let mut links = self.touched::<Server>().chain(self.touched::<Director>()).chain(self.touched::<Lan>());
        let changes_links = links.next().is_some() || self.extras.link_speeds.is_some();
        changes_links && !self.index().reservations.adapters.is_empty()
            || self.touched::<QosPolicy>().any(|it| self.index().policy_users.contains_key(it))
            || self.touched::<Profile>().any(differs)
    }

    fn speed(&self, link: &Link) -> Option<u32> {
        link.speed(self, self.extras.link_speeds.as_ref().unwrap_or(&self.record().qos.link_speeds))
    }

    /// An overcommitted link passes if it gets no worse.
    fn check_link(&self, link: &Link, guaranteed_mbps: u64) -> Result<(), Rejection> {
        let load = self.speed(link).map(|speed_mbps| LinkLoad { link: link.clone(), speed_mbps, guaranteed_mbps });
        let before = self.base.link_load(link).map_or(0, |it| it.excess());
        load.filter(|it| it.excess() > before).map_or(Ok(()), |load| Err(Rejection::BandwidthExceeded { load }))
    }

    /// Checks that some director has room for each new or changed guarantee of an adapter without a home. An adapter
    /// that is added to a deployed profile gets its home only from a later command.
    fn check_homeless(&self, reservations: &Reservations) -> Result<(), Rejection> {
        let (mut totals, before) = (reservations.totals.clone(), &self.index().reservations.adapters);
        let homeless = self.edited::<Profile>().flat_map(Profile::adapters).filter(|it| it.home.director.is_none());
        let mut homeless: Vec<_> = homeless.filter_map(|it| Some((it, reservations.adapters.get(&it.id)?))).collect();
        homeless.retain(|(adapter, new)| {
            before.get(&adapter.id).is_none_or(|it| it.path != new.path || it.mbps < new.mbps)
        });
        homeless.sort_by_key(|(_, it)| Reverse(it.mbps));
        for (adapter, reservation) in homeless {
            let links = self.find_room(&adapter, reservation.mbps, &totals)?;
            totals.add(&links, reservation.mbps);
        }
        Ok(())
    }

    /// The links of the first possible home that has room. Empty if no director can be the home.
    fn find_room(&self, adapter: &Adapter<'_>, mbps: u64, totals: &Totals) -> Result<Vec<Link>, Rejection> {
        let attempts = self.all().filter(|it| self.may_be_home(it, adapter)).map(|director| {
            let links = links_at(self, adapter, &director.name);
            links.iter().try_for_each(|it| self.check_link(it, totals.on(it) + mbps)).map(|()| links)
        });
        attempts.min_by_key(Result::is_err).unwrap_or(Ok(Vec::new()))
    }

    fn may_be_home(&self, director: &Director, adapter: &Adapter<'_>) -> bool {
        let has_uplink = match adapter.kind {
            AdapterKind::Vnic => {
                self.get::<Lan>(adapter.network).is_some_and(|it| it.uplinks.contains_key(&director.name))
            }
            AdapterKind::Vhba => self.get::<San>(adapter.network).is_some_and(|it| it.is_reached_by(&director.name)),
        };
        has_uplink && director.role == DirectorRole::Active && director.admin_state == AdminState::Enabled
    }

    /// The guarantees that do not fit, each with a full link. Adapters that stay in place come first, then those that
    /// arrive, then those that were already suspended. Within each group, larger guarantees come first, as in
    /// placement.
    fn suspend(&self, reservations: &Reservations) -> BTreeMap<AdapterId, Link> {
        let limits = reservations.totals.0.keys().filter_map(|it| Some((it, reservable(self.speed(it)?))));
        let mut room: BTreeMap<&Link, u64> = limits.filter(|(it, limit)| reservations.totals.on(it) > *limit).collect();
        let mut queue = Vec::from_iter(reservations.adapters.iter().filter(|_| !room.is_empty()));
        queue.sort_by_cached_key(|(id, new)| {
            let arrives = self.index().reservations.adapters.get(id).is_none_or(|it| it.path != new.path);
            (self.record().qos.suspended.contains_key(id), arrives, Reverse(new.mbps))
        });
        let mut suspended = BTreeMap::new();
        for (id, it) in queue {
            match it.path.iter().find(|link| room.get(link).is_some_and(|room| *room < it.mbps)) {
                Some(full) => _ = suspended.insert(*id, full.clone()),
                None => it.path.iter().for_each(|link| _ = room.entry(link).and_modify(|room| *room -= it.mbps)),
            }
        }
        suspended
    }
}
