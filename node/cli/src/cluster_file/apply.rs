//! `apply`: makes the cluster match a file.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use tonic::Code;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::check::{check, referred};
use super::plan::plan;
use super::present::Present;
use super::secrets::take_secrets;
use super::step::{Change, Difference, Step};
use super::{ClusterFile, Failure, defaults, format, placement, prune};
use crate::Format;
use crate::commands::follow_all;
use crate::confirm::{describe, is_refused};
use crate::failure::problems_of;
use crate::output::{print_json, say};
use crate::session::Session;
use crate::text::NOTHING;

/// Maximum number of remaining steps to list after a failure.
const NAMED: usize = 3;

#[derive(Args, Debug)]
pub struct Apply {
    /// TOML file in the format of `twinrail export`, or - for standard input.
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    /// After making changes, wait until all deployed profiles are ready.
    #[arg(long)]
    wait: bool,
    /// Also delete the resources that the file neither lists nor needs. A deployed profile is never deleted.
    #[arg(long)]
    prune: bool,
    /// Exit with status 4 if the cluster differed from the file. With --dry-run, this detects drift.
    #[arg(long)]
    exit_code: bool,
}

impl Apply {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        if session.has_own_request_id() {
            let why = "`apply` does not support --request-id because it makes several changes; to retry safely, \
                apply the file again";
            return Err(Failure::Usage(why.to_owned()));
        }
        let (source, bytes) = read(&self.file)?;
        let mut file = format::parse(&bytes, &source).map_err(Failure::Usage)?;
        let present = Present::read(session, false).await?;
        give_ports(&mut file, &present);
        let described = present.describe()?;
        let omissions = defaults::complete(&mut file, &described);
        if !omissions.is_empty() {
            return Err(wrong(&source, omissions));
        }
        let mut steps = steps(&file, &present, &described).map_err(|problems| wrong(&source, problems))?;
        let references = referred(&[&described, &file]);
        if self.prune {
            steps.extend(prune::steps(&steps, &present, &references).map_err(|problems| wrong(&source, problems))?);
        }
        let previews = try_all(session, &steps, &references).await?.map_err(|problems| wrong(&source, problems))?;
        check_disruptions(session, &previews, &source)?;
        let mut report = Report { json: session.format() == Format::Json, previews, ..Report::default() };
        let done = perform(session, &steps, &mut report).await;
        report.end(session.dry_run(), done.is_ok());
        if !steps.is_empty() {
            let followed = follow_all(session, self.wait && done.is_ok(), |_| true).await;
            done.and(followed)?;
        }
        let has_differed = steps.iter().any(|step| step.change != Change::Unchanged);
        if self.exit_code && has_differed { Err(Failure::Differed) } else { Ok(()) }
    }
}

/// The previews of each step's calls, by the step's resource.
type Previews = BTreeMap<String, Vec<v1::Outcome>>;

/// Combines the disruptions and warnings of several calls.
fn as_plan<'a>(previews: impl Iterator<Item = &'a v1::Outcome>) -> v1::Outcome {
    let mut plan = v1::Outcome::default();
    for preview in previews {
        plan.disruptions.extend_from_slice(&preview.disruptions);
        plan.warnings.extend_from_slice(&preview.warnings);
    }
    plan
}

/// Prompts once for the whole file, and fails before any change if a step is blocked.
fn check_disruptions(session: &Session, previews: &Previews, source: &str) -> Result<(), Failure> {
    let plan = as_plan(previews.values().flatten());
    if is_refused(&plan) && !session.dry_run() {
        let blockers: String =
            plan.disruptions.iter().filter(|it| it.blocking).map(|it| format!("\n  {}", it.text)).collect();
        let advice = "Resolve this and try again, or use --force";
        return Err(Failure::Stopped(format!(
            "{source}: a change is blocked; nothing was changed{blockers}\n{advice}"
        )));
    }
    if session.is_interactive() { session.confirm(&plan) } else { Ok(()) }
}

/// Returns the file's display name and contents.
fn read(path: &Path) -> Result<(String, Vec<u8>), Failure> {
    let mut bytes = Vec::new();
    let (source, result) = match path.to_str() {
        Some("-") => ("standard input".to_owned(), std::io::stdin().read_to_end(&mut bytes)),
        _ => (path.display().to_string(), std::fs::File::open(path).and_then(|mut file| file.read_to_end(&mut bytes))),
    };
    result.map_err(|error| Failure::Usage(format!("cannot read {source}: {error}")))?;
    Ok((source, bytes))
}

