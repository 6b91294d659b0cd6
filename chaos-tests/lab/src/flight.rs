//! A check of all machines' flight recorders: nothing of an older epoch may take effect after a newer epoch has.
//!
//! Every director records what it sent to the LAN, every server what it delivered to a device, by adapter and epoch, with the
//! time of the first and the last frame: on the machine's one monotonic clock, in a file that outlives SIGKILL.
//!
//! | the newer epoch | what may still come of an older one |
//! |---|---|
//! | reached a server's device | nothing |
//! | is that of another server | nothing |
//! | is that of the same server, whose frames reached the LAN in it | what was under way through the former home: [`under_way`] |
//!
//! The last row is the switch to another home without waiting for a lease. The server is the only source of its
//! adapter's frames, but frames sent before the switch take a different route to the LAN than frames sent after it.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_datapath::{FlightRecord, Recorded, read_flight_records};
use twinrail_proto::domain::{AdapterId, Epoch};

use super::config::flight_file;
use super::layout::MachineKind;
use super::{Lab, setting};
use crate::measure::clock::{Nanos, nanos};

/// What every machine recorded, by its name.
pub type Flights = BTreeMap<String, Vec<FlightRecord>>;

/// How much was looked at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FlightReport {
    pub frames: u64,
    /// Pairs of epochs that followed each other on one adapter in one direction.
    pub successions: u64,
    /// The longest time for which something was under way through a former home.
    pub under_way: Nanos,
}

/// Something of an older epoch that took effect too late.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Late {
    pub at: Nanos,
    pub what: String,
}

/// How long a director may have a frame: its threads drop what had queued when they did not run for the longest pause that they take for
/// normal. That may come before a thread receives the frame, and once more before it sends it.
pub fn under_way() -> Duration {
    2 * setting::longest_pause()
}

impl Lab {
    /// Every frame that every machine recorded so far.
    pub fn flights(&self) -> Result<Flights> {
        let mut all = BTreeMap::new();
        for machine in self.machines.values().filter(|machine| machine.kind != MachineKind::LanHost) {
            let path = flight_file(&self.run_dir, &machine.name);
            if path.exists() {
                let records = read_flight_records(&path);
                let records =
                    records.with_context(|| format!("could not read the flight record of {}", machine.name))?;
                all.insert(machine.name.clone(), records);
            }
        }
        Ok(all)
    }

    /// Fails if anything of an older epoch took effect too late.
    pub fn check_flights(&self) -> Result<FlightReport> {
        let (report, late) = examine(&self.flights()?, under_way());
        ensure!(late.is_empty(), "{}", late[0].what);
        Ok(report)
    }
}

/// What was looked at, and what took effect too late.
pub fn examine(flights: &Flights, under_way: Duration) -> (FlightReport, Vec<Late>) {
    let (mut report, mut late) = (FlightReport::default(), Vec::new());
    for (adapter, epochs) in sort(flights) {
        report.frames += epochs.values().map(|it| it.frames).sum::<u64>();
        for (newer, after) in &epochs {
            for look in [Flight::after_device, Flight::after_lan] {
                let older = epochs.range(..newer).rev().find_map(|(older, before)| Some((older, look(after, before)?)));
                let Some((older, Succession { where_to, first, last, same_source })) = older else { continue };
                report.successions += 1;
                let (by, allowed) = (last.saturating_sub(first), if same_source { nanos(under_way) } else { 0 });
                if by > allowed {
                    let by = by / 1_000;
                    let what = format!(
                        "adapter {adapter}, {where_to}: a frame of epoch {older} was sent {by} us after the first of epoch {newer}"
                    );
                    late.push(Late { at: last, what });
                } else {
                    report.under_way = report.under_way.max(by);
                }
            }
        }
    }
    (report, late)
}

/// The frames of one adapter in one epoch.
#[derive(Clone, Debug, Default)]
struct Flight {
    frames: u64,
    /// First and last.
    to_lan: Option<(Nanos, Nanos)>,
    announced: Option<(Nanos, Nanos)>,
    to_device: Option<(Nanos, Nanos)>,
    /// Where the device is.
    server: Option<String>,
}

/// The first frame of an epoch, and the last of an older one.
struct Succession {
    where_to: &'static str,
    first: Nanos,
    last: Nanos,
    /// One server sent both, by two homes.
    same_source: bool,
}

