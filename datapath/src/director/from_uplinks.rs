//! The director's thread that forwards frames from the LANs to the servers. It also sends the announcements.

use std::sync::Arc;

use twinrail_datapath_sys::Readiness;
use twinrail_proto::rail::MacBytes;

use super::announce::{Announcements, Due, announcements};
use super::delivery::{Delivery, Switched};
use super::following::Following;
use super::forwarding::Forwarding;
use super::lease_gate::LeaseGate;
use super::readers::{Batch, Readers};
use super::switch::{self, Route};
use super::uplinks::UplinkQueues;
use super::workers::Workers;
use crate::Cause;
use crate::announcement::{Signature, announced_by, announcement, signature};
use crate::arena::{Arena, Piece};
use crate::counters::MachineTally;
use crate::driver::Engine;
use crate::edge::{Arrival, ArrivalTag, UplinkFrame};
use crate::event::{Event, Events};
use crate::exchange::Adopted;
use crate::flow::flow_hash;
use crate::frame::FrameView;
use crate::lease::Lease;
use crate::outbox::Outbox;
use crate::parts::Shared;
use crate::rail::Nanos;
use crate::recorder::Recorded;

pub(crate) struct FromUplinks {
    adopted: Adopted<Forwarding>,
    arena: Arena,
    outbox: Outbox,
    readers: Readers,
    /// Announcements.
    uplinks: UplinkQueues,
    pub(super) announcer: Announcements,
    signature: Signature,
    due: Vec<Due>,
    gate: LeaseGate,
    serving: bool,
    /// A receive of this turn may have left something behind.
    more: bool,
    tally: Arc<MachineTally>,
    events: Arc<Events>,
}

impl Engine for FromUplinks {
    fn begin(&mut self, now: Nanos) {
        self.adopted.refresh(|table| {
            self.outbox.adopt(&table.peers);
            self.uplinks.adopt(table);
            self.announcer.adopt(table);
        });
        self.more = false;
        if let Some(for_ns) = self.gate.begin(now) {
            (self.events)(Event::Stalled { for_ns });
        }
        let table = self.adopted.table();
        self.outbox.begin(&mut self.arena, &table.peers, &table.classes, self.gate.closed(), now);
        let serving = self.gate.closed().is_none();
        if serving != std::mem::replace(&mut self.serving, serving) {
            (self.events)(if serving { Event::Started } else { Event::Stopped });
        }
    }

    fn ready(&mut self, readiness: Readiness, _now: Nanos) {
        self.readers.note_ready(&self.adopted.table(), readiness.token);
    }

    fn finish(&mut self, now: Nanos, all_seen: bool) {
        let table = self.adopted.table();
        let mut readers = std::mem::take(&mut self.readers);
        while let Some(batches) = readers.read(&table, &mut self.arena) {
            batches.iter_mut().for_each(|it| self.forward(&table, it, now));
        }
        self.readers = readers;
        self.announce(&table, now);
        self.outbox.flush(&mut self.arena, now);
        self.gate.finish(all_seen && !self.more);
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.announcer.next_deadline().filter(|_| self.serving).into_iter().chain(self.outbox.next_deadline()).min()
    }
}

impl FromUplinks {
    pub(super) fn new(
        adopted: Adopted<Forwarding>,
        arena: Arena,
        outbox: Outbox,
        lease: &Arc<Lease>,
        workers: Workers,
        shared: &Shared,
    ) -> Self {
        Self {
            adopted,
            arena,
            outbox,
            readers: Readers::new(workers),
            uplinks: UplinkQueues::new(Recorded::Announced, Workers::default(), shared),
            announcer: Announcements::default(),
            signature: signature(shared.header),
            due: Vec::new(),
            gate: LeaseGate::new(lease, shared),
            serving: false,
            more: false,
            tally: Arc::clone(&shared.tally),
            events: Arc::clone(&shared.events),
        }
    }

    fn forward(&mut self, table: &Forwarding, batch: &mut Batch, now: Nanos) {
        match batch.error {
            None | Some(std::io::ErrorKind::WouldBlock) => {}
            Some(std::io::ErrorKind::NetworkDown) => {
                (self.events)(Event::PortFailed { lan: table.port(batch.port).lan.clone() });
            }
            // A frame whose offload the kernel cannot express to us.
            Some(_) => self.tally.dropped(None, Cause::UplinkRefused),
        }
        self.more |= batch.is_full;
        for (arrival, body) in batch.frames.drain(..) {
            if let Err(cause) = self.switch(table, batch.port, &arrival, body, now) {
                self.tally.dropped(None, cause);
            }
            self.arena.release(body.slot);
        }
    }

