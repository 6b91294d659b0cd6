//! The schedule of one adapter's announcements.
//!
//! ```text
//!   taken up ── the server follows the epoch, or 50 ms ──▶ first ── 5 ms, and the server follows ──▶ second ── 15 ms … ▶ ninth
//! ```
//!
//! The first announcement waits until the server follows the epoch. The server is the only source of the adapter's
//! frames, so it then sends no frame of an older epoch to the former home. The wait ends after [`PATIENCE`], because
//! hosts on the LAN must find the adapter even if the server is slow.
//!
//! Announcements are repeated until any former home's lease has ended: a switch may lose one, or relearn the old port
//! from a frame in flight. Each repetition waits for a fresh report from the server. A home that was cut off may still
//! have its lease and LAN port, and a drained home may not know that it is drained; their announcements would take the
//! traffic away from the next home.

use crate::rail::Nanos;

const MS: Nanos = 1_000_000;

/// Between the one before and each announcement, after the first: 5, 20, 50, 100, 250, 500, 1000 and 2000 ms after that.
const GAPS: [Nanos; 8] = [5 * MS, 15 * MS, 30 * MS, 50 * MS, 150 * MS, 250 * MS, 500 * MS, 1000 * MS];

/// How long the first one waits for the server.
const PATIENCE: Nanos = 50 * MS;

/// So long after it was heard a server still follows: it says so every 10 ms, and one of these words may be lost.
const FRESH: Nanos = 30 * MS;

/// A server may follow another home so long after it was heard, before an announcement is repeated that nothing depends on yet.
const JUST_HEARD: Nanos = 2 * MS;

/// Of one adapter and one epoch.
#[derive(Debug, Default)]
pub struct Pace {
    /// When it was first looked at, and last.
    since: Option<Nanos>,
    looked: Nanos,
    last: Option<Nanos>,
    sent: usize,
}

impl Pace {
    /// Whether one goes out now. `heard`: when the server said last that it follows this epoch.
    pub fn is_due(&mut self, heard: Option<Nanos>, now: Nanos) -> bool {
        self.looked = now;
        let since = *self.since.get_or_insert(now);
        let within = |time| heard.is_some_and(|it| now < it + time);
        let due = match self.last {
            None => within(FRESH) || now >= since + PATIENCE,
            Some(last) => within(JUST_HEARD) && !self.is_over() && now >= last + GAPS[self.sent - 1],
        };
        if due {
            self.last = Some(now);
            self.sent += 1;
        }
        due
    }

    /// How many went out.
    pub fn sent(&self) -> usize {
        self.sent
    }

    pub fn is_over(&self) -> bool {
        self.sent > GAPS.len()
    }

    /// When to look at it next, unless the server is heard first. `None`: only that can make an announcement due.
    pub(super) fn deadline(&self) -> Option<Nanos> {
        match self.last {
            None => Some(self.since.map_or(0, |since| since + PATIENCE)),
            Some(last) => Some(last + GAPS.get(self.sent - 1)?).filter(|due| self.looked < *due),
        }
    }

    /// Whether the server's next report can make an announcement due.
    pub(super) fn awaits_server(&self) -> bool {
        !self.is_over() && (self.last.is_none() || self.deadline().is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When announcements go out within 5 s, looked at every ms; `heard`: when the server is heard, as of a given time.
    fn announced(heard: impl Fn(Nanos) -> Option<Nanos>) -> Vec<Nanos> {
        let mut pace = Pace::default();
        (0..5000).filter(|&at| pace.is_due(heard(at * MS), at * MS)).collect()
    }

    #[test]
    fn nine_while_the_server_follows() {
        assert_eq!(announced(Some), [0, 5, 20, 50, 100, 250, 500, 1000, 2000]);
    }

    #[test]
    fn the_first_waits_for_the_server() {
        assert_eq!(announced(|now| (now >= 7 * MS).then_some(now))[..3], [7, 12, 27]);
    }

    /// Whoever is on the LAN must find it; but the rest is for when there is somebody to be found.
    #[test]
    fn one_without_the_server_and_the_others_when_it_comes() {
        assert_eq!(announced(|_| None), [50]);
        let late = announced(|now| (now >= 3000 * MS).then_some(now));
        assert_eq!(late[..4], [50, 3000, 3015, 3045]);
        assert_eq!(late.len(), 9);
    }

    /// The home was cut off from the server, which may have another one by now.
    #[test]
    fn none_when_the_server_is_not_heard_any_more() {
        assert_eq!(announced(|now| Some(now.min(200 * MS))), [0, 5, 20, 50, 100]);
        assert_eq!(announced(|now| Some(now.min(48 * MS))), [0, 5, 20], "it may have another home since 48 ms");
        let back = announced(|now| Some(if now < 700 * MS { now.min(200 * MS) } else { now }));
        assert_eq!(back[5..], [700, 950, 1450, 2450]);
    }

    /// A server speaks every 10 ms.
    #[test]
    fn each_follows_the_server_s_word() {
        let word = |now: Nanos| Some((now + 7 * MS) / (10 * MS) * (10 * MS)).filter(|&it| it > 0).map(|it| it - 7 * MS);
        assert_eq!(announced(word)[..5], [3, 13, 33, 63, 113]);
    }

    #[test]
    fn it_is_looked_at_in_time() {
        let mut pace = Pace::default();
        let plan = |pace: &Pace| (pace.deadline(), pace.awaits_server());
        assert_eq!(pace.deadline(), Some(0));
        assert!(!pace.is_due(None, 3 * MS));
        assert_eq!(plan(&pace), (Some(53 * MS), true));
        assert!(pace.is_due(Some(4 * MS), 4 * MS));
        assert_eq!(plan(&pace), (Some(9 * MS), false));
        assert!(!pace.is_due(Some(4 * MS), 9 * MS));
        assert_eq!(plan(&pace), (None, true), "a silent server must cost no time");
    }
}
