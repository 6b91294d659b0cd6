//! The schedule of a server's reports that it is ready for an adapter's epoch. The home holds frames until it has one.
//! Where the kernel carries, the successors get one too, and each says which director is chosen.
//!
//! After the epoch or a word changes, or a director is reachable again, the server reports every 10 ms for a while: the
//! home may learn the epoch later than the server. Otherwise it reports now and then, because the home may have
//! restarted. The hello interval has no effect on this.

use twinrail_proto::domain::MAX_DIRECTORS;
use twinrail_proto::rail::Choice;

use super::forwarding::{Adapter, Forwarding};
use crate::fast_map::FastMap;
use crate::rail::Nanos;

/// For so long the server insists: longer than a home announces the adapter, which it does only while it hears this.
const INSISTENCE: Nanos = 3_000_000_000;
/// Between two words while it insists.
const SOON: Nanos = 10_000_000;
/// Between two words at other times.
const SELDOM: Nanos = 1_000_000_000;

/// What one director is told, which is named by its place in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Word {
    pub director: u32,
    pub choice: Option<Choice>,
}

/// What is said of one adapter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Words([Option<Word>; MAX_DIRECTORS]);

/// What was known of the adapters, and when to say it.
#[derive(Default)]
pub(super) struct Ready {
    adapters: FastMap<u32, Known>,
    /// When to speak next. None: there is nobody to insist on.
    next: Option<Nanos>,
}

#[derive(Clone, Copy)]
struct Known {
    epoch: u64,
    words: Words,
    insist_until: Nanos,
    said: Nanos,
}

impl Words {
    /// Those for directors that can be reached.
    pub fn of(table: &Forwarding, words: impl Iterator<Item = Word>) -> Self {
        let mut words = words.filter(|it| table.peers.entry(it.director).is_reachable()).fuse();
        Self(std::array::from_fn(|_| words.next()))
    }
}

impl Ready {
    /// Says what is due.
    pub fn tick(
        &mut self,
        table: &Forwarding,
        now: Nanos,
        words: impl Fn(&Adapter) -> Words,
        mut say: impl FnMut(&Adapter, Word),
    ) {
        let mut adapters = FastMap::default();
        self.next = None;
        for adapter in table.adapters() {
            let anew = Known { epoch: adapter.epoch.0, words: words(adapter), insist_until: now + INSISTENCE, said: 0 };
            let before = self.adapters.get(&adapter.id.0).copied();
            let mut known = before.filter(|it| (it.epoch, it.words) == (anew.epoch, anew.words)).unwrap_or(anew);
            let words = known.words.0.into_iter().flatten();
            if words.clone().next().is_some() && adapter.device.is_some() {
                let is_ahead = |it: Word| Some(it.director) != adapter.home && it.choice.is_some_and(|it| it.chosen);
                let insists = now < known.insist_until || words.clone().any(is_ahead);
                if insists {
                    self.next = Some(now + SOON);
                }
                if insists || now >= known.said + SELDOM {
                    known.said = now;
                    words.for_each(|word| say(adapter, word));
                }
            }
            adapters.insert(adapter.id.0, known);
        }
        self.adapters = adapters;
    }

    pub fn deadline(&self) -> Option<Nanos> {
        self.next
    }
}
