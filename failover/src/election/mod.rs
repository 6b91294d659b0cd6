//! Election timing: when the leader fails, the survivors stand for election at once, one after the other.
//!
//! ```text
//!            leader lost               rank × STAGGER later: StandForElection
//!   Idle ───────────────────▶ Waiting ─────────────────────────────────────────▶ Stood ──┐
//!     ▲                          │                                               │  ▲    │ a round later:
//!     └──────────────────────────┴───────────────────────────────────────────────┘  └────┘ StandForElection
//!       the leader is heard again, another one leads, or no majority is left
//!
//!   Stood ──refused by a candidate that cannot win──▶ Waiting
//!
//!   leads itself ──deposed, and the leader before it is still lost──▶ Stood: its next turn comes after a round
//! ```
//!
//! Raft elects a leader by itself after its election timeout, which must be long because disks stall. The failure
//! detector watches both rails and notices the loss sooner, so the survivors do not wait for that timeout. They stand
//! in the order of their ranks:
//!
//! | rank | who |
//! |---|---|
//! | first | active directors, by id |
//! | then | spares, by id |
//! | last | witnesses: they vote, and lead only as a last resort |
//!
//! Guarantees: two directors that see the same survivors do not stand at the same time. A director that cannot win (it
//! reaches no majority, or is not a voter) does not disturb the others. If a candidate fails (its log may be too
//! short), the next one follows within [`STAGGER`]. A slow election gets the time that it needs, up to some seconds.
//! Raft alone gives safety: this module only chooses the moment.

use std::time::Duration;

use twinrail_proto::domain::{DirectorId, DirectorRole, Name};

use crate::{Health, Moment};

/// The delay between the turns of two successive candidates. An election takes two round trips and one durable write of
/// the vote. That is normally a few milliseconds, but disks occasionally stall for up to 50 ms.
pub const STAGGER: Duration = Duration::from_millis(60);

/// The pause between the last survivor's turn and the next round. By then, Raft's own timeout has had a chance too.
pub const PAUSE: Duration = Duration::from_millis(300);

/// How many times the length of a round doubles. If disks or machines are so slow that a vote takes longer than a
/// round, each new candidacy would otherwise abort the previous one, for ever.
const DOUBLINGS: u32 = 3;

#[derive(Clone, Debug)]
pub struct Voter<'a> {
    pub name: &'a Name,
    pub id: DirectorId,
    pub role: DirectorRole,
    pub health: Health,
}

/// What the election depends on, as this director sees it.
#[derive(Clone, Debug)]
pub struct ElectionView<'a> {
    pub me: &'a Name,
    /// Identifies this director among the voters. A replacement director reuses the name but not the id, and while it
    /// replays the log from the beginning, the voter with its name is still its predecessor.
    pub my_id: DirectorId,
    pub voters: &'a [Voter<'a>],
    /// The last leader that Raft knew. `None` if there is none, in which case Raft holds an election by itself.
    pub leader: Option<&'a Name>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StandForElection;

#[derive(Debug, Default)]
pub struct Election {
    armed: Option<Armed>,
    /// Whether this director led at the last step. A deposed leader waits one round and then campaigns: its rival's log
    /// may be too short to win, and the rival's candidacies keep resetting Raft's own timeout.
    led: bool,
}

/// Remembers the last leader other than this director. While Raft knows no leader, elections refer to that one.
#[derive(Debug, Default)]
pub struct LastLeader(Option<Name>);

impl LastLeader {
    /// Returns `leader`, the current leader according to Raft, or the remembered leader if there is none.
    pub fn of<'a>(&'a mut self, me: &Name, leader: Option<&'a Name>) -> Option<&'a Name> {
        if let Some(other) = leader.filter(|it| *it != me) {
            self.0 = Some(other.clone());
        }
        leader.or(self.0.as_ref())
    }
}

/// The candidacy of another director that got this director's vote and may have won by now. The candidate is never the
/// lost leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidacy {
    pub term: u64,
    pub candidate: DirectorId,
}

