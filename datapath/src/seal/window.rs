//! The replay window of a path: which of the newest counters have been seen (RFC 6479).

/// Two threads send on a path, so one thread's batch may overtake the other's. An older message is dropped as a replay.
const WORDS: u64 = 64;

pub(super) struct Window {
    newest: u64,
    seen: [u64; WORDS as usize],
}

impl Window {
    /// This counter and all before it count as seen.
    pub fn after(first: u64) -> Self {
        let mut window = Self { newest: first, seen: [u64::MAX; WORDS as usize] };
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
        for cleared in (newest_word + 1..=word).take(WORDS as usize) {
            self.seen[(cleared % WORDS) as usize] = 0;
        }
        self.newest = self.newest.max(counter);
        let (seen, bit) = (&mut self.seen[(word % WORDS) as usize], 1 << (counter % 64));
        let is_new = *seen & bit == 0;
        *seen |= bit;
        is_new
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_counter_is_admitted_once_and_a_recent_one_for_sure(first in 0..200_u64, counters in prop::collection::vec(0..9_000_u64, 0..600)) {
            let (mut window, mut seen) = (Window::after(first), BTreeSet::from_iter(0..=first));
            for counter in counters {
                let is_recent = counter + 63 * 64 >= window.newest();
                let (is_new, admitted) = (seen.insert(counter), window.admit(counter));
                let is_right = if admitted { is_new } else { !is_new || !is_recent };
                prop_assert!(is_right);
            }
        }
    }
}
