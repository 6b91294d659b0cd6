//! A session that leaves a silent portal for one that answers, long before its patience ends.
//!
//! ```text
//!   a login or a NOP has no answer ── PROBE_AFTER ──▶ probe all portals ──▶ its own one answers: the session stays
//!                                                            │ only another one answers
//!                                                            └── LEAVE_AFTER ──▶ the session ends
//! ```
//!
//! Leaving costs a LUN RESET, which disturbs other hosts. So a portal is not left while it answers a probe about as
//! soon as the others do, or while the whole array is silent.
//!
//! A session also leaves a portal that the director has found to lose packets, or whose [answers](super::refusals)
//! suggest that another portal would do better.

use std::net::SocketAddr;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath::Nanos;

use super::portals::Place;
use super::probes::Probes;
use super::refusals::Refusals;
use crate::lock;
use crate::san::{NotTaken, Refused, Report, Session, SessionEnd, Tag};
use crate::scsi::{Command, TaskManagement};

/// A session whose commands have no answer for this time sends a NOP.
pub(super) const NOP_AFTER: Duration = Duration::from_millis(250);

const MILLISECOND: Nanos = 1_000_000;
const PROBE_AFTER: Nanos = 250 * MILLISECOND;
/// The session's own portal may answer so much later than another one.
const LEAVE_AFTER: Nanos = 500 * MILLISECOND;
const LOOK_EVERY: Nanos = 20 * MILLISECOND;
const CHECK_LOSS_EVERY: Nanos = 500 * MILLISECOND;
/// If all portals give the same answers, each is tried once in this time.
const TRY_AGAIN_AFTER: Nanos = 600_000 * MILLISECOND;

pub(super) struct WatchedSession {
    session: Box<dyn Session>,
    place: Place,
    initiator: String,
    state: State,
    check_loss_at: Nanos,
    refusals: Refusals,
}

enum State {
    /// There is no silence, or the portal has answered a probe during the one that began then.
    Trusting(Option<Nanos>),
    Probing(Probing),
    /// It has reported its end. The connection is cut when the session is dropped.
    Left,
}

struct Probing {
    probes: Arc<Mutex<Probes>>,
    /// When the silence began.
    since: Nanos,
    look_at: Nanos,
    /// It is set when another portal answers.
    leave_at: Option<Nanos>,
}

impl WatchedSession {
    pub fn new(session: Box<dyn Session>, place: Place, initiator: String) -> Self {
        Self {
            session,
            place,
            initiator,
            state: State::Trusting(None),
            check_loss_at: 0,
            refusals: Refusals::default(),
        }
    }

    /// When the probes of the present silence begin; None: there is no silence that needs them.
    fn probe_at(&self) -> Option<Nanos> {
        let State::Trusting(explained) = self.state else { return None };
        self.session.unanswered_since().filter(|it| Some(*it) != explained).map(|it| it + PROBE_AFTER)
    }

    fn watch(&mut self, now: Nanos) -> Option<SessionEnd> {
        let silence = self.session.unanswered_since();
        if matches!(&self.state, State::Probing(it) if Some(it.since) != silence) {
            self.state = State::Trusting(None);
        }
        let since = silence?;
        if self.probe_at().is_some_and(|it| now >= it) {
            self.state =
                State::Probing(Probing { probes: self.place.portals.probes(), since, look_at: now, leave_at: None });
        }
        let State::Probing(probing) = &mut self.state else { return None };
        if now < probing.look_at {
            return None;
        }
        let silent = probing.silent_portals(&self.place, &self.initiator, now);
        if !silent.contains(&self.place.portal) {
            self.state = State::Trusting(Some(since));
            return None;
        }
        let another_answers = silent.len() <= self.place.others.len();
        let is_time = another_answers && now >= *probing.leave_at.get_or_insert(now + LEAVE_AFTER);
        is_time.then(|| self.leave(&silent, now))
    }

    fn leave(&mut self, silent: &[SocketAddr], now: Nanos) -> SessionEnd {
        self.state = State::Left;
        silent.iter().for_each(|it| self.place.portals.fail(*it, now));
        SessionEnd::Unavailable(format!("the portal {} is not responding, but another portal is", self.place.portal))
    }

    fn leave_if_lossy(&mut self, now: Nanos) -> Option<SessionEnd> {
        if now < self.check_loss_at {
            return None;
        }
        self.check_loss_at = now + CHECK_LOSS_EVERY;
        self.place.portals.leave_if_lossy(&self.place, now).then(|| {
            self.state = State::Left;
            SessionEnd::Unavailable(format!("the portal {} loses packets, but another does not", self.place.portal))
        })
    }

    /// Judges the reports from `first` on. The answer that ends the session is withheld, so the server repeats its command.
    fn leave_if_refused(&mut self, reports: &mut Vec<Report>, first: usize, now: Nanos) -> Option<SessionEnd> {
        let Place { vhba, portal, others, portals } = &self.place;
        let untried = || others.iter().find(|other| !portals.has_failed(*vhba, **other, TRY_AGAIN_AFTER, now));
        let (index, status, next) =
            reports.iter().enumerate().skip(first).find_map(|(index, report)| match report {
                Report::Completed { tag, response } if self.refusals.on_response(*tag, response, now) => {
                    Some((index, response.status, *untried()?))
                }
                _ => None,
            })?;
        reports.remove(index);
        reports.pop_if(|report| matches!(report, Report::Ended(_)));
        portals.refuse(*vhba, *portal, now);
        portals.prefer(*vhba, next);
        self.state = State::Left;
        Some(SessionEnd::Unavailable(format!("the portal {portal} answers {status}: the next login goes to {next}")))
    }

    fn has_left(&self) -> bool {
        matches!(self.state, State::Left)
    }
}

impl Probing {
    fn silent_portals(&mut self, place: &Place, initiator: &str, now: Nanos) -> Vec<SocketAddr> {
        self.look_at = now + LOOK_EVERY;
        let mut probes = lock(&self.probes);
        let all = place.others.iter().copied().chain([place.portal]);
        all.filter(|it| !probes.has_answered(*it, initiator, self.since, now)).collect()
    }
}

impl Session for WatchedSession {
    fn submit(&mut self, tag: Tag, command: Command, now: Nanos) -> Result<(), Refused> {
        if self.has_left() {
            return Err(Refused { command, why: NotTaken::NotOpen });
        }
        self.refusals.on_command(tag, &command, now);
        self.session.submit(tag, command, now)
    }

    fn manage(&mut self, tag: Tag, request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        if self.has_left() { Err(NotTaken::NotOpen) } else { self.session.manage(tag, request, now) }
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        if !self.has_left() {
            let first = into.len();
            self.session.poll(now, into);
            let end = self.leave_if_refused(into, first, now);
            into.extend(end.or_else(|| self.watch(now)).or_else(|| self.leave_if_lossy(now)).map(Report::Ended));
        }
    }

    fn log_out(&mut self, now: Nanos) {
        self.session.log_out(now);
    }

    fn give_up(&mut self) {
        self.session.give_up();
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.session.fd()
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let own = match &self.state {
            State::Trusting(_) => self.probe_at(),
            State::Probing(it) => Some(it.look_at),
            State::Left => return None,
        };
        own.into_iter().chain(self.session.next_deadline()).min()
    }
}
