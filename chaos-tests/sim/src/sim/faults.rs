//! The kinds of faults, and how a seed draws a schedule of them.

use twinrail_harness::{self as harness, Argument, FaultKind, Named, Takes};
use twinrail_proto::domain::Rail;

use super::params::{Params, SAFETY, SERVER_LOST_AFTER, WARM_UP};
use super::queue::MILLI;
use super::rng::Rng;

pub type Fault = harness::Fault<Kind>;

twinrail_harness::named! { Kind "fault" {
    Kill "kill" "a machine's process is killed",
    Power "power" "a machine loses power",
    PowerAll "power-all" "all directors lose power",
    Pause "pause" "a director's process is paused",
    Freeze "freeze" "a server freezes with its kernel, and then continues",
    Cut "cut" "two machines cannot reach each other on a rail",
    CutOneWay "cut-one-way" "the first machine cannot reach the second on a rail",
    Isolate "isolate" "a machine is cut off from all others",
    Part "part" "a director reaches the servers but no other director",
    Split "split" "a director and a server are cut off together from all others",
    RailOut "rail-out" "a whole rail is down",
    Storm "storm" "datagrams are lost and duplicated (both per 1000) and delayed (maximum in ms)",
    StallDisk "stall-disk" "a director's disk flushes stall",
    FailFlush "fail-flush" "a director's next flush fails; it stops and is restarted",
    Jump "jump" "a director's wall clock jumps by the given ms, then jumps back",
    SlowArray "slow-array" "the given number of array writes per 1000 are slow",
    NoArray "no-array" "a director cannot reach the array",
    NoLan "no-lan" "a director's LAN port is down",
} }

impl FaultKind for Kind {
    const MACHINES: u8 = 5;

    fn takes(self) -> &'static [Takes] {
        use Takes::{Director, Machine, Number, Rail, Server, SignedNumber};
        match self {
            Self::PowerAll => &[],
            Self::Kill | Self::Power | Self::Isolate => &[Machine],
            Self::Pause | Self::Part | Self::StallDisk | Self::FailFlush | Self::NoArray | Self::NoLan => &[Director],
            Self::Cut | Self::CutOneWay => &[Machine, Machine, Rail],
            Self::Freeze => &[Server],
            Self::Split => &[Director, Server],
            Self::RailOut => &[Rail],
            Self::Storm => &[Number, Number, Number],
            Self::Jump => &[Director, SignedNumber],
            Self::SlowArray => &[Number],
        }
    }
}

/// A schedule from chance. `only`: of these kinds, if any are named.
pub fn draw(rng: &mut Rng, params: &Params, only: &[Kind]) -> Vec<Fault> {
    let kinds: Vec<Kind> =
        Kind::ALL.iter().copied().filter(|it| only.is_empty() && *it != Kind::Freeze || only.contains(it)).collect();
    let (first, last) = (WARM_UP / MILLI, (WARM_UP + SAFETY) / MILLI);
    let mut faults: Vec<Fault> = (0..rng.between(4, 14))
        .map(|_| {
            let (at_ms, kind) = (rng.between(first, last - 500), *rng.pick(&kinds));
            let (arguments, for_ms) = draw_arguments(rng, kind, params);
            Fault { at_ms, kind, arguments, for_ms: for_ms.min(last - at_ms) }
        })
        .collect();
    faults.extend(server_losses(rng, params, only).into_iter().flat_map(|loss| of_machine(loss, params)));
    faults.extend(quorum_losses(rng, params, only));
    brown_outs(&mut faults, params);
    restarts_in_pauses(&mut faults, params);
    faults.sort_by_key(|it| it.at_ms);
    faults
}

