//! A session that first ends the same identity's sessions at other portal groups, by a login and a logout at each. If a
//! group is unreachable, the session waits: a former home may be logged in there and send its remaining commands until
//! its lease ends, and the array may still execute the commands that it has received. A stand-in cannot wait for that
//! lease, so its login fails instead. So does any login while a former home without a lease gate may be hanging.

use std::os::fd::{AsFd, BorrowedFd};

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::Epoll;

use super::connection::{Connection, Endpoint};
use super::engine::{Event, Failure};
use super::login::{LoginError, LoginRefusal};
use super::portals::{Former, Portals};
use super::session::{IscsiSession, cannot_wait};
use crate::san::{NotTaken, Refused, Report, STILL_RUNNING, Session, SessionEnd, Tag};
use crate::scsi::{Command, TaskManagement};

/// A portal has at least so long to take a connection. The login itself has its usual time, since an array may hold it
/// back until the former session's commands have ended. Where that has been waited for before, the first answer too must come in this time.
const CONNECTS_WITHIN: Nanos = 250_000_000;

/// Longer than the wait for any lease. It limits only a stand-in.
const LONGEST_CONNECT: Nanos = 70_000_000_000;

/// Each poll asks all connections, so their tokens are alike.
const ANY: u64 = 0;

pub struct SessionAfterFormer {
    /// Has one descriptor for the session's whole life.
    epoll: Epoll,
    endpoint: Endpoint,
    portals: Portals,
    phase: Phase,
}

enum Phase {
    Former(FormerLogins),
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
        let open = |it| FormerLogin::open(it, &endpoint, &epoll, now);
        let logins = former.into_iter().map(open).collect::<Result<_, _>>()?;
        let phase =
            Phase::Former(FormerLogins { logins, again: Vec::new(), unreached: Vec::new(), began: now, until: now });
        Ok(Self { epoll, endpoint, portals, phase })
    }

    /// Goes on with the former sessions. Returns this director's session once there is nothing more to wait for.
    fn end_former(&mut self, now: Nanos) -> Result<Option<IscsiSession>, SessionEnd> {
        let Phase::Former(former) = &mut self.phase else { return Ok(None) };
        former.poll(&self.portals, now);
        if former.until == STILL_RUNNING {
            let problem =
                "without a quorum, a takeover must end the home's session at every portal, and one is unreachable";
            return Err(SessionEnd::Unavailable(problem.to_owned()));
        }
        former.unreached.extend(former.again.extract_if(.., |next| next.until <= Some(now)));
        if former.logins.is_empty()
            && let Some(next) = former.again.pop()
        {
            let login = FormerLogin::open(next, &self.endpoint, &self.epoll, now)?;
            former.logins.push(FormerLogin { is_last_try: true, ..login });
        }
        if !former.logins.is_empty() || now < former.until {
            return Ok(None);
        }
        for unreached in &former.unreached {
            if let Some(director) = self.portals.late_writer(unreached) {
                return Err(SessionEnd::Unavailable(format!(
                    "director {director} has no lease gate and does not answer, so it may still write through the \
                     unreachable portal {}. Restart it, or power it off and run `twinrail director confirm-off {director}`",
                    unreached.portal
                )));
            }
        }
        self.log_in(now).map(Some)
    }

    fn log_in(&self, now: Nanos) -> Result<IscsiSession, SessionEnd> {
        let session = IscsiSession::open(self.endpoint.clone(), self.portals.clone(), now)?;
        if let Some(fd) = session.fd() {
            self.epoll.add(&fd, ANY).map_err(|error| cannot_wait(&error))?;
        }
        Ok(session)
    }
}

/// Logins that end former sessions.
struct FormerLogins {
    logins: Vec<FormerLogin>,
    /// Logins at two portals of one group may end each other. These are tried again one by one, while their wait lasts.
    again: Vec<Former>,
    unreached: Vec<Former>,
    began: Nanos,
    /// The end of the wait for the portals that were not reached.
    until: Nanos,
}

