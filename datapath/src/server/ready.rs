//! The schedule of a server's reports that it is ready for an adapter's epoch. The home holds frames until it has one.
//! Successors that stand by also receive reports, which state whether they are chosen.
//!
//! After the epoch or the chosen director changes, or that director is reachable again, the server reports to it every
//! 10 ms for a while, because the director may learn the epoch later than the server. Any other change is reported only
//! a few times, to avoid adding load to a busy machine whose rails appear to flap. A change of rails is sent at once
//! only to the chosen director, because all servers report together when a rail fails. The server also reports
//! periodically, in case a director has restarted.
//!
//! With a longer hello interval or on slow paths, the first reports are as fast, and the later ones slow down. Otherwise
//! the reports of many servers would delay the hellos, which would move more vNICs and cause more reports.

use std::sync::Arc;

use twinrail_proto::domain::{AdapterId, Epoch, MAX_DIRECTORS};
use twinrail_proto::rail::Choice;

use super::forwarding::{Adapter, Forwarding};
use crate::fast_map::FastMap;
use crate::rail::Nanos;
use crate::tempo::{LONGEST_POLL_INTERVAL, SHORTEST_POLL_INTERVAL, SharedTempo};

/// For so long the server insists: longer than a home announces the adapter, which it does only while it hears this.
const INSISTENCE: Nanos = 3_000_000_000;
/// The time for which any other change is repeated.
const REPETITION: Nanos = 50_000_000;
/// The interval between repeated reports is the time since the change, divided by this.
const BACKOFF_SHARE: Nanos = 8;
/// Between two words at other times.
const SELDOM: Nanos = 1_000_000_000;

/// The report for one director.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Word {
    pub director: u32,
    pub choice: Option<Choice>,
}

/// The reports on one adapter, for the directors that can be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Words([Option<Word>; MAX_DIRECTORS]);

/// What was known of the adapters, and when to say it.
pub(super) struct Ready {
    tempo: Arc<SharedTempo>,
    adapters: FastMap<u32, ReportSchedule>,
    /// When to speak next. None: there is nobody to insist on.
    next: Option<Nanos>,
    /// Until then nothing is due, while the directors with these bits can be reached.
    rest: (Nanos, u64),
}

/// When the reports on one adapter are due. No clock and no socket.
#[derive(Clone, Copy, Debug)]
pub struct ReportSchedule {
    epoch: Epoch,
    words: Words,
    insist_until: Nanos,
    changed_at: Nanos,
    /// Until then, every report goes to all directors.
    tell_all_until: Nanos,
    /// When all were told last.
    said: Nanos,
}

impl Word {
    fn is_chosen(&self) -> bool {
        self.choice.is_none_or(|it| it.chosen)
    }
}

impl FromIterator<Word> for Words {
    fn from_iter<I: IntoIterator<Item = Word>>(words: I) -> Self {
        let mut words = words.into_iter().fuse();
        Self(std::array::from_fn(|_| words.next()))
    }
}

impl Words {
    fn iter(&self) -> impl Iterator<Item = Word> + '_ {
        self.0.iter().map_while(|it| *it)
    }

    /// Each director, and whether it follows the server's choices.
    fn directors(&self) -> impl Iterator<Item = (u32, bool)> + '_ {
        self.iter().map(|word| (word.director, word.choice.is_some()))
    }

    /// The chosen director, and the number of the choice.
    fn chosen(&self) -> Option<(u32, Option<u8>)> {
        self.iter().find(Word::is_chosen).map(|it| (it.director, it.choice.map(|it| it.number)))
    }
}

impl ReportSchedule {
    pub fn new(epoch: Epoch, words: Words, now: Nanos) -> Self {
        let insist_until = now + INSISTENCE;
        Self { epoch, words, insist_until, changed_at: now, tell_all_until: now + REPETITION, said: 0 }
    }

    pub fn follow(&mut self, epoch: Epoch, words: Words, now: Nanos) {
        if (self.epoch, self.words.chosen()) != (epoch, words.chosen()) {
            *self = Self::new(epoch, words, now);
        } else if !self.words.directors().eq(words.directors()) {
            *self = Self { insist_until: self.insist_until, ..Self::new(epoch, words, now) };
        } else if self.words != words {
            *self = Self { words, changed_at: now, ..*self };
        }
    }

    /// Sends the reports that are due. Returns whether they must be repeated soon.
    pub fn send_due(&mut self, home: Option<u32>, now: Nanos, send: impl FnMut(Word)) -> bool {
        let is_ahead = self.words.chosen().is_some_and(|(director, _)| Some(director) != home);
        let repeats = is_ahead || now < self.insist_until || now < self.changed_at + REPETITION;
        let to_all = now < self.tell_all_until || now >= self.said + SELDOM;
        if to_all {
            self.said = now;
        }
        self.words.iter().filter(|word| to_all || repeats && word.is_chosen()).for_each(send);
        repeats
    }
}

impl Ready {
    pub fn new(tempo: Arc<SharedTempo>) -> Self {
        Self { tempo, adapters: FastMap::default(), next: None, rest: (0, 0) }
    }

    /// Whether `tick` may have something to say, if neither the table nor a way has changed.
    pub fn is_due(&self, table: &Forwarding, now: Nanos) -> bool {
        now >= self.rest.0 || reachable(table) != self.rest.1
    }

    /// Says what is due.
    pub fn tick(
        &mut self,
        table: &Forwarding,
        now: Nanos,
        words: impl Fn(&Adapter) -> Words,
        mut say: impl FnMut(&Adapter, Word),
    ) {
        (self.next, self.rest) = (None, (now + SELDOM, reachable(table)));
        let longest_pause = self.tempo.poll_interval().max(table.peers.slow_interval()).min(LONGEST_POLL_INTERVAL);
        for adapter in table.adapters() {
            let words = words(adapter);
            let first = || ReportSchedule::new(adapter.epoch, words, now);
            let known = self.adapters.entry(adapter.id.0).or_insert_with(first);
            known.follow(adapter.epoch, words, now);
            if words.iter().next().is_none() || adapter.device.is_none() {
                continue;
            }
            if known.send_due(adapter.home, now, |word| say(adapter, word)) {
                let pause = (now - known.changed_at) / BACKOFF_SHARE;
                let next = now + pause.clamp(SHORTEST_POLL_INTERVAL, longest_pause);
                self.next = Some(self.next.map_or(next, |earlier| earlier.min(next)));
            }
            self.rest.0 = self.rest.0.min(self.next.unwrap_or(known.said + SELDOM));
        }
        if self.adapters.len() > table.adapters().len() {
            self.adapters.retain(|&id, _| table.find(AdapterId(id)).is_some());
        }
    }

    pub fn deadline(&self) -> Option<Nanos> {
        self.next
    }
}

/// A server's peers are its directors.
fn reachable(table: &Forwarding) -> u64 {
    table.peers.entries().iter().fold(0, |bits, it| bits << 1 | u64::from(it.is_reachable()))
}
