//! Outgoing frames for the LANs, batched over one turn of a thread.

use std::sync::Arc;

use twinrail_datapath_sys::{BATCH, SendQueue};

use super::forwarding::Forwarding;
use super::lease_gate::LeaseGate;
use crate::Cause;
use crate::arena::Arena;
use crate::counters::MachineTally;
use crate::edge::UplinkFrame;
use crate::parts::Shared;
use crate::recorder::{Pen, Recorded};

/// When so many frames wait for a port they are sent: a system call takes no more, and what they hold is still in the
/// processor's cache.
const FULL: usize = BATCH;

pub(super) struct UplinkQueues {
    /// By port.
    queues: Vec<Vec<UplinkFrame>>,
    sender: SendQueue,
    failed: Vec<(u32, Cause)>,
    pen: Option<Pen>,
    tally: Arc<MachineTally>,
}

impl UplinkQueues {
    pub fn new(recorded: Recorded, shared: &Shared) -> Self {
        let (pen, tally) = (shared.pen(recorded), Arc::clone(&shared.tally));
        Self { queues: Vec::new(), sender: SendQueue::default(), failed: Vec::new(), pen, tally }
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

    fn flush_port(&mut self, arena: &mut Arena, table: &Forwarding, port: usize, gate: &mut LeaseGate) {
        let queue = &self.queues[port];
        match (gate.check_again(), &table.ports()[port].uplink) {
            (Ok(now), Some(uplink)) => {
                if let Some(pen) = &mut self.pen {
                    queue.iter().for_each(|it| pen.note(table.adapter(it.adapter).id, it.epoch, now));
                }
                uplink.send(&mut self.sender, arena, queue, &mut self.failed);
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
