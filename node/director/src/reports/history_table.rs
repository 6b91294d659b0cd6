//! The points of all resources. A resource takes at most 14 KiB, and the table at most 140 MiB.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{AddAssign, RangeInclusive};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{AdapterId, AdapterKind, Name, UnixMillis};
use twinrail_proto::grpc::convert::timestamp;
use twinrail_proto::grpc::v1;

/// Further resources have no history. A resource frees its entry a day after its last measurement.
const MAX_SERIES: usize = 10_000;
/// Adapters cannot take the last entries, which are for servers, networks and uplinks.
const RESERVED_SERIES: usize = 2_000;
/// A ring grows by this number of points, which divides both lengths. Doubling would waste a third of the memory.
const GROWTH: usize = 24;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    Adapter(AdapterId),
    Server(Name),
    /// A LAN or SAN, by the kind of its adapters.
    Network(AdapterKind, Name),
    Uplink {
        kind: AdapterKind,
        network: Name,
        director: Name,
    },
}

#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Span {
    Hour,
    Day,
}

/// Sums over an interval. Seven digits are enough for a chart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Totals {
    /// Bytes from servers.
    pub sent: f32,
    pub received: f32,
    pub commands: f32,
    pub latency_us: f32,
    /// The maximum, and not a sum.
    #[serde(default)]
    pub stall_ms: u32,
}

/// One director's measurements in one step of [`Span::Hour`].
#[derive(Clone, Serialize, Deserialize)]
pub struct Batch {
    pub index: u32,
    pub totals: Vec<(Subject, Totals)>,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Point {
    /// See [`Span::index`].
    pub index: u32,
    /// The measured part of the interval.
    seconds: u32,
    totals: Totals,
}

/// A ring for each span, oldest point first.
#[derive(Default)]
pub struct Table(BTreeMap<Subject, [VecDeque<Point>; 2]>);

impl Table {
    pub fn add(&mut self, batch: Batch) {
        let time = Span::Hour.start(batch.index);
        for (subject, totals) in batch.totals {
            if !self.has_room_for(&subject) {
                continue;
            }
            let [hour, day] = self.0.entry(subject).or_default();
            let points = [point_at(hour, Span::Hour, time), point_at(day, Span::Day, time)];
            // Another director's batch may have covered the same seconds.
            let added_seconds = Span::Hour.step().as_secs() as u32 - points[0].seconds;
            for point in points {
                point.seconds += added_seconds;
                point.totals += totals;
            }
        }
    }

    pub fn has_room_for(&self, subject: &Subject) -> bool {
        let reserved = if matches!(subject, Subject::Adapter(_)) { RESERVED_SERIES } else { 0 };
        self.0.len() + reserved < MAX_SERIES || self.0.contains_key(subject)
    }

    pub fn points(&self, subject: &Subject, span: Span) -> Vec<Point> {
        self.0.get(subject).into_iter().flat_map(|rings| &rings[span as usize]).copied().collect()
    }

    /// The mean bits per second of each adapter, over the time that was measured since this step of [`Span::Hour`].
    pub fn adapter_rates(&self, since: u32) -> BTreeMap<AdapterId, u64> {
        let rate = |(subject, [hour, _]): (&Subject, &[VecDeque<Point>; 2])| {
            let Subject::Adapter(adapter) = subject else { return None };
            let points = || hour.iter().rev().take_while(|point| point.index >= since);
            let bytes: u64 = points().map(|point| (point.totals.sent + point.totals.received) as u64).sum();
            let seconds: u64 = points().map(|point| u64::from(point.seconds)).sum();
            Some((*adapter, (8 * bytes).checked_div(seconds)?))
        };
        self.0.iter().filter_map(rate).collect()
    }

    /// Drops old points, and those that are in the future because the clock was set back.
    pub fn expire(&mut self, now: UnixMillis) {
        let windows = [Span::Hour.window(now), Span::Day.window(now)];
        self.0.retain(|_, rings| {
            for (ring, window) in rings.iter_mut().zip(&windows) {
                while ring.pop_front_if(|point| !window.contains(&point.index)).is_some() {}
                while ring.pop_back_if(|point| !window.contains(&point.index)).is_some() {}
            }
            rings.iter().any(|ring| !ring.is_empty())
        });
    }
}

/// Finds or inserts a point.
fn point_at(ring: &mut VecDeque<Point>, span: Span, time: UnixMillis) -> &mut Point {
    let index = span.index(time);
    let position = ring.binary_search_by_key(&index, |point| point.index).unwrap_or_else(|mut position| {
        if ring.len() == span.points() as usize {
            ring.pop_front();
            position = position.saturating_sub(1);
        } else if ring.len() == ring.capacity() {
            ring.reserve_exact(GROWTH);
        }
        ring.insert(position, Point { index, ..Point::default() });
        position
    });
    &mut ring[position]
}

/// Of several tables' points for the same interval, keeps the one that includes the most batches.
pub fn fullest(mut points: Vec<Point>) -> Vec<Point> {
    points.sort_by_key(|point| {
        let bytes = (point.totals.sent + point.totals.received) as u64;
        (point.index, std::cmp::Reverse((bytes, point.seconds)))
    });
    points.dedup_by_key(|point| point.index);
    points
}

impl Point {
    pub fn write(&self, span: Span) -> v1::history::Point {
        let Totals { sent, received, commands, latency_us, stall_ms } = self.totals;
        let rate = |bytes| (f64::from(bytes) * 8.0 / f64::from(self.seconds)) as u64;
        v1::history::Point {
            time: Some(timestamp(span.start(self.index))),
            sent_bits_per_second: rate(sent),
            received_bits_per_second: rate(received),
            latency_us: (commands > 0.0).then(|| (latency_us / commands) as u32),
            stall_ms,
        }
    }
}

impl Span {
    pub fn step(self) -> Duration {
        match self {
            Self::Hour => Duration::from_secs(10),
            Self::Day => Duration::from_mins(10),
        }
    }