fn wrong(source: &str, problems: Vec<String>) -> Failure {
    Failure::Stopped(match problems.as_slice() {
        [only] => format!("{source}: {only}; nothing was changed"),
        _ => format!("{source}: {} errors; nothing was changed\n  {}", problems.len(), problems.join("\n  ")),
    })
}

/// Expands `port` into an uplink for every non-witness director that has no uplink in the file.
fn give_ports(file: &mut ClusterFile, present: &Present) {
    let carries = |(_, it): &(&Name, &v1::Director)| it.role() != v1::DirectorRole::Witness;
    let carriers = || present.directors.iter().filter(carries).map(|(name, _)| name.clone());
    fn give<P: Clone>(port: &mut Option<P>, uplink: &mut BTreeMap<Name, P>, carriers: impl Iterator<Item = Name>) {
        if let Some(port) = port.take() {
            carriers.for_each(|name| _ = uplink.entry(name).or_insert_with(|| port.clone()));
        }
    }
    file.lan.values_mut().for_each(|lan| give(&mut lan.port, &mut lan.uplink, carriers()));
    file.san.values_mut().for_each(|san| give(&mut san.port, &mut san.uplink, carriers()));
}

fn steps(file: &ClusterFile, present: &Present, described: &ClusterFile) -> Result<Vec<Step>, Vec<String>> {
    let mut problems = check(file, present, described);
    let (mut secrets, mut without) = (BTreeMap::new(), file.clone());
    for (name, san) in &mut without.san {
        match take_secrets(san, described.san.get(name)) {
            Ok(secret) => drop(secrets.insert(name.clone(), secret)),
            Err(problem) => problems.push(format!("san {name}: {problem}")),
        }
    }
    match plan(&without, present, described, &secrets) {
        Ok(steps) if problems.is_empty() => Ok([steps, placement::steps(file, present)].concat()),
        planned => {
            problems.extend(planned.err().into_iter().flatten());
            Err(problems)
        }
    }
}

/// Validates each step with a dry run. Errors are ignored for steps that depend on an earlier call; `check` has already
/// verified their references.
async fn try_all(
    session: &Session,
    steps: &[Step],
    references: &BTreeMap<String, BTreeSet<String>>,
) -> Result<Result<Previews, Vec<String>>, Failure> {
    let mut problems = Vec::new();
    let mut previews = Previews::new();
    let mut changed = BTreeSet::new();
    for step in steps {
        let waits = match step.change {
            Change::Deleted => references.values().any(|used| used.contains(&step.resource)),
            _ => waits(&step.resource, references, &changed),
        };
        for (position, call) in step.calls.iter().enumerate() {
            let waits = waits || step.calls[..position].iter().any(|earlier| call.may_need(earlier));
            match call.clone().send(session, true).await.map_err(Failure::from) {
                Err(Failure::Refused(status)) if waits || status.code() == Code::NotFound => {}
                Err(Failure::Refused(status)) => {
                    problems.extend(problems_of(&status).into_iter().map(|it| format!("{}: {it}", step.resource)));
                }
                Err(failure) => return Err(failure),
                Ok(plan) => previews.entry(step.resource.clone()).or_default().push(plan),
            }
        }
        changed.extend((step.change != Change::Unchanged).then(|| step.resource.clone()));
    }
    Ok(if problems.is_empty() { Ok(previews) } else { Err(problems) })
}

/// Whether `resource` depends on a changed resource. Pools depend on each other because ranges must not overlap.
fn waits(resource: &str, references: &BTreeMap<String, BTreeSet<String>>, changed: &BTreeSet<String>) -> bool {
    let beside = resource.starts_with("pool ") && changed.iter().any(|it| it.starts_with("pool "));
    let mut named = references.get(resource).into_iter().flatten();
    beside || named.any(|it| changed.contains(it) || waits(it, references, changed))
}

async fn perform(session: &Session, steps: &[Step], report: &mut Report) -> Result<(), Failure> {
    for (position, step) in steps.iter().enumerate() {
        if !session.dry_run() {
            take(session, step).await.map_err(|(done, why)| stopped(done, why, &steps[position..]))?;
        }
        report.tell(step);
    }
    Ok(())
}

/// Executes a step. An error includes the number of completed calls.
async fn take(session: &Session, step: &Step) -> Result<(), (usize, Failure)> {
    for (done, call) in step.calls.iter().enumerate() {
        session.warn(&call.clone().send(session, false).await.map_err(|why| (done, why.into()))?);
    }
    Ok(())
}

