//! Outgoing frames for the LANs, batched over one turn of a thread.

use std::sync::Arc;

use twinrail_datapath_sys::{BATCH, SendQueue};

use super::forwarding::Forwarding;
use super::lease_gate::LeaseGate;
use super::workers::{FRAME_COST, Workers};
use crate::Cause;
use crate::arena::Arena;
use crate::counters::MachineTally;
use crate::edge::{Uplink, UplinkFrame};
use crate::parts::Shared;
use crate::recorder::{Pen, Recorded};

/// When so many frames wait for a port they are sent: a system call takes no more, and what they hold is still in the
/// processor's cache.
const FULL: usize = BATCH;

pub(super) struct UplinkQueues {
    /// By port.
    queues: Vec<Vec<UplinkFrame>>,
    workers: Workers,
    parts: Vec<Part>,
    /// The adapters of the batch that is being split.
    adapters: Vec<u32>,
    failed: Vec<(u32, Cause)>,
    pen: Option<Pen>,
    tally: Arc<MachineTally>,
}

/// One thread's share of a batch.
#[derive(Default)]
struct Part {
    lane: usize,
    frames: Vec<UplinkFrame>,
    cost: usize,
    sender: SendQueue,
    failed: Vec<(u32, Cause)>,
}

impl UplinkQueues {
    pub fn new(recorded: Recorded, workers: Workers, shared: &Shared) -> Self {
        let (pen, tally) = (shared.pen(recorded), Arc::clone(&shared.tally));
        let parts = (0..workers.threads()).map(|lane| Part { lane, ..Part::default() }).collect();
        Self { queues: Vec::new(), workers, parts, adapters: Vec::new(), failed: Vec::new(), pen, tally }
    }

    pub fn adopt(&mut self, table: &Forwarding) {
        assert!(self.queues.iter().all(Vec::is_empty), "a table may change only between turns");
        self.queues.resize_with(table.ports().len(), Vec::new);
    }

    /// Queues a frame of the adapter for the LAN's port.
    pub fn push(&mut self, arena: &mut Arena, port: u32, frame: UplinkFrame) {
        if let Some(body) = frame.body {
            arena.hold(body.slot);
        }
        self.queues[port as usize].push(frame);
    }

    /// Sends everything, unless the gate has closed meanwhile.
    pub fn flush(&mut self, arena: &mut Arena, table: &Forwarding, gate: &mut LeaseGate) {
        self.flush_longer(arena, table, gate, 0);
    }

    /// Sends for those ports that have a full batch.
    pub fn flush_full(&mut self, arena: &mut Arena, table: &Forwarding, gate: &mut LeaseGate) {
        self.flush_longer(arena, table, gate, FULL - 1);
    }

    fn flush_longer(&mut self, arena: &mut Arena, table: &Forwarding, gate: &mut LeaseGate, than: usize) {
        for port in 0..self.queues.len() {
            if self.queues[port].len() > than {
                self.flush_port(arena, table, port, gate);
            }
        }
    }

    fn send(&mut self, uplink: &dyn Uplink, arena: &Arena, port: usize) {
        let (adapters, threads) = (&mut self.adapters, self.parts.len());
        adapters.clear();
        for frame in &self.queues[port] {
            let place = adapters.iter().position(|it| *it == frame.adapter).unwrap_or_else(|| {
                adapters.push(frame.adapter);
                adapters.len() - 1
            });
            let part = &mut self.parts[place % threads];
            part.frames.push(*frame);
            part.cost += FRAME_COST + frame.body.map_or(0, |it| it.len());
        }
        let parts = &mut self.parts[..adapters.len().min(threads)];
        self.workers.run(
            parts,
            |it| it.cost,
            |it| uplink.send(it.lane, &mut it.sender, arena, &it.frames, &mut it.failed),
        );
        for part in parts {
            self.failed.append(&mut part.failed);
            part.frames.clear();
            part.cost = 0;
        }
    }

    fn flush_port(&mut self, arena: &mut Arena, table: &Forwarding, port: usize, gate: &mut LeaseGate) {
        let queue = &self.queues[port];
        match (gate.check_again(), &table.ports()[port].uplink) {
            (Ok(now), Some(uplink)) => {
                if let Some(pen) = &mut self.pen {
                    queue.iter().for_each(|it| pen.note(table.adapter(it.adapter).id, it.epoch, now));
                }
                self.send(&**uplink, arena, port);
            }
            (Ok(_), None) => self.failed.extend(queue.iter().map(|it| (it.adapter, Cause::NoUplink))),
            (Err(cause), _) => self.failed.extend(queue.iter().map(|it| (it.adapter, cause))),
        }
        for (adapter, cause) in self.failed.drain(..) {
            self.tally.dropped(Some(&table.adapter(adapter).tally), cause);
        }
        for body in self.queues[port].drain(..).filter_map(|it| it.body) {
            arena.release(body.slot);
        }
    }
}
