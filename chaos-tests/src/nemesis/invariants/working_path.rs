//! While one path is bad, traffic uses another, and a problem names the culprit.

use std::ops::Range;

use twinrail_lab::measure::clock::{Nanos, nanos};
use twinrail_lab::measure::report::ProbeEvent;
use twinrail_lab::setting::measures;
use twinrail_proto::grpc::v1::Reason::{self, *};

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;
use crate::nemesis::faults::paths::Detour;

const MAX_LOSS: f64 = 0.001;
const MIN_DISK_RATIO: f64 = 0.8;
const REASONS: [Reason; 8] =
    [PathDegraded, PortBlocked, PathDown, RailDown, UplinkDegraded, UplinkDown, VlanUnreachable, VlanMtuTooLow];

pub const INVARIANT: Invariant = Invariant {
    name: "uses-working-path",
    means: "from 3 s after a rail begins to lose packets, or 15 s after another fault of a path, vNICs lose under 0.1 %, \
         the disk has 0.8 of its rate, and a problem names the culprit",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let mut violations = Vec::new();
    let mut judged = 0;
    for round in &seen.rounds {
        let Some(detour) = round.struck.detour.as_ref().filter(|detour| detour.disk_rate_after.is_some()) else {
            continue;
        };
        judged += 1;
        let time = round.inflicted + nanos(detour.within)..round.healing;
        for what in lossy_vnics(seen, &time).into_iter().chain(slow_disk(detour)).chain(unlisted(seen, detour, &time)) {
            violations
                .push(Violation::at(time.start, format!("round {} ({}): {what}", round.number, round.struck.subject)));
        }
    }
    Finding::new(format!("{judged} faults of paths"), judged > 0, violations)
}

fn lossy_vnics(seen: &Evidence, time: &Range<Nanos>) -> Option<String> {
    let sent = (time.end - time.start) / nanos(measures().probe_every) * seen.cards.len() as u64;
    let events = seen.cards.iter().flat_map(|card| &card.events);
    let lost = events.filter(|event| matches!(event, ProbeEvent::Lost { sent_at } if time.contains(sent_at))).count();
    (lost as f64 > MAX_LOSS * sent as f64).then(|| format!("the vNICs lost {lost} of {sent} probes"))
}

fn slow_disk(detour: &Detour) -> Option<String> {
    let before = detour.disk_rate_before;
    let after = detour.disk_rate_after.filter(|after| *after < MIN_DISK_RATIO * before)?;
    Some(format!("the disk fell from {before:.0} to {after:.0} responses per second"))
}

fn unlisted(seen: &Evidence, detour: &Detour, time: &Range<Nanos>) -> Option<String> {
    let culprit = detour.culprit.as_ref()?;
    let listings = seen.listings.iter().filter(|listing| time.contains(&listing.requested));
    let problems =
        listings.flat_map(|listing| &listing.list.problems).filter(|problem| REASONS.contains(&problem.reason()));
    let subjects: std::collections::BTreeSet<&String> = problems.map(|problem| &problem.subject).collect();
    (!subjects.contains(culprit)).then(|| format!("no problem names {culprit}; the listed culprits are {subjects:?}"))
}