fn sort(flights: &Flights) -> BTreeMap<AdapterId, BTreeMap<Epoch, Flight>> {
    let mut adapters: BTreeMap<AdapterId, BTreeMap<Epoch, Flight>> = BTreeMap::new();
    for (machine, records) in flights {
        for record in records {
            adapters.entry(record.adapter).or_default().entry(record.epoch).or_default().add(machine, record);
        }
    }
    adapters
}

impl Flight {
    fn add(&mut self, machine: &str, record: &FlightRecord) {
        self.frames += record.frames;
        let seen = match record.what {
            Recorded::ToLan => &mut self.to_lan,
            Recorded::Announced => &mut self.announced,
            Recorded::ToDevice => {
                self.server = Some(machine.to_owned());
                &mut self.to_device
            }
        };
        let (first, last) = seen.unwrap_or((record.first_ns, record.last_ns));
        *seen = Some((first.min(record.first_ns), last.max(record.last_ns)));
    }

    fn after_device(&self, before: &Self) -> Option<Succession> {
        let (first, last) = (self.to_device?.0, before.to_device?.1);
        Some(Succession { where_to: "to the server", first, last, same_source: false })
    }

    /// Announcements are frames to the LAN too. The first one of a home does not wait for ever until the server follows: where that is the same
    /// server, the newer epoch takes effect with its own frames.
    fn after_lan(&self, before: &Self) -> Option<Succession> {
        let last = [before.to_lan, before.announced].into_iter().flatten().map(|it| it.1).max()?;
        let same_source = self.server.is_none() || before.server.is_none() || self.server == before.server;
        let begins = [self.to_lan, self.announced.filter(|_| !same_source)];
        let first = begins.into_iter().flatten().map(|it| it.0).min()?;
        Some(Succession { where_to: "to the LAN", first, last, same_source })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNDER_WAY: Duration = Duration::from_nanos(10);

    fn record(epoch: u64, what: Recorded, first_ns: Nanos, last_ns: Nanos) -> FlightRecord {
        FlightRecord { adapter: AdapterId(1), epoch: Epoch(epoch), what, first_ns, last_ns, frames: 10 }
    }

    /// Epoch 1 on a server, then epoch 2 on this one. What the homes sent meanwhile, and whether it is found.
    fn is_late(next_server: &str, to_lan: &[FlightRecord]) -> bool {
        let devices =
            [("s1", record(1, Recorded::ToDevice, 10, 20)), (next_server, record(2, Recorded::ToDevice, 60, 90))];
        let mut flights = Flights::from([("d1".to_owned(), to_lan.to_vec())]);
        for (server, record) in devices {
            flights.entry(server.to_owned()).or_default().push(record);
        }
        let (report, late) = examine(&flights, UNDER_WAY);
        assert!(report.successions > 0);
        !late.is_empty()
    }

    #[test]
    fn epochs_that_follow_each_other_are_well() {
        let records = [
            record(1, Recorded::ToLan, 10, 20),
            record(2, Recorded::Announced, 20, 25),
            record(2, Recorded::ToLan, 30, 40),
            record(1, Recorded::ToDevice, 5, 35),
        ];
        let (report, late) = examine(&Flights::from([("d1".to_owned(), records.to_vec())]), UNDER_WAY);
        assert_eq!((report, late), (FlightReport { frames: 40, successions: 1, under_way: 0 }, vec![]));
    }

    #[test]
    fn an_older_frame_to_a_server_after_a_newer_one_is_found() {
        let records = [record(2, Recorded::ToDevice, 30, 40), record(1, Recorded::ToDevice, 10, 31)];
        assert_eq!(examine(&Flights::from([("s1".to_owned(), records.to_vec())]), UNDER_WAY).1.len(), 1);
    }

    #[test]
    fn only_what_was_under_way_from_the_same_server_may_come_after_a_newer_epoch() {
        for kind in [Recorded::ToLan, Recorded::Announced] {
            let sent = |last| [record(1, kind, 10, last), record(2, Recorded::ToLan, 30, 40)];
            assert!(!is_late("s1", &sent(40)) && is_late("s1", &sent(41)), "the same server, {kind:?}");
            assert!(!is_late("s2", &sent(30)) && is_late("s2", &sent(31)), "another server, {kind:?}");
        }
    }

    /// A home announces after some time also what its server does not follow yet.
    #[test]
    fn an_announcement_begins_an_epoch_only_where_the_server_is_another() {
        let sent = [
            record(1, Recorded::ToLan, 10, 55),
            record(2, Recorded::Announced, 30, 30),
            record(2, Recorded::ToLan, 60, 70),
        ];
        assert!(!is_late("s1", &sent) && is_late("s2", &sent));
    }
}
