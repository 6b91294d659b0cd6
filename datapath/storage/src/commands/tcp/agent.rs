use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};

use twinrail_datapath::auth::Keyring;
use twinrail_datapath::{AdapterQos, Nanos, QosClass};
use twinrail_datapath_sys::{Epoll, Events, begin_connection};
use twinrail_proto::domain::{DirectorId, RailAddresses};

use super::fallback::{Fallback, Path, Verdict};
use super::opening::Opening;
use super::wire::{Seen, Wire, WireError};
use super::{NO_TIME, READY_AT_ONCE};
use crate::commands::initiator::Effect;
use crate::commands::rdma::{DataPorts, Transfer};
use crate::commands::{Initiator, LinkId};

/// Where the machines are.
#[derive(Clone, Debug)]
pub struct AgentAddresses {
    /// This server's.
    pub own: RailAddresses,
    pub directors: BTreeMap<DirectorId, RailAddresses>,
    /// The directors' TCP port for command streams.
    pub port: u16,
    /// The ports for command data on RDMA rails.
    pub data: DataPorts,
    pub keyring: Keyring,
}

/// An initiator with its connection.
pub struct TcpInitiator {
    initiator: Initiator,
    addresses: AgentAddresses,
    epoll: Epoll,
    events: Events,
    wires: BTreeMap<LinkId, Wire>,
    class: QosClass,
    /// The director and rail of the newest connection.
    path: Option<Path>,
    fallback: Fallback,
}

impl TcpInitiator {
    pub fn new(initiator: Initiator, addresses: AgentAddresses) -> io::Result<Self> {
        let (epoll, events) = (Epoll::new()?, Events::with_room_for(READY_AT_ONCE));
        Ok(Self {
            initiator,
            addresses,
            epoll,
            events,
            wires: BTreeMap::new(),
            class: QosClass::default(),
            path: None,
            fallback: Fallback::default(),
        })
    }

    /// For submitting and for what the control plane says. What follows from it is done by the next turn.
    pub fn initiator(&mut self) -> &mut Initiator {
        &mut self.initiator
    }

    /// Where directors are found has changed.
    pub fn set_directors(&mut self, directors: BTreeMap<DirectorId, RailAddresses>) {
        self.addresses.directors = directors;
    }

    /// This server's addresses have changed. A connection from a former address is closed, and the vHBA attaches again.
    pub fn set_own(&mut self, own: RailAddresses, data: DataPorts, now: Nanos) {
        let former = std::mem::replace(&mut self.addresses.own, own);
        self.addresses.data = data;
        if let Some(stale) = self.initiator.attachment().filter(|it| former.on(it.rail) != own.on(it.rail)) {
            self.lose(stale.link, now);
        }
    }

    /// Applies to the current connection and to later ones.
    pub fn set_class(&mut self, class: QosClass) {
        self.class = class;
        for wire in self.wires.values_mut() {
            wire.set_priority(class.priority);
            self.initiator.pace(if wire.uses_rdma() { class.policy } else { AdapterQos::default() });
        }
    }

    /// Why the current connection sends its data by TCP, although its rail is meant to use RDMA.
    pub fn rdma_failure(&self) -> Option<&str> {
        let wire = self.wires.get(&self.initiator.attachment()?.link)?;
        if wire.uses_rdma() { self.fallback.unproven_repair() } else { self.fallback.cause(self.path?) }
    }

