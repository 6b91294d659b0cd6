//! Timelines of one director with ten servers, in whole seconds. `server_lost_after` is 10 s.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use twinrail_proto::domain::Name;

use crate::spares::{Signs, Verdict, Wait, Watch};
use crate::testing::{at, name};

const END: u64 = 1_000;

#[derive(Clone)]
enum Fault {
    /// These servers are silent during these seconds.
    Off(RangeInclusive<u64>, Range<u64>),
    /// s1 announced an orderly stop before its silence.
    Goodbye,
    /// The kernel of s1 refuses hellos.
    Refuses(Range<u64>),
    NoQuorum(Range<u64>),
    /// The kernels of silent servers keep sending frames.
    Traffic,
    /// Each protected profile has a service.
    Permits,
    /// No profile asks for a spare.
    Unprotected(Range<u64>),
}
use Fault::{Goodbye, NoQuorum, Off, Permits, Refuses, Traffic, Unprotected};

/// The changes of the verdict about s1, each with its time.
fn timeline(faults: &[Fault]) -> String {
    let mut servers: Vec<(Name, Signs)> = (1..=10).map(|it| (name(&format!("s{it}")), Signs::default())).collect();
    let (mut watch, mut changes, mut last) = (Watch::default(), Vec::new(), None);
    for second in 0..END {
        let (now, any) = (at(second * 1_000), |holds: &dyn Fn(&Fault) -> bool| faults.iter().any(holds));
        for (number, (_, signs)) in (1..).zip(&mut servers) {
            let is_off =
                any(&|it| matches!(it, Off(servers, time) if servers.contains(&number) && time.contains(&second)));
            let refuses = any(&|it| matches!(it, Refuses(time) if number == 1 && time.contains(&second)));
            signs.heard = signs.heard.max((!is_off).then_some(now));
            signs.refused = signs.refused.max(refuses.then_some(now));
            signs.traffic = any(&|it| matches!(it, Traffic)).then_some(now);
            signs.goodbye = is_off && any(&|it| matches!(it, Goodbye));
            let is_unprotected = any(&|it| matches!(it, Unprotected(time) if time.contains(&second)));
            signs.observed_since = (!is_unprotected).then(|| signs.observed_since.unwrap_or(now));
            if any(&|it| matches!(it, Permits)) {
                *signs = signs.with_permits();
            }
        }
        if !any(&|it| matches!(it, NoQuorum(time) if time.contains(&second))) {
            watch.on_quorum(now);
        }
        let signs: Vec<(&Name, Signs)> = servers.iter().map(|(name, signs)| (name, *signs)).collect();
        let verdict = watch.judge(&signs, Duration::from_secs(10), now).get(&name("s1")).map(|it| it.verdict);
        if std::mem::replace(&mut last, verdict) != verdict {
            changes.push(format!("{second} {}", word(verdict)));
        }
    }
    changes.join(", ")
}

fn word(verdict: Option<Verdict>) -> String {
    match verdict {
        None => "-".to_owned(),
        Some(Verdict::Lost) => "lost".to_owned(),
        Some(Verdict::Unconfirmed) => "unconfirmed".to_owned(),
        Some(Verdict::TooMany { vanished, running }) => format!("{vanished}/{running}"),
    }
}

/// s1 is last heard at 100 s.
fn s1() -> Fault {
    Off(1..=1, 101..END)
}

#[test]
fn a_single_server_is_lost_after_the_wait_that_its_last_signs_call_for() {
    for (case, faults, expected) in [
        ("power loss", &[s1()][..], "110 lost"),
        ("no agent, and clients call the killed service", &[s1(), Refuses(101..END), Traffic, Permits], "410 lost"),
        ("a hang with a service, after a restart", &[s1(), Refuses(50..55), Traffic, Permits], "160 lost"),
        ("a short outage", &[Off(1..=1, 101..110)], ""),
        ("it returns", &[Off(1..=1, 101..120)], "110 lost, 120 -"),
        ("orderly stop", &[s1(), Goodbye], "410 lost"),
        ("orderly reboot", &[Off(1..=1, 101..400), Goodbye], ""),
        ("dead agent", &[s1(), Refuses(101..END)], "410 lost"),
        ("dead agent, then power loss", &[s1(), Refuses(101..151)], "160 lost"),
        ("never heard", &[Off(1..=1, 0..END)], "10 unconfirmed, 310 lost"),
        ("quorum is lost during the wait", &[s1(), NoQuorum(105..200)], "210 unconfirmed, 510 lost"),
        ("quorum is lost later", &[s1(), NoQuorum(150..200)], "110 lost, 151 -, 210 unconfirmed, 510 lost"),
        ("heard after quorum returned", &[s1(), NoQuorum(50..100)], "110 lost"),
        ("traffic was not observed yet", &[s1(), Unprotected(50..200)], "210 lost"),
    ] {
        assert_eq!(timeline(faults), expected, "{case}");
    }
}

