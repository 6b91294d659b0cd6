//! The replay window of a path: which of the newest counters have been seen (RFC 6479).

use std::collections::VecDeque;

/// Two threads send on a path, so one thread's batch may overtake the other's.
const WORDS: u64 = 64;

/// Frames in a slow QoS class are overtaken by far more messages. This covers two million, which is over two seconds of
/// what the threads can send. An older message is dropped as a replay.
const LATE_WORDS: u64 = 1 << 15;

pub(super) struct Window {
    newest: u64,
    seen: [u64; WORDS as usize],
    /// The numbers and bits of the words that left `seen` with counters missing, oldest first.
    gaps: VecDeque<(u64, u64)>,
}

impl Window {
    /// This counter and all before it count as seen.
    pub fn after(first: u64) -> Self {
        let mut window = Self { newest: first, seen: [u64::MAX; WORDS as usize], gaps: VecDeque::new() };
        window.seen[(first / 64 % WORDS) as usize] = u64::MAX >> (63 - first % 64);
        window
    }

    pub fn newest(&self) -> u64 {
        self.newest
    }

    /// Whether the counter is new. It is not new afterwards.
    pub fn admit(&mut self, counter: u64) -> bool {
        let (word, newest_word) = (counter / 64, self.newest / 64);
        if word + WORDS <= newest_word {
            return false;
        }
        self.keep_gaps(newest_word, word);
        for cleared in (newest_word + 1..=word).take(WORDS as usize) {
            self.seen[(cleared % WORDS) as usize] = 0;
        }
        self.newest = self.newest.max(counter);
        mark(&mut self.seen[(word % WORDS) as usize], counter)
    }

    /// The same for a counter that is too old for [`Self::admit`].
    pub fn admit_late(&mut self, counter: u64) -> bool {
        let found = self.gaps.binary_search_by_key(&(counter / 64), |it| it.0);
        found.is_ok_and(|at| mark(&mut self.gaps[at].1, counter))
    }

    /// Saves the incomplete words that leave the window when its newest word advances.
    fn keep_gaps(&mut self, from: u64, to: u64) {
        let oldest = to.saturating_sub(LATE_WORDS);
        while self.gaps.pop_front_if(|it| it.0 < oldest).is_some() {}
        let leaving = (from + 1).saturating_sub(WORDS).max(oldest)..(to + 1).saturating_sub(WORDS);
        let words = leaving.map(|word| (word, if word > from { 0 } else { self.seen[(word % WORDS) as usize] }));
        self.gaps.extend(words.filter(|it| it.1 != u64::MAX));
    }
}

/// Returns whether the counter's bit was clear.
fn mark(word: &mut u64, counter: u64) -> bool {
    let bit = 1 << (counter % 64);
    std::mem::replace(word, *word | bit) & bit == 0
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn gaps_are_forgotten_in_the_end() {
        let mut window = Window::after(0);
        assert!(window.admit(2_000_000) && window.admit_late(1));
        assert!(window.admit(u64::MAX) && !window.admit_late(2));
        assert!(window.gaps.len() as u64 <= LATE_WORDS);
    }

    proptest! {
        #[test]
        fn a_counter_is_admitted_once_and_a_recent_one_for_sure(first in 0..200_u64, counters in prop::collection::vec(0..9_000_u64, 0..600)) {
            let (mut window, mut seen) = (Window::after(first), BTreeSet::from_iter(0..=first));
            for counter in counters {
                let is_recent = counter + 63 * 64 >= window.newest();
                let (is_new, admitted) = (seen.insert(counter), window.admit(counter));
                let is_right = if admitted { is_new } else { !is_new || !is_recent };
                prop_assert!(is_right);
                prop_assert_eq!(window.admit_late(counter), is_new && !admitted);
            }
        }
    }
}
