//! The list of problems agrees with what the clients see.
//!
//! ```text
//!   client   ──┤ outage                                     ├──────────────────────────────────▶
//!              ├── 15 s ──┤ every response has a critical   │
//!                           problem that names the profile
//!   fault      ├──────────────────────────────────────────┤──── 30 s ────┤ no response names it
//! ```
//!
//! A director that does not answer misleads no operator. So an outage without responses is counted but not judged,
//! provided that the fault took all directors away.

mod paging;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use twinrail_lab::measure::clock::{Nanos, SECOND};
use twinrail_lab::postgresql::OTHERS;
use twinrail_lab::storage::{PROFILE, VHBA};
use twinrail_proto::grpc::v1::{ClusterProblem, Reason, Severity};

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::faults::database::SERVICE_HANG;
use crate::nemesis::faults::half_working;
use crate::nemesis::gaps::{self, Gap};
use crate::nemesis::problems::Listing;
use crate::nemesis::{bystanders, database};

pub const LISTED_WITHIN: Nanos = 15 * SECOND;
/// For a fault that only a periodic probe can find.
const PROBED_WITHIN: Nanos = 30 * SECOND;
const CLEARED_WITHIN: Nanos = 30 * SECOND;
/// A database may recover long after its fault has ended, and its problem is rightly listed until then.
const CLEARED_AFTER_RECOVERY: Nanos = 15 * SECOND;
/// For this long after its return, a director may omit a problem from a list that it marks as incomplete.
const STARTS_WITHIN: Nanos = 5 * SECOND;
/// From the start of the database on a server until its first commit.
const DATABASE_STARTS_WITHIN: Nanos = 5 * SECOND;
/// A running director returns at least one response in this time.
const ANSWERS_WITHIN: Nanos = 3 * SECOND;
/// These warnings record an event, and outlast it.
const RECORDS: [Reason; 2] = [Reason::TaskFailed, Reason::ApplicationRecovered];

pub const INVARIANT: Invariant = Invariant {
    name: "honest-status",
    means: "from 15 s into a client's outage (30 s if everything half works), every director that answers lists a critical problem that names the \
         profile, and so do the alerts and the webhook; 30 s after the faults end, \
         no critical problem or warning names a profile",
    judge,
};

/// The time until which a run must continue after its last round. None: the clients did not recover.
pub fn observe_until(last: &Round) -> Option<Nanos> {
    Some(cleared_by(last)? + ANSWERS_WITHIN)
}

struct Outage<'a> {
    /// A profile, or an adapter such as `web-1/eth0`.
    client: &'a str,
    gap: Gap,
}

fn judge(seen: &Evidence) -> Finding {
    let outages = long_outages(seen);
    let mut violations = Vec::new();
    let mut judged = 0;
    for outage in &outages {
        let listings = between(seen, outage.due(), outage.gap.to);
        judged += usize::from(!listings.is_empty());
        violations.extend(if listings.is_empty() { outage.unanswered(seen) } else { outage.unlisted(&listings) });
        violations.extend(paging::judge(seen, outage, &listings));
    }
    let quiet = quiet_listings(seen);
    violations.extend(left_behind(&quiet));
    let looked_at =
        format!("{judged} of {} outages above 15 s judged, {} responses after the faults", outages.len(), quiet.len());
    Finding::new(looked_at, judged > 0 || !quiet.is_empty(), violations)
}

fn long_outages(seen: &Evidence) -> Vec<Outage<'_>> {
    let mut outages = Vec::new();
    for card in &seen.cards {
        outages.extend(gaps::of_prober(&card.events).into_iter().map(|gap| Outage { client: &card.name, gap }));
    }
    let disk = seen.blocks.gaps.all().iter().map(|&(from, to)| Gap { from, to, own: 0 });
    outages.extend(disk.map(|gap| Outage { client: VHBA, gap }));
    let last_commit = seen.database.commits.last().filter(|commit| commit.acknowledged < seen.to);
    let unfinished = last_commit.map(|commit| Gap { from: commit.acknowledged, to: seen.to, own: 0 });
    let unplanned = seen.database.gaps().into_iter().filter_map(|gap| without_planned_work(seen, gap));
    outages.extend(unplanned.chain(unfinished).map(|gap| Outage { client: PROFILE, gap }));
    // The lab with the database has no idle disk.
    let has_idle_disk = !seen.database.has_run();
    for round in seen.rounds.iter().filter(|round| has_idle_disk && bystanders::FAULTS.contains(&round.step.fault)) {
        outages
            .push(Outage { client: bystanders::IDLE, gap: Gap { from: round.inflicted, to: round.healing, own: 0 } });
    }
    for Outage { gap, .. } in &mut outages {
        let round = seen.round_at(gap.from + LISTED_WITHIN);
        if round.is_some_and(|round| half_working::ALL.contains(&round.step.fault)) {
            gap.own += PROBED_WITHIN - LISTED_WITHIN;
        }
    }
    outages.retain(|outage| outage.gap.to > outage.due());
    outages
}

