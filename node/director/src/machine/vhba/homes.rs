//! All vHBAs whose home is this director. Most are idle, so only those with new events are polled.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_datapath::{Deadlines, Nanos};
use twinrail_proto::domain::AdapterId;

use super::home::Home;

#[derive(Default)]
pub struct Homes {
    all: BTreeMap<AdapterId, Home>,
    /// Since this was asked last.
    changed: BTreeSet<AdapterId>,
    deadlines: Deadlines<AdapterId>,
    /// Since when each waits for a quorum round.
    questions: Deadlines<AdapterId>,
}

impl Homes {
    pub fn insert(&mut self, adapter: AdapterId, home: Home) {
        self.all.insert(adapter, home);
        self.note(adapter);
    }

    /// Takes out those that are not named.
    pub fn retain<T>(&mut self, named: &BTreeMap<AdapterId, T>) -> Vec<Home> {
        let gone: Vec<AdapterId> = self.all.keys().filter(|it| !named.contains_key(it)).copied().collect();
        let homes = gone.iter().filter_map(|it| self.all.remove(it)).collect();
        gone.into_iter().for_each(|it| self.note(it));
        homes
    }

    pub fn get(&self, adapter: AdapterId) -> Option<&Home> {
        self.all.get(&adapter)
    }

    pub fn iter(&self) -> impl Iterator<Item = (AdapterId, &Home)> {
        self.all.iter().map(|(&adapter, home)| (adapter, home))
    }

    pub fn change(&mut self, adapter: AdapterId, act: impl FnOnce(&mut Home)) {
        if let Some(home) = self.all.get_mut(&adapter) {
            act(home);
            self.note(adapter);
        }
    }

    /// Those that something happened to since this was asked last; some of them may be gone.
    pub fn take_changed(&mut self) -> BTreeSet<AdapterId> {
        std::mem::take(&mut self.changed)
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.deadlines.first()
    }

    pub fn due(&self, now: Nanos) -> Vec<AdapterId> {
        self.deadlines.due(now).collect()
    }

    /// Those that wait for a quorum round which begins after `asked_at` or earlier.
    pub fn asked_before(&self, asked_at: Nanos) -> Vec<AdapterId> {
        self.questions.due(asked_at).collect()
    }

    /// When one of them began last to wait for a quorum round.
    pub fn last_question(&self) -> Option<Nanos> {
        self.questions.last()
    }

    fn note(&mut self, adapter: AdapterId) {
        let home = self.all.get(&adapter);
        self.deadlines.set(adapter, home.and_then(Home::next_deadline));
        self.questions.set(adapter, home.and_then(Home::asked_at));
        self.changed.insert(adapter);
    }
}
