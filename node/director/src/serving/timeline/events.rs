//! Turns the failover receipts, the audit trail and the list of problems into events of the history.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    ClusterProblem, FailoverCause, FailoverReceipt, Name, ResourceKind, Revision, UnixMillis,
};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{AuditEntry, State};
use twinrail_status::key::reason;
use twinrail_status::list::Problems;

use crate::reports::timeline::journal::{Event, Kind};
use crate::serving::traffic::failovers::{NewReceipts, describe};

/// Returns each event once, and a problem again when it spreads or clears.
pub struct NewEvents {
    since: UnixMillis,
    receipts: NewReceipts,
    audited: Revision,
    /// The occurrences in the last list, by name and start.
    occurrences: BTreeMap<(Name, UnixMillis), Event>,
}

impl NewEvents {
    /// Omits what has ended before this time.
    pub fn since(since: UnixMillis) -> Self {
        Self { since, receipts: NewReceipts::since(since), audited: Revision::default(), occurrences: BTreeMap::new() }
    }

    pub fn of_state(&mut self, state: &State) -> Vec<Event> {
        let audited = std::mem::replace(&mut self.audited, state.revision());
        let entries = state.audit().rev().take_while(|entry| entry.revision > audited);
        let changes = entries.filter(|entry| entry.at >= self.since && !state.is_of_a_machine(entry)).map(change);
        changes.chain(self.receipts.take(state).into_iter().map(|receipt| failover(&receipt.value))).collect()
    }

    pub fn of_problems(&mut self, problems: &Problems, now: UnixMillis) -> Vec<Event> {
        let mut previous = std::mem::take(&mut self.occurrences);
        let mut new = Vec::new();
        for problem in problems.open.iter().chain(&problems.cleared) {
            let earlier = problem.earlier.iter().map(|&(start, end)| (start, Some(end)));
            let all = earlier.chain([(problem.started, problem.cleared)]);
            for (start, end) in all.filter(|(_, end)| end.is_none_or(|end| end >= self.since)) {
                let key = (problem.name.clone(), start);
                let known = previous.remove(&key);
                let event = match &known {
                    Some(known) if known.end.is_some() && end.is_some() => known.clone(),
                    _ => occurrence(problem, start, end, known.as_ref()),
                };
                if known.is_none_or(|known| known.end != event.end || known.concerns != event.concerns) {
                    new.push(event.clone());
                }
                self.occurrences.insert(key, event);
            }
        }
        // The list of another leader may lack a problem.
        let lapsed = previous.into_values().filter(|event| event.end.is_none());
        new.extend(lapsed.map(|event| Event { end: Some(now), has_lapsed: true, ..event }));
        new
    }
}

/// A cleared problem names only some profiles, so those of its `known` record are kept.
fn occurrence(problem: &ClusterProblem, time: UnixMillis, end: Option<UnixMillis>, known: Option<&Event>) -> Event {
    let profiles = problem.profiles.iter().map(|profile| resource_name(ResourceKind::Profile, profile));
    let is_general = problem.profiles.is_empty() || reason(&problem.key) == Reason::NoQuorum;
    let former = known.into_iter().flat_map(|known| known.concerns.iter().cloned());
    let code = reason(&problem.key).as_str_name().trim_start_matches("REASON_");
    Event {
        time,
        end,
        has_lapsed: false,
        kind: Kind::Problem(problem.key.severity),
        resource: format!("problems/{}", problem.name),
        text: format!("{code}: {}", problem.text),
        concerns: profiles.chain(is_general.then(|| problem.key.subject.clone())).chain(former).collect(),
    }
}

fn change(entry: &AuditEntry) -> Event {
    let fields = entry.changed_fields.join(", ");
    let fields = if fields.is_empty() { fields } else { format!(" ({fields})") };
    Event {
        time: entry.at,
        end: None,
        has_lapsed: false,
        kind: Kind::Change,
        resource: entry.resource.clone(),
        text: format!("{}{fields}, by {}", entry.summary, entry.actor),
        concerns: [owner(&entry.resource)].into(),
    }
}

fn failover(receipt: &FailoverReceipt) -> Event {
    let mut concerns: BTreeSet<String> = receipt.moves.iter().map(|moved| owner(&moved.resource)).collect();
    let kind = if let FailoverCause::ProfileMove { profile, .. } = &receipt.cause {
        concerns.insert(resource_name(ResourceKind::Profile, profile));
        Kind::Move
    } else {
        Kind::Failover
    };
    let resource = resource_name(ResourceKind::Failover, &receipt.name);
    Event {
        time: receipt.detected,
        end: None,
        has_lapsed: false,
        kind,
        resource,
        text: describe(&receipt.cause),
        concerns,
    }
}

/// `profiles/db` for `profiles/db/vnics/eth0`.
fn owner(resource: &str) -> String {
    resource.split('/').take(2).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{ProblemKey, Severity};

    use super::*;

    #[test]
    fn an_occurrence_is_recorded_when_it_opens_and_when_it_clears_with_all_its_profiles() {
        let (severity, reason) = (Severity::Critical, Reason::DiskStalled.into());
        let open = ClusterProblem {
            name: "p-1".parse().unwrap(),
            key: ProblemKey { severity, subject: "sans/fast".to_owned(), reason, part: String::new() },
            profiles: (0..40).map(|number| format!("db-{number}").parse().unwrap()).collect(),
            adapters: BTreeSet::new(),
            text: String::new(),
            next_step: String::new(),
            started: 50,
            cleared: None,
            occurrences: 3,
            earlier: vec![(1, 2), (20, 30)],
        };
        let cleared = ClusterProblem { cleared: Some(60), ..open.abridged() };
        let mut events = NewEvents::since(10);
        let mut take = |problem: &ClusterProblem| -> Vec<_> {
            let new = events.of_problems(&Problems { open: vec![problem.clone()], ..Problems::default() }, 70);
            new.into_iter().map(|event| (event.time, event.end, event.concerns.len())).collect()
        };
        assert_eq!(take(&open), [(20, Some(30), 40), (50, None, 40)]);
        assert_eq!(take(&open), []);
        assert_eq!(take(&cleared), [(50, Some(60), 40)]);
        assert_eq!(take(&cleared), []);
        assert_eq!(take(&ClusterProblem { started: 65, earlier: Vec::new(), ..open }), [(65, None, 40)]);
        assert_eq!(take(&ClusterProblem { cleared: Some(5), earlier: Vec::new(), ..cleared }), [(65, Some(70), 40)]);
    }
}
