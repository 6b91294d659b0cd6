//! The identities of one kind that one command allocates. The state changes only when the command is accepted.

use std::collections::{BTreeMap, BTreeSet};

use imbl::OrdMap;
use twinrail_proto::domain::{AdapterId, UnixMillis};

use super::{Identity, Ledger, Past, Runs};
use crate::state::Former;

#[derive(Debug)]
pub(in crate::state) struct Drawing<'a, I: Ord> {
    ledger: &'a Ledger,
    quarantine: &'a OrdMap<I, UnixMillis>,
    past: Past<'a, I>,
    now: UnixMillis,
    /// Identities that are still listed as quarantined, but whose quarantine has expired.
    returned: BTreeSet<u64>,
    /// The identities that this command has allocated, each with its adapter's resource name.
    taken: BTreeMap<u64, String>,
    /// The same, and the reserved ones.
    taken_runs: Runs,
    /// The quarantined identities that each adapter may reclaim, newest last.
    own: BTreeMap<&'a str, Vec<(I, &'a Former)>>,
    /// The identities that this command has reclaimed, each with its previous owner.
    pub back: BTreeMap<I, &'a Former>,
}

/// Why a requested identity is not available.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::state) enum Conflict {
    Held(AdapterId),
    TakenBy(String),
    Resting { until: UnixMillis },
}

/// For a pool without a free identity: how many are quarantined, and when the first of them becomes free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::state) struct Exhausted {
    pub resting: usize,
    pub first_returns: Option<UnixMillis>,
    /// The WWNs that only an operator can make free. They do not count as `resting`.
    pub retired: u64,
}

impl<'a, I: Identity> Drawing<'a, I> {
    pub fn new(ledger: &'a Ledger, quarantine: &'a OrdMap<I, UnixMillis>, past: Past<'a, I>, now: UnixMillis) -> Self {
        let returned = ledger.returned(now).collect();
        let (taken, taken_runs) = (BTreeMap::new(), Runs::default());
        Self { ledger, quarantine, past, now, returned, taken, taken_runs, own: BTreeMap::new(), back: BTreeMap::new() }
    }

    pub fn let_take_back(&mut self, former: &'a [(I, Former)]) {
        for (identity, former) in former {
            self.own.entry(&former.adapter).or_default().push((*identity, former));
        }
    }

    /// Leaves the identity to [`Self::claim`].
    pub fn reserve(&mut self, identity: I) {
        self.taken_runs.insert(identity.number());
    }

    /// Allocates an identity from `ranges`: the newest one that `taker` may reclaim, or else the lowest unused one,
    /// or else the longest unused one that may be reused. `node` is set for a WWNN.
    pub fn draw(&mut self, ranges: &[(I, I)], taker: &str, node: bool) -> Result<I, Exhausted> {
        let fits = |identity: I, former: &Former| {
            former.node == node && ranges.iter().any(|&(first, last)| (first..=last).contains(&identity))
        };
        if let Some(own) = self.take_back(taker, fits) {
            return Ok(own);
        }
        let lowest = ranges.iter().filter_map(|&(first, last)| self.lowest_unused(first.number(), last.number())).min();
        let Some(number) = lowest.or_else(|| self.longest_unused(ranges)) else {
            return Err(self.exhausted(ranges));
        };
        self.take(number, taker);
        Ok(I::from_number(number))
    }

    /// Allocates this specific identity.
    pub fn claim(&mut self, identity: I, taker: &str) -> Result<(), Conflict> {
        let number = identity.number();
        if let Some(&holder) = self.ledger.holders.get(&number) {
            return Err(Conflict::Held(holder));
        }
        if let Some(taker) = self.taken.get(&number) {
            return Err(Conflict::TakenBy(taker.clone()));
        }
        match self.quarantine.get(&identity) {
            Some(&until) if until > self.now => match self.take_back(taker, |own, _| own == identity) {
                Some(_) => Ok(()),
                None => Err(Conflict::Resting { until }),
            },
            _ => {
                self.take(number, taker);
                Ok(())
            }
        }
    }

    fn take_back(&mut self, taker: &str, fits: impl Fn(I, &Former) -> bool) -> Option<I> {
        let free = |identity: I| {
            let number = identity.number();
            self.quarantine.contains_key(&identity)
                && !self.ledger.holders.contains_key(&number)
                && !self.taken.contains_key(&number)
        };
        let own =
            self.own.get(taker)?.iter().rev().find(|(identity, former)| fits(*identity, former) && free(*identity));
        let &(identity, former) = own?;
        self.back.insert(identity, former);
        self.take(identity.number(), taker);
        Some(identity)
    }

