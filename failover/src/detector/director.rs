use twinrail_proto::domain::Rail;

use super::Timing;
use crate::{Health, Moment};

/// A change of one path, as the datapath reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathChange {
    Up,
    /// `last_heard` is when traffic last arrived on this path before it was declared down.
    Down {
        last_heard: Moment,
    },
}

/// The liveness state of one watched director.
///
/// ```text
///              up                    last path down
///   Unheard ─────────▶ Alive ◀──────────────────────▶ Suspect
///      │                 ▲              up               │
///      │ never_heard     │ hold_down                     │ lost_after: Lost
///      ▼                 │               last path down
///    Failed ────────▶ Returning ◀──────────────────▶ Relapsed
///      ▲       up                        up              │ lost_after
///      └─────────────────────────────────────────────────┘
/// ```
///
/// A returning director does not fail again at its first silence. Raft may have made it the leader meanwhile, and its
/// followers would then depose it because of a brief stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerState {
    Unheard { since: Moment },
    Alive,
    Suspect { since: Moment },
    Failed,
    Returning { since: Moment },
    Relapsed { since: Moment },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Lost { last_seen: Moment },
    Returned,
}

#[derive(Clone, Debug)]
pub(super) struct Watched {
    state: PeerState,
    up: [bool; 2],
    last_seen: Moment,
}

impl Watched {
    pub fn new(now: Moment) -> Self {
        Self { state: PeerState::Unheard { since: now }, up: [false; 2], last_seen: now }
    }

    pub fn state(&self) -> PeerState {
        self.state
    }

    pub fn health(&self) -> Health {
        match self.state {
            PeerState::Alive => Health::Alive,
            PeerState::Failed => Health::Failed,
            PeerState::Unheard { .. }
            | PeerState::Suspect { .. }
            | PeerState::Returning { .. }
            | PeerState::Relapsed { .. } => Health::Suspect,
        }
    }

    /// Whether at least one path is currently up.
    pub fn is_heard(&self) -> bool {
        self.up != [false; 2]
    }

    pub fn on_path(&mut self, rail: Rail, change: PathChange, now: Moment, timing: &Timing) {
        match change {
            PathChange::Up => {
                self.up[rail.index()] = true;
                self.last_seen = self.last_seen.max(now);
            }
            PathChange::Down { last_heard } => {
                self.up[rail.index()] = false;
                self.last_seen = self.last_seen.max(last_heard);
            }
        }
        // Backdate by the report's delay, but at most by one hello interval: a longer delay may mean that this machine
        // itself was stalled.
        let late = now.since(self.last_seen + timing.down_after).min(timing.hello_interval);
        self.state = next(self.state, self.is_heard(), now - late);
    }

    pub fn tick(&mut self, now: Moment, timing: &Timing) -> Option<Verdict> {
        if self.deadline(timing).is_none_or(|deadline| now < deadline) {
            return None;
        }
        let (state, verdict) = match self.state {
            PeerState::Returning { .. } => (PeerState::Alive, Some(Verdict::Returned)),
            // Its loss was already reported and its return was not, so there is nothing new to report.
            PeerState::Relapsed { .. } => (PeerState::Failed, None),
            _ => (PeerState::Failed, Some(Verdict::Lost { last_seen: self.last_seen })),
        };
        self.state = state;
        verdict
    }

    pub fn deadline(&self, timing: &Timing) -> Option<Moment> {
        match self.state {
            PeerState::Unheard { since } => Some(since + timing.never_heard),
            PeerState::Suspect { since } | PeerState::Relapsed { since } => Some(since + timing.lost_after),
            PeerState::Returning { since } => Some(since + timing.hold_down),
            PeerState::Alive | PeerState::Failed => None,
        }
    }
}

