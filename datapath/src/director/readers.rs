//! Incoming frames from the LANs: one batch from each lane that is ready, read in parallel under load.

use std::io;

use twinrail_datapath_sys::ReceiveQueue;

use super::forwarding::Forwarding;
use super::workers::{FRAME_COST, Workers};
use crate::arena::{Arena, Lent, Piece};
use crate::edge::Arrival;

/// Frames received by one system call.
const RECEIVE_BATCH: usize = 32;
/// A lane's token is its port's token, with the lane's number above this bit.
const LANE_SHIFT: u32 = 48;

#[derive(Default)]
pub(super) struct Readers {
    workers: Workers,
    /// Ports and their lanes.
    ready: Vec<(u32, usize)>,
    batches: Vec<Batch>,
    /// The cost of each lane's last batch, which predicts the next one.
    costs: Vec<usize>,
}

#[derive(Default)]
pub(super) struct Batch {
    pub port: u32,
    /// The caller takes them, and releases their slots.
    pub frames: Vec<(Arrival, Piece)>,
    pub error: Option<io::ErrorKind>,
    /// More frames may be waiting.
    pub is_full: bool,
    lane: usize,
    queue: ReceiveQueue,
    lent: Vec<Lent>,
    arrivals: Vec<Arrival>,
}

pub(super) fn lane_token(port: u64, lane: usize) -> u64 {
    port | (lane as u64) << LANE_SHIFT
}

impl Readers {
    pub fn new(workers: Workers) -> Self {
        let (batches, costs) = (0..workers.threads()).map(|_| (Batch::default(), 0)).unzip();
        Self { workers, ready: Vec::new(), batches, costs }
    }

    pub fn note_ready(&mut self, table: &Forwarding, token: u64) {
        let port = table.port_of_token(token % (1 << LANE_SHIFT));
        self.ready.extend(port.map(|it| (it, (token >> LANE_SHIFT) as usize)));
    }

    /// Reads as many of the ready lanes as there are threads. None: all are read.
    pub fn read(&mut self, table: &Forwarding, arena: &mut Arena) -> Option<&mut [Batch]> {
        let count = self.ready.len().min(self.batches.len());
        // The other half of the free buffers is for packed messages.
        let each = arena.free_slots().checked_div(2 * count)?.clamp(1, RECEIVE_BATCH);
        let batches = &mut self.batches[..count];
        for (batch, source) in batches.iter_mut().zip(self.ready.drain(..count)) {
            (batch.port, batch.lane) = source;
            arena.lend(each, &mut batch.lent);
        }
        self.workers.run(batches, |it| self.costs[it.lane], |it| it.receive(table));
        for batch in &mut *batches {
            self.costs[batch.lane] = batch.frames.iter().map(|it| FRAME_COST + it.1.len()).sum();
            arena.give_back(&mut batch.lent, batch.frames.len());
        }
        Some(batches)
    }
}

impl Batch {
    fn receive(&mut self, table: &Forwarding) {
        let Self { lane, queue, lent, arrivals, .. } = self;
        let uplink = table.port(self.port).uplink.as_ref();
        self.error = uplink.and_then(|it| it.receive(*lane, queue, lent, arrivals).err()).map(|it| it.kind());
        self.is_full = arrivals.len() == lent.len();
        self.frames.extend(arrivals.drain(..).map(|it| (it, Piece::new(lent[it.buffer].slot, 0..it.length))));
    }
}
