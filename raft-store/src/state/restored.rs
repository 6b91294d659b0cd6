//! Quarantine after a restore or a recovery. Such a state does not know which identities were assigned later, so it
//! quarantines the next ones of each pool, and unknown ones that servers hold.

use std::collections::BTreeMap;

use imbl::OrdMap;
use twinrail_proto::domain::{MacAddress, Name, PoolRanges, UnixMillis, Wwn};

use super::draft::Draft;
use super::identity::{Drawing, Identity, Ledger};
use super::limits::MAX_QUARANTINED;
use super::{Former, Operation, State, Vocabulary};

/// The most identities of one pool that are quarantined after a restore. Never more than half of its free ones are.
const MOST: usize = 500;
/// The length of this quarantine. Within a day, every server has reconnected and released the identities that are no
/// longer in the state.
const REST: UnixMillis = 24 * 3_600 * 1_000;

impl State {
    /// The directors' files say how far a rotation really is. If it is unfinished, they begin it again.
    pub(crate) fn forget_ca_rotation(&mut self) {
        self.record.ca_rotation = None;
    }

    /// Quarantines the identities that each pool would allocate next, and returns their number by pool. A pool
    /// allocates in a fixed order, so these are the ones that it may have allocated after the backup.
    pub(crate) fn rest_what_comes_next(&mut self, now: UnixMillis) -> BTreeMap<Name, usize> {
        // Advance the state's time too. If this machine's clock is far ahead, that can then be detected, and the time
        // correction also shortens these quarantines.
        self.record.last_at = self.record.last_at.max(now);
        let now = self.record.last_at;
        self.end_quarantines(now, &[], &[]);
        let until = now + REST;
        let (mut macs, mut wwns): (Vec<MacAddress>, Vec<Wwn>) = Default::default();
        let mut counts = BTreeMap::new();
        {
            let (record, index) = (&self.record, &self.index);
            let mut next_macs = Drawing::new(&index.macs, &record.quarantined_macs, record.history.of_macs(), now);
            let mut next_wwns = Drawing::new(&index.wwns, &record.quarantined_wwns, record.history.of_wwns(), now);
            for (name, pool) in &record.pools {
                let count = match &pool.value.ranges {
                    PoolRanges::Mac(ranges) => take(&mut next_macs, ranges, &mut macs),
                    PoolRanges::Wwn(ranges) => take(&mut next_wwns, ranges, &mut wwns),
                    PoolRanges::Ip(_) => continue,
                };
                counts.insert(name.clone(), count);
            }
        }
        rest_longer(&mut self.record.quarantined_macs, &mut self.index.macs, until);
        rest_longer(&mut self.record.quarantined_wwns, &mut self.index.wwns, until);
        if self.level() >= Vocabulary::RELEASE_0_6 {
            wwns.iter().for_each(|wwn| self.record.history.retired_wwns.insert(wwn.number()));
        }
        rest(&mut self.record.quarantined_macs, &mut self.index.macs, macs, until);
        rest(&mut self.record.quarantined_wwns, &mut self.index.wwns, wwns, until);
        counts
    }

    /// The operation that quarantines those of a server's identities that this state does not know, if any. It must be
    /// committed before the server releases them.
    pub fn rest_unknown(&self, macs: &[(MacAddress, Former)], wwns: &[(Wwn, Former)]) -> Option<Operation> {
        let macs = unknown(&self.index.macs, &self.record.former_macs, macs);
        let wwns = unknown(&self.index.wwns, &self.record.former_wwns, wwns);
        // A cluster that was never restored or recovered knows every identity that it allocated.
        let none = self.record.branches.is_empty() || macs.is_empty() && wwns.is_empty();
        (!none).then_some(Operation::Rest { macs, wwns })
    }
}

impl Draft<'_> {
    /// See [`Operation::Rest`].
    pub fn rest(&mut self, macs: &[(MacAddress, Former)], wwns: &[(Wwn, Former)]) {
        let (record, index) = (self.record(), self.index());
        let macs = unknown(&index.macs, &record.former_macs, macs);
        let wwns = unknown(&index.wwns, &record.former_wwns, wwns);
        self.rested.macs = each_until(macs, &record.quarantined_macs, self.now);
        self.rested.wwns = each_until(wwns, &record.quarantined_wwns, self.now);
    }
}

