mod cluster;
mod fleet;
mod shared;
mod watch;

use std::time::Duration;

use super::{Loss, Report, Verdict, agree};
use crate::testing::name;

/// A director's report about s1: `lost 10`, `unconfirmed 10`, `too-many 10`, `never-heard 10`, or `-` for nothing.
fn report(text: &str) -> Report {
    let Some((word, seconds)) = text.split_once(' ') else { return Report::new() };
    let verdict = match word {
        "unconfirmed" => Verdict::Unconfirmed,
        "too-many" => Verdict::TooMany { vanished: 6, running: 10 },
        _ => Verdict::Lost,
    };
    let silent = Duration::from_secs(seconds.parse().unwrap());
    [(name("s1"), Loss { verdict, silent, was_heard: word != "never-heard" })].into()
}

#[test]
fn all_running_directors_must_have_lost_a_server() {
    for (case, running, agreed) in [
        ("all three", &["lost 12", "lost 10", "lost 11"][..], "lost 10"),
        ("one still hears it", &["lost 10", "lost 10", "-"], "-"),
        ("one has failed", &["lost 10", "lost 10"], "lost 10"),
        ("no majority", &["lost 10"], "-"),
        ("one has restarted", &["unconfirmed 10", "lost 20", "lost 20"], "lost 20"),
        ("all have regained quorum", &["unconfirmed 10", "unconfirmed 10", "unconfirmed 10"], "-"),
        ("one is cut off from all servers", &["too-many 99", "lost 10", "lost 10"], "lost 10"),
        ("one lost it before the mass loss", &["lost 99", "too-many 10", "too-many 10"], "too-many 10"),
        ("one started after the mass loss", &["never-heard 310", "too-many 900"], "too-many 900"),
    ] {
        let reports: Vec<Report> = running.iter().map(|it| report(it)).collect();
        assert_eq!(agree(&reports.iter().map(|it| (it, true)).collect::<Vec<_>>(), 3), report(agreed), "{case}");
    }
    let lost = report("lost 10");
    assert_eq!(agree(&[(&lost, true), (&lost, false)], 3), Report::new(), "a learner is no part of the majority");
}
