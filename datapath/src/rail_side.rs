//! The half of an engine that faces the rails, on directors and servers alike. It receives, separates hellos from
//! frames, and sends.

use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use twinrail_datapath_sys::{Epoll, Readiness};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::{
    HEADER_LENGTH, Header, Incarnation, Message, RecordHeader, SHORTEST_HELLO, next_record, parse,
};

use crate::Cause;
use crate::arena::{Arena, Piece};
use crate::auth::{Keyring, Proof};
use crate::config::Role;
use crate::counters::MachineTally;
use crate::driver::{RAILS, watch};
use crate::event::{Event, Events};
use crate::outbox::Outbox;
use crate::parts::Shared;
use crate::peer::PeerTable;
use crate::prober::Prober;
use crate::rail::{Incoming, Nanos, RailReceiver};

/// Machines of another cluster say hello a hundred times a second: it is told once in so long.
const OTHER_CLUSTER_EVERY: Nanos = 10_000_000_000;
/// Where there are many each is told sooner or later.
const STRANGERS_EVERY: Nanos = 50_000_000;
/// After this number of full batches in a row, the socket may have overflowed.
const OVERLOAD_BATCHES: u32 = 4;

pub(crate) struct RailSide {
    pub arena: Arena,
    pub outbox: Outbox,
    receivers: [Box<dyn RailReceiver>; 2],
    prober: Prober,
    header: Header,
    keyring: Keyring,
    incoming: Vec<Incoming>,
    records: VecDeque<RecordsFrom>,
    tally: Arc<MachineTally>,
    events: Arc<Events>,
    /// When another cluster was told of last.
    other_cluster_told: Option<Nanos>,
    stranger_told: Option<Nanos>,
    /// The same of one that says that it is a director: there are many more servers.
    director_told: Option<Nanos>,
    /// A receive of this turn may have left something behind.
    more: bool,
    /// For each rail, the number of such receives in a row.
    backlogs: [u32; 2],
}

/// The records of one message from a peer, which hold their slot.
struct RecordsFrom {
    peer: u32,
    records: Piece,
    proof: Proof,
    /// Where the next record starts.
    at: usize,
}

impl RailSide {
    pub fn new(
        role: Role,
        arena: Arena,
        outbox: Outbox,
        receivers: [Box<dyn RailReceiver>; 2],
        shared: &Shared,
    ) -> Self {
        Self {
            arena,
            outbox,
            receivers,
            prober: Prober::new(role, shared),
            header: shared.header,
            keyring: shared.keyring.clone(),
            incoming: Vec::with_capacity(256),
            records: VecDeque::with_capacity(256),
            tally: Arc::clone(&shared.tally),
            events: Arc::clone(&shared.events),
            other_cluster_told: None,
            stranger_told: None,
            director_told: None,
            more: false,
            backlogs: [0; 2],
        }
    }

    /// A wait for both rails.
    pub fn epoll(&self) -> io::Result<Arc<Epoll>> {
        let epoll = Epoll::new()?;
        for (rail, token) in RAILS {
            watch(&epoll, self.receivers[rail.index()].fd(), token)?;
        }
        Ok(Arc::new(epoll))
    }

    pub fn adopt(&mut self, peers: &PeerTable) {
        self.outbox.adopt(peers);
        self.prober.adopt(peers, &mut self.outbox);
    }

    pub fn begin(&mut self) {
        self.more = false;
    }

    /// Takes a batch from the rail that is ready, and handles its hellos. The caller must then take all of its records,
    /// by [`Self::next_record`].
    pub fn receive(&mut self, readiness: Readiness, peers: &PeerTable, now: Nanos) {
        let Some((rail, _)) = RAILS.into_iter().find(|&(_, token)| token == readiness.token) else { return };
        if readiness.error {
            self.read_refusals(rail, peers, now);
        }
        let mut incoming = std::mem::take(&mut self.incoming);
        let report = self.receivers[rail.index()].receive(&mut self.arena, now, &mut incoming);
        self.more |= report.more;
        let backlog = &mut self.backlogs[rail.index()];
        *backlog = if report.more { backlog.saturating_add(1) } else { 0 };
        if *backlog >= OVERLOAD_BATCHES || report.no_buffer > 0 {
            self.prober.on_overload(now);
        }
        self.tally.drops.add(Cause::UnknownPeer, report.strangers);
        self.tally.drops.add(Cause::BadFragment, report.bad_fragments);
        self.tally.drops.add(Cause::Incomplete, report.incomplete);
        self.tally.drops.add(Cause::NoBuffer, report.no_buffer);
        self.tally.messages_received.add(incoming.len() as u64);
        for message in incoming.drain(..) {
            match self.sort(rail, peers, message, now) {
                Ok(Some(records)) => self.records.push_back(records),
                Ok(None) => self.arena.release(message.message.slot),
                Err((cause, director)) => {
                    self.drop(cause, Some((message.from, director)), rail, now);
                    self.arena.release(message.message.slot);
                }
            }
        }
        self.incoming = incoming;
        if report.closed {
            self.read_refusals(rail, peers, now);
        }
    }

    /// The next record that was received: the peer, the header and the body. The body is valid until the next call.
    pub fn next_record(&mut self) -> Option<(u32, RecordHeader, Piece)> {
        while let Some(RecordsFrom { peer, records, proof, at }) = self.records.front_mut() {
            match next_record(self.arena.piece(*records), *at) {
                Some(Ok(record)) => {
                    *at = record.body.end;
                    if record.header.ready && *proof == Proof::FramesOnly {
                        self.tally.drops.add(Cause::Unauthenticated, 1);
                        continue;
                    }
                    let start = records.start as usize;
                    let body = Piece::new(records.slot, start + record.body.start..start + record.body.end);
                    return Some((*peer, record.header, body));
                }
                Some(Err(error)) => self.tally.dropped(None, error.into()),
                None => {}
            }
            self.arena.release(records.slot);
            self.records.pop_front();
        }
        None
    }

