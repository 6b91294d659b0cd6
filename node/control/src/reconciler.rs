//! The schedule of the leader's work.
//!
//! The work is level-triggered: each turn examines the whole state and does what is due, so a new leader needs no
//! history.
//!
//! ```text
//!                      ┌─ committed ─┐
//!                      ▼             │
//!   rest ──▶ wait ──▶ Place ─────────┴──▶ StepAside ──▶ ReplaceServers ──▶ Recover ──▶ SettleGraces ──▶ EndReleases
//!     │                ▲
//!     └──── hurry ─────┘
//! ```

use std::time::Duration;

use twinrail_failover::Moment;

use crate::Losses;

/// The longest time between two turns.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Changes that need no new table are gathered for this long, because a turn examines all adapters.
const GATHER: Duration = Duration::from_millis(50);
/// The pause after a turn is this many times as long as the turn, so that a burst of API calls does not keep the leader
/// planning continuously.
const REST_FACTOR: u32 = 4;
const LEAST_REST: Duration = Duration::from_millis(2);
/// Limits the pause, because a turn can last as long as a partition. The limit is high because a failing leadership
/// transfer blocks writes, and must not be repeated at once.
const LONGEST_REST: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Place,
    StepAside,
    ReplaceServers,
    Recover,
    SettleGraces,
    EndReleases,
}

#[derive(Debug, Default)]
pub struct Reconciler {
    turn: Option<Turn>,
    wanted: Urgency,
    rests_until: Moment,
    look_at: Moment,
    /// Lost paths that no plan of this turn has handled yet.
    left: Losses,
}

#[derive(Debug)]
struct Turn {
    began: Moment,
    /// `None` when all stages of the turn are done.
    stage: Option<Stage>,
    /// Whether the driver is running the stage's job.
    busy: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    #[default]
    Idle,
    AfterRest,
    AtOnce,
}

impl Reconciler {
    /// Requests a turn after the pause.
    pub fn wake(&mut self) {
        self.wanted = self.wanted.max(Urgency::AfterRest);
    }

    /// Requests a turn without the pause, because traffic may be waiting for it.
    pub fn hurry(&mut self) {
        self.wanted = Urgency::AtOnce;
    }

    /// Requests a turn for a change that no traffic waits for.
    pub fn look_soon(&mut self, now: Moment) {
        self.look_at(Some(now + GATHER));
    }

    /// Requests a turn at this time at the latest, but not before the pause has ended.
    pub fn look_at(&mut self, deadline: Option<Moment>) {
        self.look_at = deadline.map_or(self.look_at, |it| it.min(self.look_at));
    }

    /// When the next turn begins. There is no deadline during a turn.
    pub fn next_deadline(&self) -> Option<Moment> {
        self.turn.is_none().then(|| match self.wanted {
            Urgency::AtOnce => Moment::default(),
            Urgency::AfterRest => self.rests_until,
            Urgency::Idle => self.rests_until.max(self.look_at),
        })
    }

    /// The stage that is due now. It lasts until [`Self::on_done`].
    pub fn next_stage(&mut self, leads: bool, now: Moment) -> Option<Stage> {
        if let Some(Turn { began, .. }) = self.turn.take_if(|it| !it.busy && (it.stage.is_none() || !leads)) {
            self.rests_until = now + (now.since(began) * REST_FACTOR).clamp(LEAST_REST, LONGEST_REST);
            self.left = Losses::default();
        }
        if leads && self.next_deadline().is_some_and(|it| it <= now) {
            (self.wanted, self.look_at) = (Urgency::Idle, now + LOOK_EVERY);
            self.turn = Some(Turn { began: now, stage: Some(Stage::Place), busy: false });
        }
        let turn = self.turn.as_mut().filter(|it| !it.busy)?;
        turn.busy = true;
        turn.stage
    }

    /// Ends the current stage. After `Place`, `Some` means that a plan was committed: the stage then repeats, with the
    /// losses that are left.
    pub fn on_done(&mut self, left: Option<Losses>) {
        let Some(turn) = &mut self.turn else { return };
        turn.busy = false;
        turn.stage = match (turn.stage, left) {
            (Some(Stage::Place), Some(left)) => {
                self.left = left;
                Some(Stage::Place)
            }
            (Some(Stage::Place), None) => Some(Stage::StepAside),
            (Some(Stage::StepAside), _) => Some(Stage::ReplaceServers),
            (Some(Stage::ReplaceServers), _) => Some(Stage::Recover),
            (Some(Stage::Recover), _) => Some(Stage::SettleGraces),
            (Some(Stage::SettleGraces), _) => Some(Stage::EndReleases),
            (Some(Stage::EndReleases) | None, _) => None,
        };
    }

    /// Adds the lost paths that the previous plan did not handle to `losses`.
    pub fn with_those_left(&mut self, mut losses: Losses) -> Losses {
        losses.paths.append(&mut self.left.paths);
        losses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a turn from `from` to `to`, in milliseconds.
    fn turn(reconciler: &mut Reconciler, from: u64, to: u64) {
        assert_eq!(reconciler.next_stage(true, Moment::from_millis(from)), Some(Stage::Place));
        assert_eq!(reconciler.next_stage(true, Moment::from_millis(to)), None, "one job at a time");
        reconciler.on_done(Some(Losses::default()));
        use Stage::*;
        for stage in [Place, StepAside, ReplaceServers, Recover, SettleGraces, EndReleases] {
            assert_eq!(reconciler.next_stage(true, Moment::from_millis(to)), Some(stage));
            reconciler.on_done(None);
        }
        assert_eq!(reconciler.next_stage(true, Moment::from_millis(to)), None);
    }

    #[test]
    fn a_turn_is_followed_by_a_rest_that_only_a_hurry_ends() {
        let mut reconciler = Reconciler::default();
        turn(&mut reconciler, 100, 110);
        assert_eq!(reconciler.next_deadline(), Some(Moment::from_millis(1_100)));
        reconciler.wake();
        assert_eq!(reconciler.next_deadline(), Some(Moment::from_millis(150)));
        assert_eq!(reconciler.next_stage(true, Moment::from_millis(149)), None);
        reconciler.hurry();
        turn(&mut reconciler, 149, 149);
    }

    #[test]
    fn changes_that_no_traffic_waits_for_share_a_turn() {
        let mut reconciler = Reconciler::default();
        turn(&mut reconciler, 100, 100);
        [200, 210, 240].into_iter().for_each(|ms| reconciler.look_soon(Moment::from_millis(ms)));
        assert_eq!(reconciler.next_deadline(), Some(Moment::from_millis(250)));
    }

    #[test]
    fn a_turn_ends_with_the_leadership() {
        let (mut reconciler, now) = (Reconciler::default(), Moment::from_millis(100));
        assert_eq!(reconciler.next_stage(false, now), None);
        assert_eq!(reconciler.next_stage(true, now), Some(Stage::Place));
        reconciler.on_done(None);
        assert_eq!(reconciler.next_stage(false, now), None);
        reconciler.hurry();
        turn(&mut reconciler, 100, 100);
    }
}
