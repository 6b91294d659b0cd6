use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, Mutex};

use twinrail_datapath::{LeaseGate, Nanos};
use twinrail_datapath_sys::monotonic_ns;
use twinrail_proto::domain::{Wwn, initiator_name, join_portals};

use super::alua::AluaSession;
use super::connection::{Connection, Endpoint};
use super::engine::{Event, Patience};
use super::former::SessionAfterFormer;
use super::login::{Chap, LoginSettings, Offer};
use super::portals::{Place, Portals};
use super::silence::{NOP_AFTER, WatchedSession};
use crate::lock;
use crate::san::{
    Character, Identity, NotTaken, Refused, Report, San, Session, SessionEnd, SessionId, Tag, array_named,
};
use crate::scsi::{Command, TaskManagement};

/// A target of an iSCSI array, as vHBAs log in there.
#[derive(Clone, Debug)]
pub struct IscsiSan {
    /// By which this director logs in, the one that it prefers first. At least one.
    pub addresses: Vec<SocketAddr>,
    /// The target's iSCSI name.
    pub target: String,
    /// See [`initiator_name`].
    pub initiator_prefix: Option<String>,
    /// Of all vHBAs that have no credentials of their own.
    pub chap: Option<Chap>,
    pub vhba_chap: VhbaChap,
    pub offer: Offer,
    pub patience: Patience,
    pub portals: Portals,
    /// What is known of the array: it answers a login only when every command of the session that it replaces is dead or
    /// finished. The standard lets an array do otherwise, and tgt does.
    pub login_fences: bool,
    pub gate: Option<Arc<LeaseGate>>,
}

/// The credentials that vHBAs have for themselves. Clones share them, and a change applies to the next login.
#[derive(Clone, Debug, Default)]
pub struct VhbaChap(Arc<Mutex<BTreeMap<Wwn, Chap>>>);

impl VhbaChap {
    pub fn set(&self, all: BTreeMap<Wwn, Chap>) {
        *lock(&self.0) = all;
    }

    fn of(&self, wwpn: Wwn) -> Option<Chap> {
        lock(&self.0).get(&wwpn).cloned()
    }
}

/// So much of a lost session's silence counts as time in which the array got no commands. Only its answers may have been lost.
const MOST_SILENCE: Nanos = 1_000_000_000;

/// One vHBA at one target.
pub(super) struct IscsiSession {
    connection: Connection,
    vhba: SessionId,
    portal: SocketAddr,
    portals: Portals,
    logged_in: bool,
    /// Kept for its room.
    events: Vec<Event>,
}

impl IscsiSan {
    /// Without authentication, of an array of which nothing is known.
    pub fn at(portal: SocketAddr, target: &str) -> Self {
        Self {
            addresses: vec![portal],
            target: target.to_owned(),
            initiator_prefix: None,
            chap: None,
            vhba_chap: VhbaChap::default(),
            offer: Offer::default(),
            patience: Patience::default(),
            portals: Portals::default(),
            login_fences: false,
            gate: None,
        }
    }
}

impl San for IscsiSan {
    fn character(&self) -> Character {
        Character {
            shared_between_machines: true,
            // By another portal it may end nothing: after a loss the next login may go there.
            login_fences: self.login_fences && self.addresses.len() == 1,
            description: format!("iSCSI target {} at {}", self.target, join_portals(&self.addresses)),
        }
    }

    fn log_in(&self, identity: Identity, since: Nanos, now: Nanos) -> Result<Box<dyn Session>, SessionEnd> {
        let login = LoginSettings {
            initiator: initiator_name(self.initiator_prefix.as_deref(), identity.wwpn),
            target: Some(self.target.clone()),
            chap: self.vhba_chap.of(identity.wwpn).or_else(|| self.chap.clone()),
            offer: Offer { md5_only: self.portals.md5_only(), ..self.offer.clone() },
        };
        let Some(portal) = self.portals.next_of(identity.session, &self.addresses, now) else {
            return Err(SessionEnd::Unavailable("the SAN has no portal".to_owned()));
        };
        let others = self.addresses.iter().copied().filter(|it| *it != portal).collect();
        let place = Place { vhba: identity.session, portal, others, portals: self.portals.clone() };
        let (initiator, mut patience) = (login.initiator.clone(), self.patience);
        if !place.others.is_empty() {
            patience.busy = patience.busy.min(NOP_AFTER);
        }
        let gate = self.gate.clone().map(|gate| (gate, identity.wwpn));
        let endpoint = Endpoint { portal, login, isid: identity.session.0, patience, gate };
        let former = self.portals.former_of(&place, since, now);
        let session: Box<dyn Session> = match former.is_empty() {
            true => Box::new(IscsiSession::open(endpoint, self.portals.clone(), now)?),
            false => Box::new(SessionAfterFormer::begin(endpoint, former, self.portals.clone(), now)?),
        };
        if place.others.is_empty() {
            return Ok(session);
        }
        let session = WatchedSession::new(session, place.clone(), initiator);
        Ok(Box::new(AluaSession::new(Box::new(session), place, now)))
    }