    /// The kernel has news of messages that came to nothing.
    fn read_refusals(&mut self, rail: Rail, peers: &PeerTable, now: Nanos) {
        while let Some(address) = self.receivers[rail.index()].next_refusal() {
            if let Some(peer) = peers.at(rail, address) {
                self.prober.on_refused(peer, rail, now);
            }
        }
        while let Some((cause, from)) = self.receivers[rail.index()].next_cause() {
            // The rail itself has not heard of everybody who has just come into the table.
            let from = from.filter(|it| cause != Cause::UnknownPeer || peers.at(rail, *it).is_none());
            self.drop(cause, from.map(|it| (it, false)), rail, now);
        }
    }

    /// Counts it, and says now and then who speaks that should not: from where, and whether it says that it is a director.
    fn drop(&mut self, cause: Cause, from: Option<(IpAddr, bool)>, rail: Rail, now: Nanos) {
        self.tally.drops.add(cause, 1);
        let Some((from, director)) = from else { return };
        let (told, every, event) = match cause {
            Cause::OtherCluster => {
                (&mut self.other_cluster_told, OTHER_CLUSTER_EVERY, Event::OtherCluster { from, rail })
            }
            Cause::UnknownPeer => {
                let told = if director { &mut self.director_told } else { &mut self.stranger_told };
                (told, STRANGERS_EVERY, Event::Stranger { from, rail, director })
            }
            _ => return,
        };
        if told.is_none_or(|told| now.saturating_sub(told) >= every) {
            *told = Some(now);
            (self.events)(event);
        }
    }

    /// Judges the paths, but not while something unread may prove that they live; and says hello.
    pub fn tick(&mut self, now: Nanos) {
        self.prober.tick(&mut self.arena, &mut self.outbox, !self.more, now);
    }

    /// See [`Prober::judge_promptness`].
    pub fn judge_promptness(&self, now: Nanos) -> bool {
        self.prober.judge_promptness(self.more, now)
    }

    /// See [`Prober::rests_until`].
    pub fn rests_until(&self) -> Option<Nanos> {
        self.prober.rests_until()
    }

    /// See [`Prober::take_change`].
    pub fn take_path_change(&mut self) -> bool {
        self.prober.take_change()
    }

    pub fn set_forwarding(&mut self, forwards: bool) {
        self.prober.lacks_lease = !forwards;
        self.prober.forwards = self.prober.forwards.and(Some(forwards));
    }

    pub fn flush(&mut self, now: Nanos) {
        self.outbox.flush(&mut self.arena, now);
    }

    pub fn farewell(&mut self, now: Nanos) {
        self.prober.say_goodbye(&mut self.arena, &mut self.outbox, now);
        self.flush(now);
    }

    /// Which process of a peer spoke last.
    pub fn process_of(&self, peer: u32) -> Option<Incarnation> {
        self.prober.process_of(peer)
    }

    pub fn has_more(&self) -> bool {
        self.more
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        let of_rails = self.receivers.iter().filter_map(|it| it.next_deadline());
        of_rails.chain(self.outbox.next_deadline()).chain(self.rests_until()).min()
    }

    /// Records that are to be carried, if it is not a hello. With an error: whether a director says hello.
    fn sort(
        &mut self,
        rail: Rail,
        peers: &PeerTable,
        Incoming { from, message }: Incoming,
        now: Nanos,
    ) -> Result<Option<RecordsFrom>, (Cause, bool)> {
        let refused = |cause| (cause, false);
        let bytes = self.arena.piece(message);
        let (header, parsed) = parse(bytes).map_err(|error| refused(error.into()))?;
        let (hello, records) = match parsed {
            Message::Hello(hello) => (Some(hello), 0),
            Message::Frames(records) | Message::Authenticated(records) => (None, records.len()),
            Message::Probe => (None, 0),
            // The rail puts fragments together; one that comes here was inside of another.
            Message::Fragment(_) => return Err(refused(Cause::BadFragment)),
            // A peer that takes this rail for one over verbs.
            Message::Connection(_) => return Err(refused(Cause::OtherRail)),
        };
        if header.cluster != self.header.cluster {
            return Err(refused(Cause::OtherCluster));
        }
        let director = hello.is_some_and(|it| it.director);
        let peer = peers.at(rail, from).ok_or((Cause::UnknownPeer, director))?;
        self.prober.on_packet(peer, rail);
        if parsed == Message::Probe {
            self.prober.on_probe(peer, rail, message.len(), now);
            return Ok(None);
        }
        let proof = match hello {
            Some(_) => self.keyring.open_greeting(from, bytes, HEADER_LENGTH + SHORTEST_HELLO),
            None => self.keyring.open_records(from, bytes, matches!(parsed, Message::Authenticated(_))),
        };
        if hello.is_some() && proof.is_err() {
            self.prober.on_rejected(peer, rail);
        }
        let proof = proof.map_err(refused)?;
        match proof {
            Proof::Trusted => self.prober.on_message(peer, rail, header.incarnation, now),
            Proof::FramesOnly => self.prober.on_frames(peer, rail, header.incarnation, now),
        }
        if let Some(hello) = hello {
            self.prober.on_hello(peer, rail, &hello, (&mut self.arena, &mut self.outbox), now);
            return Ok(None);
        }
        let records = Piece { start: message.end - records as u32, ..message };
        Ok(Some(RecordsFrom { peer, records, proof, at: 0 }))
    }
}
