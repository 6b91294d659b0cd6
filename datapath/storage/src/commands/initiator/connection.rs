use twinrail_datapath::Nanos;
use twinrail_proto::domain::{DirectorId, Epoch, Rail};

use super::Effect;
use crate::commands::LinkId;

/// Who carries the adapter, as the control plane says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Home {
    pub director: DirectorId,
    pub epoch: Epoch,
}

/// A home that has admitted the agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attachment {
    pub home: Home,
    pub rail: Rail,
    /// Another one: it was attached anew.
    pub link: LinkId,
}

/// Between two tries that failed at the same home: shorter than anything a person notices, long enough for a fence not to
/// be slowed down by being asked.
pub const RETRY: Nanos = 20_000_000;

/// A fence takes a few ms as a rule. So a home that refuses is first asked again after this time, then after half the time so far.
const FIRST_RETRY: Nanos = 2_000_000;

/// Who has failed for long asks again after this part of that time: a home that takes over a thousand vHBAs at once must not be kept from
/// their fences by a thousand agents that ask.
const RETRY_SHARE: Nanos = 8;
const LONGEST_RETRY: Nanos = 1_000_000_000;

/// A home that has said nothing to a connection for so long is tried by the other path.
pub const ATTACH_TIMEOUT: Nanos = 500_000_000;
/// Who has failed for long waits for this part of that time instead: a home that is late would only be later with more connections.
const TIMEOUT_SHARE: Nanos = 2;
const LONGEST_TIMEOUT: Nanos = 10_000_000_000;

/// The connection to the home: at most one at a time.
///
/// ```text
///            home known, a path up, pause over
///   idle ─────────────────────────────────────▶ connecting ── connected ──▶ attaching ── Attached ──▶ attached
///    ▲  pause                                        │ closed, timeout,         │                        │
///    └───────────────────────────────────────────────┴─ refused, path down, ────┴── new home ────────────┘
/// ```
#[derive(Debug)]
pub struct Connection {
    home: Option<Home>,
    /// The highest that was ever heard of, and the last director that was used in it.
    epoch: Epoch,
    carrier: Option<DirectorId>,
    /// By which instance of the home of this epoch it was admitted last.
    instance: Option<u64>,
    /// At which array the last home was that said it.
    array: Option<u32>,
    up: [bool; 2],
    prefer: Rail,
    failures: u32,
    /// Since when no attempt at this home has come to anything.
    failing_since: Option<Nanos>,
    state: State,
    links: u64,
    attempts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Idle { until: Nanos },
    Connecting { link: LinkId, rail: Rail, since: Nanos },
    Attaching { link: LinkId, rail: Rail, since: Nanos },
    Attached { link: LinkId, rail: Rail },
}

impl Default for Connection {
    fn default() -> Self {
        Self {
            home: None,
            epoch: Epoch(0),
            carrier: None,
            instance: None,
            array: None,
            up: [true; 2],
            prefer: Rail::A,
            failures: 0,
            failing_since: None,
            state: State::Idle { until: 0 },
            links: 0,
            attempts: 0,
        }
    }
}

impl Connection {
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Takes a home over. Returns whether its epoch or its director is new; None: it says nothing new, or is older than
    /// what is known. Within one epoch, the director changes only to or from a stand-in.
    pub fn set_home(&mut self, home: Option<Home>) -> Option<bool> {
        let known = (self.epoch, self.carrier);
        if home == self.home || home.is_some_and(|home| home.epoch < self.epoch) {
            return None;
        }
        self.home = home;
        (self.prefer, self.failures, self.failing_since) = (Rail::A, 0, None);
        if let Some(home) = home {
            (self.epoch, self.carrier) = (home.epoch, Some(home.director));
        }
        let is_new = (self.epoch, self.carrier) != known;
        if is_new {
            self.instance = None;
        }
        Some(is_new)
    }

    /// Returns the link that has to be given up, as its path went down. One that came up is tried at once.
    pub fn set_path(&mut self, rail: Rail, up: bool) -> Option<LinkId> {
        let was_up = std::mem::replace(&mut self.up[rail.index()], up);
        if up && !was_up {
            self.failing_since = None;
            if let State::Idle { until } = &mut self.state {
                *until = 0;
            }
        }
        self.link().filter(|_| !up && self.rail() == Some(rail))
    }

    pub fn link(&self) -> Option<LinkId> {
        match self.state {
            State::Idle { .. } => None,
            State::Connecting { link, .. } | State::Attaching { link, .. } | State::Attached { link, .. } => Some(link),
        }
    }

    pub fn rail(&self) -> Option<Rail> {
        match self.state {
            State::Idle { .. } => None,
            State::Connecting { rail, .. } | State::Attaching { rail, .. } | State::Attached { rail, .. } => Some(rail),
        }
    }

    pub fn attached(&self) -> Option<LinkId> {
        match self.state {
            State::Attached { link, .. } => Some(link),
            _ => None,
        }
    }

    pub fn attachment(&self) -> Option<Attachment> {
        match (self.state, self.home) {
            (State::Attached { link, rail }, Some(home)) => Some(Attachment { home, rail, link }),
            _ => None,
        }
    }

    /// The link is open: returns the number of the attempt to attach by it.
    pub fn connected(&mut self, opened: LinkId, now: Nanos) -> Option<u64> {
        let State::Connecting { link, rail, .. } = self.state else { return None };
        if link != opened {
            return None;
        }
        self.attempts += 1;
        self.state = State::Attaching { link, rail, since: now };
        Some(self.attempts)
    }

