//! The faults of a world, drawn from its seed or given as text: `3000 kill d1 for 500; 9000 cut d1 d2 for 700`.

use std::fmt;
use std::str::FromStr;

use rand::Rng;
use rand::rngs::SmallRng;

/// Machines that use the cluster: a director can be cut off from them, too.
pub const USERS: [&str; 3] = ["api", "work", "servers"];

twinrail_chaos_tests::named! { Kind "fault" {
    Kill "kill" "a director's process is killed",
    Power "power" "a director's machine loses its power, and what its disk had not flushed",
    PowerAll "power-all" "all directors' machines lose their power",
    Cut "cut" "two directors do not reach each other",
    OneWay "one-way" "the first director's messages do not reach the second",
    Isolate "isolate" "a director reaches no other one",
    CutOff "cut-off" "a director reaches nobody",
    Hold "hold" "messages between two directors arrive much later, all of them",
    Slow "slow" "messages take up to 60 ms",
    StopAll "stop-all" "all directors are stopped, and start one after the other, in any order",
    Full "disk-full" "a director's disk takes no writes, and the director is started again and again",
    Stall "stall" "a director's disk takes up to 120 ms to flush",
    Transfer "transfer" "the leadership is given to another director",
    Drain "drain" "a director is drained, and resumed",
    Replace "replace" "a director is removed, and another one with a new id and an empty store takes its place",
    Reinstall "reinstall" "a director starts with an empty store under its old id, and is replaced later",
    SetBack "set-back" "a director's store becomes an older copy of itself",
    Restore "restore" "all stores are lost, and the cluster goes on from a backup, when nothing else is wrong",
    OtherTiming "other-timing" "a director is started with a much longer lease in its configuration, which must not count",
    ServersAway "servers-away" "the agents of all servers are away, and let nothing go",
    CopiedServer "copied-server" "a machine that was copied from a server's asks for its name and its adapters",
    Jump "jump" "all wall clocks jump, and jump back",
} }

impl Kind {
    /// How many directors it names.
    pub fn arguments(self) -> usize {
        match self {
            Self::PowerAll
            | Self::Slow
            | Self::StopAll
            | Self::Transfer
            | Self::Restore
            | Self::ServersAway
            | Self::CopiedServer
            | Self::Jump => 0,
            Self::Cut | Self::OneWay | Self::Hold => 2,
            _ => 1,
        }
    }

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

/// What happens at a time, in milliseconds, and is over so much later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub at: u64,
    pub kind: Kind,
    pub directors: Vec<u8>,
    pub lasts: u64,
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
        while named.len() > kind.arguments() {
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
        Fault { at, kind, directors: named, lasts }
    };
    (0..count).map(|_| fault()).collect()
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.at, self.kind.name())?;
        self.directors.iter().try_for_each(|it| write!(f, " d{it}"))?;
        write!(f, " for {}", self.lasts)
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |word: &str| word.parse::<u64>().map_err(|_| format!("'{word}' is not a number of milliseconds"));
        let words: Vec<&str> = text.split_whitespace().collect();
        let [at, kind, named @ .., "for", lasts] = &words[..] else {
            return Err(format!("'{text}' is not like '3000 kill d1 for 500'"));
        };
        let kind: Kind = kind.parse()?;
        let director = |word: &&str| {
            let number = word.strip_prefix('d').and_then(|it| it.parse().ok()).filter(|it| (1..=9).contains(it));
            number.ok_or_else(|| format!("'{word}' is not a director (d1 to d9)"))
        };
        let directors = named.iter().map(director).collect::<Result<Vec<u8>, String>>()?;
        if directors.len() != kind.arguments() {
            return Err(format!("'{}' names {} directors, not {}", kind.name(), kind.arguments(), directors.len()));
        }
        Ok(Self { at: number(at)?, kind, directors, lasts: number(lasts)? })
    }
}

pub fn parse(text: &str) -> Result<Vec<Fault>, String> {
    text.split([';', '\n']).map(str::trim).filter(|it| !it.is_empty()).map(str::parse).collect()
}

pub fn write(schedule: &[Fault]) -> String {
    schedule.iter().map(Fault::to_string).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_schedule_is_read_as_it_was_written() {
        let drawn = draw(&mut SmallRng::seed_from_u64(3), 40, &[1, 2, 3], &[]);
        assert_eq!(parse(&write(&drawn)), Ok(drawn));
    }

    #[test]
    fn what_is_wrong_with_a_fault_is_said() {
        let said = |text: &str| parse(text).unwrap_err();
        assert!(said("3000 kil d1 for 5").starts_with("there is no fault 'kil'; there are: kill, power"));
        assert_eq!(said("3000 kill x1 for 5"), "'x1' is not a director (d1 to d9)");
        assert_eq!(said("3000 cut d1 for 5"), "'cut' names 2 directors, not 1");
        assert_eq!(said("soon kill d1 for 5"), "'soon' is not a number of milliseconds");
        assert_eq!(said("3000 kill d1"), "'3000 kill d1' is not like '3000 kill d1 for 500'");
    }
}
