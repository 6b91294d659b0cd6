//! The messages that one thread sends to the rails in one turn. Small frames for the same path are packed into one
//! message; a large frame is sent alone, from the buffer that received it.
//!
//! ```text
//!   frame ≤ PACK_LIMIT ──copy──▶ open message of the path ──full, or the turn ends──▶ posted
//!   frame > PACK_LIMIT ──▶ the open message is posted first, so that frames stay in order ──▶ posted in place
//! ```

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use twinrail_proto::domain::Rail;
use twinrail_proto::rail::{AUTH_LENGTH, HEADER_LENGTH, Header, Kind, MAX_MESSAGE, RECORD_HEADER_LENGTH, next_record};

use crate::Cause;
use crate::arena::{Arena, Piece, Slot};
use crate::auth::Keyring;
use crate::counters::MachineTally;
use crate::head::Head;
use crate::parts::Shared;
use crate::peer::PeerTable;
use crate::qos::{Class, Classes, Delayed, DelayedRecord};
use crate::rail::{Nanos, Outgoing, RailSender, SendReport};
use crate::segments::{is_udp_super_frame, split_udp};

/// Records up to this size are copied into a common message: copying costs less than a datagram of their own.
const PACK_LIMIT: usize = 4096;

/// Common messages grow to this size. Larger ones save nothing more, and would keep the receiver from other work for
/// too long.
const PACKED_MESSAGE: usize = 16 << 10;

pub(crate) struct Outbox {
    header: [u8; HEADER_LENGTH],
    authenticated_header: [u8; HEADER_LENGTH],
    keyring: Keyring,
    senders: [Box<dyn RailSender>; 2],
    /// By peer and rail.
    open: Vec<Option<OpenMessage>>,
    /// Which of them were opened in this turn.
    opened: Vec<usize>,
    tally: Arc<MachineTally>,
    /// The record that is being segmented.
    scratch: Vec<u8>,
    /// When the turn began.
    now: Nanos,
    /// Limits are enforced here on RDMA rails.
    rdma: [bool; 2],
    delayed: Delayed,
}

/// A peer's place in the table, a rail and a QoS class.
type Destination = (u32, Rail, u32);

#[derive(Clone, Copy)]
struct OpenMessage {
    slot: Slot,
    length: usize,
    to: IpAddr,
    limit: u32,
    class: u32,
    /// Its records have no frames: they are a server's choices.
    control: bool,
}

impl Outbox {
    pub fn new(senders: [Box<dyn RailSender>; 2], shared: &Shared) -> Self {
        let [header, authenticated_header] =
            [Kind::Frames, Kind::Authenticated].map(|kind| Header { kind, ..shared.header }.encode());
        Self {
            header,
            authenticated_header,
            keyring: shared.keyring.clone(),
            senders,
            open: Vec::new(),
            opened: Vec::new(),
            tally: Arc::clone(&shared.tally),
            scratch: Vec::new(),
            now: 0,
            rdma: shared.rdma,
            delayed: Delayed::default(),
        }
    }

    /// Makes room for the peers of a new table. Everything was flushed before.
    pub fn adopt(&mut self, peers: &PeerTable) {
        assert!(self.opened.is_empty(), "a table may change only between turns");
        self.open.clear();
        self.open.resize(2 * peers.entries().len(), None);
    }

    /// Begins a turn by queueing the delayed records that are due. `closed`: why all of them must be dropped instead.
    pub fn begin(
        &mut self,
        arena: &mut Arena,
        peers: &PeerTable,
        classes: &Classes,
        closed: Option<Cause>,
        now: Nanos,
    ) {
        self.now = now;
        while let Some(record) = self.delayed.take_due(closed.map_or(now, |_| Nanos::MAX)) {
            let refusal = closed.or((!classes.contains(record.class)).then_some(Cause::Released));
            if let Some(cause) = refusal.or_else(|| self.push_delayed(arena, peers, &record).err()) {
                self.tally.dropped(None, cause);
            }
        }
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.delayed.next_deadline()
    }

    /// Queues a record: `record` is its header and the start of its body, `rest` the rest of its body.
    pub fn push(
        &mut self,
        arena: &mut Arena,
        peers: &PeerTable,
        (peer, rail, class): (u32, Rail, &Class),
        record: Head,
        rest: Option<Piece>,
    ) -> Result<(), Cause> {
        if self.rdma[rail.index()] {
            let parts = [record.bytes(), rest.map_or(&[], |it| arena.piece(it))];
            if self.delayed.keep(class, (rail, peers.entry(peer).addresses.on(rail)), parts, self.now)? {
                return Ok(());
            }
        }
        self.push_now(arena, peers, (peer, rail, class.id), record, rest)
    }

    fn push_delayed(&mut self, arena: &mut Arena, peers: &PeerTable, record: &DelayedRecord) -> Result<(), Cause> {
        let ((rail, address), (header, body)) = (record.to, record.bytes.split_at(RECORD_HEADER_LENGTH));
        let peer = peers.at(rail, address).ok_or(Cause::NotConnected)?;
        if arena.free_slots() < 4 {
            self.flush(arena, self.now);
        }
        let body = arena.store(body).ok_or(Cause::NoBuffer)?;
        let pushed = self.push_now(arena, peers, (peer, rail, record.class), Head::EMPTY.with(header), Some(body));
        arena.release(body.slot);
        pushed
    }

