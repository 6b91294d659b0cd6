//! `failover`: the records of past changes of home, and of moves of profiles between servers.

use std::time::SystemTime;

use clap::Subcommand;
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::profile_move::{step_table, summary};
use super::vhba::milliseconds;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::Session;
use crate::text::{full, or_nothing, short, since, time};

#[derive(Subcommand, Debug)]
pub enum FailoverCommand {
    /// List recent failovers.
    List {
        /// Maximum number of failovers, 1 to 1000.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(i32).range(1..=1000))]
        limit: i32,
    },
    /// Show a failover's cause and the timing of each adapter's move or each step of a profile's move.
    Show {
        /// Name of the failover, from `twinrail failover list`.
        name: String,
    },
}

impl FailoverCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (mut client, stale_ok) = (session.failovers(), session.stale_ok());
        match self {
            Self::List { limit } => {
                let request = v1::ListFailoversRequest { page_size: limit, stale_ok, ..Default::default() };
                let page = client.list_failovers(session.ask(request)).await?.into_inner();
                session.print_list(&page.failovers);
            }
            Self::Show { name } => {
                let request = v1::GetFailoverRequest { name: full(ResourceKind::Failover, &name), stale_ok };
                session.print_one(&client.get_failover(session.ask(request)).await?.into_inner());
            }
        }
        Ok(())
    }
}

pub fn profile_move(failover: &v1::Failover) -> Option<&v1::ProfileMove> {
    if let Some(v1::failover::Cause::ProfileMove(it)) = &failover.cause { Some(it) } else { None }
}

pub fn cause(failover: &v1::Failover) -> String {
    use v1::failover::Cause;
    match &failover.cause {
        Some(Cause::DirectorLost(name)) => format!("{} lost", short(name)),
        Some(Cause::PathsLost(it)) => format!("{} lost its paths to {}", short(&it.server), short(&it.director)),
        Some(Cause::UplinkLost(it)) => {
            let network = if it.lan.is_empty() { &it.san } else { &it.lan };
            format!("uplink lost: {} to {}", short(&it.director), short(network))
        }
        Some(Cause::Drain(name)) => format!("drain of {}", short(name)),
        Some(Cause::Rebalance(_)) => "rebalance".to_owned(),
        Some(Cause::Operator(_)) => "operator".to_owned(),
        Some(Cause::Homeless(_)) => "adapters without a home".to_owned(),
        Some(Cause::ProfileMove(it)) => format!("profile {}, {}", short(&it.profile), summary(it)),
        None => or_nothing(""),
    }
}

/// The latest of these times. The slowest adapter determines the length of the outage.
fn last<'a>(times: impl Iterator<Item = Option<&'a prost_types::Timestamp>>) -> Option<&'a prost_types::Timestamp> {
    times.flatten().max_by_key(|it| (it.seconds, it.nanos))
}

impl Readable for v1::Failover {
    const HEADINGS: &'static [&'static str] =
        &["NAME", "CAUSE", "MOVES", "AT", "DETECTED", "DECIDED", "COMMITTED", "CARRYING", "ANNOUNCED"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let start = self.last_seen_time.as_ref();
        if profile_move(self).is_some() {
            // The other columns are about adapters.
            let mut row = vec![short(&self.name), cause(self), or_nothing(""), time(start)];
            row.resize(Self::HEADINGS.len(), or_nothing(""));
            return row;
        }
        let carried = last(self.moves.iter().map(|it| it.carry_time.as_ref()));
        let announced = last(self.moves.iter().map(|it| it.announce_time.as_ref()));
        vec![
            short(&self.name),
            cause(self),
            self.moves.len().to_string(),
            time(start),
            since(start, self.detect_time.as_ref()),
            since(start, self.decide_time.as_ref()),
            since(start, self.commit_time.as_ref()),
            since(start, carried),
            since(start, announced),
        ]
    }

    fn facts(&self, _now: SystemTime) -> Vec<(&'static str, String)> {
        let start = self.last_seen_time.as_ref();
        if let Some(record) = profile_move(self) {
            let mut facts = vec![("name", short(&self.name)), ("cause", cause(self))];
            facts.extend(record.server_lost.then(|| ("last seen", time(start))));
            facts.push(("began", time(record.begin_time.as_ref())));
            facts.extend(record.failure.as_ref().map(|failure| ("failure", failure.text.clone())));
            facts.extend(record.problem.as_ref().map(|it| ("problem", it.text.clone())));
            return facts;
        }
        vec![
            ("name", short(&self.name)),
            ("cause", cause(self)),
            ("decided by", short(&self.decided_by)),
            ("last seen", time(start)),
            ("detected", since(start, self.detect_time.as_ref())),
            ("decided", since(start, self.decide_time.as_ref())),
            ("committed", since(start, self.commit_time.as_ref())),
            ("trace", or_nothing(&self.trace_id)),
        ]
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        if let Some(record) = profile_move(self) {
            return Vec::from_iter(step_table(record).map(|it| ("steps", it)));
        }
        let start = self.last_seen_time.as_ref();
        let rows = self.moves.iter().map(|it| {
            vec![
                short(&it.resource),
                short(&it.from),
                short(&it.to),
                it.epoch.to_string(),
                since(start, it.carry_time.as_ref()),
                since(start, it.announce_time.as_ref()),
            ]
        });
        let mut parts = vec![("moves", table(&["ADAPTER", "FROM", "TO", "EPOCH", "CARRYING", "ANNOUNCED"], rows))];
        let fenced = self.moves.iter().filter(|it| !it.phases.is_empty());
        let fences: Vec<_> = fenced.map(|it| vec![short(&it.resource), milliseconds(&it.phases)]).collect();
        if !fences.is_empty() {
            parts.push(("fences of vHBAs, ms", table(&["ADAPTER", "PHASES"], fences)));
        }
        parts
    }
}
