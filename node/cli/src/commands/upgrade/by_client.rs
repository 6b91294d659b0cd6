//! The upgrade or rollback of a cluster whose last upgrade is not finalised.
//!
//! Before each step, everything that worked at the start must work again. The command keeps no state, so it can be
//! repeated after any failure.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use twinrail_common::upgrade::{FIRST_REPORTS, Processes, Survey};
use twinrail_proto::grpc::v1;

use super::{cluster, step_timeout};
use crate::commands::drain;
use crate::failure::Failure;
use crate::session::{Session, list_all};
use crate::text::short;

const POLL: Duration = Duration::from_millis(250);

struct Step {
    director: String,
    process: v1::RestartDirectorResponse,
}

/// Returns the restarted directors.
pub async fn run(session: &Session, restart_all: bool) -> Result<Vec<String>, Failure> {
    let survey = survey(session).await?;
    let mut steps = plan(session, &survey, restart_all).await?;
    let known_faults = survey.faults().into_iter().collect();
    let mut done = Vec::new();
    while !steps.is_empty() {
        let leader = cluster(session).await?.leader;
        let step = steps.remove(steps.iter().position(|it| it.director != leader).unwrap_or(0));
        let name = short(&step.director);
        note!("{name}: {} > {}", step.process.running_version, step.process.installed_version);
        if !session.dry_run()
            && let Err(failure) = step.run(session, &known_faults).await
        {
            return Err(Failure::Stopped(format!(
                "the upgrade stopped at director {name}, after {} of {} directors: {}\n{name} may still be drained. \
                 Check `twinrail cluster show` and its log, run `twinrail director resume {name}`, and repeat this \
                 command",
                done.len(),
                done.len() + 1 + steps.len(),
                failure.explain(session).await.trim_start_matches("error: "),
            )));
        }
        done.push(name);
    }
    Ok(done)
}

/// Makes all checks that are possible before the first change.
async fn plan(session: &Session, survey: &Survey, restart_all: bool) -> Result<Vec<Step>, Failure> {
    let refuse = |problem: String| Failure::Stopped(format!("nothing was changed: {problem}"));
    survey.check_directors().map_err(refuse)?;
    let mut processes = Processes::new();
    for status in &survey.cluster.directors {
        processes.insert(status.director.clone(), inspect(session, &status.director).await?);
    }
    let mut steps = Vec::new();
    for director in survey.plan(&processes, restart_all, session.force()).map_err(refuse)? {
        let step = Step { process: processes[&director].clone(), director };
        survey.check_drain(&step.director, &step.drain(session, true).await?).map_err(refuse)?;
        steps.push(step);
    }
    Ok(steps)
}

impl Step {
    async fn run(&self, session: &Session, known_faults: &BTreeSet<String>) -> Result<(), Failure> {
        let (name, progress) = (&self.director, |text| note!("{}: {text}", short(&self.director)));
        progress("draining");
        let before = drain::before(session, name).await?;
        self.drain(session, false).await?;
        retry(session, async || drain::until_empty(session, name, before.clone(), None).await).await?;
        retry(session, async || check_working(session, known_faults).await).await?;
        progress("restarting");
        let request = v1::RestartDirectorRequest {
            name: name.clone(),
            instance: self.process.instance.clone(),
            validate_only: false,
        };
        session.directors().restart_director(session.ask(request)).await?;
        retry(session, async || self.check_restarted(session).await).await?;
        sleep(FIRST_REPORTS).await;
        retry(session, async || check_working(session, known_faults).await).await?;
        let request = v1::ResumeDirectorRequest { name: name.clone(), request_id: new_id(), ..Default::default() };
        session.directors().resume_director(session.ask(request)).await?;
        progress("healthy");
        Ok(())
    }

    async fn drain(&self, session: &Session, validate_only: bool) -> Result<Vec<v1::Effect>, Failure> {
        let (name, force) = (self.director.clone(), session.force());
        let request =
            v1::DrainDirectorRequest { name, request_id: new_id(), validate_only, force, ..Default::default() };
        Ok(session
            .directors()
            .drain_director(session.ask(request))
            .await?
            .into_inner()
            .outcome
            .unwrap_or_default()
            .effects)
    }

    async fn check_restarted(&self, session: &Session) -> Result<(), Failure> {
        let problem = match inspect(session, &self.director).await {
            Ok(now) if now.instance == self.process.instance => "it did not stop".to_owned(),
            Ok(now) if now.running_version == self.process.installed_version => return Ok(()),
            Ok(now) => format!("it started with version {}", now.running_version),
            Err(_) => "it did not answer after its restart".to_owned(),
        };
        Err(Failure::Stopped(problem))
    }
}

fn new_id() -> String {
    uuid::Uuid::new_v4().to_string()
}

pub(super) async fn inspect(session: &Session, director: &str) -> Result<v1::RestartDirectorResponse, Failure> {
    let request = v1::RestartDirectorRequest { name: director.to_owned(), validate_only: true, ..Default::default() };
    Ok(session.directors().restart_director(session.ask(request)).await?.into_inner())
}

async fn survey(session: &Session) -> Result<Survey, Failure> {
    Ok(Survey {
        includes_applications: false,
        cluster: cluster(session).await?,
        servers: list_all!(session, servers.list_servers(ListServersRequest {}), servers),
        profiles: list_all!(session, profiles.list_profiles(ListProfilesRequest {}), profiles),
    })
}

async fn check_working(session: &Session, known_faults: &BTreeSet<String>) -> Result<(), Failure> {
    survey(session).await?.check_working(|fault| known_faults.contains(fault)).map_err(Failure::Stopped)
}

/// Any call may fail for a while, because the director that answers is restarted too.
async fn retry(session: &Session, check: impl AsyncFn() -> Result<(), Failure>) -> Result<(), Failure> {
    let end = Instant::now() + step_timeout(session);
    loop {
        match check().await {
            Err(_) if Instant::now() < end => sleep(POLL).await,
            result => return result,
        }
    }
}
