//! The comparison of the directors' clocks, once a second. A wrong clock is not used to date changes.

use std::time::Duration;

use twinrail_common::clock::{self, unix_millis};
use twinrail_failover::Moment;
use twinrail_proto::domain::UnixMillis;
use twinrail_raft_store::state::Operation;

use super::consensus::Consensus;

/// Clocks that are set differ by less, in milliseconds.
const CLOCKS_DIFFER: i64 = 10_000;
/// By how much the time in the state may be ahead of most directors' clocks, in milliseconds.
const MAX_AHEAD: u64 = 60_000;
/// How long the replicated time must be ahead before it is corrected.
const AHEAD_FOR: Duration = Duration::from_secs(600);

impl Consensus {
    /// What time it is for the cluster: one clock that is wrong does not date its changes.
    pub fn cluster_time(&self) -> UnixMillis {
        match *self.peers.compared.lock() {
            Some((time, at)) => time + clock::now().since(at).as_millis() as UnixMillis,
            None => unix_millis().saturating_add_signed(own_corrections(self).0),
        }
    }
}

fn own_corrections(consensus: &Consensus) -> (i64, i64) {
    corrections(consensus.peers.clocks_ahead(clock::now()))
}

/// `since`: when the state was first seen to be ahead. Machines that have just started may have no right time yet.
pub(crate) async fn look_at_clocks(consensus: &Consensus, told: &mut i64, since: &mut Option<Moment>) {
    let (correction, latest) = own_corrections(consensus);
    *consensus.peers.compared.lock() = Some((unix_millis().saturating_add_signed(correction), clock::now()));
    if (correction.abs() > CLOCKS_DIFFER) != (told.abs() > CLOCKS_DIFFER) {
        tracing::warn!(
            seconds = correction / 1_000,
            "this machine's clock offset from most directors has changed; changes are timestamped with their time"
        );
        *told = correction;
    }
    let ahead = consensus.state.read().last_at().saturating_sub(unix_millis().saturating_add_signed(latest));
    if ahead <= MAX_AHEAD {
        *since = None;
        return;
    }
    let lasts = clock::now().since(*since.get_or_insert_with(clock::now)) > AHEAD_FOR;
    if lasts && consensus.leads() {
        tracing::warn!(
            seconds = ahead / 1_000,
            "correcting the time in the replicated state, which is ahead of the directors' clocks"
        );
        let _ = consensus.propose(consensus.own_command(Operation::CorrectTime)).await;
    }
}

/// What to add to this director's clock, by the clocks in the middle. Of an even number of them there are two: by the earlier one changes
/// are dated, so that none lies in the future; by the later one it is judged whether any does.
fn corrections(mut ahead: Vec<i64>) -> (i64, i64) {
    ahead.push(0);
    ahead.sort_unstable();
    let middle = |at: usize| Some(ahead[at]).filter(|it| it.abs() > CLOCKS_DIFFER).unwrap_or(0);
    (middle((ahead.len() - 1) / 2), middle(ahead.len() / 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_wrong_clock_dates_nothing() {
        const YEARS: i64 = 315_360_000_000;
        for (ahead, dated_by, judged_by) in [
            (vec![], 0, 0),
            (vec![40, -900], 0, 0),
            (vec![YEARS, 10], 0, 0),
            (vec![-YEARS, -YEARS + 7], -YEARS, -YEARS),
            (vec![YEARS], 0, YEARS),
            (vec![-YEARS], -YEARS, 0),
            (vec![-YEARS, -YEARS, 3], -YEARS, 0),
            (vec![-YEARS, -YEARS, -YEARS, 3], -YEARS, -YEARS),
        ] {
            let (dating, judging) = corrections(ahead.clone());
            let near = |found: i64, expected: i64| (found - expected).abs() < 100;
            assert!(near(dating, dated_by) && near(judging, judged_by), "{ahead:?} gives {dating} and {judging}");
        }
    }
}