impl FormerLogins {
    fn poll(&mut self, portals: &Portals, now: Nanos) {
        self.logins.retain_mut(|login| {
            let outcome = login.poll(portals, now);
            let former = &login.former;
            match outcome {
                None | Some(Outcome::Ended) => {}
                Some(Outcome::CutShort) if !login.is_last_try && former.until > Some(now) => {
                    self.again.push(former.clone())
                }
                Some(Outcome::CutShort | Outcome::NotReached) => {
                    let portal = former.portal;
                    tracing::warn!(
                        %portal,
                        "cannot reach the portal to end a previous session; waiting for that session to time out"
                    );
                    self.until = self.until.max(former.until.unwrap_or(now));
                    self.unreached.push(former.clone());
                }
            }
            outcome.is_none()
        });
    }

    fn next_deadline(&self) -> Option<Nanos> {
        match self.logins.is_empty() {
            true => Some(self.until),
            false => self.logins.iter().filter_map(FormerLogin::next_deadline).min(),
        }
    }
}

/// A login that ends the session which a director may have had there.
struct FormerLogin {
    former: Former,
    connection: Connection,
    logged_in: bool,
    is_last_try: bool,
    connect_until: Nanos,
}

/// What became of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    /// No former session is there any more.
    Ended,
    /// The array took the connection, and ended it before the login was through.
    CutShort,
    NotReached,
}

impl FormerLogin {
    fn open(former: Former, endpoint: &Endpoint, epoll: &Epoll, now: Nanos) -> Result<Self, SessionEnd> {
        let mut endpoint = Endpoint { portal: former.portal, ..endpoint.clone() };
        endpoint.login.target = former.target.clone().or(endpoint.login.target);
        let connection = Connection::open(endpoint, now).map_err(|error| cannot_wait(&error))?;
        epoll.add(&connection.fd(), ANY).map_err(|error| cannot_wait(&error))?;
        let connect_until = former.until.unwrap_or(now).clamp(now + CONNECTS_WITHIN, now + LONGEST_CONNECT);
        Ok(Self { former, connection, logged_in: false, is_last_try: false, connect_until })
    }

    /// None: it goes on.
    fn poll(&mut self, portals: &Portals, now: Nanos) -> Option<Outcome> {
        let mut events = Vec::new();
        self.connection.poll(now, &mut events);
        if events.contains(&Event::LoggedIn) {
            self.logged_in = true;
            if self.former.target.is_none() {
                portals.learn(self.former.portal, self.connection.engine().agreement());
            }
            self.connection.engine().log_out(now);
        }
        let late = self.give_up_at().is_some_and(|it| now >= it);
        match events.last() {
            Some(Event::Ended(why)) if self.logged_in || says_that_nobody_is_there(why) => Some(Outcome::Ended),
            Some(Event::Ended(Failure::Closed | Failure::Connection { .. })) if self.connection.was_connected() => {
                Some(Outcome::CutShort)
            }
            Some(Event::Ended(_)) => Some(Outcome::NotReached),
            _ => late.then_some(Outcome::NotReached),
        }
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.connection.next_deadline().into_iter().chain(self.give_up_at()).min()
    }

    fn give_up_at(&self) -> Option<Nanos> {
        let is_hurried = self.former.until.is_none() && !self.connection.has_heard();
        (self.connection.is_connecting() || is_hurried).then_some(self.connect_until)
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
            Phase::Former(_) | Phase::Over(_) => Err(Refused { command, why: NotTaken::NotOpen }),
        }
    }

    fn manage(&mut self, tag: Tag, request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        match &mut self.phase {
            Phase::Own(session) => session.manage(tag, request, now),
            Phase::Former(_) | Phase::Over(_) => Err(NotTaken::NotOpen),
        }
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        match self.end_former(now) {
            Ok(None) => {}
            Ok(Some(session)) => self.phase = Phase::Own(Box::new(session)),
            Err(end) => self.phase = Phase::Over(Some(end)),
        }
        match &mut self.phase {
            Phase::Own(session) => session.poll(now, into),
            Phase::Over(end) => into.extend(end.take().map(Report::Ended)),
            Phase::Former(_) => {}
        }
    }

    fn log_out(&mut self, now: Nanos) {
        match &mut self.phase {
            Phase::Own(session) => session.log_out(now),
            Phase::Former(_) => self.phase = Phase::Over(Some(SessionEnd::LoggedOut)),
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
            Phase::Former(former) => Some(former.began),
            Phase::Over(_) => None,
        }
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.epoll.as_fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        match &self.phase {
            Phase::Own(session) => session.next_deadline(),
            Phase::Former(former) => former.next_deadline(),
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