/// With how long the fault lasts.
fn draw_arguments(rng: &mut Rng, kind: Kind, params: &Params) -> (Vec<Argument>, u64) {
    let mut machine = |count: u8| 1 + rng.below(count.into()) as u8;
    let [director, other] = [params.directors; 2].map(|it| Argument::Director(machine(it)));
    let server = Argument::Server(machine(params.servers));
    let rail = Argument::Rail(*rng.pick(&Rail::ALL));
    let number = |it: u64| Argument::Number(it as i64);
    // Servers fail more rarely than directors here: there is less to be learned from it.
    let anybody = if rng.permille(200) { server } else { director };
    let end = if other == director || rng.permille(500) { server } else { other };
    // Around the times at which something is decided: the detector's, the lease's.
    let long = *rng.pick(&[60, 130, 400, 1200, 1700, 3000]) + rng.below(200);
    match kind {
        Kind::Kill | Kind::Power | Kind::Isolate => (vec![anybody], long),
        Kind::PowerAll => (vec![], rng.between(100, 800)),
        Kind::Pause => (vec![director], *rng.pick(&[30, 70, 200, 900, 2000]) + rng.below(100)),
        Kind::CutOneWay if !rng.permille(500) => (vec![end, director, rail], long),
        Kind::Cut | Kind::CutOneWay => (vec![director, end, rail], long),
        Kind::Part | Kind::NoLan => (vec![director], long),
        Kind::Freeze => (vec![server], long),
        Kind::Split => (vec![director, server], long),
        Kind::RailOut => (vec![rail], long),
        Kind::Storm => ([200, 100, 120].map(|most| number(rng.below(most))).into(), long),
        Kind::StallDisk => (vec![director], rng.between(20, 600)),
        Kind::FailFlush => (vec![director], rng.between(100, 700)),
        Kind::Jump => (vec![director, Argument::Number(rng.between(0, 120_000) as i64 - 60_000)], long),
        Kind::SlowArray => (vec![number(rng.between(100, 700))], long),
        // Twice as long: a SAN counts as lost after seconds.
        Kind::NoArray => (vec![director], 2 * long),
    }
}

/// In a world with spares, servers vanish for about `server_lost_after`, or much longer.
fn server_losses(rng: &mut Rng, params: &Params, only: &[Kind]) -> Vec<Fault> {
    let kinds = [Kind::Power, Kind::Freeze, Kind::Isolate, Kind::Kill];
    let kinds: Vec<Kind> = kinds.into_iter().filter(|it| only.is_empty() || only.contains(it)).collect();
    let count = if !params.has_spares() || kinds.is_empty() { 0 } else { rng.between(2, 4) };
    // A spare starts a service only after its permit has ended, and the old server must still be cut off then.
    let longer_ms = if params.steady_services { [7_000; 4] } else { [0, 400, 1_500, 3_000] };
    let loss = |_| {
        let for_ms = SERVER_LOST_AFTER / MILLI + *rng.pick(&longer_ms) + rng.below(400);
        let at_ms = rng.between(WARM_UP / MILLI, (WARM_UP + SAFETY) / MILLI - for_ms);
        let arguments = vec![Argument::Server(1 + rng.below(params.ordinary_servers().into()) as u8)];
        Fault { at_ms, kind: *rng.pick(&kinds), arguments, for_ms }
    };
    (0..count).map(loss).collect()
}

/// In a compact world, the director on a server's machine is lost with it.
fn of_machine(loss: Fault, params: &Params) -> Vec<Fault> {
    let [server @ Argument::Server(number)] = loss.arguments[..] else { return vec![loss] };
    let director = Argument::Director(number);
    match loss.kind {
        Kind::Power if params.compact => vec![Fault { arguments: vec![director], ..loss.clone() }, loss],
        Kind::Isolate if params.compact => vec![Fault { kind: Kind::Split, arguments: vec![director, server], ..loss }],
        _ => vec![loss],
    }
}

