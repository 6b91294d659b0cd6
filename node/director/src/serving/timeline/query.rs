//! One profile's history, from the copies of all directors.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use twinrail_common::clock::unix_millis;
use twinrail_proto::domain::{Name, Profile, ResourceKind, UnixMillis};
use twinrail_proto::grpc::convert::{duration, resource_name, timestamp};
use twinrail_proto::grpc::v1::profile_history::{self, EventKind, Neighbour};
use twinrail_proto::grpc::v1::{MissingDirector, ProfileHistory};
use twinrail_status::observed::printable;
use twinrail_status::profiles::network_of;

use super::events::NewEvents;
use crate::cluster::core::Core;
use crate::reports::history;
use crate::reports::problems::write_severity;
use crate::reports::timeline::Query;
use crate::reports::timeline::archive::{Series, TIERS, Tier};
use crate::reports::timeline::journal::{Event, Kind};
use crate::reports::timeline::sample::Value;
use crate::serving::traffic::history::ask;

/// Events that are younger may not be in the journal yet.
const RECORDED_WITHIN: UnixMillis = 120_000;
const MAX_EVENTS: usize = 1_000;
const MAX_NEIGHBOURS: usize = 100;

/// `since` must be before `until`. The profile need not exist any more.
pub async fn profile_history(core: &Core, profile: Name, since: UnixMillis, until: UnixMillis) -> ProfileHistory {
    let mut resources = BTreeSet::from([resource_name(ResourceKind::Profile, &profile), "cluster".to_owned()]);
    resources.extend(core.state.read().profiles().get(&profile).into_iter().flat_map(|found| used_by(&found.value)));
    let mut query = Query { profile, tier: Tier::choose(since, until, unix_millis()), since, until, resources };
    let directors: Vec<Name> = core.state.read().directors().keys().cloned().collect();
    let question = history::Query::Profile(query.clone());
    let answers = join_all(directors.iter().map(|director| ask(core, director, &question))).await;
    let (mut series, mut recorded, mut missing_directors) = (Series::default(), Vec::new(), Vec::new());
    for (director, answer) in directors.iter().zip(answers) {
        match answer {
            Ok(history::Answer { profile, .. }) => {
                series.complete(profile.series);
                recorded.extend(profile.events);
            }
            Err(problem) => {
                missing_directors
                    .push(MissingDirector { director: resource_name(ResourceKind::Director, director), problem });
            }
        }
    }
    query.resources.extend(series.servers().map(server_name));
    let mut events = merge_events(recorded, recent_events(core, &query));
    let omitted = events.drain(..events.len().saturating_sub(MAX_EVENTS)).count();
    let step = TIERS[query.tier].millis();
    let points = series.points.iter().map(|(index, (servers, sample))| {
        sample.write(u64::from(*index) * step, servers.iter().map(server_name).collect())
    });
    ProfileHistory {
        start_time: Some(timestamp(since)),
        end_time: Some(timestamp(until)),
        step: Some(duration(Duration::from_millis(step))),
        points: points.collect(),
        events,
        omitted_events: omitted as u32,
        neighbours: neighbours(&series, step),
        missing_directors,
    }
}

fn used_by(profile: &Profile) -> Vec<String> {
    let named = |kind, name: Option<&Name>| name.map(|name| resource_name(kind, name));
    let of_adapters = profile
        .adapters()
        .flat_map(|adapter| [Some(network_of(&adapter).to_string()), named(ResourceKind::QosPolicy, adapter.qos)]);
    let lists = profile.vnics.values().map(|vnic| vnic.settings.restrictions.access_list.as_ref());
    let lists = lists.map(|list| named(ResourceKind::AccessList, list));
    let server = named(ResourceKind::Server, profile.binding.as_ref().map(|binding| &binding.server));
    of_adapters
        .chain(lists)
        .chain([server, named(ResourceKind::Template, profile.template.as_ref())])
        .flatten()
        .collect()
}

/// Among these, a problem without an end is open now.
fn recent_events(core: &Core, query: &Query) -> Vec<Event> {
    let now = core.consensus.cluster_time();
    let mut new = NewEvents::since(now.saturating_sub(RECORDED_WITHIN));
    let mut events = new.of_state(&core.state.read());
    events.extend(new.of_problems(&core.reports.monitor.snapshot().problems, now));
    let end =
        |event: &Event| event.end.unwrap_or(if matches!(event.kind, Kind::Problem(_)) { now } else { event.time });
    events.retain(|event| event.matches(query, end(event)));
    events
}

