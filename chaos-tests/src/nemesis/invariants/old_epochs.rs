//! Nothing of an older epoch takes effect after a newer epoch has. This module checks frames to the LAN and to servers;
//! the block checker covers the SAN.
//!
//! A director records a frame when its kernel accepts it. A port without link drops frames, so a frame recorded while
//! the port was cut has not reached the LAN.

use std::ops::Range;

use twinrail_datapath::{FlightRecord, Recorded};
use twinrail_lab::flight;
use twinrail_lab::measure::clock::{Nanos, milliseconds};

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "no-old-epoch",
    means: "no frame of an older epoch reaches the LAN or a server after a frame of a newer epoch, except frames that \
         the server sent before it switched (for disks, see acknowledged-blocks)",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let arrived = |(machine, records): (&String, &Vec<FlightRecord>)| {
        let off_lan = off_lan(seen, machine);
        (machine.clone(), records.iter().filter_map(|record| reached(*record, &off_lan)).collect())
    };
    let (report, late) = flight::examine(&seen.flights.iter().map(arrived).collect(), flight::under_way());
    let looked_at = format!(
        "{} frames, {} epoch changes; old frames in flight for at most {} ms after a change",
        report.frames,
        report.successions,
        milliseconds(report.under_way)
    );
    Finding::new(looked_at, report.successions > 0, late.into_iter().map(|it| Violation::at(it.at, it.what)).collect())
}

/// When this machine's port on the LAN surely had no link.
fn off_lan(seen: &Evidence, machine: &String) -> Vec<Range<Nanos>> {
    let rounds = seen.rounds.iter().filter(|round| round.struck.off_lan.contains(machine));
    rounds.map(|round| round.inflicted..round.healing).collect()
}

/// What of a record may have reached the LAN.
fn reached(mut record: FlightRecord, off_lan: &[Range<Nanos>]) -> Option<FlightRecord> {
    if record.what == Recorded::ToDevice {
        return Some(record);
    }
    for cut in off_lan {
        if cut.contains(&record.first_ns) {
            record.first_ns = cut.end;
        }
        if cut.contains(&record.last_ns) {
            record.last_ns = cut.start;
        }
    }
    (record.first_ns <= record.last_ns).then_some(record)
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{AdapterId, Epoch};

    use super::*;

    fn sent(what: Recorded, first_ns: Nanos, last_ns: Nanos) -> FlightRecord {
        FlightRecord { adapter: AdapterId(1), epoch: Epoch(1), what, first_ns, last_ns, frames: 10 }
    }

    /// First and last frame that may have arrived, where the port had no link from 100 to 199 and from 300 to 399.
    fn arrived(what: Recorded, first_ns: Nanos, last_ns: Nanos) -> Option<(Nanos, Nanos)> {
        let record = reached(sent(what, first_ns, last_ns), &[100..200, 300..400])?;
        Some((record.first_ns, record.last_ns))
    }

    #[test]
    fn what_goes_to_a_port_without_a_link_does_not_arrive() {
        let cases = [
            ((10, 99), Some((10, 99))),
            ((10, 150), Some((10, 100))),
            ((10, 200), Some((10, 200))),
            ((110, 199), None),
            ((110, 250), Some((200, 250))),
            ((110, 350), Some((200, 300))),
            ((10, 500), Some((10, 500))),
        ];
        for ((first, last), expected) in cases {
            assert_eq!(arrived(Recorded::ToLan, first, last), expected, "{first} to {last}");
            assert_eq!(arrived(Recorded::Announced, first, last), expected, "{first} to {last}");
            assert_eq!(
                arrived(Recorded::ToDevice, first, last),
                Some((first, last)),
                "a server's device has no such port"
            );
        }
    }
}
