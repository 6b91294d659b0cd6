//! What `apply` prints: a line for each resource, or one JSON array.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::kept_resource::Cause;

use super::step::{Change, Difference, Step, step_name};
use crate::Format;
use crate::confirm::describe;
use crate::output::{print_json, say};
use crate::session::Session;
use crate::text::NOTHING;

const MAX_KEPT_NAMED: usize = 20;

pub struct Report {
    steps: Vec<Step>,
    plan: v1::Outcome,
    /// What pruning leaves.
    kept: Vec<v1::KeptResource>,
}

impl Report {
    pub fn new(mut steps: Vec<Step>, plan: v1::Outcome, kept: Vec<v1::KeptResource>) -> Self {
        let is_pruned = |effect: &&v1::Effect| {
            effect.change() == v1::ChangeType::Deleted && effect.resource.split('/').count() == 2
        };
        let pruned: BTreeSet<String> =
            plan.effects.iter().filter(is_pruned).map(|it| step_name(&it.resource)).collect();
        steps.extend(pruned.into_iter().map(|resource| Step::new(resource, Change::Deleted, Vec::new())));
        Self { steps, plan, kept }
    }

    /// The resources of other files, and those that they need, are no difference.
    pub fn has_differed(&self) -> bool {
        self.steps.iter().any(|step| step.change != Change::Unchanged) || self.has_drift()
    }

    fn has_drift(&self) -> bool {
        let is_stray = |kept: &v1::KeptResource| matches!(kept.cause(), Cause::NoSource | Cause::NotPermitted);
        self.steps.iter().any(|step| !step.drift.is_empty()) || self.kept.iter().any(is_stray)
    }

    pub fn print(&self, session: &Session) {
        if session.format() == Format::Json {
            return print_json(&self.items().into());
        }
        self.steps.iter().for_each(|step| say(lines(step)));
        kept_lines(&self.kept).iter().for_each(say);
        let impact = describe(&self.plan, usize::MAX);
        if session.dry_run() && !impact.is_empty() {
            say(format_args!("\n{impact}"));
        }
        say(format_args!("\n{}", self.summary(session.dry_run())));
    }

    fn summary(&self, dry_run: bool) -> String {
        let [created, updated, unchanged, deleted] =
            [Change::Created, Change::Updated, Change::Unchanged, Change::Deleted]
                .map(|change| self.steps.iter().filter(|step| step.change == change).count());
        let pruned = if deleted > 0 { format!(", {deleted} deleted") } else { String::new() };
        let drift =
            if self.has_drift() { "; `apply` leaves the differences above that it cannot undo safely" } else { "" };
        match (dry_run, created + updated + deleted) {
            (true, 0) => format!("nothing would change{drift}"),
            (true, _) => "dry run: nothing was changed".to_owned(),
            (false, 0) if drift.is_empty() => "nothing changed: the cluster already matches the file".to_owned(),
            (false, 0) => format!("nothing changed{drift}"),
            (false, _) => format!("{created} created, {updated} updated, {unchanged} unchanged{pruned}"),
        }
    }

    /// A disruption or warning is listed with the resource that it affects, which the file may not mention.
    fn items(&self) -> Vec<Value> {
        let mut findings: BTreeMap<String, BTreeMap<&str, Vec<Value>>> = BTreeMap::new();
        for (key, list) in [("disruptions", &self.plan.disruptions), ("warnings", &self.plan.warnings)] {
            for found in list {
                findings.entry(step_name(&found.resource)).or_default().entry(key).or_default().push(to_json(found));
            }
        }
        let unchanged = |resource: String| item(&Step::new(resource, Change::Unchanged, Vec::new()));
        let mut items: Vec<Value> = self.steps.iter().map(item).collect();
        for kept in &self.kept {
            items.push_mut(unchanged(step_name(&kept.name)))["kept"] = cause(kept).into();
        }
        let listed: BTreeSet<&str> = items.iter().filter_map(|item| item["resource"].as_str()).collect();
        let others: Vec<String> =
            findings.keys().filter(|resource| !listed.contains(resource.as_str())).cloned().collect();
        items.extend(others.into_iter().map(unchanged));
        for item in &mut items {
            let found = findings.remove(item["resource"].as_str().unwrap_or_default());
            found.into_iter().flatten().for_each(|(key, list)| item[key] = list.into());
        }
        items
    }
}

fn word(change: Change) -> &'static str {
    match change {
        Change::Created => "created",
        Change::Updated => "updated",
        Change::Unchanged => "unchanged",
        Change::Deleted => "deleted",
    }
}

/// Another team's file may have thousands of resources, which would hide the deletions.
fn kept_lines(kept: &[v1::KeptResource]) -> Vec<String> {
    let mut by_cause: BTreeMap<String, Vec<String>> = BTreeMap::new();
    kept.iter().for_each(|kept| by_cause.entry(cause(kept)).or_default().push(step_name(&kept.name)));
    let mut lines = Vec::new();
    for (cause, names) in by_cause {
        lines.extend(names.iter().take(MAX_KEPT_NAMED).map(|name| format!("kept       {name}: {cause}")));
        if let Some(more) = names.len().checked_sub(MAX_KEPT_NAMED).filter(|more| *more > 0) {
            lines.push(format!("           and {more} more for the same reason; --output json lists all"));
        }
    }
    lines
}

fn cause(kept: &v1::KeptResource) -> String {
    match kept.cause() {
        Cause::OtherSource => format!("it was applied from {}", kept.source),
        Cause::InUse => "it is in use".to_owned(),
        Cause::NotPermitted => "you may not delete it".to_owned(),
        Cause::NoSource | Cause::Unspecified => "it was not applied from this file".to_owned(),
    }
}

/// The resource, and a line for each of its differences.
pub fn lines(step: &Step) -> String {
    let text = |Difference { field, before, after }: &Difference| {
        let [before, after] = [before, after].map(|value| value.as_deref().unwrap_or(NOTHING));
        format!("{field}: {before} -> {after}")
    };
    let details = step.differences.iter().map(text).chain(step.drift.iter().cloned());
    let details: String = details.map(|line| format!("\n           {line}")).collect();
    format!("{:9}  {}{details}", word(step.change), step.resource)
}

fn item(step: &Step) -> Value {
    let field = |it: &Difference| json!({ "field": it.field, "before": it.before, "after": it.after });
    let fields: Vec<_> = step.differences.iter().map(field).collect();
    let mut item = json!({ "resource": step.resource, "change": word(step.change), "fields": fields });
    if !step.drift.is_empty() {
        item["drift"] = step.drift.clone().into();
    }
    item
}
