//! The director's side of the switch ahead of the commit: its entry, the server's last word, and its announcements.
//!
//! Words are not kept in the state. A server's present word arrives at any step, or never. Where words are late, so does
//! every word that it can have said in an epoch that it has followed. That includes what a director makes of
//! another one's announcement.

use super::failover::Failover;
use super::properties::Event;
use super::rules::Rule;
use super::state::{DIRECTORS, Entry, Epoch, Following, Id, State};

/// What a server says to a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Word {
    pub server: Id,
    pub director: Id,
    pub epoch: Epoch,
    pub chosen: bool,
    /// It is of an earlier choice.
    pub late: bool,
}

impl Failover {
    /// Whether a director's table has the vNIC in the state Carry, as its home or as a standby.
    pub(super) fn has_entry(&self, state: &State, director: Id) -> bool {
        let shown = state.shown(director);
        let listed = shown.home == director || (self.bounds.ahead && shown.successor == director);
        (listed && shown.releasing_to.is_none()) || (shown.home != director && self.without(Rule::CommitFirst))
    }

    pub(super) fn has_lease(&self, state: &State, director: Id) -> bool {
        let it = state.director(director);
        let standby = state.shown(director).home != director;
        it.alive && (it.lease || self.without(Rule::Lease) || (standby && self.without(Rule::StandbyLease)))
    }

    /// Whether a director with a lease takes a word or a frame.
    pub(super) fn admits(&self, state: &State, director: Id, server: Id, epoch: Epoch) -> bool {
        let shown = state.shown(director);
        let mut floor = floor(state, director);
        if self.without(Rule::NoWayBack) {
            floor = floor.min(shown.epoch);
        }
        let window = floor..=shown.epoch + Epoch::from(self.bounds.ahead);
        let in_window = window.contains(&epoch) || self.without(Rule::DirectorEpoch);
        self.has_entry(state, director) && self.is_bound(shown, server) && in_window
    }

    /// The words of a server that may arrive now and change something.
    pub(super) fn words(&self, state: &State, server: Id) -> Vec<Word> {
        let it = state.server(server);
        let mut words = Vec::new();
        if let Some(choice) = it.choice.filter(|it| !it.inherited) {
            let word =
                |to| Word { server, director: to, epoch: choice.epoch, chosen: to == choice.chosen, late: false };
            words.extend(choice.candidates.map(word));
        }
        let followed = state.record.iter().filter(|entry| entry.server == server && entry.epoch <= it.newest);
        for &Entry { home, successor, epoch, .. } in followed.filter(|_| self.bounds.late_words) {
            for (director, chosen) in [(home, true), (home, false), (successor, true), (successor, false)] {
                let word = Word { server, director, epoch, chosen, late: true };
                // Without a LAN nothing tells a late word from the same one in time.
                let in_time = !self.bounds.lan && words.contains(&Word { late: false, ..word });
                if !in_time && !words.contains(&word) {
                    words.push(word);
                }
            }
        }
        words.retain(|it| {
            let news = state.director(it.director).following != Some(self.following(*it));
            news && self.has_lease(state, it.director) && self.admits(state, it.director, server, it.epoch)
        });
        words
    }

    fn following(&self, Word { epoch, chosen, late, .. }: Word) -> Following {
        Following { epoch, chosen, newest_number: self.bounds.lan && chosen && !late }
    }

    pub(super) fn hear_word(&self, state: &mut State, word: Word) {
        let it = state.director_mut(word.director);
        let was_chosen = it.following.replace(self.following(word)).is_some_and(|it| it.chosen);
        let anew = !was_chosen || !self.without(Rule::ChoiceNumber);
        it.announces = self.bounds.lan && word.chosen && (anew || it.announces);
    }

    /// A director goes from the table `before` to the one that it shows now.
    pub(super) fn take_table(&self, state: &mut State, director: Id, before: Entry) {
        let (shown, has_entry) = (state.shown(director), self.has_entry(state, director));
        let moves = shown.server != before.server || shown.releasing_to.is_some();
        let it = state.director_mut(director);
        if !(moves && self.without(Rule::FollowingEnds)) {
            it.following.take_if(|_| moves || !has_entry);
            if let Some(following) = it.following.as_mut().filter(|it| shown.epoch != before.epoch && !it.chosen) {
                following.epoch = following.epoch.max(shown.epoch);
            }
        }
        let is_home = shown.home == director && has_entry;
        let may = it.following.map_or(is_home, |it| it.chosen);
        it.announces = self.bounds.lan && may && (it.announces || (is_home && shown.epoch != before.epoch));
    }

    /// One step stands for all announcements of a `Pace`. They go on for longer than a frame is under way.
    pub(super) fn may_announce(&self, state: &State, director: Id) -> bool {
        state.director(director).announces && self.has_lease(state, director) && state.ups.is_empty()
    }

    pub(super) fn announce(&self, state: &mut State, director: Id) {
        self.seen.note(Event::Announced);
        state.lan_port = director;
        state.director_mut(director).announces = false;
        for other in (0..DIRECTORS).filter(|it| *it != director) {
            let it = state.director_mut(other);
            if let Some(following) = &mut it.following {
                (following.chosen, following.newest_number, it.announces) = (false, false, false);
            }
        }
    }
}

/// The oldest epoch that a director has not left behind.
pub(super) fn floor(state: &State, director: Id) -> Epoch {
    state.director(director).following.map_or(state.shown(director).epoch, |it| it.epoch)
}
