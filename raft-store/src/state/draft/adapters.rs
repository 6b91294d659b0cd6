//! New adapters and their identities.

use std::collections::BTreeSet;

use twinrail_proto::domain::{AdapterId, AdapterKind, Epoch, Home, MacAddress, Name, Pool, Profile, UnixMillis, Wwn};

use super::Draft;
use crate::state::branch::UNKNOWN_ADAPTERS;
use crate::state::identity::{Conflict, Drawing, Exhausted, Identity};
use crate::state::{Former, Rejection, State, rules};

/// An adapter's resource name, such as `profiles/web-1/vnics/eth0`.
pub(in crate::state) fn adapter_path(profile: &Name, kind: AdapterKind, name: &Name) -> String {
    let collection = match kind {
        AdapterKind::Vnic => "vnics",
        AdapterKind::Vhba => "vhbas",
    };
    format!("profiles/{profile}/{collection}/{name}")
}

impl State {
    /// The adapter's resource name, or `adapter <ID>` if there is no such adapter.
    pub(in crate::state) fn path_of(&self, id: AdapterId) -> String {
        match self.adapter(id) {
            Some((profile, adapter)) => adapter_path(&profile.name, adapter.kind, adapter.name),
            None => format!("adapter {id}"),
        }
    }
}

/// The requester of an identity: the request field that a rejection names, and the adapter that gets the identity.
#[derive(Clone, Copy, Debug)]
pub(in crate::state) struct Taker<'a> {
    pub field: &'a str,
    pub adapter: &'a str,
}

impl<'a> Draft<'a> {
    /// Allows this draft's operation to reclaim these quarantined identities: see `Operation::TakeBack`.
    pub fn let_take_back(&mut self, macs: &'a [(MacAddress, Former)], wwns: &'a [(Wwn, Former)]) {
        self.macs.let_take_back(macs);
        self.wwns.let_take_back(wwns);
    }

    /// Keeps pools from allocating these identities, which the command is going to claim.
    pub fn reserve(&mut self, macs: impl IntoIterator<Item = MacAddress>, wwns: impl IntoIterator<Item = (Wwn, Wwn)>) {
        macs.into_iter().for_each(|mac| self.macs.reserve(mac));
        wwns.into_iter().flat_map(<[Wwn; 2]>::from).for_each(|wwn| self.wwns.reserve(wwn));
    }

    /// Returns the ID of a new adapter, and an empty home.
    ///
    /// An adapter that reclaims a deleted adapter's identity also takes over its ID, `former`. A director that still
    /// serves the deleted adapter is then an ordinary old home, which the next epoch fences. The epoch starts at the
    /// newest revision: that is above every earlier epoch, because each increase of an epoch takes a command.
    pub fn start_adapter(&mut self, former: Option<AdapterId>) -> Result<(AdapterId, Home), Rejection> {
        match former.filter(|id| !self.index().adapters.contains_key(id) && self.resumed.insert(*id)) {
            Some(id) => {
                if id > self.last_adapter {
                    // The ID comes from another branch, which may have issued higher IDs too.
                    self.last_adapter = AdapterId(id.0.saturating_add(UNKNOWN_ADAPTERS));
                }
                let newest = if self.rules >= rules::EPOCHS_ACROSS_BRANCHES {
                    self.base.told_revision()
                } else {
                    self.record().revision
                };
                Ok((id, Home { epoch: Epoch(newest.0), ..Home::default() }))
            }
            None => Ok((self.new_adapter_id()?, Home::default())),
        }
    }

    /// Drops the previous device names of deleted adapters, so that a recreated adapter gets a new device under its new
    /// name.
    pub fn forget_devices_of_deleted_adapters(&mut self) {
        for profile in self.overlay_mut::<Profile>().values_mut().flatten() {
            let kept: BTreeSet<AdapterId> = profile.adapters().map(|it| it.id).collect();
            if let Some(binding) = &mut profile.binding {
                binding.renamed.adapters.retain(|id, _| kept.contains(id));
            }
        }
    }

    /// The ID of the adapter that had this MAC, if this command reclaims the MAC.
    pub fn former_of_mac(&self, mac: MacAddress) -> Option<AdapterId> {
        self.macs.back.get(&mac).map(|it| it.id)
    }