/// `left` starts with the failed step, of which `done` calls completed.
fn stopped(done: usize, why: Failure, left: &[Step]) -> Failure {
    let state = match &why {
        _ if done > 0 => Some("partly done"),
        Failure::Unreachable(none) if none.sent => Some("outcome unknown"),
        _ => None,
    };
    let why = match why {
        Failure::Refused(status) => problems_of(&status).join("; "),
        Failure::Unreachable(none) => {
            let tried: Vec<String> =
                none.tried.iter().map(|(endpoint, reason)| format!("{endpoint}: {reason}")).collect();
            format!("no director can be reached: {}", tried.join(", "))
        }
        Failure::Usage(why) | Failure::Stopped(why) | Failure::NotInForce(why) => why,
        Failure::Declined | Failure::Differed | Failure::AlreadyDone(_) => unreachable!("steps only make calls"),
    };
    let failed = &left[0].resource;
    let begun = state.map(|state| format!("\n{state}: {failed}")).unwrap_or_default();
    let untouched = left.iter().skip(usize::from(state.is_some())).filter(|it| !it.calls.is_empty());
    let names: Vec<&str> = untouched.map(|it| it.resource.as_str()).collect();
    let others = names.len().saturating_sub(NAMED);
    let others = if others > 0 { format!(" and {others} more") } else { String::new() };
    let not_done = match &names[..names.len().min(NAMED)] {
        [] => String::new(),
        names => format!("\nnot done: {}{others}", names.join(", ")),
    };
    Failure::Stopped(format!("{failed}: {why}{begun}{not_done}\nfix the problem and apply the file again to continue"))
}

/// A line for each field.
pub fn fields(differences: &[Difference]) -> String {
    let text = |Difference { field, before, after }: &Difference| {
        let [before, after] = [before, after].map(|it| it.as_deref().unwrap_or(NOTHING));
        format!("\n           {field}: {before} -> {after}")
    };
    differences.iter().map(text).collect()
}

/// Prints a line per resource as it is applied, or one JSON array at the end.
#[derive(Default)]
struct Report {
    json: bool,
    previews: Previews,
    items: Vec<serde_json::Value>,
    /// Created, updated, unchanged, deleted.
    counts: [usize; 4],
}

impl Report {
    fn tell(&mut self, step: &Step) {
        let (place, change) = match step.change {
            Change::Created => (0, "created"),
            Change::Updated => (1, "updated"),
            Change::Unchanged => (2, "unchanged"),
            Change::Deleted => (3, "deleted"),
        };
        self.counts[place] += 1;
        if self.json {
            let field = |it: &Difference| json!({ "field": it.field, "before": it.before, "after": it.after });
            let fields: Vec<_> = step.differences.iter().map(field).collect();
            let mut item = json!({ "resource": step.resource, "change": change, "fields": fields });
            let plan = as_plan(self.previews.get(&step.resource).into_iter().flatten());
            for (key, found) in [("disruptions", plan.disruptions), ("warnings", plan.warnings)] {
                if !found.is_empty() {
                    item[key] = found.iter().map(to_json).collect();
                }
            }
            self.items.push(item);
            return;
        }
        say(format_args!("{change:9}  {}{}", step.resource, fields(&step.differences)));
    }

    fn end(self, dry_run: bool, whole: bool) {
        let [created, updated, unchanged, deleted] = self.counts;
        let pruned = if deleted > 0 { format!(", {deleted} deleted") } else { String::new() };
        let impact = describe(&as_plan(self.previews.values().flatten()), usize::MAX);
        if dry_run && !self.json && !impact.is_empty() {
            say(format_args!("\n{impact}"));
        }
        match (dry_run, created + updated + deleted) {
            _ if self.json => print_json(&self.items.into()),
            (true, 0) => say("\nnothing would change"),
            (true, _) => say("\ndry run: nothing was changed"),
            (false, 0) if whole => say("\nnothing changed: the cluster already matches the file"),
            (false, _) => say(format_args!("\n{created} created, {updated} updated, {unchanged} unchanged{pruned}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_begun_is_told_from_what_was_not() {
        let step = |name: &str| {
            Step::new(
                name.to_owned(),
                Change::Updated,
                vec![super::super::calls::Call::UpdateLan(v1::Lan::default()); 2],
            )
        };
        let left = [step("profile web-1"), step("profile web-2")];
        let text = |done| match stopped(done, Failure::Usage("the pool is empty".to_owned()), &left) {
            Failure::Stopped(text) => text,
            _ => unreachable!("it stopped"),
        };
        assert!(text(0).contains("empty\nnot done: profile web-1, profile web-2\n"), "{}", text(0));
        assert!(text(1).contains("\npartly done: profile web-1\nnot done: profile web-2\n"), "{}", text(1));
    }
}