    /// Readable when a turn would do something.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.epoll.as_fd()
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.initiator.next_deadline()
    }

    /// Does what can be done now. Adds what the owner of the commands has to know to `into`: completions, ended functions,
    /// notices and refusals, and never a connection's affairs.
    pub fn turn(&mut self, now: Nanos, into: &mut Vec<Effect>) -> io::Result<()> {
        self.epoll.wait(&mut self.events, NO_TIME)?;
        let ready: Vec<LinkId> = self.events.iter().map(|it| LinkId(it.token)).collect();
        for link in ready {
            self.look(link, now);
        }
        self.initiator.tick(now);
        self.carry_out(now, into);
        self.retry_rdma(now, into);
        Ok(())
    }

    /// A connection cannot begin to use RDMA, so it is replaced, at a moment when no command would have to be replayed.
    fn retry_rdma(&mut self, now: Nanos, into: &mut Vec<Effect>) {
        let Some((path, attachment)) = self.path.zip(self.initiator.attachment()) else { return };
        match self.wires.get(&attachment.link).and_then(Wire::transfer) {
            Some(transfer) if transfer.has_worked() => self.fallback.on_success(),
            None if self.initiator.is_idle() && self.fallback.begin_retry(path, now) => {
                self.lose(attachment.link, now);
                self.carry_out(now, into);
            }
            _ => {}
        }
    }

    fn look(&mut self, link: LinkId, now: Nanos) {
        let Some(wire) = self.wires.get_mut(&link) else { return };
        let mut seen = Seen::default();
        let result = wire.look(&mut seen);
        if let Some(path) = self.path.filter(|_| seen.rdma_declined) {
            let cause = "the director has another `rail` setting, or cannot use its RDMA port; see its log";
            self.fallback.on_failure(path, Verdict::TryAgain, cause.to_owned(), now);
            self.set_class(self.class);
        }
        if seen.opened {
            self.initiator.connected(link, now);
        }
        for parcel in seen.parcels {
            self.initiator.received(link, parcel, now);
        }
        if let Err(error) = result {
            tracing::info!(link = link.0, %error, "a vHBA's connection ended");
            self.fail(link, &error, now);
        }
    }

    /// Until the engine wants nothing more.
    fn carry_out(&mut self, now: Nanos, into: &mut Vec<Effect>) {
        loop {
            let effects = self.initiator.effects();
            let idle = effects.is_empty();
            for effect in effects {
                self.act(effect, now, into);
            }
            let broken = self.wires.iter_mut().filter_map(|(&link, it)| Some((link, it.flush(&self.epoll).err()?)));
            let broken: Vec<(LinkId, WireError)> = broken.collect();
            if idle && broken.is_empty() {
                return;
            }
            for (link, error) in broken {
                self.fail(link, &error, now);
            }
        }
    }

    fn act(&mut self, effect: Effect, now: Nanos, into: &mut Vec<Effect>) {
        match effect {
            Effect::Connect { link, director, rail } => match self.connect(link, (director, rail), now) {
                Ok(wire) => {
                    self.wires.insert(link, wire);
                    self.set_class(self.class);
                }
                Err(error) => {
                    tracing::info!(%director, %rail, %error, "cannot connect to a vHBA's home director");
                    self.initiator.closed(link, now);
                }
            },
            Effect::Send { link, parcel } => {
                if let Some(wire) = self.wires.get_mut(&link) {
                    wire.send(parcel);
                }
            }
            Effect::Close { link } => {
                self.wires.remove(&link);
            }
            Effect::Completed { .. }
            | Effect::Managed { .. }
            | Effect::Notice(_)
            | Effect::OtherArray
            | Effect::Refused(_) => into.push(effect),
        }
    }

    fn connect(&mut self, link: LinkId, path @ (director, rail): Path, now: Nanos) -> io::Result<Wire> {
        let unknown = || io::Error::new(io::ErrorKind::NotFound, "the director's addresses are not known");
        let to = self.addresses.directors.get(&director).ok_or_else(unknown)?.on(rail);
        self.path = Some(path);
        let transfer = self.transfer(path, now)?;
        let stream = begin_connection(Some(self.addresses.own.on(rail)), SocketAddr::new(to, self.addresses.port))?;
        Wire::new(stream, &self.epoll, link.0, (true, Opening::of_server(&self.addresses.keyring, to)), transfer)
    }

    fn transfer(&mut self, path @ (_, rail): Path, now: Nanos) -> io::Result<Option<Transfer>> {
        if self.fallback.avoids_rdma(path, now) {
            return Ok(None);
        }
        match self.addresses.data.transfer(rail, true) {
            Err(error) if self.addresses.data.is_optional(rail) => {
                self.fallback.on_failure(path, Verdict::TryAgain, error.to_string(), now);
                Ok(None)
            }
            result => result,
        }
    }

    fn fail(&mut self, link: LinkId, error: &WireError, now: Nanos) {
        if let Some(path) = self.path.filter(|(_, rail)| self.addresses.data.is_optional(*rail))
            && let Some(transfer) = self.wires.get(&link).and_then(Wire::transfer)
            && (transfer.has_unread_data() || matches!(error, WireError::Data(_)))
        {
            let cause = match error {
                WireError::Data(error) => error.to_string(),
                _ => "the connection ended while data were being transferred; see the director's log".to_owned(),
            };
            let verdict = if transfer.has_worked() { Verdict::Doubtful } else { Verdict::UseTcp };
            self.fallback.on_failure(path, verdict, cause, now);
        }
        self.lose(link, now);
    }

    fn lose(&mut self, link: LinkId, now: Nanos) {
        if self.wires.remove(&link).is_some() {
            self.initiator.closed(link, now);
        }
    }
}
