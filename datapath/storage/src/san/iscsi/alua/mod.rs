//! Asymmetric access (ALUA, SPC-4, 5.15): a session that leaves its portal for a better one of the same director.
//!
//! ```text
//!   a LUN's first command; "standby"; "state changed" ──▶ ask each LUN for its groups ──▶ another portal costs less?
//!                                                             ▲                            │ no        │ yes, and it takes
//!                                                             └─ again, unless all is well ┘           ▼ a connection
//!                                                                        the session ends; the next login goes there
//! ```
//!
//! A vHBA has one session, so all its LUNs go by one portal: the one that blocks the fewest, and then the one that is
//! optimised for the most. Leaving is a lost session to the layers above, with its fence and its replay. The array alone
//! changes states: nothing here sends SET TARGET PORT GROUPS.

mod survey;

use std::net::{SocketAddr, TcpStream};
use std::os::fd::BorrowedFd;

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::begin_connection;

use super::portals::Place;
use crate::san::port_groups::{Cost, cost};
use crate::san::{NotTaken, Refused, Report, Session, SessionEnd, Tag};
use crate::scsi::{Command, Lun, Opcode, Response, SenseCode, SenseKey, TaskManagement};
use survey::{LATER, SOON, Survey};

/// Tags from here on are questions. A home counts its own from 1.
const FIRST_TAG: u64 = 1 << 63;

const MILLISECOND: Nanos = 1_000_000;
/// A better portal has so long to take a connection, and is looked at so often.
const CONNECTS_WITHIN: Nanos = 400 * MILLISECOND;
const LOOK_EVERY: Nanos = 5 * MILLISECOND;
/// A portal where a session failed is not worth a working session for so long: it may refuse this vHBA for good.
const SHUNNED_FOR: Nanos = 600_000 * MILLISECOND;
/// The same while some LUNs are blocked, and while all are.
const SHUNNED_IF_SOME: Nanos = 60_000 * MILLISECOND;
const SHUNNED_IF_ALL: Nanos = 5_000 * MILLISECOND;

pub struct AluaSession {
    session: Box<dyn Session>,
    place: Place,
    survey: Survey,
    /// Of the question that is under way; answers to older ones are dropped.
    tag: Tag,
    /// The LUN of the last question.
    asked: Lun,
    /// The LUN of the last task management function.
    managed: Option<Lun>,
    better: Option<Better>,
    /// It has reported its end. The connection is cut when the session is dropped.
    has_left: bool,
    /// Kept for its room.
    reports: Vec<Report>,
}

/// Connections to better portals, the best first. A portal that is not reached must not cost a session.
struct Better {
    connections: Vec<(SocketAddr, TcpStream)>,
    /// Of the session's own portal.
    cost: Cost,
    is_offline: bool,
    look_at: Nanos,
    until: Nanos,
}

impl AluaSession {
    pub fn new(session: Box<dyn Session>, place: Place, now: Nanos) -> Self {
        let (survey, tag) = (Survey::new(place.portals.luns_of(place.vhba), now), Tag(FIRST_TAG));
        Self {
            session,
            place,
            survey,
            tag,
            asked: Lun::ZERO,
            managed: None,
            better: None,
            has_left: false,
            reports: Vec::new(),
        }
    }

    fn sent(&mut self, lun: Lun, opcode: Opcode, now: Nanos) {
        if self.survey.sent(lun, opcode, now) {
            self.ask(now);
        }
    }

    /// Sends the next question, or judges what the round has found.
    fn ask(&mut self, now: Nanos) {
        self.tag.0 += 1;
        match self.survey.question().inspect(|it| self.asked = it.lun).map(|it| self.session.submit(self.tag, it, now))
        {
            Some(Ok(())) => {}
            Some(Err(_)) => self.survey.rest_until(now + SOON),
            None => self.judge(now),
        }
    }

    fn answered(&mut self, tag: Tag, response: &Response, now: Nanos, into: &mut Vec<Report>) {
        let attention = response.sense.filter(|it| it.key == SenseKey::UnitAttention).map(|it| it.code);
        into.extend(
            attention.filter(|it| *it != SenseCode::ACCESS_STATE_CHANGED).map(|it| Report::Attention(self.asked, it)),
        );
        if tag == self.tag && self.survey.is_asking() {
            self.survey.answered(response);
            self.ask(now);
        }
    }

