//! The derived index over identities of one kind.

use imbl::{OrdMap, OrdSet};
use twinrail_proto::domain::{AdapterId, UnixMillis};

use super::{Identity, Past, Runs};
use crate::state::Former;

#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::state) struct Ledger {
    pub holders: OrdMap<u64, AdapterId>,
    pub used: Runs,
    pub resting: Runs,
    /// When each quarantine ends, soonest first.
    pub returns: OrdSet<(UnixMillis, u64)>,
    /// The quarantined identities, by the resource name of their previous owner.
    pub former: OrdSet<(String, u64)>,
}

impl Ledger {
    pub fn learn(&mut self, identity: impl Identity, holder: AdapterId) {
        self.holders.insert(identity.number(), holder);
        self.used.insert(identity.number());
    }

    pub fn forget(&mut self, identity: impl Identity) {
        self.holders.remove(&identity.number());
        self.used.remove(identity.number());
    }

    pub fn rest(&mut self, identity: impl Identity, until: UnixMillis) {
        self.resting.insert(identity.number());
        self.returns.insert((until, identity.number()));
    }

    pub fn wake(&mut self, identity: impl Identity, until: UnixMillis) {
        self.resting.remove(identity.number());
        self.returns.remove(&(until, identity.number()));
    }

    pub fn remember(&mut self, identity: impl Identity, former: &Former) {
        self.former.insert((former.adapter.clone(), identity.number()));
    }

    pub fn forget_former(&mut self, identity: impl Identity, former: &Former) {
        self.former.remove(&(former.adapter.clone(), identity.number()));
    }

    /// The quarantined identities that this adapter had.
    pub fn former_of<I: Identity>(&self, adapter: &str) -> impl Iterator<Item = I> {
        let all = self.former.range((adapter.to_owned(), 0)..=(adapter.to_owned(), u64::MAX));
        all.map(|&(_, number)| I::from_number(number))
    }

    /// How many identities from `first` to `last` are retired and not in use, including those in quarantine.
    pub fn count_retired<I>(&self, first: u64, last: u64, past: &Past<'_, I>) -> u64 {
        if past.reusable.is_some() {
            return 0;
        }
        let in_use = self.holders.range(first..=last).filter(|(number, _)| past.is_retired(**number));
        past.used_before.count(first, last) - in_use.count() as u64
    }

    /// The identities whose quarantine has expired. They stay listed until the next command is accepted.
    pub fn returned(&self, now: UnixMillis) -> impl Iterator<Item = u64> {
        self.returns.range(..=(now, u64::MAX)).map(|&(_, number)| number)
    }
}
