//! Generated faults on a virtual clock: each place, kind of traffic, direction and rate of loss, with many seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use twinrail_proto::domain::{Grade, PacketCounts, PathGrades, PathQuality, PathReading, Rail};

use super::*;
use crate::Moment;

const SEEDS: u64 = 20;
const HELLOS_PER_TICK: usize = 25;
const TCP_PORTS: [TcpPort; 2] = [TcpPort::Control, TcpPort::Disks];

fn transmit(random: &mut SmallRng, packets: usize, percent_lost: u32) -> PacketCounts {
    let lost = (0..packets).filter(|_| random.random_ratio(percent_lost, 100)).count() as u16;
    PacketCounts { received: packets as u16 - lost, lost }
}

#[derive(Clone, Copy, Debug, Default)]
struct Cable {
    /// The percentages of incoming and outgoing hellos that are lost.
    loss: [u32; 2],
    /// The percentage of connections that fail, by port.
    failures: [u32; 2],
    delay_ms: u64,
}

struct Peer {
    paths: RailPaths,
    readings: [PathReading; 2],
    random: SmallRng,
    now: Moment,
    /// Whether every round trip waits for a CPU, for up to 200 ms.
    is_starved: bool,
}

impl Peer {
    fn new(seed: u64) -> Self {
        let readings = [PathReading { up: true, process: Some(1), ..PathReading::default() }; 2];
        let random = SmallRng::seed_from_u64(seed);
        let mut peer =
            Self { paths: RailPaths::default(), readings, random, now: Moment::default(), is_starved: false };
        peer.run(Default::default(), 10);
        peer
    }

    fn run(&mut self, cables: [Cable; 2], seconds: usize) -> [PathQuality; 2] {
        (0..4 * seconds).fold(Default::default(), |_, tick| self.tick(cables, tick % 2 == 1))
    }

    fn tick(&mut self, cables: [Cable; 2], is_routine_due: bool) -> [PathQuality; 2] {
        let samples = Rail::ALL.map(|rail| {
            let cable = cables[rail.index()];
            let reading = &mut self.readings[rail.index()];
            for (totals, percent) in [&mut reading.incoming, &mut reading.outgoing].into_iter().zip(cable.loss) {
                let counts = transmit(&mut self.random, HELLOS_PER_TICK, percent);
                totals.add(counts.received, counts.lost);
            }
            // A busy CPU delays one round trip in five.
            let mut stall_ms = if self.random.random_ratio(1, 5) { 30 } else { 0 };
            if self.is_starved {
                stall_ms = self.random.random_range(0..200);
            }
            reading.round_trip = Some(Duration::from_millis(cable.delay_ms + stall_ms));
            let connections = TCP_PORTS.map(|port| {
                let probes = self.paths.probes_due(rail, port, is_routine_due, self.now);
                transmit(&mut self.random, probes, cable.failures[port as usize])
            });
            Sample { reading: *reading, connections }
        });
        self.now = self.now + TICK;
        self.paths.tick(samples, self.now).map(Option::unwrap)
    }
}

type Traffic = fn(PathGrades) -> Grade;

/// Each fault, with the traffic that must avoid it within a number of seconds.
fn rail_faults() -> Vec<(Cable, Traffic, usize)> {
    let frames: Traffic = |grades| grades.link;
    let mut faults = vec![(Cable { delay_ms: 10, ..Cable::default() }, frames, 3)];
    for (percent, seconds) in [(2, 15), (5, 3), (10, 3), (20, 1), (50, 1)] {
        let directions = [[percent, 0], [0, percent], [percent; 2]];
        faults.extend(directions.map(|loss| (Cable { loss, ..Cable::default() }, frames, seconds)));
    }
    for (percent, seconds) in [(30, 15), (100, 1)] {
        faults.push((Cable { failures: [percent, 0], ..Cable::default() }, PathGrades::for_control, seconds));
        faults.push((Cable { failures: [0, percent], ..Cable::default() }, PathGrades::for_disks, seconds));
    }
    faults
}

