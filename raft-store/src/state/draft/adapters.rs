//! New adapters and their identities.

use std::collections::BTreeSet;

use twinrail_proto::domain::{AdapterId, AdapterKind, Epoch, Home, MacAddress, Name, Pool, Profile, UnixMillis, Wwn};

use super::Draft;
use crate::state::branch::UNKNOWN_ADAPTERS;
use crate::state::identity::{Conflict, Drawing, Exhausted, Identity};
use crate::state::{Former, Rejection, State, rules};

/// `profiles/web-1/vnics/eth0`
pub(in crate::state) fn adapter_path(profile: &Name, kind: AdapterKind, name: &Name) -> String {
    let collection = match kind {
        AdapterKind::Vnic => "vnics",
        AdapterKind::Vhba => "vhbas",
    };
    format!("profiles/{profile}/{collection}/{name}")
}

impl State {
    /// What an adapter is called; its number where nobody knows it.
    pub(in crate::state) fn path_of(&self, id: AdapterId) -> String {
        match self.adapter(id) {
            Some((profile, adapter)) => adapter_path(&profile.name, adapter.kind, adapter.name),
            None => format!("adapter {id}"),
        }
    }
}

/// Who asks for an identity: what the refusal blames, and what holds it afterwards.
#[derive(Clone, Copy, Debug)]
pub(in crate::state) struct Taker<'a> {
    pub field: &'a str,
    pub adapter: &'a str,
}

impl<'a> Draft<'a> {
    /// For the operation that runs on this draft.
    pub fn let_take_back(&mut self, macs: &'a [(MacAddress, Former)], wwns: &'a [(Wwn, Former)]) {
        self.macs.let_take_back(macs);
        self.wwns.let_take_back(wwns);
    }

    /// The number of a new adapter, and that it has no home yet. Who takes back the identity of a deleted adapter goes on as that
    /// adapter: what still carries it somewhere is an old home, which the next epoch ends like any other. Every epoch is below the
    /// newest revision, since each takes a command.
    pub fn start_adapter(&mut self, former: Option<AdapterId>) -> Result<(AdapterId, Home), Rejection> {
        match former.filter(|id| !self.index().adapters.contains_key(id) && self.resumed.insert(*id)) {
            Some(id) => {
                if id > self.last_adapter {
                    // It is of another branch, which may have made others after it.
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

    /// One that is made again gets a new device, by its name of then.
    pub fn forget_devices_of_deleted_adapters(&mut self) {
        for profile in self.overlay_mut::<Profile>().values_mut().flatten() {
            let kept: BTreeSet<AdapterId> = profile.adapters().map(|it| it.id).collect();
            if let Some(binding) = &mut profile.binding {
                binding.renamed.adapters.retain(|id, _| kept.contains(id));
            }
        }
    }

    /// The adapter that had this MAC, if this command takes it back.
    pub fn former_of_mac(&self, mac: MacAddress) -> Option<AdapterId> {
        self.macs.back.get(&mac).map(|it| it.id)
    }

    /// See [`Self::former_of_mac`]. On another SAN it is another adapter: what its server had begun must not reach disks there.
    pub fn former_of_wwn(&self, wwn: Wwn, san: &Name) -> Option<AdapterId> {
        let former = self.wwns.back.get(&wwn)?;
        let same = former.san.as_ref().is_none_or(|it| it == san);
        (same || self.rules < rules::QUARANTINE_RECORDS_SAN).then_some(former.id)
    }

    /// A number that no adapter ever had.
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

    /// `node`: for the WWNN, and not for the WWPN.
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

    /// Refuses a pool that holds the other kind of identities.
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
        first_returns_in: exhausted.first_returns.map(|until| seconds_until(until, now)),
    }
}

/// Rounded up: waiting so long is enough.
pub(super) fn seconds_until(until: UnixMillis, now: UnixMillis) -> u64 {
    until.saturating_sub(now).div_ceil(1_000)
}