    /// The home has admitted this attempt; false: it is not our current attempt.
    pub fn attach(&mut self, attempt: u64) -> bool {
        let State::Attaching { link, rail, .. } = self.state else { return false };
        if attempt != self.attempts {
            return false;
        }
        (self.failures, self.failing_since) = (0, None);
        self.state = State::Attached { link, rail };
        true
    }

    /// The home that has admitted the agent is this instance. Returns whether it was another one before, in the same epoch:
    /// this one remembers nothing of what that one was sent.
    pub fn meets_another(&mut self, instance: u64) -> bool {
        self.instance.replace(instance).is_some_and(|it| it != instance)
    }

    /// The home is at this array; 0: it does not say. Returns whether that is another one than the last home's, or may be.
    pub fn meets_another_array(&mut self, array: u32) -> bool {
        let known = self.array.is_some() || array != 0;
        let before = if known { self.array.replace(array) } else { None };
        array != 0 && before.is_some_and(|it| it != array)
    }

    pub fn array(&self) -> Option<u32> {
        self.array.filter(|it| *it != 0)
    }

    /// The link is gone: the other path is tried next, and after both a pause is made.
    pub fn lost(&mut self, now: Nanos) {
        let Some(rail) = self.rail() else { return };
        self.failures += 1;
        self.prefer = other(rail);
        let pause = self.pause(now);
        self.state = State::Idle { until: now + if self.failures.is_multiple_of(2) { pause } else { 0 } };
    }

    /// The home does not want the agent now. By the other path it would say the same.
    pub fn refused(&mut self, now: Nanos) {
        let pause = self.pause(now);
        let soon = self.failing_since.map_or(0, |since| (now - since) / 2).max(FIRST_RETRY);
        self.state = State::Idle { until: now + pause.min(soon) };
    }

    /// After an attempt that has failed.
    fn pause(&mut self, now: Nanos) -> Nanos {
        let since = *self.failing_since.get_or_insert(now);
        ((now - since) / RETRY_SHARE).clamp(RETRY, LONGEST_RETRY)
    }

    /// The home is another one: whatever there was is given up.
    pub fn reset(&mut self) {
        self.state = State::Idle { until: 0 };
    }

    /// A link that has waited for too long.
    pub fn overdue(&self, now: Nanos) -> Option<LinkId> {
        match self.state {
            State::Connecting { link, since, .. } | State::Attaching { link, since, .. } => {
                (now >= since + self.timeout(since)).then_some(link)
            }
            _ => None,
        }
    }

    /// Of an attempt that was begun then.
    fn timeout(&self, begun: Nanos) -> Nanos {
        let failing = self.failing_since.map_or(0, |it| begun.saturating_sub(it));
        (failing / TIMEOUT_SHARE).clamp(ATTACH_TIMEOUT, LONGEST_TIMEOUT)
    }

    /// What is to be opened now, if anything.
    pub fn open(&mut self, now: Nanos) -> Option<Effect> {
        let State::Idle { until } = self.state else { return None };
        let (home, rail) = (self.home?, self.usable_rail()?);
        if now < until {
            return None;
        }
        self.links += 1;
        let link = LinkId(self.links);
        self.state = State::Connecting { link, rail, since: now };
        Some(Effect::Connect { link, director: home.director, rail })
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        match self.state {
            State::Idle { until } => (self.home.is_some() && self.usable_rail().is_some()).then_some(until),
            State::Connecting { since, .. } | State::Attaching { since, .. } => Some(since + self.timeout(since)),
            State::Attached { .. } => None,
        }
    }

    fn usable_rail(&self) -> Option<Rail> {
        [self.prefer, other(self.prefer)].into_iter().find(|it| self.up[it.index()])
    }
}

fn other(rail: Rail) -> Rail {
    match rail {
        Rail::A => Rail::B,
        Rail::B => Rail::A,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;
    const HOME: Home = Home { director: DirectorId(1), epoch: Epoch(1) };

    /// When connections to a home that never answers are opened, in ms, within a minute.
    fn attempts(connection: &mut Connection, from: Nanos) -> Vec<Nanos> {
        let mut opened = Vec::new();
        for now in (from..from + 60_000 * MS).step_by(MS as usize) {
            if connection.overdue(now).is_some() {
                connection.lost(now);
            }
            if connection.open(now).is_some() {
                opened.push((now - from) / MS);
            }
        }
        opened
    }

    #[test]
    fn a_home_that_is_late_is_not_asked_more_and_more() {
        let mut connection = Connection::default();
        connection.set_home(Some(HOME));
        let opened = attempts(&mut connection, 0);
        assert_eq!(opened[..2], [0, 500], "soon by the other rail");
        assert!(opened.len() < 20, "{opened:?}");
    }

    #[test]
    fn a_home_that_refuses_is_asked_again_soon_and_then_seldom() {
        let mut connection = Connection::default();
        connection.set_home(Some(HOME));
        let is_asked = |ms: &Nanos| connection.open(ms * MS).inspect(|_| connection.refused(ms * MS)).is_some();
        let asked: Vec<Nanos> = (0..60_000).filter(is_asked).collect();
        assert_eq!(asked[..11], [0, 2, 4, 6, 9, 14, 21, 32, 48, 68, 88]);
        assert!(asked.len() < 110, "{asked:?}");
    }

    #[test]
    fn a_path_that_comes_up_is_tried_at_once() {
        let mut connection = Connection::default();
        connection.set_home(Some(HOME));
        attempts(&mut connection, 0);
        let now = 60_000 * MS;
        for rail in Rail::ALL {
            if connection.set_path(rail, false).is_some() {
                connection.lost(now);
            }
        }
        assert_eq!(connection.open(now), None);
        connection.set_path(Rail::B, true);
        assert_eq!(attempts(&mut connection, now)[..2], [0, 500]);
    }
}
