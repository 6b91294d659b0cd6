//! Turns this director's counters into one batch per step.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, AdapterKind, Name, UnixMillis};
use twinrail_raft_store::state::State;

use crate::reports::history_table::{Batch, Span, Subject, Totals};

/// An adapter's counters.
#[derive(Clone, Copy, Default)]
pub struct Reading {
    /// From and to the server.
    pub bytes: [u64; 2],
    pub commands: u64,
    pub latency_us: u64,
    /// The duration of the current stall.
    pub stall_ms: u32,
}

#[derive(Default)]
pub struct Recorder {
    previous: BTreeMap<AdapterId, Reading>,
    current: Option<Step>,
}

pub struct Step {
    index: u32,
    adapters: BTreeMap<AdapterId, Totals>,
}

impl Recorder {
    /// Returns the step that these readings complete, if any.
    pub fn update(&mut self, readings: BTreeMap<AdapterId, Reading>, now: UnixMillis) -> Option<Step> {
        let index = Span::Hour.index(now);
        let empty = || Step { index, adapters: BTreeMap::new() };
        let step = self.current.get_or_insert_with(empty);
        for (id, reading) in &readings {
            // An adapter that returns to this director may still have its old counts.
            let previous = self.previous.get(id).copied().unwrap_or(*reading);
            *step.adapters.entry(*id).or_default() += reading.since(previous);
        }
        self.previous = readings;
        (step.index != index).then(|| std::mem::replace(step, empty()))
    }
}

impl Reading {
    fn since(self, previous: Self) -> Totals {
        Totals {
            sent: self.bytes[0].saturating_sub(previous.bytes[0]) as f32,
            received: self.bytes[1].saturating_sub(previous.bytes[1]) as f32,
            commands: self.commands.saturating_sub(previous.commands) as f32,
            latency_us: self.latency_us.saturating_sub(previous.latency_us) as f32,
            stall_ms: self.stall_ms,
        }
    }
}

impl Step {
    /// Counts each adapter also towards its server, its network and this director's uplink.
    pub fn into_batch(self, state: &State, own: &Name) -> Batch {
        let uplink = |kind, network: &Name| Subject::Uplink { kind, network: network.clone(), director: own.clone() };
        let mut sums = BTreeMap::new();
        for (name, _) in state.lans().iter().filter(|(_, lan)| lan.value.uplinks.contains_key(own)) {
            sums.insert(uplink(AdapterKind::Vnic, name), Totals::default());
        }
        for (name, _) in state.sans().iter().filter(|(_, san)| san.value.directors().any(|director| director == own)) {
            sums.insert(uplink(AdapterKind::Vhba, name), Totals::default());
        }
        for (id, totals) in self.adapters {
            let Some((profile, adapter)) = state.adapter(id) else { continue };
            let server = profile.binding.as_ref().map(|binding| Subject::Server(binding.server.clone()));
            let is_served = server.is_some() && adapter.home.director.as_ref() == Some(own);
            if !is_served && totals == Totals::default() {
                continue;
            }
            let network = Subject::Network(adapter.kind, adapter.network.clone());
            let subjects = [Subject::Adapter(id), network, uplink(adapter.kind, adapter.network)];
            for subject in subjects.into_iter().chain(server) {
                *sums.entry(subject).or_default() += totals;
            }
        }
        Batch { index: self.index, totals: sums.into_iter().collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_keeps_the_bytes_of_an_adapter_that_has_left_or_was_reset() {
        let mut recorder = Recorder::default();
        let mut read = |now, sent: Option<u64>| {
            let reading = sent.map(|sent| (AdapterId(1), Reading { bytes: [sent, 0], ..Reading::default() }));
            let step = recorder.update(reading.into_iter().collect(), now)?;
            Some((step.index, step.adapters[&AdapterId(1)].sent))
        };
        assert_eq!(read(19_000, Some(100)), None);
        assert_eq!(read(20_001, Some(300)), Some((1, 200.0)));
        assert_eq!(read(21_000, Some(0)), None);
        assert_eq!(read(22_000, Some(50)), None);
        assert_eq!(read(30_000, None), Some((2, 50.0)));
    }
}
