//! The last step of a draft: it finds the real changes and their consequences, for a commit or a preview.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    AdapterId, AdapterKind, MacAddress, MacSource, Name, Pool, Profile, Resource, Revision, UnixMillis, Wwn, WwnSource,
};

use super::adapters::{adapter_path, seconds_until};
use super::{Draft, Extras};
use crate::state::effects::effects_of;
use crate::state::identity::Ledger;
use crate::state::limits::{FIXED_QUARANTINE_SECONDS, MAX_QUARANTINED};
use crate::state::record::Versioned;
use crate::state::stored_resource::{Overlays, Resources, StoredResource, for_each_kind};
use crate::state::{Audience, Change, Effect, Event, Former, Rejection, rules};

/// A command's changes, worked out and checked.
#[derive(Debug)]
pub(in crate::state) struct Changes {
    pub revision: Revision,
    pub at: UnixMillis,
    pub overlays: Overlays,
    pub events: Vec<Event>,
    pub effects: Vec<Effect>,
    pub released: Released,
    /// Reclaimed identities, which leave quarantine early.
    pub macs_back: Vec<MacAddress>,
    pub wwns_back: Vec<Wwn>,
    pub last_adapter: AdapterId,
    pub extras: Extras,
}

/// Identities that enter quarantine, each with the end of its quarantine and its previous owner.
#[derive(Debug, Default)]
pub(in crate::state) struct Released {
    pub macs: BTreeMap<MacAddress, (UnixMillis, Former)>,
    pub wwns: BTreeMap<Wwn, (UnixMillis, Former)>,
}

