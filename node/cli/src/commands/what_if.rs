//! `cluster what-if`.

use clap::Args;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1::{self, ForecastResult};

use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, render, say, table};
use crate::session::Session;
use crate::spec::label;
use crate::text::{full, short};

#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub struct WhatIf {
    /// Servers that are lost (repeatable, or separated by commas).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    server: Vec<String>,
    /// Directors that are lost (repeatable, or separated by commas).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    director: Vec<String>,
    /// The servers and directors that have this label are lost. If it is repeated, they must have all labels.
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    label: Vec<(String, String)>,
}

impl WhatIf {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let request =
            v1::WhatIfRequest { stale_ok: session.stale_ok(), ..select(self.server, self.director, self.label)? };
        let response = session.cluster().what_if(session.ask(request)).await?.into_inner();
        match session.format() {
            Format::Json => print_json(&to_json(&response)),
            Format::Table => say(describe(&response)),
        }
        Ok(())
    }
}

/// The machines that `--server`, `--director` and `--label` select.
pub(super) fn select(
    servers: Vec<String>,
    directors: Vec<String>,
    labels: Vec<(String, String)>,
) -> Result<v1::WhatIfRequest, Failure> {
    let mut request = v1::WhatIfRequest {
        servers: servers.into_iter().map(|name| full(ResourceKind::Server, name.trim())).collect(),
        directors: directors.into_iter().map(|name| full(ResourceKind::Director, name.trim())).collect(),
        ..Default::default()
    };
    for (key, value) in labels {
        if request.labels.insert(key.clone(), value.clone()).is_some_and(|earlier| earlier != value) {
            return Err(Failure::Usage(format!("--label {key} has two values, and no machine can have both")));
        }
    }
    Ok(request)
}

fn describe(response: &v1::WhatIfResponse) -> String {
    let servers = response.servers.iter().map(|name| format!("server {}", short(name)));
    let directors = response.directors.iter().map(|name| format!("director {}", short(name)));
    let lost = servers.chain(directors).collect::<Vec<_>>().join(", ");
    let quorum = if response.quorum_remains { "remains" } else { "IS LOST" };
    let profiles = match response.profiles.is_empty() {
        true => "No profile is deployed.".to_owned(),
        false => render(&table(&["PROFILE", "SERVER", "RESULT", "DETAIL"], response.profiles.iter().map(row))),
    };
    let v1::WhatIfResponse { voters, remaining_voters, .. } = response;
    format!("Without {lost}, the quorum {quorum} ({remaining_voters} of {voters} voters).\n\n{profiles}")
}

fn row(forecast: &v1::ProfileForecast) -> Vec<String> {
    let target = short(&forecast.target);
    let result = match forecast.result() {
        ForecastResult::Unspecified => "unknown".to_owned(),
        ForecastResult::Continues => "continues".to_owned(),
        ForecastResult::Moves => format!("moves to {target}"),
        ForecastResult::Waits => format!("WAITS, then moves to {target}"),
        ForecastResult::Stops => "STOPS".to_owned(),
    };
    let detail = match (&forecast.problem, forecast.result(), forecast.failovers) {
        (Some(problem), ..) => problem.text.clone(),
        (None, ForecastResult::Continues, 1) => "1 adapter fails over".to_owned(),
        (None, ForecastResult::Continues, count @ 2..) => format!("{count} adapters fail over"),
        (None, ..) => String::new(),
    };
    vec![short(&forecast.profile), short(&forecast.server), result, detail]
}
