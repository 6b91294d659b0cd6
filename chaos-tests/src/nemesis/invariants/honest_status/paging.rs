//! An outage also reaches the alerts and the webhook. Only an acknowledgement of that very outage may silence an alert.

use std::collections::BTreeMap;

use serde_json::Value;
use twinrail_lab::measure::clock::{Nanos, SECOND};
use twinrail_proto::grpc::v1::{ClusterProblem, Reason};

use super::{Evidence, Listing, Outage, Violation};

/// The time for the webhook's queue, and for a poller to record an event or its own acknowledgement.
const DELAY: Nanos = 5 * SECOND;

/// `listings` are those in which the outage must be listed.
pub(super) fn judge(seen: &Evidence, outage: &Outage<'_>, listings: &[&Listing]) -> Option<Violation> {
    let profile = outage.profile();
    listings.iter().find_map(|listing| {
        let is_silent = listing.alerting.as_ref().is_some_and(|profiles| !profiles.contains(&profile));
        let has_failed = listing.list.problems.iter().any(|problem| problem.reason() == Reason::WebhookFailed);
        let is_event_due = seen.has_webhook && !has_failed && listing.requested >= outage.due() + DELAY;
        let what = if is_silent && !is_acknowledged(seen, listing, &profile) {
            "its metrics raised no alert, although no acknowledgement covered it"
        } else if is_event_due && !is_open_at_webhook(seen, listing, &profile) {
            "the webhook had no open problem for it"
        } else {
            return None;
        };
        Some(Violation::at(listing.requested, format!("{}, but {what}", outage.describe())))
    })
}

/// Whether a listed problem was acknowledged while it named the profile.
fn is_acknowledged(seen: &Evidence, now: &Listing, profile: &String) -> bool {
    let names_it = |listing: &Listing, name: &str| {
        listing
            .list
            .problems
            .iter()
            .any(|problem: &ClusterProblem| problem.name == name && problem.profiles.contains(profile))
    };
    until(seen, now.received + DELAY)
        .any(|then| then.acknowledged.as_ref().is_some_and(|name| names_it(then, name) && names_it(now, name)))
}

/// The event that clears one cause may come just before the event that opens the next.
fn is_open_at_webhook(seen: &Evidence, now: &Listing, profile: &String) -> bool {
    let mut latest: BTreeMap<Option<&str>, &Value> = BTreeMap::new();
    for listing in until(seen, now.received) {
        let is_recent = listing.requested + DELAY > now.requested;
        for event in listing.events.iter().filter(|event| !is_recent || event["type"] != "problem.cleared") {
            latest.insert(event["problem"]["name"].as_str(), event);
        }
    }
    let open = latest.values().filter(|event| event["type"] != "problem.cleared");
    open.filter_map(|event| event["problem"]["profiles"].as_array()).flatten().any(|named| named == profile)
}

fn until(seen: &Evidence, time: Nanos) -> impl Iterator<Item = &Listing> {
    seen.listings.iter().take_while(move |listing| listing.requested <= time)
}
