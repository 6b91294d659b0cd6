//! The director's thread that forwards frames from the rails to the LAN or to other servers.

use std::sync::Arc;

use twinrail_datapath_sys::Readiness;
use twinrail_proto::domain::{Direction, Epoch};
use twinrail_proto::rail::RecordHeader;

use super::announce::{Arrivals, announcements};
use super::announcer::Arrival;
use super::claims;
use super::delivery::{Delivery, Switched};
use super::following::Following;
use super::forwarding::{Adapter, Forwarding};
use super::lease_gate::LeaseGate;
use super::switch::{self, Route};
use super::uplinks::UplinkQueues;
use super::workers::Workers;
use crate::Cause;
use crate::announcement::{Signature, signature};
use crate::arena::Piece;
use crate::counters::MachineTally;
use crate::driver::Engine;
use crate::edge::UplinkFrame;
use crate::event::{Event, Events};
use crate::exchange::Adopted;
use crate::flow::flow_hash;
use crate::frame::FrameView;
use crate::head::Head;
use crate::lease::Lease;
use crate::parts::Shared;
use crate::rail::Nanos;
use crate::rail_side::RailSide;
use crate::recorder::Recorded;

pub(crate) struct FromRails {
    adopted: Adopted<Forwarding>,
    pub side: RailSide,
    uplinks: UplinkQueues,
    gate: LeaseGate,
    arrivals: Arrivals,
    /// The other thread has not been woken for them yet.
    arrived: bool,
    signature: Signature,
    tally: Arc<MachineTally>,
    events: Arc<Events>,
}

impl Engine for FromRails {
    fn begin(&mut self, now: Nanos) {
        self.adopted.refresh(|table| {
            self.side.adopt(&table.peers);
            self.uplinks.adopt(table);
        });
        self.side.begin();
        if let Some(for_ns) = self.gate.begin(now) {
            (self.events)(Event::Stalled { for_ns });
        }
        self.side.set_forwarding(self.gate.closed().is_none());
        let table = self.adopted.table();
        self.side.outbox.begin(&mut self.side.arena, &table.peers, &table.classes, self.gate.closed(), now);
    }

    fn ready(&mut self, readiness: Readiness, now: Nanos) {
        let table = self.adopted.table();
        self.side.receive(readiness, &table.peers, now);
        while let Some((peer, header, body)) = self.side.next_record() {
            self.forward(&table, peer, &header, body, now);
            self.uplinks.flush_full(&mut self.side.arena, &table, &mut self.gate);
        }
    }

    fn tick(&mut self, now: Nanos) {
        self.side.tick(now);
    }

    fn finish(&mut self, now: Nanos, all_seen: bool) {
        let table = self.adopted.table();
        self.uplinks.flush(&mut self.side.arena, &table, &mut self.gate);
        self.side.flush(now);
        if std::mem::take(&mut self.arrived) {
            self.adopted.wake_all();
        }
        self.gate.finish(all_seen && !self.side.has_more());
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.side.next_deadline()
    }

    fn farewell(&mut self, now: Nanos) {
        self.side.farewell(now);
    }
}

impl FromRails {
    pub(super) fn new(
        adopted: Adopted<Forwarding>,
        side: RailSide,
        lease: &Arc<Lease>,
        arrivals: Arrivals,
        workers: Workers,
        shared: &Shared,
    ) -> Self {
        let (uplinks, gate) = (UplinkQueues::new(Recorded::ToLan, workers, shared), LeaseGate::new(lease, shared));
        Self {
            adopted,
            side,
            uplinks,
            gate,
            arrivals,
            arrived: false,
            signature: signature(shared.header),
            tally: Arc::clone(&shared.tally),
            events: Arc::clone(&shared.events),
        }
    }

    fn forward(&mut self, table: &Forwarding, peer: u32, header: &RecordHeader, body: Piece, now: Nanos) {
        match self.gate.closed() {
            // The kernel's programs look at the lease themselves, and go on after a stall: they must follow the server.
            Some(_) if header.choice.is_some() => {}
            Some(_) if header.ready => return,
            Some(cause) => return self.tally.dropped(None, cause),
            None => {}
        }
        let (index, adapter) = match switch::admit(table, peer, header) {
            Ok(admitted) => admitted,
            // No frame was lost: the server says it again.
            Err(_) if header.ready => return,
            Err((adapter, cause)) => return self.tally.dropped(adapter.map(|it| &*it.tally), cause),
        };
        if header.choice.is_none() && !table.has_lease(adapter, now) {
            if !header.ready {
                self.tally.dropped(Some(&adapter.tally), Cause::LeaseExpired);
            }
            return;
        }
        if header.ready {
            self.follow(table, (peer, adapter), header, now);
            self.tell_announcer(adapter);
            return self.announce_again(table, index, now);
        }
        if adapter.following().is_none() && !adapter.hold.is_open(adapter.epoch) {
            self.open(table, adapter, adapter.epoch, now);
            self.tell_announcer(adapter);
        }
        if let Err(cause) = self.switch(table, (index, adapter, header.epoch), body, now) {
            self.tally.dropped(Some(&adapter.tally), cause);
        }
    }

