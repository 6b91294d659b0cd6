//! `top`: the busiest adapters, servers and ports.

use std::io::IsTerminal;
use std::time::Duration;

use clap::{Args, value_parser};
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::traffic::{bottleneck, flows, mbps, rate};
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, render, say, say_unescaped, table};
use crate::session::Session;
use crate::terminal::escape_controls;
use crate::text::{NOTHING, or_nothing, short, word};

/// As often as the directors measure.
const REFRESH: Duration = Duration::from_secs(1);
/// Moves the cursor to the top left and erases the screen.
const CLEAR: &str = "\x1b[H\x1b[J";
/// A trunk port may serve hundreds of LANs.
const MOST_NETWORKS: usize = 3;

#[derive(Args, Debug)]
pub struct Top {
    /// Maximum number of rows in each table, up to 1000.
    #[arg(long, short = 'n', value_name = "ROWS", default_value_t = 10, value_parser = value_parser!(u32).range(1..=1000))]
    limit: u32,
    /// Print once, even on a terminal.
    #[arg(long)]
    once: bool,
}

impl Top {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let traffic = self.read(session).await?;
        match session.format() {
            Format::Json => print_json(&to_json(&traffic)),
            Format::Table if self.once || !std::io::stdout().is_terminal() => say(tables(&traffic)),
            Format::Table => self.refresh(&session.with_all_directors().await, tables(&traffic)).await,
        }
        Ok(())
    }

    /// Runs until it is interrupted. While no director answers, the error replaces the tables.
    async fn refresh(&self, session: &Session, mut screen: String) {
        loop {
            say_unescaped(format_args!("{CLEAR}{}\n\nPress Ctrl-C to quit.", escape_controls(&screen)));
            tokio::time::sleep(REFRESH).await;
            screen = match self.read(session).await {
                Ok(traffic) => tables(&traffic),
                Err(failure) => failure.explain(session).await,
            };
        }
    }

    async fn read(&self, session: &Session) -> Result<v1::Traffic, Failure> {
        Ok(session.traffic().get_traffic(session.ask(v1::GetTrafficRequest { limit: self.limit })).await?.into_inner())
    }
}

fn tables(v1::Traffic { adapters, servers, ports, missing_directors }: &v1::Traffic) -> String {
    let tables = [
        table(
            &["ADAPTER", "SERVER", "HOME", "SEND", "RECEIVE", "MIN", "MAX", "HELD BACK BY"],
            adapters.iter().map(adapter_row),
        ),
        table(&["SERVER", "SEND", "RECEIVE"], servers.iter().map(server_row)),
        table(&["DIRECTOR", "PORT", "NETWORK", "SEND", "RECEIVE", "SPEED", "USED"], ports.iter().map(port_row)),
    ];
    let missing = missing_directors.iter();
    let missing = missing.map(|it| format!("MISSING: the traffic of director {}: {}", short(&it.director), it.problem));
    tables.iter().map(render).chain(missing).collect::<Vec<_>>().join("\n\n")
}

fn adapter_row(it: &v1::AdapterTraffic) -> Vec<String> {
    let [sent, received] = flows(it);
    let causes = [("send", sent), ("receive", received)];
    let causes: Vec<_> =
        causes.iter().filter_map(|(way, flow)| Some(format!("{} ({way})", bottleneck(*flow)?))).collect();
    let keeps_limit = |it: &v1::Problem| {
        matches!(it.reason(), v1::Reason::QosRdmaRail | v1::Reason::QosSpeedUnknown | v1::Reason::GuaranteeSuspended)
    };
    let suspended = it.not_enforced.iter().any(|it| it.reason() == v1::Reason::GuaranteeSuspended);
    let bound = |value, enforced| mbps(value) + if enforced || value == 0 { "" } else { " (not enforced)" };
    vec![
        short(&it.adapter),
        short(&it.server),
        short(&it.director),
        rate(sent.bits_per_second),
        rate(received.bits_per_second),
        if suspended { "suspended".into() } else { bound(it.min_mbps, it.not_enforced.is_empty()) },
        bound(it.max_mbps, it.not_enforced.iter().all(keeps_limit)),
        or_nothing(&causes.join(", ")),
    ]
}

fn server_row(it: &v1::ServerTraffic) -> Vec<String> {
    vec![short(&it.server), rate(it.sent_bits_per_second), rate(it.received_bits_per_second)]
}

fn port_row(it: &v1::PortTraffic) -> Vec<String> {
    let rails = it.rails().map(|rail| format!("rail {}", word(rail.as_str_name(), "RAIL_").to_uppercase()));
    let mut networks: Vec<_> = rails.chain(it.lans.iter().map(|lan| short(lan))).collect();
    if networks.len() > MOST_NETWORKS {
        let more = networks.split_off(MOST_NETWORKS).len();
        networks.push(format!("and {more} more"));
    }
    vec![
        short(&it.director),
        it.device.clone(),
        networks.join(", "),
        rate(it.sent_bits_per_second),
        rate(it.received_bits_per_second),
        mbps(it.speed_mbps),
        it.utilization_percent.map_or_else(|| NOTHING.to_owned(), |percent| format!("{percent} %")),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::describe;

    #[test]
    fn top_and_show_name_rates_bottlenecks_and_problems() {
        let (server, director) = (|| "servers/s1".to_owned(), || "directors/d1".to_owned());
        let (sent_bits_per_second, received_bits_per_second) = (4_870_000_000, 12_300);
        let adapter = v1::AdapterTraffic {
            adapter: "profiles/db-1/vhbas/hba0".into(),
            server: server(),
            director: director(),
            from_server: Some(v1::Flow {
                bits_per_second: sent_bits_per_second,
                bottleneck: v1::Bottleneck::Maximum.into(),
            }),
            min_mbps: 2000,
            max_mbps: 5000,
            not_enforced: vec![v1::Problem { reason: v1::Reason::QosRdmaRail.into(), text: "rail A uses RDMA".into() }],
            director_queue_drops: 3,
            ..Default::default()
        };
        let port = |device: &str| v1::PortTraffic { director: director(), device: device.into(), ..Default::default() };
        let rail = v1::PortTraffic { rails: vec![v1::Rail::A.into()], sent_bits_per_second, ..port("ib0") };
        let traffic = v1::Traffic {
            adapters: vec![adapter.clone()],
            servers: vec![v1::ServerTraffic { server: server(), sent_bits_per_second, received_bits_per_second }],
            ports: vec![
                v1::PortTraffic { speed_mbps: 10_000, utilization_percent: Some(49), ..rail },
                v1::PortTraffic { lans: ('a'..='e').map(|it| format!("lans/{it}")).collect(), ..port("eno1") },
            ],
            missing_directors: vec![v1::MissingDirector { director: "directors/d2".into(), problem: "no path".into() }],
        };
        let device = Some(v1::Device { traffic: Some(adapter.into()), ..Default::default() });
        let shown = describe(&v1::Vhba { device, ..Default::default() }, std::time::UNIX_EPOCH);
        insta::assert_snapshot!(format!("{}\n\n{shown}", tables(&traffic)));
    }
}