impl Draft<'_> {
    pub fn finish(mut self, audience: Audience) -> Result<Changes, Rejection> {
        self.check_servers()?;
        self.check_subnets()?;
        let mut released = self.released();
        released.macs.append(&mut self.rested.macs);
        released.wwns.append(&mut self.rested.wwns);
        self.check_quarantine(&self.index().macs, released.macs.len())?;
        self.check_quarantine(&self.index().wwns, released.wwns.len())?;
        let (mut events, mut effects) = (Vec::new(), Vec::new());
        for_each_kind!(T => self.report::<T>(audience, &mut events, &mut effects));
        if let Some(timing) = self.extras.timing.filter(|_| audience == Audience::People) {
            let (resource, field) = ("cluster".to_owned(), Some("timing".to_owned()));
            let before = self.record().timing.map(|it| it.now.to_string());
            effects.push(Effect { resource, change: Change::Updated, field, before, after: Some(timing.to_string()) });
        }
        if let Some(ms) = self.extras.server_lost_after_ms.filter(|_| audience == Audience::People) {
            let (resource, field) = ("cluster".to_owned(), Some("server_lost_after_ms".to_owned()));
            let before = Some(self.base.server_lost_after().as_millis().to_string());
            effects.push(Effect { resource, change: Change::Updated, field, before, after: Some(ms.to_string()) });
        }
        if let Some(grace) = self.extras.quorum_grace.filter(|_| audience == Audience::People) {
            effects.push(Effect {
                resource: "cluster".to_owned(),
                change: Change::Updated,
                field: Some("quorum_grace".to_owned()),
                before: Some(self.base.quorum_grace().to_string()),
                after: Some(grace.to_string()),
            });
        }
        if let Some((from, to)) = self.renamed.take().filter(|_| audience == Audience::People) {
            tell_as_renamed(&mut effects, from, to);
        }
        Ok(Changes {
            revision: self.revision,
            at: self.now,
            overlays: self.overlays,
            events,
            effects,
            released,
            macs_back: self.macs.back.into_keys().collect(),
            wwns_back: self.wwns.back.into_keys().collect(),
            last_adapter: self.last_adapter,
            extras: self.extras,
        })
    }

    /// Drops the overlay entries that equal the stored resource, and adds events and effects for the others.
    fn report<T: StoredResource>(&mut self, audience: Audience, events: &mut Vec<Event>, effects: &mut Vec<Effect>) {
        let table = T::table(self.record());
        let (revision, now) = (self.revision, self.now);
        let describes_fields = self.describes_fields;
        T::overlay_mut(&mut self.overlays).retain(|name, after| {
            let before = table.get(name).map(|stored| &**stored);
            if before.map(|before| &before.value) == after.as_ref() {
                return false;
            }
            let event = event(name, before, after.as_ref(), revision, now);
            if audience == Audience::People {
                let resource = event.key.to_string();
                if describes_fields {
                    effects.extend(effects_of(&resource, before.map(|before| &before.value), after.as_ref()));
                } else {
                    effects.push(Effect { resource, change: event.change, field: None, before: None, after: None });
                }
            }
            events.push(event);
            true
        });
    }

    /// The identities that adapters had before the command and no longer have. Operations do not release identities
    /// explicitly: this comparison is what quarantines them.
    fn released(&self) -> Released {
        let mut released = Released::default();
        for (name, after) in Profile::overlay(&self.overlays) {
            if let Some(before) = self.record().profiles.get(name) {
                let renamed = self.extras.renamed_profile.as_ref().filter(|(from, _)| from == name);
                let after = after.as_ref().or_else(|| self.get::<Profile>(&renamed?.1));
                self.compare(&before.value, after, &mut released);
            }
        }
        released
    }

    fn compare(&self, before: &Profile, after: Option<&Profile>, released: &mut Released) {
        for vnic in before.vnics.values() {
            let kept = after.is_some_and(|after| after.vnics.values().any(|it| it.mac == vnic.mac));
            if !kept {
                let pool = match &vnic.mac_source {
                    MacSource::Pool(pool) => Some(pool),
                    MacSource::Fixed(_) => None,
                };
                let adapter = adapter_path(&before.name, AdapterKind::Vnic, &vnic.name);
                let former = Former { adapter, id: vnic.id, node: false, san: None };
                released.macs.insert(vnic.mac, (self.rest_until(pool, before), former));
            }
        }
        for vhba in before.vhbas.values() {
            let pool = match &vhba.wwn_source {
                WwnSource::Pool(pool) => Some(pool),
                WwnSource::Fixed { .. } => None,
            };
            for (node, wwn) in [(false, vhba.wwpn), (true, vhba.wwnn)] {
                let kept = after.is_some_and(|after| after.vhbas.values().any(|it| [it.wwpn, it.wwnn].contains(&wwn)));
                // The previous owner of a shared WWNN is the vHBA that allocated it from a pool.
                if !kept && (pool.is_some() || !released.wwns.contains_key(&wwn)) {
                    let adapter = adapter_path(&before.name, AdapterKind::Vhba, &vhba.name);
                    let san = (self.rules >= rules::QUARANTINE_RECORDS_SAN).then(|| vhba.san.clone());
                    let former = Former { adapter, id: vhba.id, node, san };
                    released.wwns.insert(wwn, (self.rest_until(pool, before), former));
                }
            }
        }
    }

    /// A director that is cut off together with the owner's server may use the identity until its grace ends.
    fn rest_until(&self, pool: Option<&Name>, owner: &Profile) -> UnixMillis {
        // A batch may delete the pool together with its last user.
        let pool = pool.and_then(|pool| self.get::<Pool>(pool).or_else(|| Resources::get(self.record(), pool)));
        let seconds = pool.map_or(FIXED_QUARANTINE_SECONDS, |pool| pool.quarantine_seconds);
        let grace = owner.binding.as_ref().map_or(0, |_| self.base.possible_grace(owner).duration().as_secs());
        // A tenth more covers clock drift, as for a lease.
        self.now.saturating_add(seconds.saturating_add(grace + grace / 10).saturating_mul(1_000))
    }

    fn check_quarantine(&self, ledger: &Ledger, released: usize) -> Result<(), Rejection> {
        let resting = ledger.returns.len() - ledger.returned(self.now).count();
        if released == 0 || resting + released <= MAX_QUARANTINED {
            return Ok(());
        }
        let first =
            ledger.returns.range((self.now.saturating_add(1), 0)..).next().map_or(self.now, |&(until, _)| until);
        let first_returns_in = seconds_until(first, self.now);
        Err(Rejection::QuarantineFull { limit: MAX_QUARANTINED, first_returns_in })
    }
}

/// Replaces the effects of deleting the old name and creating the new one with a single change of `name`.
fn tell_as_renamed(effects: &mut Vec<Effect>, from: String, to: String) {
    let of =
        |root: &str, resource: &str| resource.strip_prefix(root).is_some_and(|it| it.is_empty() || it.starts_with('/'));
    effects.retain(|it| !of(&from, &it.resource) && !of(&to, &it.resource));
    let resource = to.clone();
    let (field, before, after) = (Some("name".to_owned()), Some(from), Some(to));
    effects.insert(0, Effect { resource, change: Change::Updated, field, before, after });
}

fn event<T: StoredResource>(
    name: &Name,
    before: Option<&Versioned<T>>,
    after: Option<&T>,
    revision: Revision,
    now: UnixMillis,
) -> Event {
    let change = Change::between(before.is_some(), after.is_some());
    let resource: Option<Resource> = after.cloned().map(T::into_resource);
    let (created, created_at) = before.map_or((revision, now), |before| (before.created, before.created_at));
    Event { key: T::key(name), change, resource, created, modified: revision, created_at, modified_at: now }
}
