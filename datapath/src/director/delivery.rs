//! Delivery of a frame from a director to the adapter's server. Both threads use it.

use twinrail_proto::domain::{Direction, Epoch};
use twinrail_proto::rail::{RecordHeader, is_group};

use super::following::Following;
use super::forwarding::{Adapter, Forwarding};
use super::hold::HoldOutcome;
use super::queries::general_queries;
use crate::Cause;
use crate::arena::{Arena, Piece};
use crate::counters::MachineTally;
use crate::frame::FrameView;
use crate::head::Head;
use crate::outbox::Outbox;
use crate::rail::Nanos;

/// What a thread needs to send to servers, borrowed for one turn.
pub(super) struct Delivery<'t> {
    pub table: &'t Forwarding,
    pub arena: &'t mut Arena,
    pub outbox: &'t mut Outbox,
    pub tally: &'t MachineTally,
    pub now: Nanos,
}

/// A frame on its VLAN, and its flow.
#[derive(Clone, Copy)]
pub(super) struct Switched<'f> {
    pub view: &'f FrameView,
    pub vlan: u16,
    pub flow: u32,
}

impl Delivery<'_> {
    /// Sends the frame to the adapter's server, or lets it wait for it, unless the adapter's filter drops it. Counts it in
    /// each case.
    pub fn deliver(&mut self, index: u32, frame: Switched<'_>) {
        let adapter = self.table.adapter(index);
        match adapter.filter.as_ref().map(|filter| filter.check(Direction::In, frame.view.for_filter(self.arena))) {
            Some(Err(cause)) => self.tally.dropped(Some(&adapter.tally), cause),
            Some(Ok(())) | None => self.deliver_unfiltered(adapter, frame),
        }
    }

    fn deliver_unfiltered(&mut self, adapter: &Adapter, frame: Switched<'_>) {
        if !self.table.has_lease(adapter, self.now) {
            return self.tally.dropped(Some(&adapter.tally), Cause::LeaseExpired);
        }
        let tag = adapter.membership.egress(frame.view, frame.vlan);
        if self.table.awaits_agent(adapter) {
            adapter.hold.close();
            // In user space, a choice ends with the agent that made it. An unchosen director must still announce an arrival.
            adapter.private_cell().filter(|_| adapter.is_here()).inspect(|it| Following::write(it, None));
        }
        let open = adapter.carry && (adapter.following().is_some() || adapter.hold.is_open(adapter.epoch));
        if !open && self.waits(adapter, &frame, tag) {
            return;
        }
        let length = frame.view.body_length(tag.is_some());
        let record = RecordHeader::of_frame(adapter.id, adapter.epoch_to_server());
        let head = frame.view.head(Head::EMPTY.with(&record.encode(length)), tag);
        let flooded = is_group(&frame.view.ethernet.destination);
        let sent = self.send(adapter, frame.flow, flooded, head, Some(frame.view.payload));
        self.count(adapter, sent, frame.view.frame_length(tag.is_some()));
    }

    /// Makes the adapter report its multicast groups, on each of its VLANs.
    pub fn query_groups(&mut self, index: u32, port: u32) {
        for vlan in self.table.adapter(index).membership.vlans() {
            for query in general_queries(self.table.port(port).members(vlan).len()) {
                let Some(body) = self.arena.store(query.bytes()) else { return };
                let view = FrameView::parse(self.arena, body).expect("a query is a valid frame");
                self.deliver_unfiltered(self.table.adapter(index), Switched { view: &view, vlan, flow: index });
                self.arena.release(body.slot);
            }
        }
    }

    /// The server is ready for this epoch: what waited for it goes out, and from now on nothing waits.
    pub fn open(&mut self, adapter: &Adapter, epoch: Epoch) {
        let mut expired = 0;
        while let Some(frame) = adapter.hold.next_or_open(epoch, self.now, &mut expired) {
            let sent = self.send_stored(adapter, epoch, &frame);
            self.count(adapter, sent, frame.len().saturating_sub(10));
        }
        self.tally.drops.add(Cause::HoldExpired, expired);
        adapter.tally.drops.add(Cause::HoldExpired, expired);
    }

    fn waits(&mut self, adapter: &Adapter, frame: &Switched<'_>, tag: Option<twinrail_proto::rail::VlanTag>) -> bool {
        let head = frame.view.head(Head::EMPTY, tag);
        let parts = (head.bytes(), self.arena.piece(frame.view.payload));
        match adapter.hold.keep(adapter.epoch, adapter.carry, parts, self.now) {
            HoldOutcome::Open => return false,
            HoldOutcome::NoRoom => self.tally.dropped(Some(&adapter.tally), Cause::HoldOverflow),
            HoldOutcome::Waits { dropped, expired } => {
                for (cause, count) in [(Cause::HoldOverflow, dropped), (Cause::HoldExpired, expired)] {
                    self.tally.drops.add(cause, count);
                    adapter.tally.drops.add(cause, count);
                }
            }
        }
        true
    }

    /// Sends offload header and frame as they were stored.
    fn send_stored(&mut self, adapter: &Adapter, epoch: Epoch, body: &[u8]) -> Result<(), Cause> {
        if self.arena.free_slots() == 0 {
            self.outbox.flush(self.arena, self.now);
        }
        let stored = self.arena.store(body).ok_or(Cause::NoBuffer)?;
        let head = Head::EMPTY.with(&RecordHeader::of_frame(adapter.id, epoch).encode(body.len()));
        let flow = crate::flow::flow_hash(&body[10..]);
        let sent = self.send(adapter, flow, false, head, Some(stored));
        self.arena.release(stored.slot);
        sent
    }

    /// Flooded frames share their server's class, or a broadcast storm would use up the guarantees of its victims.
    fn send(
        &mut self,
        adapter: &Adapter,
        flow: u32,
        flooded: bool,
        head: Head,
        rest: Option<Piece>,
    ) -> Result<(), Cause> {
        let peer = adapter.peer.ok_or(Cause::NotConnected)?;
        let heard = adapter.following().map_or(0, |it| it.choice.rails);
        let (server, classes) = (self.table.peers.entry(peer), &self.table.classes);
        let class = if flooded { classes.of_peer(server) } else { classes.of_adapter(adapter.id) };
        let rail = server.rail_for(class.flow(adapter.id, flow), heard)?;
        self.outbox.push(self.arena, &self.table.peers, (peer, rail, class), head, rest)
    }

    fn count(&self, adapter: &Adapter, sent: Result<(), Cause>, bytes: usize) {
        match sent {
            Ok(()) => adapter.tally.to_server.add(bytes),
            Err(cause) => self.tally.dropped(Some(&adapter.tally), cause),
        }
    }
}
