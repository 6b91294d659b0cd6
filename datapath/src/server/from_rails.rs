//! The server's thread that delivers frames from the rails to the devices.

use std::sync::Arc;

use twinrail_datapath_sys::Readiness;
use twinrail_proto::rail::{OFFLOAD_LENGTH, RecordHeader};

use super::forwarding::{Adapter, Forwarding};
use super::further_macs::note_received;
use super::way::end_handover;
use crate::Cause;
use crate::arena::Piece;
use crate::beacon_watch::{self, BeaconSource};
use crate::clock::Clock;
use crate::counters::MachineTally;
use crate::driver::Engine;
use crate::exchange::Adopted;
use crate::learned::Learned;
use crate::parts::Shared;
use crate::rail::Nanos;
use crate::rail_side::RailSide;
use crate::recorder::{Pen, Recorded};

pub(crate) struct FromRails {
    adopted: Adopted<Forwarding>,
    pub side: RailSide,
    tally: Arc<MachineTally>,
    pen: Option<Pen>,
    clock: Clock,
    learned: Arc<Learned>,
    beacon_source: Option<Arc<dyn BeaconSource>>,
}

impl Engine for FromRails {
    fn begin(&mut self, now: Nanos) {
        self.adopted.refresh(|table| self.side.adopt(&table.peers));
        if let Some(source) = &self.beacon_source {
            beacon_watch::copy_from(&**source, &self.adopted.table().peers, now);
        }
        self.side.begin();
    }

    fn ready(&mut self, readiness: Readiness, now: Nanos) {
        let table = self.adopted.table();
        self.side.receive(readiness, &table.peers, now);
        while let Some((peer, header, body)) = self.side.next_record() {
            self.deliver(&table, peer, &header, body);
        }
    }

    fn tick(&mut self, now: Nanos) {
        self.side.tick(now);
        let has_path_change = self.side.take_path_change();
        if self.side.judge_promptness(now) || has_path_change {
            self.adopted.wake_other();
        }
    }

    fn is_resting(&self) -> bool {
        self.side.rests_until().is_some()
    }

    fn finish(&mut self, now: Nanos, _all_seen: bool) {
        self.side.flush(now);
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.side.next_deadline()
    }

    fn farewell(&mut self, now: Nanos) {
        self.side.farewell(now);
    }
}

impl FromRails {
    pub fn new(adopted: Adopted<Forwarding>, side: RailSide, shared: &Shared) -> Self {
        let (tally, pen, clock) = (Arc::clone(&shared.tally), shared.pen(Recorded::ToDevice), shared.clock.clone());
        let beacon_source = shared.beacon_source.clone();
        Self { adopted, side, tally, pen, clock, learned: Arc::clone(&shared.learned), beacon_source }
    }

    fn deliver(&mut self, table: &Forwarding, peer: u32, header: &RecordHeader, body: Piece) {
        // The time comes before the check, so that no frame of an epoch is recorded after that epoch's end.
        let mut now = self.pen.as_ref().map_or(0, |_| self.clock.now());
        let adapter = match table.admit(peer, header) {
            Ok(adapter) => adapter,
            Err((adapter, cause)) => return self.tally.dropped(adapter.map(|it| &*it.tally), cause),
        };
        if adapter.cell.as_ref().is_some_and(end_handover) {
            now = self.clock.now();
        }
        let from_former = adapter.further_macs && table.is_former(peer, adapter);
        let noted = note_received(&self.learned, adapter, self.side.arena.piece(body), from_former);
        match noted.and_then(|()| self.write(adapter, body, now)) {
            Ok(()) => adapter.tally.to_server.add(body.len() - OFFLOAD_LENGTH),
            Err(cause) => self.tally.dropped(Some(&adapter.tally), cause),
        }
    }

    fn write(&mut self, adapter: &Adapter, body: Piece, now: Nanos) -> Result<(), Cause> {
        let device = adapter.device.as_ref().ok_or(Cause::NotConnected)?;
        if let Some(pen) = &mut self.pen {
            pen.note(adapter.id, adapter.epoch, now);
        }
        device.write(self.side.arena.piece(body)).map_err(|_| Cause::DeviceRefused)
    }
}