    fn take(&mut self, number: u64, taker: &str) {
        self.taken.insert(number, taker.to_owned());
        self.taken_runs.insert(number);
    }

    fn longest_unused(&self, ranges: &[(I, I)]) -> Option<u64> {
        let of_pool = |identity: &&I| ranges.iter().any(|(first, last)| (first..=last).contains(identity));
        let mut numbers = self.past.reusable?.iter().filter(of_pool).map(|identity| identity.number());
        numbers.find(|&number| self.skip_once(number) == Some(number))
    }

    /// Each iteration skips a whole run of unavailable identities, or returns.
    fn lowest_unused(&self, first: u64, last: u64) -> Option<u64> {
        let mut candidate = first;
        while candidate <= last {
            let next = self.past.used_before.skip(self.skip_once(candidate)?)?;
            if next == candidate {
                return Some(candidate);
            }
            candidate = next;
        }
        None
    }

    fn skip_once(&self, candidate: u64) -> Option<u64> {
        let candidate = self.taken_runs.skip(self.ledger.used.skip(candidate)?)?;
        let Some((_, last)) = self.ledger.resting.run_of(candidate) else {
            return Some(candidate);
        };
        match self.returned.range(candidate..=last).next() {
            Some(&returned) => Some(returned),
            None => last.checked_add(1),
        }
    }

    fn exhausted(&self, ranges: &[(I, I)]) -> Exhausted {
        let resting = || {
            let listed = ranges.iter().flat_map(|&(first, last)| self.quarantine.range(first..=last));
            let returning = listed.filter(|(identity, _)| !self.past.is_retired(identity.number()));
            returning.map(|(_, &until)| until).filter(|&until| until > self.now)
        };
        let retired = ranges
            .iter()
            .map(|(first, last)| self.ledger.count_retired(first.number(), last.number(), &self.past))
            .sum();
        Exhausted { resting: resting().count(), first_returns: resting().min(), retired }
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::MacAddress;

    use super::*;
    use crate::state::identity::History;

    fn mac(last: u8) -> MacAddress {
        MacAddress::new([2, 0, 0, 0, 0, last]).unwrap()
    }

    /// MACs 1 and 4 are in use; 2 is quarantined until time 100, and 3 until 200.
    fn ledger() -> (Ledger, OrdMap<MacAddress, UnixMillis>) {
        let mut ledger = Ledger::default();
        ledger.learn(mac(1), AdapterId(1));
        ledger.learn(mac(4), AdapterId(4));
        ledger.rest(mac(2), 100);
        ledger.rest(mac(3), 200);
        (ledger, OrdMap::from_iter([(mac(2), 100_u64), (mac(3), 200)]))
    }

    #[test]
    fn the_lowest_free_one_is_drawn_and_rest_is_kept() {
        let (ledger, quarantine) = ledger();
        for (now, expected) in [(99, vec![5, 6]), (100, vec![2, 5, 6]), (200, vec![2, 3, 5, 6])] {
            let history = History::default();
            let mut drawing = Drawing::new(&ledger, &quarantine, history.of_macs(), now);
            let ranges = [(mac(5), mac(6)), (mac(1), mac(4))];
            let drawn: Vec<MacAddress> = std::iter::from_fn(|| drawing.draw(&ranges, "x", false).ok()).collect();
            assert_eq!(drawn, expected.into_iter().map(mac).collect::<Vec<_>>(), "at {now}");
        }
    }

    #[test]
    fn an_exhausted_pool_says_what_rests() {
        let (ledger, quarantine) = ledger();
        let history = History::default();
        let mut drawing = Drawing::new(&ledger, &quarantine, history.of_macs(), 99);
        let exhausted = drawing.draw(&[(mac(1), mac(4))], "x", false);
        assert_eq!(exhausted, Err(Exhausted { resting: 2, first_returns: Some(100), retired: 0 }));
        let exhausted = drawing.draw(&[(mac(1), mac(1))], "x", false);
        assert_eq!(exhausted, Err(Exhausted { resting: 0, first_returns: None, retired: 0 }));
    }

    #[test]
    fn a_claim_says_what_is_in_its_way() {
        let (ledger, quarantine) = ledger();
        let history = History::default();
        let mut drawing = Drawing::new(&ledger, &quarantine, history.of_macs(), 100);
        assert_eq!(drawing.claim(mac(1), "x"), Err(Conflict::Held(AdapterId(1))));
        assert_eq!(drawing.claim(mac(2), "x"), Ok(()));
        assert_eq!(drawing.claim(mac(2), "y"), Err(Conflict::TakenBy("x".into())));
        assert_eq!(drawing.claim(mac(3), "x"), Err(Conflict::Resting { until: 200 }));
    }
}