    fn switch(
        &mut self,
        table: &Forwarding,
        port: u32,
        arrival: &Arrival,
        body: Piece,
        now: Nanos,
    ) -> Result<(), Cause> {
        let view = match arrival.tag {
            _ if arrival.truncated => return Err(Cause::TooLarge),
            ArrivalTag::None => FrameView::parse(&self.arena, body)?,
            ArrivalTag::Vlan(tag) => FrameView::with_stripped_tag(&self.arena, body, tag)?,
            ArrivalTag::Service => return Err(Cause::WrongVlan),
        };
        let vlan = view.vlan();
        let announced = announced_by(self.arena.piece(view.payload));
        if announced.zip(table.port(port).monitor()).is_some_and(|(by, it)| it.on_announcement(by, &view.ethernet)) {
            return Ok(());
        }
        // A director without a lease must not miss that a vNIC has left. After a stall, the frame may be outdated.
        if announced.is_some_and(|by| by != self.signature) && self.gate.closed() != Some(Cause::Stalled) {
            self.hear_announcement(table, port, vlan, view.ethernet.source, now);
        }
        if let Some(cause) = self.gate.closed() {
            return Err(cause);
        }
        if announced.is_none() {
            table.learn_from_lan(table.port(port), vlan, &view.ethernet);
        }
        let route = switch::route_from_uplink(table, table.port(port), &view, vlan, now)?;
        let flow = flow_hash(&self.arena.piece(body)[10..]);
        let frame = Switched { view: &view, vlan, flow };
        let mut delivery =
            Delivery { table, arena: &mut self.arena, outbox: &mut self.outbox, tally: &self.tally, now };
        match route {
            Route::Adapter(target) => delivery.deliver(target, frame),
            Route::Flood if announced.is_some() => {}
            Route::Flood => {
                let port = table.port(port);
                for &member in port.members(vlan).iter().filter(|&&it| table.is_left_to_flood(port, it, &view)) {
                    delivery.deliver(member, frame);
                }
            }
            Route::Uplink => {}
        }
        Ok(())
    }

    /// Another director has announced this address.
    fn hear_announcement(&mut self, table: &Forwarding, port: u32, vlan: u16, mac: MacBytes, now: Nanos) {
        if let Some(cell) = table.port(port).station(vlan, &mac).and_then(|it| table.adapter(it).cell.as_ref()) {
            Following::unchoose(cell);
        }
        let borrower = table.borrower(table.port(port), vlan, mac);
        if let Some(adapter) = borrower.filter(|&index| table.has_lease(table.adapter(index), now)) {
            let (epoch, head) = (table.adapter(adapter).epoch_in_use(), announcement(mac, vlan, None));
            self.uplinks.push(&mut self.arena, port, UplinkFrame { adapter, epoch, class: 0, head, body: None });
        }
    }

    /// Sends the announcements that are due.
    fn announce(&mut self, table: &Forwarding, now: Nanos) {
        if self.gate.closed().is_some() {
            return;
        }
        let mut due = std::mem::take(&mut self.due);
        self.announcer.take_due(table, now, &mut due);
        for Due { adapter: index, first, query } in &due {
            let adapter = table.adapter(*index);
            if *first {
                (self.events)(Event::Serving { adapter: adapter.id, epoch: adapter.epoch });
            }
            let Some(port) = adapter.port else { continue };
            table.learn_from_announcement(table.port(port), adapter);
            for head in announcements(adapter, self.signature) {
                let frame = UplinkFrame { adapter: *index, epoch: adapter.epoch_in_use(), class: 0, head, body: None };
                self.uplinks.push(&mut self.arena, port, frame);
            }
            if *query {
                let Self { arena, outbox, tally, .. } = self;
                Delivery { table, arena, outbox, tally, now }.query_groups(*index, port);
            }
        }
        self.uplinks.flush(&mut self.arena, table, &mut self.gate);
        for Due { adapter: index, .. } in due.drain(..).filter(|it| it.first) {
            let adapter = table.adapter(index);
            if adapter.port.is_some_and(|it| table.port(it).uplink.is_some()) {
                (self.events)(Event::Announced { adapter: adapter.id, epoch: adapter.epoch });
            }
        }
        self.due = due;
    }
}