    fn judge(&mut self, now: Nanos) {
        let (Place { vhba, portal, portals, .. }, survey) = (&self.place, &self.survey);
        portals.learn_groups(*vhba, *portal, &survey.membership);
        let mut own = cost(&survey.states, &survey.membership, &survey.membership);
        own.blocked += survey.offline;
        let connect = |portal| Some((portal, begin_connection(None, portal).ok()?));
        let connections: Vec<_> = self.better_portals(own, now).into_iter().filter_map(connect).collect();
        let (is_offline, until) = (survey.offline > 0, now + CONNECTS_WITHIN);
        let better = Better { connections, cost: own, is_offline, look_at: now, until };
        self.better = Some(better).filter(|it| !it.connections.is_empty());
        self.survey.rest_until(match own {
            _ if own.blocked > 0 || survey.incomplete => now + SOON,
            Cost { non_optimized: 1.., .. } => now + LATER,
            _ => Nanos::MAX,
        });
    }

    /// Those that are worth this session, the best first.
    fn better_portals(&self, own: Cost, now: Nanos) -> Vec<SocketAddr> {
        let (Place { vhba, others, portals, .. }, survey) = (&self.place, &self.survey);
        let shunned_for = match own.blocked {
            0 if now < survey.young_until => return Vec::new(),
            0 => SHUNNED_FOR,
            some if some < survey.states.len() + survey.offline => SHUNNED_IF_SOME,
            _ => SHUNNED_IF_ALL,
        };
        let tried = others.iter().filter(|it| !portals.has_failed(*vhba, **it, shunned_for, now));
        let priced = tried.map(|it| (cost(&survey.states, &portals.groups_of(*vhba, *it), &survey.membership), *it));
        let mut better: Vec<(Cost, SocketAddr)> = priced.filter(|it| it.0 < own).collect();
        better.sort_by_key(|it| it.0);
        better.into_iter().map(|it| it.1).collect()
    }

    /// Ends the session once the best portal has taken a connection, or any other one when the time is over.
    fn leave_if_reached(&mut self, now: Nanos) -> Option<SessionEnd> {
        let mut better = self.better.take_if(|it| now >= it.look_at)?;
        let is_over = now >= better.until;
        let mut considered = better.connections.iter().take(if is_over { usize::MAX } else { 1 });
        let Some((portal, _)) = considered.find(|it| it.1.peer_addr().is_ok()) else {
            better.look_at = now + LOOK_EVERY;
            self.better = (!is_over).then_some(better);
            return None;
        };
        self.place.portals.prefer(self.place.vhba, *portal);
        if better.is_offline {
            // No state says so elsewhere.
            self.place.portals.refuse(self.place.vhba, self.place.portal, now);
        }
        self.has_left = true;
        let state = if better.cost.blocked > 0 { "on standby" } else { "not optimised" };
        let from = self.place.portal;
        Some(SessionEnd::Unavailable(format!("the portal {from} is {state} (ALUA): the next login goes to {portal}")))
    }
}

impl Session for AluaSession {
    fn submit(&mut self, tag: Tag, command: Command, now: Nanos) -> Result<(), Refused> {
        if self.has_left {
            return Err(Refused { command, why: NotTaken::NotOpen });
        }
        let (lun, opcode) = (command.lun, command.cdb.opcode());
        self.session.submit(tag, command, now)?;
        self.sent(lun, opcode, now);
        Ok(())
    }

    fn manage(&mut self, tag: Tag, request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        self.managed = Some(request.lun);
        if self.has_left { Err(NotTaken::NotOpen) } else { self.session.manage(tag, request, now) }
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        if self.has_left {
            return;
        }
        let mut reports = std::mem::take(&mut self.reports);
        self.session.poll(now, &mut reports);
        let has_ended = matches!(reports.last(), Some(Report::Ended(_)));
        for report in reports.drain(..) {
            match &report {
                Report::Completed { tag, response } if tag.0 >= FIRST_TAG => {
                    self.answered(*tag, response, now, into);
                    continue;
                }
                Report::Completed { response, .. } => self.survey.heard(response),
                // A portal on standby may reject the fence's reset again and again, and then no command ever comes.
                Report::Managed { answer, .. } if !answer.is_complete() => {
                    self.managed.into_iter().for_each(|lun| self.sent(lun, Opcode::TEST_UNIT_READY, now));
                }
                // It may have ended the question without a word.
                Report::Managed { .. } if self.survey.is_asking() => self.survey.rest_until(now),
                _ => {}
            }
            into.push(report);
        }
        self.reports = reports;
        self.better.take_if(|_| has_ended);
        into.extend(self.leave_if_reached(now).map(Report::Ended));
    }

    fn log_out(&mut self, now: Nanos) {
        self.better = None;
        self.survey.rest_until(Nanos::MAX);
        self.session.log_out(now);
    }

    fn give_up(&mut self) {
        if !self.has_left {
            self.session.give_up();
        }
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.session.fd()
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let own = self.session.next_deadline().filter(|_| !self.has_left);
        own.into_iter().chain(self.better.as_ref().map(|it| it.look_at)).min()
    }
}

#[cfg(test)]
mod tests;
