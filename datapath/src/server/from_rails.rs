//! The server's thread that delivers frames from the rails to the devices.

use std::sync::Arc;

use twinrail_datapath_sys::Readiness;
use twinrail_proto::rail::{OFFLOAD_LENGTH, RecordHeader};

use super::forwarding::{Adapter, Forwarding};
use crate::Cause;
use crate::arena::Piece;
use crate::clock::Clock;
use crate::counters::MachineTally;
use crate::driver::Engine;
use crate::exchange::Adopted;
use crate::parts::Shared;
use crate::rail::Nanos;
use crate::rail_side::RailSide;
use crate::recorder::Recorder;

pub(crate) struct FromRails {
    adopted: Adopted<Forwarding>,
    pub side: RailSide,
    tally: Arc<MachineTally>,
    recorder: Option<Arc<Recorder>>,
    clock: Clock,
}

impl Engine for FromRails {
    fn begin(&mut self, _now: Nanos) {
        self.adopted.refresh(|table| self.side.adopt(&table.peers));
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
        let (tally, recorder, clock) = (Arc::clone(&shared.tally), shared.recorder.clone(), shared.clock.clone());
        Self { adopted, side, tally, recorder, clock }
    }

    fn deliver(&mut self, table: &Forwarding, peer: u32, header: &RecordHeader, body: Piece) {
        let adapter = match table.admit(peer, header) {
            Ok(adapter) => adapter,
            Err((adapter, cause)) => return self.tally.dropped(adapter.map(|it| &*it.tally), cause),
        };
        match self.write(adapter, body) {
            Ok(()) => adapter.tally.to_server.add(body.len() - OFFLOAD_LENGTH),
            Err(cause) => self.tally.dropped(Some(&adapter.tally), cause),
        }
    }

    fn write(&self, adapter: &Adapter, body: Piece) -> Result<(), Cause> {
        let device = adapter.device.as_ref().ok_or(Cause::NotConnected)?;
        if let Some((recorder, slot)) = self.recorder.as_ref().zip(adapter.record) {
            recorder.note(slot, self.clock.now());
        }
        device.write(self.side.arena.piece(body)).map_err(|_| Cause::DeviceRefused)
    }
}
