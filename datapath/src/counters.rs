//! Counters of traffic in each direction and of drops by cause, in total and per adapter. Any thread may read them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use twinrail_proto::domain::AdapterId;

use crate::Cause;

/// The counters of a datapath at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Every drop, known adapter or not, by cause. Causes that never happened are there with 0.
    pub drops: BTreeMap<Cause, u64>,
    pub adapters: BTreeMap<AdapterId, AdapterCounters>,
    /// Rail messages: sent, received, and those sent in fragments.
    pub messages_sent: u64,
    pub messages_received: u64,
    pub messages_fragmented: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdapterCounters {
    /// From the server: accepted at the director, or taken from the device at the server. A super-frame counts as one.
    pub from_server: Traffic,
    /// Towards the server: sent to it by the director, or delivered to the device at the server.
    pub to_server: Traffic,
    /// Only causes that happened.
    pub drops: BTreeMap<Cause, u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    pub frames: u64,
    pub bytes: u64,
}

impl Counters {
    /// Adds what the kernel's programs counted: the machine's drops, and all of each adapter.
    pub(crate) fn add_kernel(&mut self, machine: AdapterCounters, adapters: Vec<(AdapterId, AdapterCounters)>) {
        add_drops(&mut self.drops, machine.drops);
        for (id, more) in adapters {
            let adapter = self.adapters.entry(id).or_default();
            for (sum, more) in [(&mut adapter.from_server, more.from_server), (&mut adapter.to_server, more.to_server)]
            {
                (sum.frames, sum.bytes) = (sum.frames + more.frames, sum.bytes + more.bytes);
            }
            add_drops(&mut adapter.drops, more.drops);
        }
    }
}

fn add_drops(sums: &mut BTreeMap<Cause, u64>, more: BTreeMap<Cause, u64>) {
    more.into_iter().for_each(|(cause, count)| *sums.entry(cause).or_default() += count);
}

/// A number that one thread or more add to.
#[derive(Debug, Default)]
pub(crate) struct Tally(AtomicU64);

#[derive(Debug, Default)]
pub(crate) struct TrafficTally {
    frames: Tally,
    bytes: Tally,
}

#[derive(Debug)]
pub(crate) struct DropTally(Box<[Tally]>);

#[derive(Debug, Default)]
pub(crate) struct AdapterTally {
    pub from_server: TrafficTally,
    pub to_server: TrafficTally,
    pub drops: DropTally,
}

/// What all threads of a machine count.
#[derive(Debug, Default)]
pub(crate) struct MachineTally {
    pub drops: DropTally,
    pub messages_sent: Tally,
    pub messages_received: Tally,
    pub messages_fragmented: Tally,
}

impl Tally {
    pub fn add(&self, number: u64) {
        self.0.fetch_add(number, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl TrafficTally {
    pub fn add(&self, bytes: usize) {
        self.frames.add(1);
        self.bytes.add(bytes as u64);
    }

    fn get(&self) -> Traffic {
        Traffic { frames: self.frames.get(), bytes: self.bytes.get() }
    }
}

impl Default for DropTally {
    fn default() -> Self {
        Self(Cause::ALL.iter().map(|_| Tally::default()).collect())
    }
}

impl DropTally {
    pub fn add(&self, cause: Cause, number: u64) {
        self.0[cause as usize].add(number);
    }

    pub fn get(&self, cause: Cause) -> u64 {
        self.0[cause as usize].get()
    }

    fn all(&self) -> impl Iterator<Item = (Cause, u64)> + '_ {
        Cause::ALL.iter().map(|&cause| (cause, self.get(cause)))
    }
}

impl AdapterTally {
    /// Keeps what was counted in a cell that is given up.
    pub fn add_all(&self, counters: AdapterCounters) {
        for (sum, more) in [(&self.from_server, counters.from_server), (&self.to_server, counters.to_server)] {
            sum.frames.add(more.frames);
            sum.bytes.add(more.bytes);
        }
        counters.drops.into_iter().for_each(|(cause, count)| self.drops.add(cause, count));
    }

    fn get(&self) -> AdapterCounters {
        AdapterCounters {
            from_server: self.from_server.get(),
            to_server: self.to_server.get(),
            drops: self.drops.all().filter(|&(_, count)| count > 0).collect(),
        }
    }
}

impl MachineTally {
    /// Counts a drop, for the adapter too where one is known.
    pub fn dropped(&self, adapter: Option<&AdapterTally>, cause: Cause) {
        self.drops.add(cause, 1);
        if let Some(adapter) = adapter {
            adapter.drops.add(cause, 1);
        }
    }

    pub fn snapshot<'a>(&self, adapters: impl Iterator<Item = (AdapterId, &'a Arc<AdapterTally>)>) -> Counters {
        Counters {
            drops: self.drops.all().collect(),
            adapters: adapters.map(|(id, tally)| (id, tally.get())).collect(),
            messages_sent: self.messages_sent.get(),
            messages_received: self.messages_received.get(),
            messages_fragmented: self.messages_fragmented.get(),
        }
    }
}
