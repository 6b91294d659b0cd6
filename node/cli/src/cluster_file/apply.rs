//! `apply`: makes the cluster match a file.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

use clap::Args;
use prost::Message;
use tonic::{Code, Status};
use tonic_types::StatusExt;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::{MAX_CONFIGURATION, v1};

use super::check::check;
use super::plan::plan;
use super::present::Present;
use super::report::Report;
use super::secrets::take_secrets;
use super::step::{Step, api_name};
use super::{ClusterFile, Failure, defaults, format, placement};
use crate::commands::{await_volumes, follow_all};
use crate::confirm::is_refused;
use crate::failure::problems_of;
use crate::session::{Session, host_name};

/// How often a file is planned while other clients change its resources.
const ATTEMPTS: usize = 4;

#[derive(Args, Debug)]
pub struct Apply {
    /// TOML file in the format of `twinrail export`, or - for standard input.
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    /// After making changes, wait until all deployed profiles are ready.
    #[arg(long)]
    wait: bool,
    /// Also delete the unused resources that this file has listed before and lists no longer. A deployed profile is never
    /// deleted.
    #[arg(long)]
    prune: bool,
    /// Exit with status 4 if the cluster differed from the file. With --dry-run, this detects drift.
    #[arg(long)]
    exit_code: bool,
}

impl Apply {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        if session.has_own_request_id() {
            let why = "`apply` does not support --request-id; to retry safely, apply the file again";
            return Err(Failure::Usage(why.to_owned()));
        }
        let (shown, bytes) = read(&self.file)?;
        let file = format::parse(&bytes, &shown).map_err(Failure::Usage)?;
        let mut attempts = 1;
        let report = loop {
            match self.attempt(session, file.clone(), &shown).await {
                Err(Failure::Refused(status)) if is_outdated(&status) && attempts < ATTEMPTS => attempts += 1,
                result => break result?,
            }
        };
        report.print(session);
        follow_all(session, self.wait, |_| true).await?;
        if self.exit_code && report.has_differed() { Err(Failure::Differed) } else { Ok(()) }
    }

    /// Fails as [outdated](is_outdated) if a resource that it would change has been modified since it was read.
    async fn attempt(&self, session: &Session, mut file: ClusterFile, shown: &str) -> Result<Report, Failure> {
        let present = Present::read(session, false).await?;
        give_ports(&mut file, &present);
        let described = present.describe()?;
        let omissions = defaults::complete(&mut file, &described);
        if !omissions.is_empty() {
            return Err(wrong(shown, omissions));
        }
        let mut steps = steps(&file, &present, &described).map_err(|problems| wrong(shown, problems))?;
        let request = self.request(session, &file, &mut steps, &present, shown)?;
        let mut preview = v1::ApplyConfigurationResponse::default();
        if self.prune || !request.resources.is_empty() {
            preview = request.send(session, true).await?;
        }
        let mut plan = preview.outcome.unwrap_or_default();
        check_disruptions(session, &plan, shown)?;
        // An unchanged file is sent too, so that the cluster records what it lists.
        if !session.dry_run() && !(request.resources.is_empty() && request.message.source.is_empty()) {
            let done = request.send(session, false).await?.outcome.unwrap_or_default();
            // Only a preview asks the arrays.
            plan = v1::Outcome { warnings: plan.warnings, ..done };
            session.warn(&plan);
            await_volumes(session, Some(&plan)).await?;
        }
        Ok(Report::new(steps, plan, preview.kept))
    }

    /// Takes the calls out of the steps.
    fn request<'a>(
        &self,
        session: &Session,
        file: &ClusterFile,
        steps: &mut [Step],
        present: &Present,
        shown: &'a str,
    ) -> Result<Request<'a>, Failure> {
        let (mut resources, mut changes) = (Vec::new(), Vec::new());
        for step in steps.iter_mut() {
            resources.extend(step.calls.iter().map(|_| step.resource.clone()));
            changes.extend(step.calls.drain(..).map(|call| call.into_change(present)));
        }
        let message = v1::ApplyConfigurationRequest {
            changes,
            source: self.source(file),
            listed: steps.iter().filter_map(|step| api_name(&step.resource)).collect(),
            prune: self.prune,
            planned_revision: present.revision,
            force: session.force(),
            request_id: uuid::Uuid::new_v4().to_string(),
            validate_only: false,
        };
        let problem = match message.encoded_len() {
            _ if self.prune && message.listed.is_empty() => {
                "the file is empty, so --prune would delete everything that it has listed".into()
            }
            size if size > MAX_CONFIGURATION => format!("its changes exceed {} MiB; split it", MAX_CONFIGURATION >> 20),
            _ => return Ok(Request { message, resources, file: shown }),
        };
        Err(wrong(shown, vec![problem]))
    }

    /// What makes two runs apply the same file. A pipe has no path, so two teams' pipes never count as one file.
    fn source(&self, file: &ClusterFile) -> String {
        let of_path = || {
            let path = self.file.canonicalize().ok().filter(|path| self.file != Path::new("-") && path.is_file())?;
            Some(format!("{}:{}", host_name(), path.to_string_lossy().escape_debug()))
        };
        file.name.as_ref().map(Name::to_string).or_else(of_path).unwrap_or_default()
    }
}

