//! The content of notifications. All directors derive the same ID for the same event.

use serde_json::{Value, json};
use twinrail_proto::domain::{FailoverCause, FailoverReceipt, Name};
use twinrail_proto::grpc::convert::{Stamp, timestamp, write_failover};
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1::{ClusterProblem, Failover, Reason, Severity};
use twinrail_raft_store::state::Versioned;

use crate::serving::traffic::failovers::describe;

/// Longer lists of profiles, adapters and moves are truncated, which bounds the size of an event.
const MAX_LISTED: usize = 32;
/// The number of names that fit in a one-line message.
const MAX_NAMED: usize = 5;

#[derive(Clone)]
pub struct Event {
    pub id: String,
    kind: &'static str,
    time: prost_types::Timestamp,
    text: String,
    detail: Detail,
}

#[derive(Clone)]
enum Detail {
    Problem(Box<ClusterProblem>),
    Failover(Box<Failover>),
}

impl Event {
    /// `occurrence` is shared by the two events that open and clear the problem.
    pub fn of_problem(occurrence: &str, problem: &ClusterProblem) -> Self {
        let (kind, heading) = match problem.clear_time {
            None => ("problem.opened", problem.severity().as_str_name().trim_start_matches("SEVERITY_")),
            Some(_) => ("problem.cleared", "CLEARED"),
        };
        let mut text = format!("{heading} {}: {}", problem.subject, problem.text);
        if problem.clear_time.is_none() && !problem.profiles.is_empty() {
            text += &format!(" (affects {})", affected(problem));
        }
        let abridged = ClusterProblem {
            profiles: first(&problem.profiles),
            adapters: first(&problem.adapters),
            ..problem.clone()
        };
        let time = problem.clear_time.or(problem.start_time).unwrap_or_default();
        Self { id: format!("{occurrence}/{kind}"), kind, time, text, detail: Detail::Problem(abridged.into()) }
    }

    /// The end of one cause must not read as the end of an outage that continues.
    pub fn with_remaining(mut self, outage: Option<&ClusterProblem>) -> Self {
        if let Some(ClusterProblem { name, subject, .. }) = outage {
            self.text += &format!(" (an outage continues: {name} at {subject})");
        }
        self
    }

    /// The problem has spread to another profile or adapter.
    pub fn of_worsening(occurrence: &str, problem: &ClusterProblem) -> Self {
        let kind = "problem.worsened";
        let time = problem.worsen_time.unwrap_or_default();
        let opened = Self::of_problem(occurrence, problem);
        Self {
            id: format!("{occurrence}/{time}/{kind}"),
            kind,
            time,
            text: format!("WORSENED {}", opened.text),
            ..opened
        }
    }

    /// An outage that accompanies a failover or takeover has its own problem.
    pub fn severity(&self) -> Severity {
        match &self.detail {
            Detail::Problem(problem) => problem.severity(),
            Detail::Failover(_) => Severity::Warning,
        }
    }

    /// None: an operator asked for the change.
    pub fn of_receipt(receipt: &Versioned<FailoverReceipt>) -> Option<Self> {
        let cause = &receipt.value.cause;
        let kind = match cause {
            FailoverCause::Drain(_) | FailoverCause::Rebalance | FailoverCause::Operator => return None,
            FailoverCause::ProfileMove { record, .. } => record.is_automatic().then_some("takeover")?,
            FailoverCause::DirectorLost(_)
            | FailoverCause::PathsLost { .. }
            | FailoverCause::UplinkLost { .. }
            | FailoverCause::SanLost { .. }
            | FailoverCause::Homeless => "failover",
        };
        let stamp =
            Stamp { modified: receipt.modified, created_at: receipt.created_at, modified_at: receipt.modified_at };
        let mut failover = write_failover(&receipt.value, stamp);
        let mut text = format!("{} {}", kind.to_uppercase(), describe(cause));
        if !failover.moves.is_empty() {
            text += &format!(" (affects {})", short_names(failover.moves.iter().map(|moved| &moved.resource)));
        }
        failover.moves = first(&failover.moves);
        let id = format!("{}/{}", failover.name, receipt.created_at);
        Some(Self { id, kind, time: timestamp(receipt.created_at), text, detail: Detail::Failover(failover.into()) })
    }

