//! A session that first ends the same identity's sessions at other portal groups, by a login and a logout at each. If a
//! group is unreachable, the session waits: a former home may be logged in there and send its remaining commands until
//! its lease ends, and the array may still execute the commands that it has received.

use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::Epoll;

use super::connection::{Connection, Endpoint};
use super::engine::{Event, Failure};
use super::login::{LoginError, LoginRefusal};
use super::portals::{Former, Portals};
use super::session::{IscsiSession, cannot_wait};
use crate::san::{NotTaken, Refused, Report, Session, SessionEnd, Tag};
use crate::scsi::{Command, TaskManagement};

/// A portal has at least so long to take a connection. The login itself has its usual time, since an array may hold it
/// back until the former session's commands have ended.
const CONNECTS_WITHIN: Nanos = 250_000_000;

pub struct SessionAfterFormer {
    /// Has one descriptor for the session's whole life.
    epoll: Epoll,
    endpoint: Endpoint,
    portals: Portals,
    phase: Phase,
}

enum Phase {
    /// Logins that end former sessions are under way.
    Former {
        logins: Vec<FormerLogin>,
        began: Nanos,
        /// The end of the wait for the portals that were not reached.
        until: Nanos,
    },
    Own(Box<IscsiSession>),
    /// The end is still to be told, or has been.
    Over(Option<SessionEnd>),
}

impl SessionAfterFormer {
    pub(super) fn begin(
        endpoint: Endpoint,
        former: Vec<Former>,
        portals: Portals,
        now: Nanos,
    ) -> Result<Self, SessionEnd> {
        let epoll = Epoll::new().map_err(|error| cannot_wait(&error))?;
        let open = |(token, Former { portal, until }): (u64, Former)| {
            let connection = Connection::open(Endpoint { portal, ..endpoint.clone() }, now)?;
            epoll.add(&connection.fd(), token)?;
            Ok(FormerLogin {
                portal,
                connection,
                logged_in: false,
                until,
                connect_until: until.max(now + CONNECTS_WITHIN),
            })
        };
        let former: std::io::Result<_> = (1..).zip(former).map(open).collect();
        let logins = former.map_err(|error| cannot_wait(&error))?;
        let phase = Phase::Former { logins, began: now, until: now };
        Ok(Self { epoll, endpoint, portals, phase })
    }

    /// The session of this director, once there is nothing more to wait for.
    fn log_in(&self, now: Nanos) -> Result<IscsiSession, SessionEnd> {
        let session = IscsiSession::open(self.endpoint.clone(), self.portals.clone(), now)?;
        if let Some(fd) = session.fd() {
            self.epoll.add(&fd, 0).map_err(|error| cannot_wait(&error))?;
        }
        Ok(session)
    }
}

/// A login that ends the session which a director may have had there.
struct FormerLogin {
    portal: SocketAddr,
    connection: Connection,
    logged_in: bool,
    /// See [`Former::until`].
    until: Nanos,
    connect_until: Nanos,
}

/// What became of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    /// No former session is there any more.
    Ended,
    NotReached,
}

impl FormerLogin {
    /// None: it goes on.
    fn poll(&mut self, portals: &Portals, now: Nanos) -> Option<Outcome> {
        let mut events = Vec::new();
        self.connection.poll(now, &mut events);
        if events.contains(&Event::LoggedIn) {
            self.logged_in = true;
            portals.learn(self.portal, self.connection.engine().agreement());
            self.connection.engine().log_out(now);
        }
        let late = now >= self.connect_until && self.connection.is_connecting();
        match events.last() {
            Some(Event::Ended(why)) if self.logged_in || says_that_nobody_is_there(why) => Some(Outcome::Ended),
            Some(Event::Ended(_)) => Some(self.not_reached()),
            _ => late.then(|| self.not_reached()),
        }
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let connecting = self.connection.is_connecting().then_some(self.connect_until);
        self.connection.next_deadline().into_iter().chain(connecting).min()
    }

    fn not_reached(&self) -> Outcome {
        tracing::warn!(portal = %self.portal, "not reached: a former session there cannot be ended, and is waited for");
        Outcome::NotReached
    }
}

/// Other refusals prove nothing: a new secret or a removed ACL ends no session.
fn says_that_nobody_is_there(why: &Failure) -> bool {
    let Failure::Login(LoginError::Refused(status)) = why else { return false };
    matches!(status.refusal(), LoginRefusal::NoSuchTarget | LoginRefusal::TargetRemoved)
}

impl Session for SessionAfterFormer {
    fn submit(&mut self, tag: Tag, command: Command, now: Nanos) -> Result<(), Refused> {
        match &mut self.phase {
            Phase::Own(session) => session.submit(tag, command, now),
            Phase::Former { .. } | Phase::Over(_) => Err(Refused { command, why: NotTaken::NotOpen }),
        }
    }

    fn manage(&mut self, tag: Tag, request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        match &mut self.phase {
            Phase::Own(session) => session.manage(tag, request, now),
            Phase::Former { .. } | Phase::Over(_) => Err(NotTaken::NotOpen),
        }
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        if let Phase::Former { logins, until, .. } = &mut self.phase {
            logins.retain_mut(|it| {
                let outcome = it.poll(&self.portals, now);
                if outcome == Some(Outcome::NotReached) {
                    *until = it.until.max(*until);
                }
                outcome.is_none()
            });
            if logins.is_empty() && now >= *until {
                let session = self.log_in(now);
                self.phase = session.map_or_else(|end| Phase::Over(Some(end)), |it| Phase::Own(Box::new(it)));
            }
        }
        match &mut self.phase {
            Phase::Own(session) => session.poll(now, into),
            Phase::Over(end) => into.extend(end.take().map(Report::Ended)),
            Phase::Former { .. } => {}
        }
    }

    fn log_out(&mut self, now: Nanos) {
        match &mut self.phase {
            Phase::Own(session) => session.log_out(now),
            Phase::Former { .. } => self.phase = Phase::Over(Some(SessionEnd::LoggedOut)),
            Phase::Over(_) => {}
        }
    }

    fn give_up(&mut self) {
        if let Phase::Own(session) = &mut self.phase {
            session.give_up();
        }
    }

    fn unanswered_since(&self) -> Option<Nanos> {
        match &self.phase {
            Phase::Own(session) => session.unanswered_since(),
            // Nothing has been heard of its own portal yet.
            Phase::Former { began, .. } => Some(*began),
            Phase::Over(_) => None,
        }
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.epoll.as_fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        match &self.phase {
            Phase::Own(session) => session.next_deadline(),
            Phase::Former { logins, until, .. } if logins.is_empty() => Some(*until),
            Phase::Former { logins, .. } => logins.iter().filter_map(FormerLogin::next_deadline).min(),
            Phase::Over(end) => end.as_ref().map(|_| 0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::san::iscsi::login::LoginStatus;

    #[test]
    fn only_a_portal_without_the_target_has_no_former_session() {
        let refused = |detail| Failure::Login(LoginError::Refused(LoginStatus { class: 2, detail }));
        assert_eq!(
            [0, 1, 2, 3, 4].map(|it| says_that_nobody_is_there(&refused(it))),
            [false, false, false, true, true]
        );
    }
}
