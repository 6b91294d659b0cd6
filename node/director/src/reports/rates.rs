//! Rates from byte counters.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use twinrail_datapath::Nanos;
use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::v1::PortTraffic;

use super::history::History;

/// This director's latest measurements.
#[derive(Default)]
pub struct Rates {
    /// Bits per second from and to the server.
    pub adapters: Mutex<Arc<BTreeMap<AdapterId, [u64; 2]>>>,
    pub ports: Mutex<Vec<PortTraffic>>,
    pub history: History,
}

/// The previous readings of pairs of counters.
pub struct Meter<K>(BTreeMap<K, (Nanos, [u64; 2])>);

impl<K: Ord + Clone> Meter<K> {
    pub fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Returns bits per second since the previous call. A new counter has no rate yet, and one that was reset has 0.
    pub fn update(&mut self, readings: impl Iterator<Item = (K, Nanos, [u64; 2])>) -> BTreeMap<K, [u64; 2]> {
        let previous = std::mem::replace(&mut self.0, readings.map(|(key, at, bytes)| (key, (at, bytes))).collect());
        let rates = self.0.iter().filter_map(|(key, (now, bytes))| {
            let (then, before) = previous.get(key).filter(|(then, _)| then < now)?;
            let rate = |way: usize| bytes[way].saturating_sub(before[way]) as f64 * 8e9 / (now - then) as f64;
            Some((key.clone(), [rate(0) as u64, rate(1) as u64]))
        });
        rates.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_needs_two_consecutive_readings() {
        let mut meter = Meter::new();
        let mut read = |key, ms: u64, bytes| meter.update([(key, ms * 1_000_000, bytes)].into_iter()).remove(&key);
        assert_eq!(read('a', 1000, [5000, 0]), None);
        assert_eq!(read('a', 3000, [6000, 100_000_000_000]), Some([4000, 400_000_000_000]));
        assert_eq!(read('a', 3500, [6001, 7]), Some([16, 0]), "one counter was reset");
        assert_eq!(read('a', 3500, [6001, 7]), None, "no time has passed");
        assert_eq!((read('b', 4000, [1, 1]), read('a', 5000, [9000, 9])), (None, None), "it was at another home");
    }
}
