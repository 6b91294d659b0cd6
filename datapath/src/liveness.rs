//! The liveness of one path, judged by the messages received on it. No clock and no socket: time is an argument.
//!
//! ```text
//!             anything heard                  hello: "I hear you"
//!   Silent ─────────────────▶ OneWay ────────────────────────────▶ Up
//!     ▲                         │  ▲                                │
//!     │ nothing for `patience`, │  │ hello: "I do not hear you",    │
//!     │ refused, going          │  │ another incarnation            │
//!     ├─────────────────────────┘  └────────────────────────────────┤
//!     └─────────────────────────────────────────────────────────────┘
//! ```
//!
//! Guarantees: a path is up only if both directions worked a moment ago, with the peer's current process. It goes down
//! at the first tick after `patience` of silence, counted from the last message of any kind.

use twinrail_proto::rail::{Hello, Incarnation};

use crate::rail::Nanos;

/// More than clocks of one machine differ by.
const A_MOMENT: Nanos = 100_000_000;

/// Why a path went down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DownCause {
    /// Nothing came for the time of the missed hellos.
    Silent,
    /// The peer does not hear this machine.
    Unheard,
    /// Nobody has the port open there any more: the process is gone.
    Refused,
    /// The peer said that it stops.
    Going,
    /// Another process of the same machine answers now.
    Restarted,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Up,
    Down(DownCause),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Silent,
    OneWay { incarnation: Incarnation },
    Up { incarnation: Incarnation },
}

#[derive(Clone, Debug)]
pub struct Liveness {
    state: State,
    own: Incarnation,
    patience: Nanos,
    last_heard: Nanos,
    /// Which process spoke last.
    process: Option<Incarnation>,
    /// Its newest hello's `sent`, and when that came: what the next hello of ours echoes. It outlives the path, so that a machine which was set
    /// back hears of what it has not said yet.
    echo: (u64, Nanos),
    round_trip: Option<Nanos>,
}

impl Liveness {
    pub fn new(own: Incarnation, patience: Nanos) -> Self {
        let (last_heard, process, echo, round_trip) = (0, None, (0, 0), None);
        Self { state: State::Silent, own, patience, last_heard, process, echo, round_trip }
    }

    /// For how long the peer may be silent from now on.
    pub fn set_patience(&mut self, patience: Nanos) {
        self.patience = patience;
    }

    /// Any message came from the peer.
    pub fn on_message(&mut self, from: Incarnation, now: Nanos) -> Option<Change> {
        self.last_heard = now;
        if self.process.replace(from) != Some(from) {
            self.echo = (0, 0);
        }
        match self.state {
            State::OneWay { incarnation } | State::Up { incarnation } if incarnation == from => None,
            State::Up { .. } => self.fall(State::OneWay { incarnation: from }, DownCause::Restarted),
            State::Silent | State::OneWay { .. } => {
                self.state = State::OneWay { incarnation: from };
                None
            }
        }
    }

    /// A hello came. `on_message` was called for it before.
    pub fn on_hello(&mut self, hello: &Hello, now: Nanos) -> Option<Change> {
        if hello.sent >= self.echo.0 {
            self.echo = (hello.sent, now);
        }
        if hello.going {
            return self.fall(State::Silent, DownCause::Going);
        }
        if hello.echo != 0 && hello.hears == Some(self.own) {
            self.round_trip = now.checked_sub(hello.echo + u64::from(hello.held_us) * 1000);
        }
        match (self.state, hello.hears == Some(self.own)) {
            (State::OneWay { incarnation }, true) => {
                self.state = State::Up { incarnation };
                Some(Change::Up)
            }
            (State::Up { incarnation }, false) => self.fall(State::OneWay { incarnation }, DownCause::Unheard),
            (State::Silent | State::OneWay { .. }, false) | (State::Silent | State::Up { .. }, true) => None,
        }
    }

    /// Whether the peer has heard of this process what it has not said yet: the machine goes on from a snapshot of its memory.
    pub fn was_set_back(&self, hello: &Hello, now: Nanos) -> bool {
        hello.hears == Some(self.own) && hello.echo > now.saturating_add(A_MOMENT)
    }

    /// The kernel there said that nobody listens.
    pub fn on_refused(&mut self) -> Option<Change> {
        self.fall(State::Silent, DownCause::Refused)
    }

    /// Time passed, and everything that had come was given to `on_message` before.
    pub fn on_tick(&mut self, now: Nanos) -> Option<Change> {
        match self.state {
            State::Silent => None,
            State::OneWay { .. } | State::Up { .. } if now.saturating_sub(self.last_heard) < self.patience => None,
            State::OneWay { .. } | State::Up { .. } => self.fall(State::Silent, DownCause::Silent),
        }
    }

    /// Hellos that asked for an answer got none.
    pub fn on_unanswered(&mut self) -> Option<Change> {
        self.fall(State::Silent, DownCause::Silent)
    }