/// Prompts once for the whole file, and fails if the change is blocked.
fn check_disruptions(session: &Session, plan: &v1::Outcome, source: &str) -> Result<(), Failure> {
    if is_refused(plan) && !session.dry_run() {
        let blockers: String =
            plan.disruptions.iter().filter(|it| it.blocking).map(|it| format!("\n  {}", it.text)).collect();
        let advice = "Resolve this and try again, or use --force";
        return Err(Failure::Stopped(format!(
            "{source}: a change is blocked; nothing was changed{blockers}\n{advice}"
        )));
    }
    if session.is_interactive() { session.confirm(plan) } else { Ok(()) }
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

/// All steps as one call.
struct Request<'a> {
    message: v1::ApplyConfigurationRequest,
    /// The resource of each change.
    resources: Vec<String>,
    file: &'a str,
}

impl Request<'_> {
    async fn send(&self, session: &Session, validate_only: bool) -> Result<v1::ApplyConfigurationResponse, Failure> {
        let message = v1::ApplyConfigurationRequest { validate_only, ..self.message.clone() };
        match session.configuration().apply_configuration(session.ask(message)).await {
            Ok(response) => Ok(response.into_inner()),
            Err(status) if is_outdated(&status) => Err(status.into()),
            Err(status) if is_refusal(status.code()) => {
                Err(wrong(self.file, problems_of(&status).iter().map(|problem| self.locate(problem)).collect()))
            }
            Err(status) if validate_only => Err(status.into()),
            Err(status) => Err(Failure::Stopped(format!(
                "{}: {}; either all changes were made or none, so apply the file again",
                self.file,
                status.message()
            ))),
        }
    }

    /// Replaces the position of a change with its resource.
    fn locate(&self, problem: &str) -> String {
        let located = || {
            let (position, rest) = problem.strip_prefix("changes[")?.split_once("].")?;
            Some(format!("{}: {rest}", self.resources.get(position.parse::<usize>().ok()?)?))
        };
        located().unwrap_or_else(|| problem.to_owned())
    }
}

/// The plan creates only resources that did not exist when it was made.
fn is_outdated(status: &Status) -> bool {
    status.code() == Code::Aborted
        || status.get_details_error_info().is_some_and(|info| info.reason == "RESOURCE_EXISTS")
}

/// Whether a call that has ended with this code has certainly changed nothing.
fn is_refusal(code: Code) -> bool {
    use Code::*;
    matches!(
        code,
        InvalidArgument | NotFound | AlreadyExists | FailedPrecondition | ResourceExhausted | PermissionDenied
    )
}