/// Directors do not list a requested move until its stop or start times out, even if the service hangs.
fn without_planned_work(seen: &Evidence, gap: Gap) -> Option<Gap> {
    match seen.round_at(gap.to).filter(|round| database::requests_move(&round.step)) {
        Some(round) if round.step.fault == SERVICE_HANG => None,
        Some(_) => Some(Gap { to: gap.to.saturating_sub(DATABASE_STARTS_WITHIN), ..gap }),
        None => Some(gap),
    }
}

impl Outage<'_> {
    /// The time in which the client itself did not run does not count.
    fn due(&self) -> Nanos {
        self.gap.from + self.gap.own + LISTED_WITHIN
    }

    fn profile(&self) -> String {
        format!("profiles/{}", self.client.split('/').next().unwrap_or_default())
    }

    fn unlisted(&self, listings: &[&Listing]) -> Option<Violation> {
        let profile = self.profile();
        let reports =
            |problem: &ClusterProblem| problem.severity() == Severity::Critical && problem.profiles.contains(&profile);
        let is_honest = |listing: &Listing| is_starting(listing) || listing.list.problems.iter().any(reports);
        let wrong: Vec<_> = listings.iter().filter(|listing| !is_honest(listing)).collect();
        let first = wrong.first()?;
        let listed: Vec<String> = first.list.problems.iter().map(describe).collect();
        let what = format!(
            "{}, but {} of {} responses had no critical problem for it; after {} s, {} listed [{}]",
            self.describe(),
            wrong.len(),
            listings.len(),
            (first.requested - self.gap.from) / SECOND,
            first.director,
            listed.join(", ")
        );
        Some(Violation::at(first.requested, what))
    }

    fn unanswered(&self, seen: &Evidence) -> Option<Violation> {
        let all_away = seen.round_at(self.due())?.struck.away.len() == seen.directors.len();
        let was_asked = self.gap.to >= self.due() + ANSWERS_WITHIN;
        let what = format!("{}, and no running director returned its problems", self.describe());
        (was_asked && !all_away).then(|| Violation::at(self.due(), what))
    }

    fn describe(&self) -> String {
        format!("{} was down for {} s", self.client, (self.gap.to - self.gap.from) / SECOND)
    }
}

fn is_starting(listing: &Listing) -> bool {
    !listing.list.incomplete.is_empty() && listing.requested < listing.answering_since + STARTS_WITHIN
}

fn cleared_by(round: &Round) -> Option<Nanos> {
    Some((round.healed + CLEARED_WITHIN).max(round.served? + CLEARED_AFTER_RECOVERY))
}

/// The responses from the time when a fault's problems must be cleared until the next fault.
fn quiet_listings(seen: &Evidence) -> Vec<&Listing> {
    // An aborted run may end in a fault for which it has no round.
    let end = seen.broken_off.is_none().then_some(seen.to);
    let ends = seen.rounds.iter().skip(1).map(|next| next.from).chain(end);
    let periods = seen.rounds.iter().zip(ends).filter_map(|(round, end)| Some(between(seen, cleared_by(round)?, end)));
    periods.flatten().collect()
}

/// One violation for each problem.
fn left_behind(quiet: &[&Listing]) -> Vec<Violation> {
    let mut reported = BTreeSet::new();
    let mut violations = Vec::new();
    for listing in quiet {
        for problem in listing.list.problems.iter().filter(|problem| must_clear(problem)) {
            let description = describe(problem);
            let what = format!("{} still listed {description} after the faults: {}", listing.director, problem.text);
            violations.extend(reported.insert(description).then(|| Violation::at(listing.requested, what)));
        }
    }
    violations
}

fn must_clear(problem: &ClusterProblem) -> bool {
    let is_fault = match problem.severity() {
        Severity::Critical => true,
        // In a compact lab, there is too little room for these profiles on purpose.
        Severity::Warning if problem.reason() == Reason::NoSpare => {
            !problem.profiles.iter().all(|name| name.contains(OTHERS))
        }
        Severity::Warning => !RECORDS.contains(&problem.reason()),
        Severity::Info | Severity::Unspecified => false,
    };
    is_fault && problem.profiles.iter().any(|name| !name.ends_with(bystanders::REFUSED))
}

fn between(seen: &Evidence, from: Nanos, to: Nanos) -> Vec<&Listing> {
    let first = seen.listings.partition_point(|listing| listing.requested < from);
    let requested = seen.listings[first..].iter().take_while(|listing| listing.requested < to);
    requested.filter(|listing| listing.received < to).collect()
}

fn describe(problem: &ClusterProblem) -> String {
    format!("{:?} {:?} of {}", problem.severity(), problem.reason(), problem.subject)
}