    /// When the peer counts as silent, unless it is so already.
    pub fn deadline(&self) -> Option<Nanos> {
        (self.state != State::Silent).then(|| self.last_heard + self.patience)
    }

    pub fn is_up(&self) -> bool {
        matches!(self.state, State::Up { .. })
    }

    /// The incarnation that we hear on this path. Our hellos report it to the peer.
    pub fn hears(&self) -> Option<Incarnation> {
        match self.state {
            State::Silent => None,
            State::OneWay { incarnation } | State::Up { incarnation } => Some(incarnation),
        }
    }

    /// What the next hello echoes: the peer's `sent`, and for how many µs it was held.
    pub fn echo(&self, now: Nanos) -> (u64, u32) {
        let (sent, at) = self.echo;
        (sent, u32::try_from(now.saturating_sub(at) / 1000).unwrap_or(u32::MAX))
    }

    pub fn last_heard(&self) -> Nanos {
        self.last_heard
    }

    pub fn round_trip(&self) -> Option<Nanos> {
        self.round_trip
    }

    fn fall(&mut self, to: State, cause: DownCause) -> Option<Change> {
        let was_up = self.is_up();
        self.state = to;
        was_up.then_some(Change::Down(cause))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE: Nanos = 30;

    fn incarnation(number: u64) -> Incarnation {
        Incarnation::from_random(number)
    }

    fn hello(hears: Option<u64>, going: bool) -> Hello {
        Hello { hears: hears.map(incarnation), going, sent: 5, ..Hello::default() }
    }

    fn in_state(state: State) -> Liveness {
        Liveness { state, last_heard: 100, ..Liveness::new(incarnation(1), PATIENCE) }
    }

    /// Every event in every state: what it becomes, and what is said.
    #[test]
    fn the_whole_table() {
        use DownCause::{Going, Refused, Restarted, Silent, Unheard};
        type Event = fn(&mut Liveness) -> Option<Change>;
        type Outcome = (State, Option<Change>);
        let silent = (State::Silent, None);
        let [one_way, other] = [2, 3].map(|it| (State::OneWay { incarnation: incarnation(it) }, None));
        let up = (State::Up { incarnation: incarnation(2) }, None);
        let falls = |(state, _): Outcome, cause| (state, Some(Change::Down(cause)));
        let states = [silent.0, one_way.0, up.0];
        let table: [(&str, Event, [Outcome; 3]); 9] = [
            ("message", |it| it.on_message(incarnation(2), 110), [one_way, one_way, up]),
            ("message of another", |it| it.on_message(incarnation(3), 110), [other, other, falls(other, Restarted)]),
            ("heard", |it| it.on_hello(&hello(Some(1), false), 110), [silent, (up.0, Some(Change::Up)), up]),
            (
                "another heard",
                |it| it.on_hello(&hello(Some(9), false), 110),
                [silent, one_way, falls(one_way, Unheard)],
            ),
            ("going", |it| it.on_hello(&hello(Some(1), true), 110), [silent, silent, falls(silent, Going)]),
            ("refused", Liveness::on_refused, [silent, silent, falls(silent, Refused)]),
            ("unanswered", Liveness::on_unanswered, [silent, silent, falls(silent, Silent)]),
            ("early tick", |it| it.on_tick(129), [silent, one_way, up]),
            ("late tick", |it| it.on_tick(130), [silent, silent, falls(silent, Silent)]),
        ];
        for (name, event, expected) in table {
            for (state, (after, said)) in states.into_iter().zip(expected) {
                let mut liveness = in_state(state);
                assert_eq!((event(&mut liveness), liveness.state), (said, after), "{name} in {state:?}");
            }
        }
    }

    #[test]
    fn a_machine_that_was_set_back_is_told_by_the_first_hello() {
        const SECOND: Nanos = 1_000_000_000;
        let (one, two) = (incarnation(1), incarnation(2));
        let (own, mut peer) = (Liveness::new(one, PATIENCE), Liveness::new(two, PATIENCE));
        let mut answers = |sent: Nanos, now: Nanos| {
            peer.on_tick(now);
            peer.on_message(one, now);
            peer.on_hello(&Hello { sent, ..hello(Some(2), false) }, now);
            Hello { echo: peer.echo(now).0, hears: peer.hears(), ..hello(None, false) }
        };
        for (sent, now, set_back) in [(70, 100, false), (71, 101, false), (60, 111, true), (72, 200, false)] {
            let answer = answers(sent * SECOND, now * SECOND);
            assert_eq!(own.was_set_back(&answer, sent * SECOND), set_back, "{sent}");
        }
    }

    #[test]
    fn the_round_trip_leaves_out_the_time_that_the_peer_held_it() {
        let mut liveness = in_state(State::Up { incarnation: incarnation(2) });
        let answer = Hello { echo: 1_000_000, held_us: 700, ..hello(Some(1), false) };
        liveness.on_hello(&answer, 2_000_000);
        assert_eq!(liveness.round_trip(), Some(300_000));
        assert_eq!(liveness.echo(2_005_000), (5, 5));
    }
}