#[test]
fn a_bad_rail_is_avoided_in_time_and_until_it_is_repaired() {
    for (cable, grade_for, seconds) in rail_faults() {
        for seed in 0..SEEDS {
            let bad = seed as usize % 2;
            let cables = [0, 1].map(|rail| if rail == bad { cable } else { Cable::default() });
            let mut peer = Peer::new(seed);
            for wait in [seconds].into_iter().chain([1; 20]) {
                let qualities = peer.run(cables, wait);
                assert!(grade_for(qualities[bad].grades).is_fault(), "{cable:?}, seed {seed}");
                assert_eq!(qualities[1 - bad].grades.worst(), Grade::Good, "{cable:?}, seed {seed}");
                assert!(!qualities[bad].needs_patience, "the other rail still reveals a failure at once");
            }
            assert_eq!(peer.run(Default::default(), 12)[bad].grades.worst(), Grade::Good, "{cable:?}, seed {seed}");
        }
    }
}

#[test]
fn equal_loss_on_both_rails_blocks_nothing_and_lengthens_the_timeouts() {
    for seed in 0..SEEDS {
        let mut peer = Peer::new(seed);
        for _ in 0..30 {
            for quality in peer.run([Cable { loss: [50; 2], failures: [75; 2], delay_ms: 20 }; 2], 2) {
                assert!(quality.needs_patience && quality.grades.worst() == Grade::Poor, "seed {seed}: {quality:?}");
            }
        }
    }
}

#[test]
fn a_starved_machine_rarely_blames_a_rail() {
    let mut grades = Vec::new();
    for seed in 0..SEEDS {
        let mut peer = Peer { is_starved: true, ..Peer::new(seed) };
        peer.run(Default::default(), 30);
        grades.extend((0..60).flat_map(|_| peer.run(Default::default(), 1).map(|quality| quality.grades.link)));
    }
    let blamed = grades.iter().filter(|grade| **grade != Grade::Good).count();
    assert!(blamed < grades.len() / 10, "{blamed} of {}", grades.len());
}

#[test]
fn one_outage_is_no_fault_but_flapping_is() {
    let mut peer = Peer::new(1);
    let is_fault = [(); 3].map(|()| {
        peer.readings[0].incoming.add(0, 8);
        peer.run(Default::default(), 1)[0].grades.link.is_fault()
    });
    assert_eq!(is_fault, [false, false, true]);
}

/// Runs a LAN whose directors' cables lose these percentages of incoming and outgoing probes, after a clean time.
/// Returns all directors that were blamed at any time.
fn blamed_on_lan(cables: &[[u32; 2]], seconds: u64, seed: u64) -> Vec<usize> {
    const CLEAN_ROUNDS: u64 = 20;
    let mut random = SmallRng::seed_from_u64(seed);
    let links = (0..cables.len()).flat_map(|from| (0..cables.len()).map(move |to| (from, to)));
    let mut windows: BTreeMap<_, _> =
        links.filter(|(from, to)| from != to).map(|link| (link, LossWindow::default())).collect();
    let mut culprits = Culprits::default();
    let mut blamed = BTreeSet::new();
    for round in 0..CLEAN_ROUNDS + 2 * seconds {
        for ((from, to), window) in &mut windows {
            let percent = if round < CLEAN_ROUNDS { 0 } else { cables[*from][1] + cables[*to][0] };
            window.add(transmit(&mut random, 20, percent));
        }
        let losses = windows.iter().filter_map(|(link, window)| Some((*link, window.loss()?))).collect();
        let suspects = lossy_ends(&losses).into_iter().map(|director| (director, Grade::Poor));
        blamed.extend(culprits.update(suspects, Moment::from_millis(500 * round)).into_keys());
    }
    blamed.into_iter().collect()
}

#[test]
fn a_lossy_uplink_is_blamed_only_beside_two_clean_ones() {
    for (seed, percent) in (0..SEEDS).flat_map(|seed| [10, 20, 45].map(|percent| (seed, percent))) {
        for bad in [[percent, 0], [0, percent], [percent; 2]] {
            assert_eq!(blamed_on_lan(&[[0; 2], bad, [0; 2]], 13, seed), [1], "{bad:?}, seed {seed}");
            assert_eq!(blamed_on_lan(&[bad, [0; 2], bad, [0; 2]], 13, seed), [0, 2], "{bad:?}, seed {seed}");
            assert!(blamed_on_lan(&[[0; 2], bad], 13, seed).is_empty(), "either of two may be at fault");
        }
    }
}

#[test]
fn an_hour_of_equal_loss_on_all_uplinks_blames_none() {
    for percent in [1, 2, 3, 10, 50] {
        assert!(blamed_on_lan(&[[percent, 0]; 3], 3600, percent.into()).is_empty(), "{percent} %");
    }
}