/// Skips one turn for each candidacy that this director voted for: that candidate may have won, and a new election
/// would depose it. A disk that stalls while saving the vote can delay a director for longer than the others wait.
#[derive(Debug, Default)]
pub struct Courtesy(Option<Candidacy>);

impl Courtesy {
    /// Ignores a candidacy that cannot win.
    pub fn ignore(&mut self, candidacy: Candidacy) {
        self.0 = Some(candidacy);
    }

    /// Whether to skip this turn. `given` must be Raft's vote at the time of the call, not at the time when the turn
    /// was due.
    pub fn leaves_out(&mut self, given: Option<Candidacy>) -> bool {
        given.is_some() && std::mem::replace(&mut self.0, given) != given
    }
}

#[derive(Debug)]
struct Armed {
    leader: Name,
    /// When the loss was noticed, or when this director last stood.
    since: Moment,
    /// How many times this director has stood since it lost this leader.
    candidacies: u32,
    deadline: Moment,
}

impl Election {
    /// Returns whether to stand for election now. Call this when a voter's health or the leader changes, and at the
    /// deadline.
    pub fn step(&mut self, view: &ElectionView, now: Moment) -> Option<StandForElection> {
        let (Some(leader), Some(turn)) = (lost_leader(view), Turn::of(view)) else {
            *self = Self { armed: None, led: view.leader == Some(view.me) };
            return None;
        };
        let led = std::mem::take(&mut self.led);
        let same = self.armed.take_if(|it| it.leader == *leader);
        let mut armed = same.unwrap_or_else(|| Armed {
            leader: leader.clone(),
            since: now,
            candidacies: u32::from(led),
            deadline: now,
        });
        armed.deadline = armed.since + turn.delay(armed.candidacies);
        let due = now >= armed.deadline;
        if due {
            let candidacies = armed.candidacies + 1;
            armed = Armed { since: now, candidacies, deadline: now + turn.delay(candidacies), ..armed };
        }
        self.armed = Some(armed);
        due.then_some(StandForElection)
    }

    /// Restarts the turn order after this director's candidacy failed because of a rival that cannot win either.
    pub fn repeat(&mut self, now: Moment) {
        if let Some(armed) = &mut self.armed {
            *armed = Armed { leader: armed.leader.clone(), since: now, candidacies: 0, deadline: now };
        }
    }

    /// When to call `step` next, unless something changes first.
    pub fn next_deadline(&self) -> Option<Moment> {
        self.armed.as_ref().map(|it| it.deadline)
    }
}

/// A leader that is not a voter in this director's log is ignored: the log is older than that leader's vote.
fn lost_leader<'a>(view: &ElectionView<'a>) -> Option<&'a Name> {
    let leader = view.leader.filter(|it| *it != view.me)?;
    let lost = view.voters.iter().any(|it| it.name == leader && it.health == Health::Failed);
    lost.then_some(leader)
}

/// This director's rank among the surviving voters.
struct Turn {
    rank: u32,
    survivors: u32,
}

impl Turn {
    /// `None` if this director is not a voter, or the survivors are not a majority.
    fn of(view: &ElectionView) -> Option<Self> {
        let is_live = |it: &&Voter| it.id == view.my_id || it.health != Health::Failed;
        let mut live: Vec<&Voter> = view.voters.iter().filter(is_live).collect();
        if live.len() * 2 <= view.voters.len() {
            return None;
        }
        live.sort_by_key(|it| (order(it.role), it.id));
        let rank = live.iter().position(|it| it.id == view.my_id)?;
        Some(Self { rank: rank as u32, survivors: live.len() as u32 })
    }

    fn delay(&self, candidacies: u32) -> Duration {
        match candidacies.checked_sub(1) {
            None => STAGGER * self.rank,
            Some(rounds) => (STAGGER * self.survivors + PAUSE) * (1 << rounds.min(DOUBLINGS)),
        }
    }
}

fn order(role: DirectorRole) -> u8 {
    match role {
        DirectorRole::Active => 0,
        DirectorRole::Spare => 1,
        DirectorRole::Witness => 2,
    }
}

#[cfg(test)]
mod tests;