    fn tell_announcer(&mut self, adapter: &Adapter) {
        if adapter.hold.set_awaited(false) {
            self.arrivals.add(adapter.id, Arrival::Heard);
            self.arrived = true;
        }
    }

    /// The server says that it is ready, and perhaps that it has chosen another director.
    fn follow(&mut self, table: &Forwarding, (peer, adapter): (u32, &Adapter), header: &RecordHeader, now: Nanos) {
        let is_closed = self.gate.closed().is_some() || !table.has_lease(adapter, now);
        // Later frames would overtake those that wait. The agent repeats its report.
        let must_hold = || table.awaits_agent(adapter) || is_closed && !adapter.hold.is_empty();
        if adapter.private_cell().is_some() && must_hold() {
            return;
        }
        let mut was_here = adapter.is_here();
        match header.choice {
            Some(choice) if !choice.chosen => adapter.hold.close(),
            _ if adapter.hold.is_open(header.epoch) => adapter.hold.hear(now),
            _ if is_closed => {}
            _ => self.open(table, adapter, header.epoch, now),
        }
        if let Some(cell) = &adapter.cell {
            Following::write(cell, header.choice.map(|choice| Following { epoch: header.epoch, choice }));
            let word = self.side.process_of(peer).zip(header.choice);
            was_here &= !word.is_some_and(|(agent, choice)| Following::is_another_choice(cell, agent, choice));
        }
        if !was_here && adapter.is_here() {
            self.arrivals.add(adapter.id, Arrival::Chosen);
            self.arrived = true;
        }
    }

    /// Repeats the adapter's announcements after its port has changed. That waits for the server's periodic report:
    /// a director whose cables have just come back may no longer be the home.
    fn announce_again(&mut self, table: &Forwarding, index: u32, now: Nanos) {
        let adapter = table.adapter(index);
        let Some(port) = adapter.port.filter(|_| table.serves(adapter, now) && self.gate.closed().is_none()) else {
            return;
        };
        let round = table.port(port).monitor().map_or(0, |it| it.round());
        if !adapter.announced_in.advance_to(round) {
            return;
        }
        for head in announcements(adapter, self.signature) {
            let frame = UplinkFrame { adapter: index, epoch: adapter.epoch_in_use(), class: 0, head, body: None };
            self.uplinks.push(&mut self.side.arena, port, frame);
        }
        self.delivery(table, now).query_groups(index, port);
    }

    fn open(&mut self, table: &Forwarding, adapter: &Adapter, epoch: Epoch, now: Nanos) {
        // A new agent's path is up at its end first. It says again that it is ready.
        if table.awaits_agent(adapter) {
            return;
        }
        adapter.hold.hear(now);
        self.delivery(table, now).open(adapter, epoch);
        (self.events)(Event::ServerReady { adapter: adapter.id, epoch });
    }

    fn switch(
        &mut self,
        table: &Forwarding,
        (index, adapter, epoch): (u32, &Adapter, Epoch),
        body: Piece,
        now: Nanos,
    ) -> Result<(), Cause> {
        let view = FrameView::parse(&self.side.arena, body)?;
        let vlan = switch::ingress(adapter, &view)?;
        let port = adapter.port.ok_or(Cause::NoUplink)?;
        if let Some(filter) = &adapter.filter {
            filter.check(Direction::Out, view.for_filter(&self.side.arena))?;
        }
        claims::check(table.port(port), vlan, adapter, view.for_filter(&self.side.arena), now)?;
        adapter.tally.from_server.add(view.frame_length(view.ethernet.tag.is_some()));
        table.learn(table.port(port), vlan, view.ethernet.source, adapter);
        let class = table.classes.of_adapter(adapter.id);
        let view = view.with_priority(vlan, class.policy.priority);
        let route = switch::route_from_adapter(table, index, table.port(port), &view, vlan, now);
        if route != Route::Uplink {
            let flow = flow_hash(&self.side.arena.piece(body)[10..]);
            let frame = Switched { view: &view, vlan, flow };
            let mut delivery = self.delivery(table, now);
            match route {
                Route::Adapter(target) => delivery.deliver(target, frame),
                Route::Flood => {
                    let members = table.port(port).members(vlan).iter();
                    for &member in members.filter(|&&it| it != index && table.serves(table.adapter(it), now)) {
                        delivery.deliver(member, frame);
                    }
                }
                Route::Uplink => {}
            }
        }
        if !matches!(route, Route::Adapter(_)) {
            // A packet socket checks the MTU of single frames only.
            if table.port(port).monitor().is_some_and(|it| view.segment_length(&self.side.arena) > Some(it.mtu())) {
                return Err(Cause::UplinkRefused);
            }
            let head = view.head(Head::EMPTY, (vlan != 0).then(|| view.tag_for(vlan)));
            let frame = UplinkFrame { adapter: index, epoch, class: class.id, head, body: Some(view.payload) };
            self.uplinks.push(&mut self.side.arena, port, frame);
        }
        Ok(())
    }

    fn delivery<'t>(&'t mut self, table: &'t Forwarding, now: Nanos) -> Delivery<'t> {
        let RailSide { arena, outbox, .. } = &mut self.side;
        Delivery { table, arena, outbox, tally: &self.tally, now }
    }
}