    /// Whatever the portal.
    fn array(&self, _wwpn: Wwn) -> u32 {
        array_named(self.target.as_bytes())
    }
}

pub(super) fn cannot_wait(error: &std::io::Error) -> SessionEnd {
    SessionEnd::Connection { operation: "poll the connection to the target", reason: error.to_string() }
}

impl IscsiSession {
    pub fn open(endpoint: Endpoint, portals: Portals, now: Nanos) -> Result<Self, SessionEnd> {
        let (vhba, portal) = (SessionId(endpoint.isid), endpoint.portal);
        let connection = Connection::open(endpoint, now).map_err(|error| cannot_wait(&error))?;
        Ok(Self { connection, vhba, portal, portals, logged_in: false, events: Vec::new() })
    }
}

impl Drop for IscsiSession {
    fn drop(&mut self) {
        if self.logged_in {
            self.portals.leave(self.vhba, self.portal, self.connection.engine().silent_since(MOST_SILENCE));
        }
    }
}

impl Session for IscsiSession {
    fn submit(&mut self, tag: Tag, command: Command, now: Nanos) -> Result<(), Refused> {
        self.connection.engine().at(now).submit(tag, command)
    }

    fn manage(&mut self, tag: Tag, request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        self.connection.engine().at(now).manage(tag, request)
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        self.connection.poll(now, &mut self.events);
        if self.events.contains(&Event::LoggedIn) {
            self.logged_in = true;
            self.portals.enter(self.vhba, self.portal, now);
            self.portals.learn(self.portal, self.connection.engine().agreement());
            self.portals.set_md5_only(self.connection.is_md5_only());
        }
        if let Some(Event::Ended(why)) = self.events.last() {
            match SessionEnd::from(why.clone()) {
                SessionEnd::LoggedOut => {}
                SessionEnd::Denied(_) => {
                    self.portals.refuse(self.vhba, self.portal, now);
                    // The array may have been set to refuse MD5 since.
                    self.portals.set_md5_only(false);
                }
                _ => self.portals.fail(self.portal, now),
            }
        }
        self.events.drain(..).for_each(|event| report(event, into));
    }

    fn log_out(&mut self, now: Nanos) {
        self.connection.engine().log_out(now);
    }

    fn give_up(&mut self) {
        if !self.connection.engine().has_ended() {
            self.portals.fail(self.portal, monotonic_ns());
        }
    }

    fn unanswered_since(&self) -> Option<Nanos> {
        self.connection.unanswered_since()
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.connection.fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.connection.next_deadline()
    }
}

fn report(event: Event, into: &mut Vec<Report>) {
    match event {
        Event::LoggedIn => into.push(Report::LoggedIn),
        Event::Completed { tag, response } => Report::completed(tag, response, into),
        Event::Managed { tag, answer } => into.push(Report::Managed { tag, answer }),
        Event::LunsChanged => into.push(Report::LunsChanged),
        Event::Ended(failure) => into.push(Report::Ended(failure.into())),
        Event::Text(_) | Event::Redirected(_) => {
            unreachable!("sessions send no text requests, and the connection handles redirects")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vhba_is_named_by_its_wwpn() {
        let wwpn = "50:01:43:80:00:00:00:0a".parse().unwrap();
        assert_eq!(initiator_name(None, wwpn), "naa.500143800000000a");
        assert_eq!(initiator_name(Some("iqn.2026-11.net.example"), wwpn), "iqn.2026-11.net.example:500143800000000a");
    }
}
