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
use super::portals::Portals;
use super::session::{IscsiSession, cannot_wait};
use crate::san::{NotTaken, Refused, Report, Session, SessionEnd, Tag};
use crate::scsi::{Command, TaskManagement};

pub struct SessionAfterFormer {
    /// Has one descriptor for the session's whole life.
    epoll: Epoll,
    endpoint: Endpoint,
    portals: Portals,
    phase: Phase,
}

enum Phase {
    /// Logins that end former sessions are under way. Connections are waited for until then; a login itself has its time, since an array may
    /// hold it back until the former session's commands have ended.
    Former {
        logins: Vec<FormerLogin>,
        until: Nanos,
        /// One of them was not reached.
        wait: bool,
    },
    Own(Box<IscsiSession>),
    /// The end is still to be told, or has been.
    Over(Option<SessionEnd>),
}

impl SessionAfterFormer {
    pub fn begin(
        endpoint: Endpoint,
        former: Vec<SocketAddr>,
        portals: Portals,
        (until, now): (Nanos, Nanos),
    ) -> Result<Self, SessionEnd> {
        let epoll = Epoll::new().map_err(|error| cannot_wait(&error))?;
        let open = |(token, portal): (u64, SocketAddr)| {
            let connection = Connection::open(Endpoint { portal, ..endpoint.clone() }, now)?;
            epoll.add(&connection.fd(), token)?;
            Ok(FormerLogin { portal, connection, logged_in: false })
        };
        let former: std::io::Result<_> = (1..).zip(former).map(open).collect();
        let logins = former.map_err(|error| cannot_wait(&error))?;
        let phase = Phase::Former { logins, until, wait: false };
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

/// A login that ends the session which another director may have had there.
struct FormerLogin {
    portal: SocketAddr,
    connection: Connection,
    logged_in: bool,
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
    fn poll(&mut self, portals: &Portals, until: Nanos, now: Nanos) -> Option<Outcome> {
        let mut events = Vec::new();
        self.connection.poll(now, &mut events);
        if events.contains(&Event::LoggedIn) {
            self.logged_in = true;
            portals.learn(self.portal, self.connection.engine().agreement());
            self.connection.engine().log_out(now);
        }
        let late = now >= until && self.connection.is_connecting();
        match events.last() {
            Some(Event::Ended(why)) if self.logged_in || says_that_nobody_is_there(why) => Some(Outcome::Ended),
            Some(Event::Ended(_)) => Some(self.not_reached()),
            _ => late.then(|| self.not_reached()),
        }
    }

    fn not_reached(&self) -> Outcome {
        tracing::warn!(portal = %self.portal, "not reached: another director may have a session there until its lease has ended");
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
        if let Phase::Former { logins, until, wait } = &mut self.phase {
            logins.retain_mut(|it| {
                let outcome = it.poll(&self.portals, *until, now);
                *wait |= outcome == Some(Outcome::NotReached);
                outcome.is_none()
            });
            if logins.is_empty() && (!*wait || now >= *until) {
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

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.epoll.as_fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        match &self.phase {
            Phase::Own(session) => session.next_deadline(),
            Phase::Former { logins, until, .. } => {
                let waits = logins.is_empty() || logins.iter().any(|it| it.connection.is_connecting());
                logins.iter().filter_map(|it| it.connection.next_deadline()).chain(waits.then_some(*until)).min()
            }
            Phase::Over(end) => end.as_ref().map(|_| 0),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::sync::{Arc, Mutex};
    use std::time::{Duration, Instant};

    use twinrail_datapath_sys::monotonic_ns;
    use twinrail_proto::domain::AdapterId;

    use super::*;
    use crate::san::iscsi::IscsiSan;
    use crate::san::iscsi::engine::tests::peer::Peer;
    use crate::san::iscsi::login::LoginStatus;
    use crate::san::iscsi::pdu::{FromInitiator, Stage};
    use crate::san::{Identity, San, SessionId};

    type Log = Arc<Mutex<Vec<String>>>;

    /// A portal of this group, which writes down who comes and goes.
    fn portal(name: &'static str, group: u16, log: &Log) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, log) = (listener.local_addr().unwrap(), log.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let (mut stream, log) = (stream.unwrap(), log.clone());
                std::thread::spawn(move || {
                    let mut peer = Peer::new(&format!("TargetPortalGroupTag={group}"));
                    let mut room = [0; 4096];
                    while let Ok(count @ 1..) = stream.read(&mut room) {
                        peer.hear(&room[..count]);
                        for pdu in peer.seen.drain(..) {
                            match pdu {
                                FromInitiator::Login(it) if it.stage == Stage::Operational => {
                                    log.lock().unwrap().push(format!("{name} in"));
                                }
                                FromInitiator::Logout(_) => log.lock().unwrap().push(format!("{name} out")),
                                _ => {}
                            }
                        }
                        let _gone = stream.write_all(&peer.take_octets());
                    }
                });
            }
        });
        address
    }

    fn log_in(san: &IscsiSan, log: &Log) -> Vec<String> {
        log.lock().unwrap().clear();
        let identity = Identity { wwpn: "5001438000000001".parse().unwrap(), session: SessionId::of(AdapterId(1)) };
        let now = monotonic_ns();
        let mut session = san.log_in(identity, now, now).unwrap();
        let mut reports = Vec::new();
        while reports.is_empty() {
            session.poll(monotonic_ns(), &mut reports);
            std::thread::sleep(Duration::from_millis(1));
        }
        assert_eq!(reports, [Report::LoggedIn]);
        log.lock().unwrap().clone()
    }

    fn san(portal: SocketAddr, others: &[SocketAddr]) -> IscsiSan {
        let portals = Portals::default();
        portals.set_others(others.to_vec());
        IscsiSan { portals, ..IscsiSan::at(portal, "iqn.a") }
    }

    #[test]
    fn sessions_at_other_portal_groups_end_before_the_login() {
        let log = Log::default();
        let [a, b, c] = [("a", 1), ("b", 2), ("c", 1)].map(|(name, group)| portal(name, group, &log));
        let san = san(a, &[a, b]);
        let all = ["b in", "b out", "a in"];
        assert_eq!(log_in(&san, &log), all, "nothing is known of the groups yet");
        assert_eq!(log_in(&san, &log), all);
        san.portals.set_others(vec![a, c]);
        assert_eq!(log_in(&san, &log), ["c in", "c out", "a in"]);
        assert_eq!(log_in(&san, &log), ["a in"], "one login ends all of its group");
        let own = IscsiSan { addresses: vec![a, b], ..san };
        own.portals.set_others(Vec::new());
        own.portals.fail(a, monotonic_ns());
        assert_eq!(log_in(&own, &log), ["a in", "a out", "b in"], "its own session at the former portal, too");
    }

    #[test]
    fn only_a_portal_without_the_target_has_no_former_session() {
        let refused = |detail| Failure::Login(LoginError::Refused(LoginStatus { class: 2, detail }));
        assert_eq!(
            [0, 1, 2, 3, 4].map(|it| says_that_nobody_is_there(&refused(it))),
            [false, false, false, true, true]
        );
    }

    #[test]
    fn where_a_portal_is_not_reached_the_former_home_s_lease_is_waited_for() {
        let log = Log::default();
        let nobody = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let san = san(portal("a", 1, &log), &[nobody]);
        let lease = Duration::from_millis(300);
        san.portals.set_stopped_after(lease);
        let start = Instant::now();
        assert_eq!(log_in(&san, &log), ["a in"]);
        assert!(start.elapsed() >= lease, "{:?}", start.elapsed());
        let identity = Identity { wwpn: "5001438000000001".parse().unwrap(), session: SessionId::of(AdapterId(1)) };
        let (now, mut reports) = (monotonic_ns(), Vec::new());
        let mut session = san.log_in(identity, now - lease.as_nanos() as Nanos, now).unwrap();
        while reports.is_empty() && start.elapsed() < 100 * lease {
            session.poll(monotonic_ns(), &mut reports);
        }
        assert_eq!((reports, log.lock().unwrap().len()), (vec![Report::LoggedIn], 2), "once is enough");
    }
}
