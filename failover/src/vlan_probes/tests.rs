//! Several probers on a simulated switch. Reports are fetched in every second round, as they are in a cluster.

use twinrail_proto::domain::{Mtu, VlanId};

use super::*;
use crate::testing::name;

const SIX_SECONDS: usize = 12;
const LONG: usize = 60;
const SMALL: Probe = Probe { vlan: 20, size: Probe::SMALL };
const FULL: Probe = Probe { vlan: 20, size: 1500 };

struct Director {
    prober: Prober,
    port: PortInput,
    is_port_up: bool,
    is_frozen: bool,
    published: Report,
    fetched: BTreeMap<DirectorId, Report>,
}

struct Cluster {
    directors: BTreeMap<u64, Director>,
    round: u64,
    ever_blamed: BTreeSet<u64>,
}

fn vnic(vlan: u16) -> VnicSettings {
    VnicSettings { vlan: VlanMode::Access(VlanId::new(vlan).unwrap()), ..VnicSettings::on(name("prod")) }
}

/// A switch without VLAN 20 on the ports of these directors.
fn missing_at(ports: &[u64]) -> impl Fn(u64, u64, &Outgoing) -> bool {
    move |from, to, frame| frame.probe.vlan == 20 && (ports.contains(&from) || ports.contains(&to))
}

impl Cluster {
    fn new(size: u64) -> Self {
        let mut cluster = Self { directors: BTreeMap::new(), round: 0, ever_blamed: BTreeSet::new() };
        (1..=size).for_each(|id| cluster.start(id));
        cluster.run(SIX_SECONDS, missing_at(&[]));
        cluster
    }

    fn start(&mut self, id: u64) {
        let mut prober = Prober::new(DirectorId(id));
        prober.set_vnics([vnic(10), vnic(20)].iter());
        let port = PortInput { token: 100 * self.round + id, arrived: [].into() };
        let director =
            Director { prober, port, is_port_up: true, is_frozen: false, published: [].into(), fetched: [].into() };
        self.directors.insert(id, director);
    }

    fn director(&mut self, id: u64) -> &mut Director {
        self.directors.get_mut(&id).unwrap()
    }

    fn run(&mut self, rounds: usize, drops: impl Fn(u64, u64, &Outgoing) -> bool) {
        let running = self.directors.iter().filter(|(_, director)| !director.is_frozen);
        let running: Vec<u64> = running.map(|(id, _)| *id).collect();
        for _ in 0..rounds {
            self.round += 1;
            running.iter().for_each(|id| self.step(*id, &drops));
        }
    }

    fn step(&mut self, id: u64, drops: impl Fn(u64, u64, &Outgoing) -> bool) {
        if self.round % 2 == id % 2 {
            let others = self.directors.iter().filter(|(other, _)| **other != id);
            let reports = others.map(|(other, director)| (DirectorId(*other), director.published.clone()));
            self.director(id).fetched = reports.collect();
        }
        let director = self.director(id);
        let token = director.port.token;
        let port = PortInput { token, arrived: std::mem::take(&mut director.port.arrived) };
        let ports = director.is_port_up.then(|| (name("prod"), port)).into_iter().collect();
        let frames = director.prober.round(&ports, &director.fetched);
        assert!(frames.len() <= MAX_PROBES_PER_ROUND);
        director.published = director.prober.report(&ports);
        let faults = director.prober.findings().faults;
        self.ever_blamed.extend(faults.keys().map(|(_, blamed)| blamed.0));
        for (to, receiver) in &mut self.directors {
            let passed = frames.iter().filter(|frame| !drops(id, *to, frame));
            receiver.port.arrived.extend(passed.map(|frame| ((frame.probe, token), frame.sequence)));
        }
    }

    #[track_caller]
    fn assert_all_find(&self, expected: &Findings) {
        for (id, director) in self.directors.iter().filter(|(_, director)| !director.is_frozen) {
            assert_eq!(director.prober.findings(), *expected, "director {id}");
        }
    }
}

fn fault(director: u64, probes: &[Probe]) -> Findings {
    let faults = [((name("prod"), DirectorId(director)), probes.iter().copied().collect())].into();
    Findings { faults, ..Findings::default() }
}

#[test]
fn a_fault_is_found_and_cleared_within_six_seconds() {
    type Drops = fn(u64, u64, &Outgoing) -> bool;
    let cases: [(Drops, &[Probe]); 4] = [
        (|from, to, frame| missing_at(&[3])(from, to, frame), &[SMALL, FULL]),
        (|from, _, frame| from == 3 && frame.probe.vlan == 20, &[SMALL, FULL]),
        (|_, to, frame| to == 3 && frame.probe.vlan == 20, &[SMALL, FULL]),
        (|_, to, frame| to == 3 && frame.probe == FULL, &[FULL]),
    ];
    for (drops, failed) in cases {
        let mut cluster = Cluster::new(3);
        cluster.run(SIX_SECONDS, drops);
        cluster.assert_all_find(&fault(3, failed));
        cluster.run(SIX_SECONDS, missing_at(&[]));
        cluster.assert_all_find(&Findings::default());
        assert_eq!(cluster.ever_blamed, [3].into());
    }
}