    fn points(self) -> u32 {
        match self {
            Self::Hour => 360,
            Self::Day => 144,
        }
    }

    /// The number of whole steps since 1970.
    pub fn index(self, time: UnixMillis) -> u32 {
        (time / self.step().as_millis() as u64) as u32
    }

    pub fn start(self, index: u32) -> UnixMillis {
        u64::from(index) * self.step().as_millis() as u64
    }

    /// The indices up to the last complete batch.
    pub fn window(self, now: UnixMillis) -> RangeInclusive<u32> {
        let last = self.index(now.saturating_sub(Self::Hour.step().as_millis() as u64));
        last.saturating_sub(self.points() - 1)..=last
    }
}

impl From<v1::HistorySpan> for Span {
    fn from(span: v1::HistorySpan) -> Self {
        match span {
            v1::HistorySpan::Unspecified | v1::HistorySpan::Hour => Self::Hour,
            v1::HistorySpan::Day => Self::Day,
        }
    }
}

impl AddAssign for Totals {
    fn add_assign(&mut self, other: Self) {
        self.sent += other.sent;
        self.received += other.received;
        self.commands += other.commands;
        self.latency_us += other.latency_us;
        self.stall_ms = self.stall_ms.max(other.stall_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DISK: Subject = Subject::Adapter(AdapterId(0));

    /// Each batch has this index and number of commands. They write 1000 bytes each, and take 1200 µs in all.
    fn table(batches: impl IntoIterator<Item = (u32, f32)>) -> Table {
        let mut table = Table::default();
        for (index, commands) in batches {
            let totals = Totals { sent: commands * 1000.0, received: 0.0, commands, latency_us: 1200.0, stall_ms: 0 };
            table.add(Batch { index, totals: vec![(DISK, totals)] });
        }
        table
    }

    fn chart(tables: &[Table], span: Span) -> Vec<(i64, u64, u32)> {
        let points = fullest(tables.iter().flat_map(|table| table.points(&DISK, span)).collect());
        let points = points.iter().map(|point| point.write(span));
        points.map(|point| (point.time.unwrap().seconds, point.sent_bits_per_second, point.latency_us())).collect()
    }

    #[test]
    fn batches_add_up_in_any_order_and_means_cover_only_the_measured_time() {
        let tables = [table([(62, 2.0), (60, 1.0), (60, 3.0)])];
        assert_eq!(chart(&tables, Span::Hour), [(600, 3200, 600), (620, 1600, 600)]);
        assert_eq!(chart(&tables, Span::Day), [(600, 2400, 600)]);
    }

    #[test]
    fn tables_fill_each_others_gaps_without_counting_twice() {
        let isolated = table([(1, 1.0), (2, 1.0)]);
        let restarted = table([(2, 1.0), (2, 2.0)]);
        assert_eq!(chart(&[isolated, restarted], Span::Hour), [(10, 800, 1200), (20, 2400, 800)]);
    }

    #[test]
    fn an_adapters_rate_is_the_mean_of_the_recent_steps() {
        let table = table([(1, 900.0), (5, 1.0), (6, 3.0)]);
        assert_eq!(table.adapter_rates(2), [(AdapterId(0), 1600)].into());
        assert_eq!(table.adapter_rates(7), [].into());
    }

    #[test]
    fn points_are_bounded_and_expire() {
        let mut table = table((0..10_000).map(|index| (index, 1.0)));
        let capacity: usize = table.0[&DISK].iter().map(VecDeque::capacity).sum();
        assert!(capacity * size_of::<Point>() <= 14 << 10);
        let mut lengths_at = |index| {
            table.expire(Span::Hour.start(index));
            table.0.get(&DISK).map(|[hour, day]| (hour.len(), day.len()))
        };
        assert_eq!(lengths_at(10_000), Some((360, 144)));
        assert_eq!(lengths_at(9_940), Some((300, 143)), "the clock was set back");
        assert_eq!(lengths_at(10_360), Some((0, 137)));
        assert_eq!(lengths_at(20_000), None);
    }

    #[test]
    fn adapters_leave_room_for_servers() {
        let mut table = Table::default();
        let adapters = (0..MAX_SERIES as u32).map(|id| (Subject::Adapter(AdapterId(id)), Totals::default()));
        table.add(Batch { index: 1, totals: adapters.collect() });
        assert_eq!(table.0.len(), MAX_SERIES - RESERVED_SERIES);
        assert!(table.has_room_for(&DISK) && table.has_room_for(&Subject::Server(Name::new("s1").unwrap())));
    }
}