    fn push_now(
        &mut self,
        arena: &mut Arena,
        peers: &PeerTable,
        path: Destination,
        record: Head,
        rest: Option<Piece>,
    ) -> Result<(), Cause> {
        let body = [&record.bytes()[RECORD_HEADER_LENGTH..], rest.map_or(&[], |it| arena.piece(it))];
        if peers.entry(path.0).paths[path.1.index()].accepts_udp_super_frames.load(Relaxed)
            || !body.into_iter().find(|it| !it.is_empty()).is_some_and(is_udp_super_frame)
        {
            return self.push_whole(arena, peers, path, record, rest);
        }
        let mut scratch = std::mem::take(&mut self.scratch);
        scratch.clear();
        [record.bytes(), body[1]].iter().for_each(|it| scratch.extend_from_slice(it));
        let pushed = self.push_datagrams(arena, peers, path, &mut scratch);
        self.scratch = scratch;
        pushed
    }

    fn push_datagrams(
        &mut self,
        arena: &mut Arena,
        peers: &PeerTable,
        path: Destination,
        record: &mut [u8],
    ) -> Result<(), Cause> {
        let header = next_record(record, 0).ok_or(Cause::CutShort)??.header;
        split_udp(&mut record[RECORD_HEADER_LENGTH..], |headers, payload| {
            if arena.free_slots() < 2 {
                self.flush(arena, self.now);
            }
            let (slot, length) = (arena.store(headers).ok_or(Cause::NoBuffer)?.slot, headers.len() + payload.len());
            arena.bytes_mut(slot)[headers.len()..length].copy_from_slice(payload);
            let head = Head::EMPTY.with(&header.encode(length));
            let pushed = self.push_whole(arena, peers, path, head, Some(Piece::new(slot, 0..length)));
            arena.release(slot);
            pushed
        })
    }

    fn push_whole(
        &mut self,
        arena: &mut Arena,
        peers: &PeerTable,
        (peer, rail, class): Destination,
        record: Head,
        rest: Option<Piece>,
    ) -> Result<(), Cause> {
        let path = 2 * peer as usize + rail.index();
        let entry = peers.entry(peer);
        let (to, limit) = (entry.addresses.on(rail), entry.paths[rail.index()].limit());
        let length = record.len() + rest.map_or(0, Piece::len);
        if HEADER_LENGTH + AUTH_LENGTH + length > MAX_MESSAGE {
            return Err(Cause::TooLarge);
        }
        if length > PACK_LIMIT {
            self.close(arena, path, rail);
            let authenticated = self.authenticated(to, false, [record.bytes(), rest.map_or(&[], |it| arena.piece(it))]);
            let head = authenticated.unwrap_or_else(|| Head::EMPTY.with(&self.header)).with(record.bytes());
            self.senders[rail.index()].post(arena, Outgoing { to, limit, class, head, body: rest });
            return Ok(());
        }
        let (control, room) = (length == RECORD_HEADER_LENGTH, PACKED_MESSAGE.min(limit as usize));
        if self.open[path]
            .is_some_and(|it| (it.control, it.class) != (control, class) || it.length + AUTH_LENGTH + length > room)
        {
            self.close(arena, path, rail);
        }
        let mut message = self.open_message(arena, path, to, limit)?;
        arena.bytes_mut(message.slot)[message.length..message.length + record.len()].copy_from_slice(record.bytes());
        if let Some(rest) = rest {
            arena.copy(rest, message.slot, message.length + record.len());
        }
        message.length += length;
        (message.control, message.class) = (control, class);
        self.open[path] = Some(message);
        Ok(())
    }

    /// The sending end of a rail, for everything but frames: hellos, and news of its paths.
    pub fn sender(&mut self, rail: Rail) -> &mut dyn RailSender {
        &mut *self.senders[rail.index()]
    }

    /// Sends everything, and counts what did not go.
    pub fn flush(&mut self, arena: &mut Arena, now: Nanos) {
        for path in std::mem::take(&mut self.opened) {
            self.close(arena, path, Rail::ALL[path & 1]);
        }
        for sender in &mut self.senders {
            let SendReport { sent, fragmented, full, refused, too_large, unconnected } = sender.flush(arena, now);
            self.tally.messages_sent.add(sent);
            self.tally.messages_fragmented.add(fragmented);
            self.tally.drops.add(Cause::RailFull, full);
            self.tally.drops.add(Cause::RailRefused, refused);
            self.tally.drops.add(Cause::TooLarge, too_large);
            self.tally.drops.add(Cause::PathDown, unconnected);
        }
    }

    fn open_message(&mut self, arena: &mut Arena, path: usize, to: IpAddr, limit: u32) -> Result<OpenMessage, Cause> {
        if let Some(message) = self.open[path] {
            return Ok(message);
        }
        let slot = arena.take().ok_or(Cause::NoBuffer)?;
        arena.bytes_mut(slot)[..HEADER_LENGTH].copy_from_slice(&self.header);
        self.opened.push(path);
        Ok(OpenMessage { slot, length: HEADER_LENGTH, to, limit, class: 0, control: false })
    }

    fn close(&mut self, arena: &mut Arena, path: usize, rail: Rail) {
        let Some(OpenMessage { slot, length, to, limit, class, control }) = self.open[path].take() else { return };
        let records = Piece::new(slot, HEADER_LENGTH..length);
        let (head, body) = match self.authenticated(to, control, [arena.piece(records), &[]]) {
            Some(head) => (head, records),
            None => (Head::EMPTY, Piece::new(slot, 0..length)),
        };
        let (sender, message) = (self.sender(rail), Outgoing { to, limit, class, head, body: Some(body) });
        if control {
            sender.post_control(arena, message)
        } else {
            sender.post(arena, message)
        }
        arena.release(slot);
    }

    /// The header and the authentication tag, where these records need one.
    fn authenticated(&self, to: IpAddr, control: bool, records: [&[u8]; 2]) -> Option<Head> {
        let auth = self.keyring.sign_records(to, control, &self.authenticated_header, records)?;
        Some(Head::EMPTY.with(&self.authenticated_header).with(&auth))
    }
}
