//! `cluster upgrade`: restarts the directors into their installed version, one at a time.
//!
//! Before each step, everything that worked at the start must work again. The command keeps no state, so it can be
//! repeated after any failure.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use twinrail_proto::grpc::v1;

use super::drain;
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, say};
use crate::session::{Session, list_all};
use crate::text::short;

/// The default time for each wait. A director with a large store needs a while to start.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// Uplinks count as working until a restarted director has probed and reported them.
const FIRST_REPORTS: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(250);
/// Maximum number of things that an error names.
const MOST_NAMED: usize = 5;

struct Step {
    director: String,
    process: v1::RestartDirectorResponse,
}

pub async fn run(session: &Session, restart_all: bool) -> Result<(), Failure> {
    let session = &session.with_all_directors().await;
    let mut steps = plan(session, restart_all).await?;
    let (baseline, mut done) = (working(session).await?, Vec::new());
    while !steps.is_empty() {
        let leader = cluster(session).await?.leader;
        let step = steps.remove(steps.iter().position(|it| it.director != leader).unwrap_or(0));
        let name = short(&step.director);
        eprintln!("{name}: {} > {}", step.process.running_version, step.process.installed_version);
        if !session.dry_run()
            && let Err(failure) = step.run(session, &baseline).await
        {
            return Err(Failure::Stopped(format!(
                "the upgrade stopped at director {name}, after {} of {} directors: {}\n{name} may still be drained. Check \
                 `twinrail cluster show` and its log, run `twinrail director resume {name}`, and repeat this command",
                done.len(),
                done.len() + 1 + steps.len(),
                failure.explain(session).await.trim_start_matches("error: "),
            )));
        }
        done.push(name);
    }
    report(session, &done).await
}

async fn report(session: &Session, done: &[String]) -> Result<(), Failure> {
    match session.format() {
        Format::Json => print_json(&serde_json::json!({ "restarted": done, "validateOnly": session.dry_run() })),
        Format::Table if done.is_empty() => say("all directors already run their installed version"),
        Format::Table if session.dry_run() => say(format!("would restart {}", done.join(", "))),
        Format::Table => {
            say(format!("restarted {}; run `twinrail cluster rebalance` to spread the adapters again", done.join(", ")))
        }
    }
    if cluster(session).await?.upgrade_unfinalized {
        eprintln!("when you no longer need a rollback, run `twinrail cluster finalize`");
    }
    Ok(())
}

/// Makes all checks that are possible before the first change.
async fn plan(session: &Session, restart_all: bool) -> Result<Vec<Step>, Failure> {
    let refuse = |problem: String| Err(Failure::Stopped(format!("nothing was changed: {problem}")));
    let (cluster, mut steps) = (cluster(session).await?, Vec::new());
    for it in &cluster.directors {
        if !is_healthy(it) {
            return refuse(format!("director {} is not healthy; see `twinrail cluster show`", short(&it.director)));
        }
        let director = it.director.clone();
        if it.admin_state() == v1::AdminState::Drained {
            return refuse(format!("director {0} is drained; run `twinrail director resume {0}`", short(&director)));
        }
        steps.push(Step { process: inspect(session, &director).await?, director });
    }
    if steps.iter().any(|it| it.process.installed_version != steps[0].process.installed_version) {
        let versions: Vec<_> =
            steps.iter().map(|it| format!("{} has {}", short(&it.director), it.process.installed_version)).collect();
        return refuse(format!("install the same version on all directors: {}", versions.join(", ")));
    }
    steps.retain(|it| restart_all || it.process.running_version != it.process.installed_version);
    if !steps.is_empty() && cluster.losses_tolerated == 0 {
        return refuse(
            "the cluster loses its quorum when a director stops: add directors, or restart them by hand".to_owned(),
        );
    }
    if let Some(server) = without_agent(session, &cluster).await?.filter(|_| !steps.is_empty() && !session.force()) {
        return refuse(format!(
            "server {server} cannot follow a drain without its agent: start it, or use --force if the server is off"
        ));
    }
    let homes = drain::homes(session).await?;
    for step in &steps {
        if let Some(problem) = drain::would_stay(&step.director, &homes, &step.drain(session, true).await?) {
            return refuse(format!("adapters {problem}"));
        }
    }
    Ok(steps)
}

