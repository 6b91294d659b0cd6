//! The kinds of faults, and how a seed draws a schedule of them.

use rand::RngExt;
use rand::rngs::SmallRng;
use twinrail_harness::{self as harness, Argument, FaultKind, Named, Takes};

pub type Fault = harness::Fault<Kind>;

/// Machines that use the cluster: a director can be cut off from them, too.
pub const USERS: [&str; 3] = ["api", "work", "servers"];

twinrail_harness::named! { Kind "fault" {
    Kill "kill" "a director's process is killed",
    Power "power" "a director loses power and its unflushed writes",
    PowerAll "power-all" "all directors lose power",
    Cut "cut" "two directors cannot reach each other",
    OneWay "one-way" "messages from the first director to the second are dropped",
    Isolate "isolate" "a director is cut off from the other directors",
    CutOff "cut-off" "a director is cut off from all machines",
    Hold "hold" "all messages between two directors are heavily delayed",
    Slow "slow" "messages are delayed up to 60 ms",
    StopAll "stop-all" "all directors stop, then start one by one in random order",
    Full "disk-full" "a director's disk rejects writes while the director restarts repeatedly",
    Stall "stall" "a director's disk takes up to 120 ms to flush",
    Transfer "transfer" "leadership is transferred to another director",
    Drain "drain" "a director is drained, then resumed",
    Replace "replace" "a director is replaced by one with a new ID and an empty store",
    Reinstall "reinstall" "a director starts with an empty store and its old ID, and is replaced later",
    SetBack "set-back" "a director's store is rolled back to an older copy",
    Restore "restore" "an otherwise healthy cluster loses all stores and is restored from a backup",
    OtherTiming "other-timing" "a director starts with a much longer configured lease, which must be ignored",
    ServersAway "servers-away" "all agents go offline without releasing their adapters",
    CopiedServer "copied-server" "a clone of a server claims its name and adapters",
    Jump "jump" "all wall clocks jump, then jump back",
} }

impl FaultKind for Kind {
    const MACHINES: u8 = 9;

    fn takes(self) -> &'static [Takes] {
        match self {
            Self::PowerAll
            | Self::Slow
            | Self::StopAll
            | Self::Transfer
            | Self::Restore
            | Self::ServersAway
            | Self::CopiedServer
            | Self::Jump => &[],
            Self::Cut | Self::OneWay | Self::Hold => &[Takes::Director; 2],
            _ => &[Takes::Director],
        }
    }
}

impl Kind {
    /// Whether directors may be lacking meanwhile: for what one of them has forgotten the others are needed.
    pub fn disrupts(self) -> bool {
        !matches!(
            self,
            Self::Slow
                | Self::Stall
                | Self::Transfer
                | Self::Drain
                | Self::SetBack
                | Self::ServersAway
                | Self::CopiedServer
                | Self::Jump
        )
    }
}

/// A connection that loses a message is never whole again here: shorter cuts would be noticed by nobody.
const SHORTEST: u64 = 120;
const FIRST_AT: u64 = 500;
/// Between one and the next.
const APART: std::ops::Range<u64> = 50..2_600;

/// So many faults of these kinds; none named: of all.
pub fn draw(random: &mut SmallRng, count: usize, directors: &[u8], kinds: &[Kind]) -> Vec<Fault> {
    let kinds = if kinds.is_empty() { Kind::ALL } else { kinds };
    let mut at = FIRST_AT;
    let mut fault = || {
        at += random.random_range(APART);
        let kind = kinds[random.random_range(0..kinds.len())];
        let mut named = directors.to_vec();
        while named.len() > kind.takes().len() {
            named.swap_remove(random.random_range(0..named.len()));
        }
        if random.random_bool(0.5) {
            named.reverse();
        }
        let lasts = match random.random_range(0..4) {
            0 => random.random_range(SHORTEST..400),
            1 | 2 => random.random_range(400..2_500),
            _ => random.random_range(2_500..6_000),
        };
        Fault { at_ms: at, kind, arguments: named.into_iter().map(Argument::Director).collect(), for_ms: lasts }
    };
    (0..count).map(|_| fault()).collect()
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_schedule_is_read_as_it_was_written() {
        let drawn = draw(&mut SmallRng::seed_from_u64(3), 40, &[1, 2, 3], &[]);
        assert_eq!(harness::parse_schedule(&harness::write_schedule(&drawn)).unwrap(), drawn);
    }
}