#[test]
fn a_failure_that_does_not_single_out_a_director_is_undecided() {
    // The directors on each side reach each other: a pair, two bad ports of three, and two switches.
    for sides in [&[0, 1][..], &[0, 1, 2], &[0, 0, 1, 1]] {
        let mut cluster = Cluster::new(sides.len() as u64);
        cluster.run(LONG, |from, to, frame| frame.probe == FULL && sides[from as usize - 1] != sides[to as usize - 1]);
        let all = cluster.directors.keys().copied().map(DirectorId).collect();
        let undecided = [(name("prod"), [(FULL, all)].into())].into();
        cluster.assert_all_find(&Findings { undecided, ..Findings::default() });
        cluster.run(SIX_SECONDS, missing_at(&[]));
        cluster.assert_all_find(&Findings::default());
        assert_eq!(cluster.ever_blamed, [].into());
    }
}

#[test]
fn a_director_that_does_not_probe_gives_no_evidence() {
    let causes: [fn(&mut Director); 3] = [
        |director| director.is_frozen = true,
        |director| director.is_port_up = false,
        |director| director.prober.set_vnics([vnic(10)].iter()),
    ];
    for cause in causes {
        let mut cluster = Cluster::new(3);
        cause(cluster.director(3));
        cluster.run(LONG, missing_at(&[3]));
        cluster.assert_all_find(&Findings::default());
        cluster.director(3).is_frozen = false;
        cluster.director(3).is_port_up = true;
        cluster.director(3).prober.set_vnics([vnic(10), vnic(20)].iter());
        cluster.run(LONG, missing_at(&[]));
        assert_eq!(cluster.ever_blamed, [].into());
    }
}

#[test]
fn five_lost_probes_in_a_row_are_no_fault() {
    let mut cluster = Cluster::new(3);
    for _ in 0..10 {
        cluster.run(5, missing_at(&[3]));
        cluster.run(1, missing_at(&[]));
    }
    assert_eq!(cluster.ever_blamed, [].into());
}

#[test]
fn a_fault_outlives_the_directors_that_found_it() {
    let mut cluster = Cluster::new(3);
    cluster.run(SIX_SECONDS, missing_at(&[3]));
    cluster.directors.remove(&1);
    for restarted in [2, 3] {
        cluster.start(restarted);
        for rounds in [2, LONG] {
            cluster.run(rounds, missing_at(&[3]));
            cluster.assert_all_find(&fault(3, &[SMALL, FULL]));
        }
    }
    cluster.run(SIX_SECONDS, missing_at(&[]));
    cluster.assert_all_find(&Findings::default());
}

#[test]
fn an_outdated_report_does_not_revive_a_fault() {
    let mut cluster = Cluster::new(3);
    cluster.run(SIX_SECONDS, missing_at(&[3]));
    cluster.director(1).is_frozen = true;
    cluster.run(SIX_SECONDS, missing_at(&[]));
    cluster.run(5, missing_at(&[3]));
    for id in [2, 3] {
        assert_eq!(cluster.director(id).prober.findings().faults, Faults::new());
    }
}

#[test]
fn probes_with_an_unknown_token_prove_nothing() {
    let mut cluster = Cluster::new(3);
    for sequence in 0..LONG as u64 {
        for receiver in [1, 2] {
            cluster.director(receiver).port.arrived.insert((SMALL, 999), sequence);
        }
        cluster.run(1, missing_at(&[1, 2]));
    }
    assert_eq!(cluster.ever_blamed, [].into());
}

#[test]
fn many_vlans_take_turns() {
    let mut cluster = Cluster::new(3);
    let vnics: Vec<_> = (1..=200).map(vnic).collect();
    cluster.directors.values_mut().for_each(|director| director.prober.set_vnics(vnics.iter()));
    let last = Probe { vlan: 200, size: 1500 };
    cluster.run(4 * SIX_SECONDS, |from, _, frame| from == 3 && frame.probe == last);
    cluster.assert_all_find(&fault(3, &[last]));
}

#[test]
fn a_failed_probe_affects_the_vnics_with_its_vlan_and_at_least_its_size() {
    let trunk = VlanMode::Trunk([10, 20].map(|id| VlanId::new(id).unwrap()).into());
    for (settings, is_affected) in [
        (vnic(20), true),
        (vnic(10), false),
        (VnicSettings::on(name("prod")), false),
        (VnicSettings { vlan: trunk, ..vnic(10) }, true),
        (VnicSettings { mtu: Mtu::new(1400).unwrap(), ..vnic(20) }, false),
        (VnicSettings { mtu: Mtu::new(9000).unwrap(), ..vnic(20) }, true),
    ] {
        assert_eq!(Probe::affecting(&[FULL].into(), &settings), is_affected.then_some(FULL), "{settings:?}");
    }
}