/// Oldest first, and each once.
fn merge_events(recorded: Vec<Event>, recent: Vec<Event>) -> Vec<profile_history::Event> {
    let is_problem = |event: &Event| matches!(event.kind, Kind::Problem(_));
    // A problem's text may differ between its records.
    let key = |event: &Event| {
        (event.time, event.kind, event.resource.clone(), (!is_problem(event)).then(|| event.text.clone()))
    };
    let open: BTreeSet<_> = recent.iter().filter(|event| is_problem(event) && event.end.is_none()).map(key).collect();
    // A leader that finds an old problem stored as open clears it again, so the first end is the true one.
    let doubt = |event: &Event| (event.end.is_none(), event.has_lapsed, event.end);
    let mut merged = BTreeMap::new();
    for event in recorded.into_iter().chain(recent) {
        let first = merged.entry(key(&event)).or_insert_with(|| event.clone());
        if doubt(&event) < doubt(first) {
            (first.end, first.has_lapsed) = (event.end, event.has_lapsed);
        }
    }
    merged.into_iter().map(|(key, event)| write_event(event, open.contains(&key))).collect()
}

fn write_event(Event { time, end, kind, resource, text, .. }: Event, open: bool) -> profile_history::Event {
    let (kind, severity) = match kind {
        Kind::Change => (EventKind::Change, None),
        Kind::Move => (EventKind::Move, None),
        Kind::Failover => (EventKind::Failover, None),
        Kind::Problem(severity) => (EventKind::Problem, Some(write_severity(severity))),
    };
    profile_history::Event {
        time: Some(timestamp(time)),
        kind: kind.into(),
        severity: severity.unwrap_or_default().into(),
        resource,
        text: printable(&text),
        end_time: end.filter(|_| !open).map(timestamp),
        open,
    }
}

/// Those that have used the most CPU time come first.
fn neighbours(series: &Series, step: u64) -> Vec<Neighbour> {
    let by_server = series.neighbours.iter();
    let mut all: Vec<_> =
        by_server.flat_map(|(server, profiles)| profiles.iter().map(move |entry| (server, entry))).collect();
    all.sort_by_key(|(_, (_, (_, sample)))| {
        std::cmp::Reverse([Value::CpuMs, Value::Commands].map(|it| sample.get(it)))
    });
    let neighbours = all.into_iter().take(MAX_NEIGHBOURS).map(|(server, (profile, (first, sample)))| Neighbour {
        profile: resource_name(ResourceKind::Profile, profile),
        duration: sample.get(Value::Seconds).map(Duration::from_secs).map(duration),
        summary: Some(sample.write(u64::from(*first) * step, vec![server_name(server)])),
    });
    neighbours.collect()
}

fn server_name(server: &Name) -> String {
    resource_name(ResourceKind::Server, server)
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Severity;

    use super::*;

    #[test]
    fn the_records_of_an_occurrence_become_one_event_with_its_true_end() {
        let record = |&(end, has_lapsed): &(Option<u64>, bool)| Event {
            time: 1_000,
            end: end.map(|seconds| seconds * 1_000),
            has_lapsed,
            kind: Kind::Problem(Severity::Critical),
            resource: "problems/p-1".to_owned(),
            text: format!("{end:?}"),
            concerns: BTreeSet::new(),
        };
        let (opened, cleared, lapsed) = ((None, false), (Some(5), false), (Some(3), true));
        for (recorded, recent, expected) in [
            (&[opened][..], &[][..], (None, false)),
            (&[opened, lapsed], &[opened], (None, true)),
            (&[opened, lapsed], &[], (Some(3), false)),
            (&[opened, lapsed, cleared], &[(Some(90), false)], (Some(5), false)),
        ] {
            let merged = merge_events(recorded.iter().map(record).collect(), recent.iter().map(record).collect());
            let ends: Vec<_> = merged.iter().map(|event| (event.end_time.map(|end| end.seconds), event.open)).collect();
            assert_eq!(ends, [expected], "{recorded:?}, {recent:?}");
        }
    }
}