/// In a world with a grace, directors lack a quorum for longer than a lease: most of them lose power, or a minority is
/// cut off and still reaches some servers.
fn quorum_losses(rng: &mut Rng, params: &Params, only: &[Kind]) -> Vec<Fault> {
    let kinds = [Kind::Power, Kind::Split, Kind::Part];
    let kinds: Vec<Kind> = kinds.into_iter().filter(|kind| only.is_empty() || only.contains(kind)).collect();
    let count = if params.grace.is_none() || kinds.is_empty() { 0 } else { rng.between(1, 3) };
    let mut faults = Vec::new();
    for _ in 0..count {
        let (kind, for_ms) = (*rng.pick(&kinds), rng.between(2_000, 6_000));
        let at_ms = rng.between(WARM_UP / MILLI, (WARM_UP + SAFETY) / MILLI - for_ms);
        let (arguments, _) = draw_arguments(rng, kind, params);
        if kind == Kind::Power {
            let survivor = 1 + rng.below(params.directors.into()) as u8;
            let others = (1..=params.directors).filter(|director| *director != survivor).map(Argument::Director);
            faults.extend(others.map(|director| Fault { at_ms, kind, arguments: vec![director], for_ms }));
        } else {
            faults.push(Fault { at_ms, kind, arguments, for_ms });
        }
    }
    faults
}

const BROWN_OUT_MS: u64 = 40;

/// Before all power goes disks cannot flush any more: what was acknowledged too early is lost.
fn brown_outs(faults: &mut Vec<Fault>, params: &Params) {
    let outages: Vec<u64> = faults.iter().filter(|it| it.kind == Kind::PowerAll).map(|it| it.at_ms).collect();
    for at_ms in outages {
        faults.extend((1..=params.directors).map(|it| Fault {
            at_ms: at_ms - BROWN_OUT_MS,
            for_ms: BROWN_OUT_MS + 20,
            kind: Kind::StallDisk,
            arguments: vec![Argument::Director(it)],
        }));
    }
}

/// A pause of so many ms makes servers switch ahead, and ends before the director counts as lost.
const SHORT_PAUSE_MS: std::ops::Range<u64> = 35..70;

/// An agent is killed just before a short pause ends: the next one begins at a home that has missed the switch.
fn restarts_in_pauses(faults: &mut Vec<Fault>, params: &Params) {
    let pauses = faults.iter().filter(|it| it.kind == Kind::Pause && SHORT_PAUSE_MS.contains(&it.for_ms));
    let ends: Vec<u64> = pauses.map(|it| it.at_ms + it.for_ms).collect();
    faults.extend(ends.into_iter().map(|end| Fault {
        at_ms: end - 5,
        for_ms: 20,
        kind: Kind::Kill,
        arguments: vec![Argument::Server(1 + (end % u64::from(params.servers)) as u8)],
    }));
}

#[cfg(test)]
mod tests {
    use harness::{parse_schedule, write_schedule};

    use super::*;
    use crate::sim::rng::Stream;

    #[test]
    fn what_is_drawn_is_written_and_read_again() {
        for seed in 0..200 {
            let params = Params::draw(&mut Rng::new(seed, Stream::World), true).varied_by(seed);
            let faults = draw(&mut Rng::new(seed, Stream::Faults), &params, &[]);
            assert_eq!(parse_schedule(&write_schedule(&faults)).unwrap(), faults);
        }
    }

    #[test]
    fn what_is_wrong_is_said() {
        for (text, words) in [
            ("10 kil d1 for 5", "line 1: `10 kil d1 for 5`: there is no fault 'kil'; did you mean 'kill'?"),
            ("# first\n10 kill d1; 20 kill d2 # too\nten kill d1", "line 3: `ten kill d1`: 'ten' is not a number"),
            ("10 kill x1 for 5", "'x1' is not a director (d1 to d5) or a server (s1 to s5)"),
            ("10 pause s1 for 5", "'s1' is not a director"),
            ("10 cut d1 d2 C for 5", "'C' is not a rail"),
            ("10 slow-array -1 for 5", "'-1' is not a non-negative number"),
            ("10 kill d1 for", "expected a fault such as '3000 kill d1 for 500'"),
            ("10 cut d1 for 9", "'cut' takes 3 arguments, not 1"),
            ("10 kill d1 d2 for 9", "'kill' takes 1 argument, not 2"),
        ] {
            let error = format!("{:#}", parse_schedule::<Kind>(text).unwrap_err());
            assert!(error.contains(words), "{text:?}: {error}");
        }
    }
}
