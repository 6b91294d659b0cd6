//! What one profile has done in one interval. The sample of a longer interval follows from those of its parts.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{AdapterKind, UnixMillis};
use twinrail_proto::grpc::convert::timestamp;
use twinrail_proto::grpc::internal::v1::ApplicationUsage;
use twinrail_proto::grpc::v1::profile_history::Point;

use crate::reports::history_table::Totals;

/// The positions in a stored sample. New values go at the end.
#[derive(Clone, Copy)]
pub enum Value {
    /// The measured part of the interval.
    Seconds,
    SentBytes,
    ReceivedBytes,
    WrittenBytes,
    ReadBytes,
    Commands,
    LatencyUs,
    LongestStallMs,
    LeastFreeKib,
    MostMemoryKib,
    /// The time over which the following four were counted.
    CountedMs,
    CpuMs,
    CpuPressureMs,
    MemoryPressureMs,
    IoPressureMs,
    Checks,
    CheckUs,
}

use Value::*;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Sample(Vec<Option<u64>>);

impl Sample {
    pub fn get(&self, value: Value) -> Option<u64> {
        *self.0.get(value as usize)?
    }

    pub fn add(&mut self, value: Value, number: u64) {
        self.add_at(value as usize, number);
    }

    pub fn merge(&mut self, other: &Self) {
        let known = other.0.iter().enumerate().filter_map(|(position, number)| Some((position, (*number)?)));
        known.for_each(|(position, number)| self.add_at(position, number));
    }

    fn add_at(&mut self, position: usize, number: u64) {
        self.0.resize(self.0.len().max(position + 1), None);
        let combine = match position {
            _ if position == LongestStallMs as usize || position == MostMemoryKib as usize => u64::max,
            _ if position == LeastFreeKib as usize => u64::min,
            _ => u64::saturating_add,
        };
        self.0[position] = Some(self.0[position].map_or(number, |known| combine(known, number)));
    }

    pub fn add_traffic(&mut self, kind: AdapterKind, totals: Totals) {
        let Totals { sent, received, commands, latency_us, stall_ms } = totals;
        if kind == AdapterKind::Vnic {
            self.add(SentBytes, sent as u64);
            return self.add(ReceivedBytes, received as u64);
        }
        self.add(WrittenBytes, sent as u64);
        self.add(ReadBytes, received as u64);
        self.add(Commands, commands as u64);
        self.add(LatencyUs, latency_us as u64);
        self.add(LongestStallMs, stall_ms.into());
    }

    /// `previous`: the report of the same server, `elapsed_ms` earlier.
    pub fn add_usage(&mut self, usage: &ApplicationUsage, previous: Option<&ApplicationUsage>, elapsed_ms: u64) {
        usage.file_systems.values().for_each(|file_system| self.add(LeastFreeKib, file_system.free_bytes >> 10));
        usage.memory_bytes.inspect(|bytes| self.add(MostMemoryKib, bytes >> 10));
        let Some(previous) = previous else { return };
        // A total that has fallen has begun again at 0.
        let growth = |now: u64, before: u64| now.checked_sub(before).unwrap_or(now);
        for (value, now, before) in [
            (CpuMs, usage.cpu_us, previous.cpu_us),
            (CpuPressureMs, usage.cpu_pressure_us, previous.cpu_pressure_us),
            (MemoryPressureMs, usage.memory_pressure_us, previous.memory_pressure_us),
            (IoPressureMs, usage.io_pressure_us, previous.io_pressure_us),
        ] {
            now.zip(before).inspect(|(now, before)| self.add(value, growth(now / 1000, before / 1000)));
        }
        usage.cpu_us.and(previous.cpu_us).inspect(|_| self.add(CountedMs, elapsed_ms));
        if usage.checks > 0 {
            let (checks, check_us) =
                if usage.checks < previous.checks { (0, 0) } else { (previous.checks, previous.check_us) };
            self.add(Checks, usage.checks - checks);
            self.add(CheckUs, growth(usage.check_us, check_us));
        }
    }

    pub fn write(&self, time: UnixMillis, servers: Vec<String>) -> Point {
        let mean = |sum, count| self.get(sum)?.checked_div(self.get(count)?);
        let bits = |bytes| self.get(bytes)?.saturating_mul(8).checked_div(self.get(Seconds)?);
        let ratio = |time| Some(self.get(time)? as f64 / self.get(CountedMs).filter(|ms| *ms > 0)? as f64);
        let bytes = |kib| self.get(kib).map(|kib| kib.saturating_mul(1024));
        Point {
            time: Some(timestamp(time)),
            servers,
            sent_bits_per_second: bits(SentBytes),
            received_bits_per_second: bits(ReceivedBytes),
            written_bytes_per_second: mean(WrittenBytes, Seconds),
            read_bytes_per_second: mean(ReadBytes, Seconds),
            latency_us: mean(LatencyUs, Commands),
            stall_ms: self.get(LongestStallMs).filter(|ms| *ms > 0),
            cpu_cores: ratio(CpuMs),
            memory_bytes: bytes(MostMemoryKib),
            cpu_pressure: ratio(CpuPressureMs),
            memory_pressure: ratio(MemoryPressureMs),
            io_pressure: ratio(IoPressureMs),
            check_us: mean(CheckUs, Checks),
            free_bytes: bytes(LeastFreeKib),
        }
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::grpc::internal::v1::application_usage::FileSystem;

    use super::*;

    fn usage(cpu_s: u64, checks: u64, mebibytes: u64) -> ApplicationUsage {
        ApplicationUsage {
            cpu_us: Some(cpu_s * 1_000_000),
            memory_bytes: Some(mebibytes << 20),
            checks,
            check_us: checks * 4_000,
            file_systems: [("data".to_owned(), FileSystem { size_bytes: 1 << 30, free_bytes: mebibytes << 20 })].into(),
            ..ApplicationUsage::default()
        }
    }

    #[test]
    fn a_point_has_the_means_and_extremes_of_its_parts_even_across_a_restart() {
        let reports = [usage(100, 50, 8), usage(105, 52, 9), usage(15, 1, 7)];
        let mut whole = Sample::default();
        for pair in reports.windows(2) {
            let mut part = Sample::default();
            part.add(Seconds, 10);
            part.add_usage(&pair[1], Some(&pair[0]), 10_000);
            part.add_traffic(
                AdapterKind::Vhba,
                Totals { sent: 500.0, commands: 2.0, latency_us: 6e3, ..Totals::default() },
            );
            whole.merge(&part);
        }
        let expected = Point {
            time: Some(timestamp(0)),
            written_bytes_per_second: Some(50),
            read_bytes_per_second: Some(0),
            latency_us: Some(3_000),
            cpu_cores: Some(1.0),
            memory_bytes: Some(9 << 20),
            check_us: Some(4_000),
            free_bytes: Some(7 << 20),
            ..Point::default()
        };
        assert_eq!(whole.write(0, Vec::new()), expected);
        let stored = "[20,null,null,1000,0,4,12000,0,7168,9216,20000,20000,null,null,null,3,12000]";
        assert_eq!(serde_json::to_string(&whole).unwrap(), stored, "later releases must read this");
    }
}
