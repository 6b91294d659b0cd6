//! Measures for how long a vHBA has had commands waiting without completing one. A mean latency hides that.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::AdapterId;

const SHORTEST_MS: u32 = 1_000;

/// For each vHBA with waiting commands: its number of completed commands, and when that was first seen.
#[derive(Default)]
pub struct Stalls(BTreeMap<AdapterId, (u64, Nanos)>);

impl Stalls {
    /// `waiting`: each such vHBA, its completed commands, and the time of that count. Returns milliseconds.
    pub fn update(&mut self, waiting: impl Iterator<Item = (AdapterId, u64, Nanos)>) -> BTreeMap<AdapterId, u32> {
        let previous = std::mem::take(&mut self.0);
        let measure = |(id, completed, now): (AdapterId, u64, Nanos)| {
            let since = previous.get(&id).filter(|(before, _)| *before == completed).map_or(now, |(_, since)| *since);
            self.0.insert(id, (completed, since));
            (id, u32::try_from(now.saturating_sub(since) / 1_000_000).unwrap_or(u32::MAX))
        };
        waiting.map(measure).filter(|(_, length)| *length >= SHORTEST_MS).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_busy_nor_an_idle_disk_stalls() {
        let mut stalls = Stalls::default();
        let readings = (0..).zip([Some(1), Some(9), Some(9), Some(9), None, Some(9)]);
        let lengths = readings.map(|(second, completed)| {
            let waiting = completed.map(|completed| (AdapterId(1), completed, second * 1_000_000_000));
            stalls.update(waiting.into_iter()).into_values().sum::<u32>()
        });
        assert_eq!(Vec::from_iter(lengths), [0, 0, 1_000, 2_000, 0, 0]);
    }
}