/// A server whose adapters may be in use, although its agent is not connected.
async fn without_agent(session: &Session, cluster: &v1::Cluster) -> Result<Option<String>, Failure> {
    let is_absent = |it: &v1::Problem| matches!(it.reason(), v1::Reason::ServerOffline | v1::Reason::AgentNotAttached);
    let has_profiles = |name: &str| cluster.unhealthy_servers.iter().any(|it| it.server == name && it.profiles > 0);
    let servers = list_all!(session, servers.list_servers(ListServersRequest {}), servers);
    Ok(servers
        .iter()
        .find(|it| has_profiles(&it.name) && it.problem_details.iter().any(is_absent))
        .map(|it| short(&it.name)))
}

impl Step {
    async fn run(&self, session: &Session, baseline: &BTreeSet<String>) -> Result<(), Failure> {
        let (name, progress) = (&self.director, |text| eprintln!("{}: {text}", short(&self.director)));
        progress("draining");
        let before = drain::before(session, name).await?;
        self.drain(session, false).await?;
        retry(session, async || drain::until_empty(session, name, before.clone()).await).await?;
        retry(session, async || check_working(session, baseline).await).await?;
        progress("restarting");
        let request = v1::RestartDirectorRequest {
            name: name.clone(),
            instance: self.process.instance.clone(),
            validate_only: false,
        };
        session.directors().restart_director(session.ask(request)).await?;
        retry(session, async || self.check_restarted(session).await).await?;
        sleep(FIRST_REPORTS).await;
        retry(session, async || check_working(session, baseline).await).await?;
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

async fn cluster(session: &Session) -> Result<v1::Cluster, Failure> {
    Ok(session.cluster().get_cluster(session.ask(v1::GetClusterRequest::default())).await?.into_inner())
}

async fn inspect(session: &Session, director: &str) -> Result<v1::RestartDirectorResponse, Failure> {
    let request = v1::RestartDirectorRequest { name: director.to_owned(), validate_only: true, ..Default::default() };
    Ok(session.directors().restart_director(session.ask(request)).await?.into_inner())
}

fn is_healthy(it: &v1::DirectorStatus) -> bool {
    it.alive && it.voter && it.vote() == v1::Vote::Counts && !it.stands_still
}

/// Names each director, uplink, server and adapter that works.
async fn working(session: &Session) -> Result<BTreeSet<String>, Failure> {
    let mut found = BTreeSet::new();
    for it in cluster(session).await?.directors.iter().filter(|it| is_healthy(it)) {
        let name = short(&it.director);
        let uplinks = it.uplinks.iter().chain(&it.san_uplinks).filter(|it| it.state() == v1::UplinkState::Up);
        found.extend(uplinks.map(|it| format!("the uplink of {name} to {}{}", it.lan, it.san)));
        found.extend(
            it.carrier
                .iter()
                .filter(|it| it.kind() == v1::CarrierKind::Kernel)
                .map(|_| format!("the kernel datapath of {name}")),
        );
        found.insert(format!("director {name}"));
    }
    for server in list_all!(session, servers.list_servers(ListServersRequest {}), servers) {
        let paths = server.paths.iter().filter(|it| it.up);
        found.extend(paths.map(|it| {
            format!("the path from {} to {} on rail {:?}", short(&server.name), short(&it.director), it.rail())
        }));
    }
    for profile in list_all!(session, profiles.list_profiles(ListProfilesRequest {}), profiles) {
        let adapters = profile
            .vnics
            .values()
            .map(|it| (&it.name, &it.device))
            .chain(profile.vhbas.values().map(|it| (&it.name, &it.device)));
        let up = adapters.filter(|(_, device)| device.as_ref().is_some_and(|it| it.state() == v1::DeviceState::Up));
        found.extend(up.map(|(name, _)| format!("adapter {}", short(name))));
    }
    Ok(found)
}

async fn check_working(session: &Session, baseline: &BTreeSet<String>) -> Result<(), Failure> {
    let missing: Vec<String> = baseline.difference(&working(session).await?).take(MOST_NAMED).cloned().collect();
    if missing.is_empty() {
        Ok(())
    } else {
        Err(Failure::Stopped(format!("no longer working: {}", missing.join(", "))))
    }
}

/// Any call may fail for a while, because the director that answers is restarted too.
async fn retry(session: &Session, check: impl AsyncFn() -> Result<(), Failure>) -> Result<(), Failure> {
    let end = Instant::now() + if session.has_own_timeout() { session.timeout() } else { STEP_TIMEOUT };
    loop {
        match check().await {
            Err(_) if Instant::now() < end => sleep(POLL).await,
            result => return result,
        }
    }
}
