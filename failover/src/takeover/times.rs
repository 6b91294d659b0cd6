use std::fmt;
use std::time::Duration;

use super::SLOW_AFTER;
use crate::Moment;

/// The steps of a takeover, in order (safety rule "Storage fence").
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    Login,
    UnitAttentions,
    Reset,
    /// Takes no time, because the server restores its reservations before it replays. The phase remains because
    /// released versions include it in their failover records.
    Reservations,
    /// The remaining wait for the quorum round that began after the login. The round has usually finished by now.
    Confirmation,
    Replay,
    Admitted,
}

impl Phase {
    pub const ALL: [Self; 7] = [
        Self::Login,
        Self::UnitAttentions,
        Self::Reset,
        Self::Reservations,
        Self::Confirmation,
        Self::Replay,
        Self::Admitted,
    ];

    /// The phase's name in failover records, logs and the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Login => "login",
            Self::UnitAttentions => "unit attentions",
            Self::Reset => "reset",
            Self::Reservations => "reservations",
            Self::Confirmation => "confirmation",
            Self::Replay => "replay",
            Self::Admitted => "admitted",
        }
    }
}

/// When a phase began, and when it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub start: Moment,
    /// `None` while the phase is running.
    pub end: Option<Moment>,
}

/// The times of one takeover's phases up to the first admission, for the failover record. LUNs that appear later do not
/// change them, and a session loss after the admission starts a new takeover. A phase with nothing to do has zero
/// duration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Times {
    began: Moment,
    restarts: u32,
    spans: [Option<Span>; Phase::ALL.len()],
    current: Option<Watch>,
}

/// The current phase. It is tracked after the first admission too, so that slow phases are still reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Watch {
    phase: Phase,
    since: Moment,
    report_at: Moment,
}

impl Times {
    pub(super) fn new(now: Moment) -> Self {
        Self { began: now, ..Self::default() }
    }

    /// When the takeover began: at the assignment or, if the vHBA had already been admitted, at the loss of the session
    /// or the lease.
    pub fn began(&self) -> Moment {
        self.began
    }

    /// How many times the takeover restarted because the session or the lease was lost. The spans describe the last
    /// attempt.
    pub fn restarts(&self) -> u32 {
        self.restarts
    }

    /// `None` if the phase has not been reached.
    pub fn span(&self, phase: Phase) -> Option<Span> {
        self.spans[phase as usize]
    }

    /// Entering the current phase again continues it.
    pub(super) fn enter(&mut self, phase: Phase, now: Moment) {
        if self.current.is_some_and(|it| it.phase == phase) {
            return;
        }
        let recording = self.span(Phase::Admitted).is_none();
        if recording {
            self.end_current(now);
            self.spans[phase as usize] = Some(Span { start: now, end: None });
        }
        self.current = Some(Watch { phase, since: now, report_at: now + SLOW_AFTER });
    }

    /// Handles the loss of the session or the lease. This starts a new takeover after an admission, and otherwise
    /// counts as a restart of the current one.
    pub(super) fn restart(&mut self, now: Moment) {
        *self = match self.span(Phase::Admitted) {
            Some(_) => Self::new(now),
            None => Self { restarts: self.restarts + 1, ..Self::new(self.began) },
        };
    }

    /// Ends the current phase without entering another.
    pub(super) fn leave(&mut self, now: Moment) {
        self.end_current(now);
        self.current = None;
    }

    /// Returns the current phase and its duration if it is due to be reported as slow, once every [`SLOW_AFTER`].
    pub(super) fn slow(&mut self, now: Moment) -> Option<(Phase, Duration)> {
        let watch = self.current.as_mut().filter(|it| it.phase != Phase::Admitted && now >= it.report_at)?;
        watch.report_at = now + SLOW_AFTER;
        Some((watch.phase, now.since(watch.since)))
    }

    pub(super) fn next_deadline(&self) -> Option<Moment> {
        self.current.filter(|it| it.phase != Phase::Admitted).map(|it| it.report_at)
    }

    fn end_current(&mut self, now: Moment) {
        if let Some(Watch { phase, .. }) = self.current
            && let Some(span) = &mut self.spans[phase as usize]
        {
            span.end.get_or_insert(now);
        }
    }
}

impl Span {
    /// How long the phase took, or has taken by `now`.
    pub fn duration(&self, now: Moment) -> Duration {
        self.end.unwrap_or(now).since(self.start)
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