#[test]
fn servers_that_vanish_together_are_held_while_they_are_too_many() {
    let six = |until| Off(2..=6, 101..until);
    for (case, faults, expected) in [
        ("three of ten", &[Off(1..=3, 101..END)][..], "110 lost"),
        ("four of ten, for ever", &[Off(1..=4, 101..END)], "110 4/10"),
        ("staggered, s1 first", &[s1(), Off(2..=2, 104..END), Off(3..=4, 109..END)], "110 4/10"),
        ("staggered, s1 last", &[Off(2..=2, 75..END), Off(3..=3, 84..END), Off(4..=4, 93..END), s1()], "110 4/10"),
        ("one after the other", &[Off(2..=2, 50..END), Off(3..=3, 65..END), Off(4..=4, 80..END), s1()], "110 lost"),
        ("five were long off", &[Off(6..=10, 20..END), s1()], "110 lost"),
        ("five were never heard", &[Off(6..=10, 0..END), s1()], "110 lost"),
        ("three of the five running", &[Off(6..=10, 20..END), Off(1..=3, 101..END)], "110 3/5"),
        ("two of the three running", &[Off(4..=10, 20..END), Off(1..=2, 101..END)], "110 lost"),
        ("the others return", &[s1(), six(200)], "110 6/10, 200 -, 209 lost"),
        ("too few return", &[Off(1..=4, 101..END), six(200)], "110 6/10, 200 4/10"),
        ("the others flap", &[s1(), six(200), Off(2..=6, 203..END)], "110 6/10, 200 -, 203 6/10"),
        (
            "across a loss of quorum",
            &[s1(), six(END), NoQuorum(150..200)],
            "110 6/10, 151 -, 210 unconfirmed, 510 6/10",
        ),
        ("most do not boot", &[Off(1..=6, 0..END)], "10 unconfirmed, 310 6/10"),
    ] {
        assert_eq!(timeline(faults), expected, "{case}");
    }
}

#[test]
fn traffic_does_not_save_a_server_whose_agent_hangs() {
    for (case, faults, expected) in [
        ("hung", &[s1(), Traffic][..], "160 lost"),
        ("a pause", &[Off(1..=1, 101..159), Traffic], ""),
        ("no agent", &[s1(), Traffic, Refuses(101..END)], ""),
        ("orderly stop", &[s1(), Traffic, Goodbye], ""),
        ("a new agent hangs", &[s1(), Traffic, Refuses(101..201)], "260 lost"),
        ("many agents hang", &[s1(), Off(2..=6, 105..END), Traffic], "160 6/10"),
    ] {
        assert_eq!(timeline(faults), expected, "{case}");
    }
}

#[test]
fn each_withheld_replacement_has_a_reason() {
    let now = at(30_000);
    let silent = Signs { heard: Some(at(5_000)), observed_since: Some(at(0)), ..Signs::default() };
    for (signs, quorum, expected) in [
        (Signs { heard: Some(at(25_000)), ..silent }, 0..=30, None),
        (Signs { traffic: Some(now), ..silent }, 0..=30, Some(Wait::SignsOfLife)),
        (Signs { observed_since: Some(at(25_000)), ..silent }, 0..=30, Some(Wait::Restarted)),
        (Signs { observed_since: Some(at(25_000)), traffic: Some(now), ..silent }, 0..=30, Some(Wait::SignsOfLife)),
        (Signs { goodbye: true, ..silent }, 0..=30, Some(Wait::OrderlyStop)),
        (Signs { refused: Some(now), ..silent }, 0..=30, Some(Wait::NoAgent)),
        (silent, 10..=30, Some(Wait::Unseen)),
        (silent, 0..=6, Some(Wait::Quorum)),
    ] {
        let mut watch = Watch::default();
        quorum.for_each(|second| watch.on_quorum(at(second * 1_000)));
        watch.judge(&[(&name("s1"), signs)], Duration::from_secs(10), now);
        assert_eq!(watch.withheld().get(&name("s1")).copied(), expected);
    }
}
