//! Lets concurrent calls share a round of Raft. A round costs the same messages and syncs for one call as for a hundred.
//!
//! ```text
//!   calls ──▶ waiting ──take all──▶ one round ──▶ an answer for each
//!                ▲                      │
//!                └──── the next one ────┘
//! ```
//!
//! A round begins after all of its calls have arrived, so a shared read is still linearizable. A lone call waits for
//! nothing.
//!
//! Raft's threads have a higher priority than the API's, so rounds without a pause would leave a busy machine little time to
//! read the next calls. A full round is therefore followed by a pause of its own length, in which its callers can return.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout};

/// A round that takes longer no longer delays the next one. It may be waiting for a quorum that is gone.
const OVERDUE: Duration = Duration::from_millis(100);
/// The number of calls from which a round counts as full.
const FULL: usize = 4;
/// A shorter pause would last this long, because timers are no finer.
const SHORTEST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

pub struct Rounds<Call, Answer> {
    waiting: Mutex<Vec<(Call, oneshot::Sender<Answer>)>>,
    arrived: Notify,
}

impl<Call, Answer> Default for Rounds<Call, Answer> {
    fn default() -> Self {
        Self { waiting: Mutex::default(), arrived: Notify::new() }
    }
}

impl<Call, Answer: Send + 'static> Rounds<Call, Answer> {
    /// `None`: the round had no answer for this call. If the future is dropped before its round begins, the call is not made.
    pub async fn join(&self, call: Call) -> Option<Answer> {
        let (sender, answer) = oneshot::channel();
        self.waiting.lock().push((call, sender));
        self.arrived.notify_one();
        answer.await.ok()
    }

    /// Never returns. `round` answers its calls in their order.
    pub async fn run<Round>(&self, round: impl Fn(Vec<Call>) -> Round)
    where
        Round: Future<Output = Vec<Answer>> + Send + 'static,
    {
        loop {
            self.arrived.notified().await;
            let waiting = std::mem::take(&mut *self.waiting.lock());
            let (calls, senders): (Vec<_>, Vec<_>) =
                waiting.into_iter().filter(|(_, sender)| !sender.is_closed()).unzip();
            if calls.is_empty() {
                continue;
            }
            let (began, is_full) = (Instant::now(), calls.len() >= FULL);
            let answers = round(calls);
            let answering = tokio::spawn(async move {
                for (answer, sender) in answers.await.into_iter().zip(senders) {
                    _ = sender.send(answer);
                }
            });
            _ = timeout(OVERDUE, answering).await;
            if is_full && began.elapsed() >= SHORTEST_PAUSE {
                sleep(began.elapsed().min(LONGEST_PAUSE)).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures::future::join_all;

    use super::*;

    /// Each call is its arrival and its patience, in milliseconds. Returns when the round of each began, and its size.
    async fn rounds_of(calls: &[(u64, u64)], duration_ms: u64) -> Vec<Option<(u128, usize)>> {
        let (rounds, start) = (Arc::new(Rounds::default()), Instant::now());
        let round = move |calls: Vec<()>| async move {
            let answers = vec![(start.elapsed().as_millis(), calls.len()); calls.len()];
            sleep(Duration::from_millis(duration_ms)).await;
            answers
        };
        let running = rounds.clone();
        tokio::spawn(async move { running.run(round).await });
        let call = async |&(arrival, patience): &(u64, u64)| {
            sleep(Duration::from_millis(arrival)).await;
            timeout(Duration::from_millis(patience), rounds.join(())).await.ok().flatten()
        };
        join_all(calls.iter().map(call)).await
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_arrive_during_a_round_share_the_next_one() {
        let calls = [(0, 99), (2, 99), (4, 1), (6, 99), (50, 99)];
        assert_eq!(rounds_of(&calls, 10).await, [Some((0, 1)), Some((10, 2)), None, Some((10, 2)), Some((50, 1))]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_round_is_followed_by_a_pause() {
        let calls = [(0, 99), (1, 99), (2, 99), (3, 99), (4, 99), (15, 99), (25, 99)];
        assert_eq!(rounds_of(&calls, 10).await[4..], [Some((10, 4)), Some((30, 2)), Some((30, 2))]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_round_that_hangs_delays_the_next_one_only_briefly() {
        assert_eq!(rounds_of(&[(0, 9_999), (1, 9_999)], 5_000).await, [Some((0, 1)), Some((100, 1))]);
    }
}