/// The transitions caused by path changes. Those caused by timeouts are in `tick`.
fn next(state: PeerState, any_path_up: bool, now: Moment) -> PeerState {
    match (state, any_path_up) {
        (PeerState::Unheard { .. } | PeerState::Suspect { .. } | PeerState::Alive, true) => PeerState::Alive,
        (PeerState::Alive, false) => PeerState::Suspect { since: now },
        (PeerState::Failed | PeerState::Relapsed { .. }, true) => PeerState::Returning { since: now },
        (PeerState::Returning { .. }, false) => PeerState::Relapsed { since: now },
        (PeerState::Returning { .. }, true) => state,
        (
            PeerState::Failed | PeerState::Relapsed { .. } | PeerState::Unheard { .. } | PeerState::Suspect { .. },
            false,
        ) => state,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: Moment = Moment::from_millis(10_000);

    /// Every state with every set of paths that it can have.
    fn states() -> Vec<Watched> {
        let since = Moment::from_millis(9_990);
        let (up, down) = ([[true, false], [false, true], [true, true]], [[false, false]]);
        let with = |state, paths: &[[bool; 2]]| -> Vec<Watched> {
            paths.iter().map(|&up| Watched { state, up, last_seen: since }).collect()
        };
        [
            with(PeerState::Unheard { since }, &down),
            with(PeerState::Alive, &up),
            with(PeerState::Suspect { since }, &down),
            with(PeerState::Failed, &down),
            with(PeerState::Returning { since }, &up),
            with(PeerState::Relapsed { since }, &down),
        ]
        .concat()
    }

    fn letter(state: PeerState) -> char {
        match state {
            PeerState::Unheard { .. } => 'U',
            PeerState::Alive => 'A',
            PeerState::Suspect { .. } => 'D',
            PeerState::Failed => 'L',
            PeerState::Returning { .. } => 'R',
            PeerState::Relapsed { .. } => 'r',
        }
    }

    fn row(watched: &Watched) -> String {
        let down = PathChange::Down { last_heard: T };
        let mut row = format!("{}{:?}:", letter(watched.state), watched.up.map(u8::from));
        for (rail, change) in [(Rail::A, PathChange::Up), (Rail::B, PathChange::Up), (Rail::A, down), (Rail::B, down)] {
            let mut it = watched.clone();
            it.on_path(rail, change, T, &Timing::default());
            row.push(letter(it.state));
        }
        for after in [0, 100, 400, 4000] {
            let mut it = watched.clone();
            let verdict = it.tick(T + std::time::Duration::from_millis(after), &Timing::default());
            row.push(letter(it.state));
            if verdict.is_some() {
                row.push('!');
            }
        }
        row
    }

    /// Columns: A up, B up, A down, B down, then a tick after 10, 110, 410 and 4010 ms in the state. `!` marks a
    /// verdict.
    #[test]
    fn the_whole_table() {
        let table: Vec<String> = states().iter().map(row).collect();
        let expected = [
            "U[0, 0]:AAUUUUUL!",
            "A[1, 0]:AADAAAAA",
            "A[0, 1]:AAADAAAA",
            "A[1, 1]:AAAAAAAA",
            "D[0, 0]:AADDDL!L!L!",
            "L[0, 0]:RRLLLLLL",
            "R[1, 0]:RRrRRRA!A!",
            "R[0, 1]:RRRrRRA!A!",
            "R[1, 1]:RRRRRRA!A!",
            "r[0, 0]:RRrrrLLL",
        ];
        assert_eq!(table, expected);
    }

    #[test]
    fn the_last_sign_of_life_is_the_newest_of_both_paths() {
        let mut it = Watched::new(Moment::from_millis(0));
        it.on_path(Rail::A, PathChange::Up, Moment::from_millis(100), &Timing::default());
        it.on_path(Rail::B, PathChange::Up, Moment::from_millis(110), &Timing::default());
        it.on_path(
            Rail::B,
            PathChange::Down { last_heard: Moment::from_millis(970) },
            Moment::from_millis(1000),
            &Timing::default(),
        );
        it.on_path(
            Rail::A,
            PathChange::Down { last_heard: Moment::from_millis(960) },
            Moment::from_millis(1000),
            &Timing::default(),
        );
        let verdict = it.tick(Moment::from_millis(1080), &Timing::default());
        assert_eq!(verdict, Some(Verdict::Lost { last_seen: Moment::from_millis(970) }));
    }
}