    /// Whether only this director knows of the event.
    pub fn is_local(&self) -> bool {
        matches!(&self.detail, Detail::Problem(problem) if is_local(problem))
    }

    pub fn clears(&self, reason: Reason) -> bool {
        matches!(&self.detail, Detail::Problem(problem) if problem.reason() == reason && problem.clear_time.is_some())
    }

    pub fn body(&self, cluster: &str, director: &Name) -> Value {
        let (key, detail) = match &self.detail {
            Detail::Problem(problem) => ("problem", to_json(&**problem)),
            Detail::Failover(failover) => ("failover", to_json(&**failover)),
        };
        let id = if self.is_local() { format!("directors/{director}/{}", self.id) } else { self.id.clone() };
        json!({
            "id": id,
            "type": self.kind,
            "time": self.time.to_string(),
            "cluster": cluster,
            "director": director,
            "text": format!("[{cluster}] {}", self.text),
            key: detail,
        })
    }
}

pub fn is_local(problem: &ClusterProblem) -> bool {
    problem.reason() == Reason::NoQuorum
}

/// The problem's first adapters, or else profiles, such as `db-1/hba0, db-2/hba0`.
pub fn affected(problem: &ClusterProblem) -> String {
    short_names(if problem.adapters.is_empty() { problem.profiles.iter() } else { problem.adapters.iter() })
}

fn short_names<'a>(resources: impl ExactSizeIterator<Item = &'a String>) -> String {
    let omitted = resources.len().saturating_sub(MAX_NAMED);
    let shorten = |resource: &String| resource.split('/').skip(1).step_by(2).collect::<Vec<_>>().join("/");
    let names = resources.take(MAX_NAMED).map(shorten).collect::<Vec<_>>().join(", ");
    if omitted == 0 { names } else { format!("{names} and {omitted} more") }
}

fn first<T: Clone>(items: &[T]) -> Vec<T> {
    items.iter().take(MAX_LISTED).cloned().collect()
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Revision;

    use super::*;

    fn body(event: Event) -> Value {
        event.body("dc1", &Name::new("d1").unwrap())
    }

    #[test]
    fn a_large_problem_is_abridged() {
        let profiles = (0..1000).map(|number| format!("profiles/p{number}")).collect();
        let body = body(Event::of_problem("p", &ClusterProblem { profiles, ..ClusterProblem::default() }));
        assert!(body["text"].as_str().unwrap().ends_with("(affects p0, p1, p2, p3, p4 and 995 more)"), "{body}");
        assert_eq!(body["problem"]["profiles"].as_array().unwrap().len(), MAX_LISTED);
    }

    #[test]
    fn only_an_automatic_move_is_a_takeover() {
        let event = |lost: bool| {
            let record =
                json!({"from": "s1", "to": "s2", "state": "done", "server_lost": lost, "began": 0, "steps": []});
            let cause = json!({"profile_move": {"profile": "db", "record": record}});
            let receipt =
                json!({"name": "f-7", "cause": cause, "last_seen": 0, "detected": 0, "decided": 0, "moves": []});
            let value = serde_json::from_value(receipt).unwrap();
            let created = Revision(7);
            Event::of_receipt(&Versioned { value, created, modified: created, created_at: 1000, modified_at: 2000 })
        };
        assert!(event(false).is_none());
        let body = body(event(true).unwrap());
        assert_eq!(body["type"], "takeover");
        assert_eq!(body["time"], "1970-01-01T00:00:01Z");
        assert_eq!(body["text"], "[dc1] TAKEOVER server s1 lost: profile db moved from s1 to s2");
    }
}
