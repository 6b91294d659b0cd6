//! The commands `server status` and `server wait`.

use std::time::Duration;

use clap::Args;
use tokio::time::{Instant, sleep};
use twinrail_agent::status::{Adapter, Application, Director, Problem, Status, StatusError, local_status};
use twinrail_cli::{Format, Options, render, say, table};

const CHECK_EVERY: Duration = Duration::from_millis(100);

#[derive(Args)]
pub struct Wait {
    /// Wait until this profile is on this server and ready, and ignore the others.
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
}

pub async fn show_status(options: &Options) -> Result<(), StatusError> {
    print(&local_status().await?, options.format());
    Ok(())
}

/// Also waits for the agent to start.
pub async fn wait_until_ready(options: &Options, Wait { profile }: Wait) -> Result<(), StatusError> {
    let (profile, waited) = (profile.as_deref().map(|it| it.trim_start_matches("profiles/")), options.timeout());
    let started = Instant::now();
    loop {
        let status = local_status().await;
        let causes = status.as_ref().map_or_else(|error| vec![error.to_string()], |it| not_ready(it, profile));
        match status {
            Ok(status) if causes.is_empty() => {
                print(&status, options.format());
                return Ok(());
            }
            _ if started.elapsed() >= waited => return Err(StatusError::NotReady { waited, causes }),
            _ => sleep(CHECK_EVERY).await,
        }
    }
}

fn not_ready(status: &Status, profile: Option<&str>) -> Vec<String> {
    if !status.assigned || !status.directors.iter().any(|it| it.attached) {
        let cause = if status.assigned {
            "the agent is attached to no director"
        } else {
            "no director has sent an assignment yet"
        };
        let directors = status
            .directors
            .iter()
            .filter_map(|it| Some(format!("director {}: {}", it.name, it.problem.as_ref()?.text)));
        return [cause.to_owned()].into_iter().chain(directors).collect();
    }
    let adapters = || status.adapters.iter().filter(|it| profile.is_none_or(|profile| it.profile == profile));
    match profile {
        Some(profile) if adapters().next().is_none() => {
            vec![format!("profile {profile} has no adapters on this server")]
        }
        _ => adapters()
            .filter_map(|it| Some(format!("{}/{}: {}", it.profile, it.name, it.problem.as_ref()?.text)))
            .collect(),
    }
}

fn print(status: &Status, format: Format) {
    if format == Format::Json {
        return say(format_args!("{:#}", serde_json::json!(status)));
    }
    let ready = if status.ready { "ready" } else { "NOT READY" };
    say(format_args!("server {} of cluster {}: {ready}", status.server, status.cluster));
    status.problems.iter().for_each(|it| say(format_args!("problem: {}", it.text)));
    let directors = table(&["DIRECTOR", "RAIL A", "RAIL B", "SESSION"], status.directors.iter().map(director_row));
    say(format_args!("\n{}\n", render(&directors)));
    match status.adapters.as_slice() {
        [] if status.assigned => say("no adapters are assigned"),
        [] => say("no director has sent an assignment yet"),
        adapters => say(render(&table(&["ADAPTER", "HOME", "DISKS", "STATE"], adapters.iter().map(adapter_row)))),
    }
    if !status.applications.is_empty() {
        let rows = status.applications.iter().map(application_row);
        say(format_args!("\n{}", render(&table(&["PROFILE", "APPLICATION"], rows))));
    }
}

fn director_row(it: &Director) -> Vec<String> {
    let [a, b] = [it.rail_a_up, it.rail_b_up].map(|up| if up { "up" } else { "DOWN" }.to_owned());
    vec![it.name.clone(), a, b, state(it.problem.as_ref(), "attached")]
}

fn adapter_row(it: &Adapter) -> Vec<String> {
    let disks = it
        .luns
        .iter()
        .map(|it| format!("LUN {}: {}", it.lun, if it.device.is_empty() { &it.export } else { &it.device }));
    let disks = if it.luns.is_empty() { "-".to_owned() } else { disks.collect::<Vec<_>>().join("\n") };
    let stand_in = it.stand_in.as_ref().map(|director| format!(" (served by {director})")).unwrap_or_default();
    let home = format!("{}{stand_in}", it.home.as_deref().unwrap_or("-"));
    vec![format!("{}/{}", it.profile, it.name), home, disks, state(it.problem.as_ref(), "ready")]
}

fn application_row(it: &Application) -> Vec<String> {
    let state = it.state.trim_start_matches("APPLICATION_STATE_").to_lowercase();
    let problem = it.problem.as_ref().map(|it| format!(": {}", it.text)).unwrap_or_default();
    vec![it.profile.clone(), format!("{state}{problem}")]
}

fn state(problem: Option<&Problem>, good: &str) -> String {
    problem.map_or_else(|| good.to_owned(), |it| format!("not {good}: {}", it.text))
}
