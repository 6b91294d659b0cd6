//! Finds vHBAs whose commands have become much slower, and have stayed so. A higher load explains a higher latency, so it
//! is no fault.

use std::collections::BTreeMap;

use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::v1::Reason;

use super::observed::Cause;

const SLOWER_BY_FACTOR: f32 = 5.0;
const SLOWER_BY_MS: f32 = 10.0;
/// The load may grow by this factor, and still count as the same.
const SAME_LOAD_FACTOR: f32 = 2.0;
/// The mean of fewer commands is chance.
const FEWEST_COMMANDS: f32 = 10.0;

// Numbers of steps, each of 10 seconds.
const LEARNT_AFTER: u32 = 6;
const REMEMBERED: u32 = 360;
const WARN_AFTER: u32 = 12;
const RECOVERED_AFTER: u32 = 3;
const IDLE_AFTER: u32 = 60;
const ACCEPTED_AFTER: u32 = 8_640;

/// A vHBA's completed commands in one step.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    pub commands: f32,
    pub bytes: f32,
    /// The mean.
    pub latency_ms: f32,
}

#[derive(Debug, Default)]
pub struct LatencyWatch(BTreeMap<AdapterId, Disk>);

#[derive(Debug, Default)]
struct Disk {
    /// The running mean of the steps that were not slow.
    usual: Load,
    usual_steps: u32,
    slow_steps: u32,
    /// Since the last slow step.
    normal_steps: u32,
    idle_steps: u32,
    /// It keeps its first figures, so that the list of problems does not change with each step.
    warning: Option<Cause>,
}

impl LatencyWatch {
    /// `step` has all deployed vHBAs. Returns those that are slow.
    pub fn update(&mut self, step: impl Iterator<Item = (AdapterId, Load)>) -> BTreeMap<AdapterId, Cause> {
        let mut previous = std::mem::take(&mut self.0);
        for (id, load) in step {
            self.0.entry(id).or_insert(previous.remove(&id).unwrap_or_default()).add(load);
        }
        self.0.iter().filter_map(|(id, disk)| Some((*id, disk.warning.clone()?))).collect()
    }
}

impl Disk {
    fn add(&mut self, load: Load) {
        if load.commands < FEWEST_COMMANDS {
            self.idle_steps += 1;
        } else if self.is_slow(load) {
            (self.normal_steps, self.idle_steps) = (0, 0);
            self.slow_steps += 1;
        } else {
            self.idle_steps = 0;
            self.normal_steps += 1;
            self.learn(load);
        }
        if self.slow_steps >= ACCEPTED_AFTER {
            *self = Self::default();
        } else if self.normal_steps >= RECOVERED_AFTER || self.idle_steps >= IDLE_AFTER {
            (self.slow_steps, self.normal_steps, self.idle_steps, self.warning) = (0, 0, 0, None);
        } else if self.slow_steps >= WARN_AFTER && self.warning.is_none() {
            let (before, now) = (self.usual.latency_ms, load.latency_ms);
            let text = format!("the array's latency has risen from {before:.1} to {now:.0} ms, without more load");
            self.warning = Some(Cause::new(Reason::DiskSlow, text));
        }
    }

    /// Once there is a warning, only the latency ends it.
    fn is_slow(&self, load: Load) -> bool {
        let usual = self.usual;
        let has_more_load =
            load.commands > SAME_LOAD_FACTOR * usual.commands || load.bytes > SAME_LOAD_FACTOR * usual.bytes;
        self.usual_steps >= LEARNT_AFTER
            && load.latency_ms >= (SLOWER_BY_FACTOR * usual.latency_ms).max(usual.latency_ms + SLOWER_BY_MS)
            && (!has_more_load || self.warning.is_some())
    }

    fn learn(&mut self, load: Load) {
        self.usual_steps = (self.usual_steps + 1).min(REMEMBERED);
        let blend = |mean: f32, value: f32| mean + (value - mean) / self.usual_steps as f32;
        self.usual = Load {
            commands: blend(self.usual.commands, load.commands),
            bytes: blend(self.usual.bytes, load.bytes),
            latency_ms: blend(self.usual.latency_ms, load.latency_ms),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each phase has a number of steps, the commands in each, and their latency.
    fn warning_after(phases: &[(u32, f32, f32)]) -> Option<String> {
        let mut watch = LatencyWatch::default();
        let steps = phases.iter().flat_map(|&(steps, commands, latency_ms)| {
            std::iter::repeat_n(Load { commands, bytes: commands * 4096.0, latency_ms }, steps as usize)
        });
        let slow = steps.fold(BTreeMap::new(), |_, load| watch.update([(AdapterId(1), load)].into_iter()));
        slow.into_values().next().map(|cause| cause.text)
    }

    #[test]
    fn only_a_large_and_lasting_rise_at_the_same_load_is_a_warning() {
        let (usual, slow) = ((30, 500.0, 3.0), (12, 400.0, 47.0));
        assert!(warning_after(&[usual, slow]).is_some_and(|text| text.contains("from 3.0 to 47 ms")));
        for (case, phases, is_slow) in [
            ("hours later", &[usual, (2_000, 400.0, 47.0)][..], true),
            ("one good step", &[usual, slow, (1, 500.0, 3.0), (1, 400.0, 47.0)], true),
            ("a burst", &[usual, (11, 400.0, 47.0)], false),
            ("repeated bursts", &[usual, (11, 400.0, 47.0), usual, (11, 400.0, 47.0)], false),
            ("a backup", &[usual, (100, 5_000.0, 47.0)], false),
            ("a small rise", &[usual, (100, 500.0, 12.0)], false),
            ("a fast array", &[(30, 500.0, 0.1), (100, 500.0, 2.0)], false),
            ("always slow", &[(100, 400.0, 47.0)], false),
            ("few commands", &[usual, (100, 2.0, 47.0)], false),
            ("recovered", &[usual, slow, (3, 500.0, 3.0)], false),
            ("idle", &[usual, slow, (60, 0.0, 0.0)], false),
            ("the next day", &[usual, (8_700, 400.0, 47.0)], false),
        ] {
            assert_eq!(warning_after(phases).is_some(), is_slow, "{case}");
        }
    }
}