/// The identities in `held` that no adapter has and that have no recorded previous owner.
fn unknown<I: Identity>(ledger: &Ledger, former: &OrdMap<I, Former>, held: &[(I, Former)]) -> Vec<(I, Former)> {
    let known = |it: &I| ledger.holders.contains_key(&it.number()) || former.contains_key(it);
    held.iter().filter(|(it, _)| !known(it)).cloned().collect()
}

/// Adds the end of its quarantine to each identity. An identity that is already quarantined keeps its present end.
fn each_until<I: Identity>(
    identities: Vec<(I, Former)>,
    quarantine: &OrdMap<I, UnixMillis>,
    now: UnixMillis,
) -> BTreeMap<I, (UnixMillis, Former)> {
    let until = |it: &I| quarantine.get(it).copied().filter(|until| *until > now).unwrap_or(now.saturating_add(REST));
    identities.into_iter().map(|(it, former)| (it, (until(&it), former))).collect()
}

fn take<I: Identity>(drawing: &mut Drawing<'_, I>, ranges: &[(I, I)], taken: &mut Vec<I>) -> usize {
    let free = (0..2 * MOST).map_while(|_| drawing.draw(ranges, "a restored backup", false).ok());
    let free: Vec<I> = free.collect();
    let next = &free[..free.len() / 2];
    taken.extend(next);
    next.len()
}

/// Extends the existing quarantines to `until`, because their identities may have been reclaimed after the backup.
fn rest_longer<I: Identity>(quarantine: &mut OrdMap<I, UnixMillis>, ledger: &mut Ledger, until: UnixMillis) {
    for (identity, end) in quarantine.iter_mut().filter(|(_, end)| **end < until) {
        ledger.wake(*identity, *end);
        ledger.rest(*identity, until);
        *end = until;
    }
}

fn rest<I: Identity>(quarantine: &mut OrdMap<I, UnixMillis>, ledger: &mut Ledger, next: Vec<I>, until: UnixMillis) {
    let room = MAX_QUARANTINED.saturating_sub(quarantine.len());
    for identity in next.into_iter().take(room) {
        quarantine.insert(identity, until);
        ledger.rest(identity, until);
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{Pool, Revision};

    use super::*;
    use crate::state::{Command, Operation};

    fn mac(number: u64) -> MacAddress {
        MacAddress::from_u64(0x0200_0000_0000 + number).unwrap()
    }

    #[test]
    fn what_a_pool_would_give_next_rests_and_half_of_what_is_free_is_left() {
        let mut state = State::default();
        let sizes = [("small", 0, 10), ("large", 100, 10_000)];
        for (name, first, size) in sizes {
            let ranges = PoolRanges::Mac(vec![(mac(first), mac(first + size - 1))]);
            let pool =
                Pool { name: Name::new(name).unwrap(), ranges, quarantine_seconds: 1, description: Default::default() };
            let operation = Operation::CreatePool(pool);
            let command = Command {
                request_id: None,
                at: 7,
                actor: "test".to_owned(),
                intent: 0,
                rules: 0,
                operation,
                premise: None,
            };
            state.apply(Revision(first + 1), &command).unwrap();
        }
        let counts: Vec<usize> = state.rest_what_comes_next(7).into_values().collect();
        assert_eq!(counts, [500, 5], "large and small");
        assert_eq!(state.validate(), Ok(()));
        let mut next =
            Drawing::new(&state.index.macs, &state.record.quarantined_macs, state.record.history.of_macs(), 8);
        assert_eq!(next.draw(&[(mac(0), mac(9))], "", false).unwrap(), mac(5));
        assert_eq!(next.draw(&[(mac(100), mac(10_099))], "", false).unwrap(), mac(600));
        let counts: Vec<usize> = state.rest_what_comes_next(8).into_values().collect();
        assert_eq!(counts, [500, 2], "of the five that were left of the small one");
        let end = state.record.quarantined_macs.values().copied().min();
        assert_eq!(end, Some(8 + REST), "what rested before rests for as long");
        assert_eq!(state.validate(), Ok(()));
    }
}