    /// Like [`Self::former_of_mac`], but a vHBA on another SAN gets a new ID: I/O that its server began on the former
    /// SAN must not reach the disks of the new one.
    pub fn former_of_wwn(&self, wwn: Wwn, san: &Name) -> Option<AdapterId> {
        let former = self.wwns.back.get(&wwn)?;
        let same = former.san.as_ref().is_none_or(|it| it == san);
        (same || self.rules < rules::QUARANTINE_RECORDS_SAN).then_some(former.id)
    }

    /// An ID that no adapter has ever had.
    fn new_adapter_id(&mut self) -> Result<AdapterId, Rejection> {
        let Some(id) = self.last_adapter.0.checked_add(1) else {
            let what = "adapters ever created".to_owned();
            return Err(Rejection::LimitReached { field: None, what, limit: u32::MAX as usize });
        };
        self.last_adapter = AdapterId(id);
        Ok(self.last_adapter)
    }

    pub fn draw_mac(&mut self, pool: &Name, taker: Taker<'_>) -> Result<MacAddress, Rejection> {
        let ranges = self.pool_ranges(pool, taker.field)?.to_vec();
        let drawn = self.macs.draw(&ranges, taker.adapter, false);
        drawn.map_err(|exhausted| pool_exhausted(pool, taker, exhausted, self.now))
    }

    /// Allocates a WWNN if `node` is set, and a WWPN otherwise.
    pub fn draw_wwn(&mut self, pool: &Name, taker: Taker<'_>, node: bool) -> Result<Wwn, Rejection> {
        let ranges = self.pool_ranges(pool, taker.field)?.to_vec();
        let drawn = self.wwns.draw(&ranges, taker.adapter, node);
        drawn.map_err(|exhausted| pool_exhausted(pool, taker, exhausted, self.now))
    }

    pub fn claim_mac(&mut self, mac: MacAddress, taker: Taker<'_>) -> Result<(), Rejection> {
        claim(self.base, self.now, &mut self.macs, mac, taker)
    }

    pub fn claim_wwn(&mut self, wwn: Wwn, taker: Taker<'_>) -> Result<(), Rejection> {
        claim(self.base, self.now, &mut self.wwns, wwn, taker)
    }

    /// The pool's ranges. Rejects a pool of another kind of identity.
    pub fn pool_ranges<I: Identity>(&self, pool: &Name, field: &str) -> Result<&[(I, I)], Rejection> {
        I::ranges(self.refer::<Pool>(pool, || field.to_owned())?).ok_or_else(|| {
            let (field, wanted) = (field.to_owned(), I::PLURAL.to_owned());
            Rejection::WrongPoolKind { field, pool: pool.clone(), wanted }
        })
    }
}

fn claim<I: Identity>(
    base: &State,
    now: UnixMillis,
    drawing: &mut Drawing<'_, I>,
    identity: I,
    taker: Taker<'_>,
) -> Result<(), Rejection> {
    drawing.claim(identity, taker.adapter).map_err(|conflict| {
        let (field, identity) = (taker.field.to_owned(), identity.to_string());
        match conflict {
            Conflict::Held(holder) => Rejection::IdentityInUse { field, identity, holder: base.path_of(holder) },
            Conflict::TakenBy(holder) => Rejection::IdentityInUse { field, identity, holder },
            Conflict::Resting { until } => {
                Rejection::IdentityResting { field, identity, seconds: seconds_until(until, now) }
            }
        }
    })
}

fn pool_exhausted(pool: &Name, taker: Taker<'_>, exhausted: Exhausted, now: UnixMillis) -> Rejection {
    Rejection::PoolExhausted {
        field: taker.field.to_owned(),
        pool: pool.clone(),
        resting: exhausted.resting,
        retired: exhausted.retired.try_into().ok(),
        first_returns_in: exhausted.first_returns.map(|until| seconds_until(until, now)),
    }
}

/// Rounds up, so that a client that waits this long has waited enough.
pub(super) fn seconds_until(until: UnixMillis, now: UnixMillis) -> u64 {
    until.saturating_sub(now).div_ceil(1_000)
}
