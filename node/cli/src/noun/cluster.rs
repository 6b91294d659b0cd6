//! `cluster`: the cluster as a whole.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use comfy_table::Table;
use prost_types::FieldMask;
use twinrail_proto::grpc::v1;

use super::drain::{homes, moved};
use super::server;
use crate::CaFile;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::{Session, act, list_all, send};
use crate::text::{NOTHING, carrier, millis, or_nothing, rough, short, span, time, word, yes};

/// Ports that do not work are named in a row up to this number; `director show` has them all.
const MOST_NAMED: usize = 5;
/// A director's disk that is fuller, in per cent, is told.
const NEARLY_FULL: u32 = 90;

#[derive(Subcommand, Debug)]
pub enum ClusterCommand {
    /// Shows who leads, who lives and who carries what, as the asked director sees it.
    Show {
        /// Also show a digest of the state, to compare directors.
        #[arg(long)]
        state_hash: bool,
    },
    /// Changes how fast the cluster notices and forgives. Everybody follows at once; traffic goes on.
    Update(Timing),
    /// Spreads the adapters evenly over the directors again.
    Rebalance,
    /// Lists what was changed, by whom and when, newest first.
    Audit {
        /// At most this many, up to 1000.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(i32).range(1..=1000))]
        limit: i32,
        /// Only resources whose names start so: profiles/web-
        #[arg(long, value_name = "PREFIX", default_value = "")]
        resource: String,
    },
    /// Makes a cluster of the one store that is left, where most directors have lost theirs. On that director, while it is stopped.
    Recover {
        /// The director's configuration.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Do not ask.
        #[arg(long)]
        yes: bool,
    },
    /// Writes the whole state, with the secrets of the SANs, into a file. On a director that runs.
    Backup {
        file: PathBuf,
        /// The director's configuration.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        #[command(flatten)]
        ca: CaFile,
    },
    /// Makes a cluster of a backup, where all directors have lost their stores. On one of them, while it is stopped.
    Restore {
        file: PathBuf,
        /// The director's configuration.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        #[command(flatten)]
        ca: CaFile,
        /// Do not ask.
        #[arg(long)]
        yes: bool,
    },
    /// Lists the paths between the asked director and other machines.
    Paths {
        /// Only those to this machine: s1, servers/s1, directors/d2
        #[arg(long, default_value = "")]
        peer: String,
    },
}

/// What is not given stays.
#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub struct Timing {
    /// A hello goes out on every path this often: 10ms
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    hello_interval: Option<Duration>,
    /// A path is down after so many hellos that did not come.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(2..=100))]
    missed_hellos: Option<u32>,
    /// A director is lost when both its paths have been down for so long: 80ms
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    director_lost_after: Option<Duration>,
    /// A director that is cut off from the others stops after this; so long a profile waits that leaves it: 1500ms
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    lease: Option<Duration>,
}

impl Timing {
    /// The cluster with what was given, and the mask of it.
    fn read(self) -> Result<(v1::Cluster, FieldMask), Failure> {
        let Self { hello_interval, missed_hellos, director_lost_after, lease } = self;
        let given = [
            ("timing.hello_interval", hello_interval.is_some()),
            ("timing.missed_hellos", missed_hellos.is_some()),
            ("timing.director_lost_after", director_lost_after.is_some()),
            ("timing.lease", lease.is_some()),
        ];
        let paths = given.into_iter().filter(|(_, given)| *given).map(|(path, _)| path.to_owned()).collect();
        let time = |it: Option<Duration>| it.map(prost_types::Duration::try_from).transpose();
        let too_long = |_| Failure::Usage("a time is too long".to_owned());
        let timing = v1::Timing {
            hello_interval: time(hello_interval).map_err(too_long)?,
            missed_hellos: missed_hellos.unwrap_or_default(),
            director_lost_after: time(director_lost_after).map_err(too_long)?,
            lease: time(lease).map_err(too_long)?,
        };
        Ok((v1::Cluster { timing: Some(timing), ..Default::default() }, FieldMask { paths }))
    }
}

impl ClusterCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let mut client = session.cluster();
        match self {
            Self::Show { state_hash } => {
                let request = v1::GetClusterRequest { with_state_hash: state_hash };
                session.print_one(&client.get_cluster(session.ask(request)).await?.into_inner());
            }
            Self::Update(timing) => {
                let (cluster, update_mask) = timing.read()?;
                let (cluster, update_mask) = (Some(cluster), Some(update_mask));
                act!(session, cluster.update_cluster(UpdateClusterRequest { cluster, update_mask }), "updated");
            }
            Self::Rebalance => {
                let before = homes(session).await?;
                let response = send!(session, cluster.rebalance(RebalanceRequest {}));
                let moved = moved(&before, &homes(session).await?);
                moved.iter().for_each(|line| eprintln!("{line}"));
                let done =
                    if moved.is_empty() && !session.dry_run() { "homes were even already" } else { "rebalanced" };
                session.print_done(&response, response.outcome.as_ref(), done);
            }
            Self::Audit { limit, resource } => {
                let request = v1::ListAuditEntriesRequest {
                    page_size: limit,
                    page_token: String::new(),
                    stale_ok: session.stale_ok(),
                    resource_prefix: resource,
                };
                session.print_list(&client.list_audit_entries(session.ask(request)).await?.into_inner().entries);
            }
            Self::Backup { .. } | Self::Restore { .. } | Self::Recover { .. } => {
                unreachable!("a director's own machine does it")
            }
            Self::Paths { peer } => {
                // A name alone may be a server's or a director's.
                let (whole, name) = if peer.contains('/') { (peer, String::new()) } else { (String::new(), peer) };
                let mut paths = list_all!(session, cluster.list_paths(ListPathsRequest { peer: whole }), paths);
                paths.retain(|it| name.is_empty() || short(&it.peer) == name);
                session.print_list(&paths);
            }
        }
        Ok(())
    }
}

fn path_state(path: &v1::Path) -> String {
    match (path.up, path.reduced_mtu) {
        (false, _) => "DOWN".to_owned(),
        (true, 0) => "up".to_owned(),
        (true, mtu) => format!("LOW MTU ({mtu})"),
    }
}

fn rail(path: &v1::Path) -> String {
    word(path.rail().as_str_name(), "RAIL_").to_uppercase()
}

/// Those that work in one word, since there may be many; the others by name.
fn uplinks(director: &v1::DirectorStatus) -> String {
    let uplinks = || director.uplinks.iter().chain(&director.san_uplinks);
    let troubled = uplinks().filter(|it| it.state() != v1::UplinkState::Up);
    let troubled: Vec<String> = troubled.map(|it| format!("{} {}", network_of(it), uplink_state(it))).collect();
    match (uplinks().next().is_none(), troubled.is_empty()) {
        (true, _) => NOTHING.to_owned(),
        (_, true) => "up".to_owned(),
        (_, false) if troubled.len() > MOST_NAMED => {
            format!("{}, and {} more", troubled[..MOST_NAMED].join(", "), troubled.len() - MOST_NAMED)
        }
        (_, false) => troubled.join(", "),
    }
}

/// One that does not work is in capitals: it is what one looks for.
pub fn uplink_state(uplink: &v1::Uplink) -> String {
    match uplink.state() {
        v1::UplinkState::Unspecified => "unknown".to_owned(),
        v1::UplinkState::Up => "up".to_owned(),
        state => word(state.as_str_name(), "UPLINK_STATE_").replace('_', " ").to_uppercase(),
    }
}

fn network_of(uplink: &v1::Uplink) -> String {
    short(if uplink.lan.is_empty() { &uplink.san } else { &uplink.lan })
}

/// A director's ports, one a line; None: it has no ports.
pub fn uplink_table(director: &v1::DirectorStatus) -> Option<Table> {
    let uplinks = director.uplinks.iter().chain(&director.san_uplinks);
    let rows: Vec<Vec<String>> = uplinks.map(|it| vec![network_of(it), it.port.clone(), uplink_state(it)]).collect();
    (!rows.is_empty()).then(|| table(&["NETWORK", "PORT", "STATE"], rows))
}

fn losses(tolerated: u32, led: bool, own: &str) -> String {
    match tolerated {
        0 if led => "NONE: a majority is just there".to_owned(),
        0 => {
            format!("NONE: {own} reaches no majority, and can change nothing; ask another director how the cluster is")
        }
        1 => "1 director".to_owned(),
        more => format!("{more} directors"),
    }
}

fn timing(it: &v1::Timing) -> String {
    let time = |it: Option<&prost_types::Duration>| span(it).map_or_else(|| NOTHING.to_owned(), |it| format!("{it:?}"));
    let (hello, lost, lease) = (&it.hello_interval, &it.director_lost_after, &it.lease);
    let (hello, lost, lease) = (time(hello.as_ref()), time(lost.as_ref()), time(lease.as_ref()));
    format!("hello every {hello}, {} missed; director lost after {lost}; lease {lease}", it.missed_hellos)
}

/// One that does not count is in capitals: whoever believes in it stops the cluster with the next director.
fn votes(director: &v1::DirectorStatus) -> String {
    match director.vote() {
        v1::Vote::Refused => "REFUSED".to_owned(),
        v1::Vote::CatchingUp => "CATCHING UP".to_owned(),
        v1::Vote::Unreached if director.voter || director.alive => "unreached".to_owned(),
        v1::Vote::Unspecified | v1::Vote::Counts | v1::Vote::Unreached => yes(director.voter),
    }
}

/// One line for each carrier, with the directors that have it.
fn carriers(directors: &[v1::DirectorStatus]) -> impl Iterator<Item = String> {
    let mut carriers: std::collections::BTreeMap<String, Vec<String>> = Default::default();
    for director in directors {
        director.carrier.iter().for_each(|it| carriers.entry(carrier(it)).or_default().push(short(&director.director)));
    }
    carriers.into_iter().map(|(carrier, directors)| format!("{}: {carrier}", directors.join(", ")))
}

/// One line for each kind, with the directors that are so. Capitals where nobody has said that it is wanted.
fn security(directors: &[v1::DirectorStatus]) -> impl Iterator<Item = (&'static str, String)> {
    let kinds = [
        (v1::Security::Secure, "security", "secure"),
        (v1::Security::OpenOnPurpose, "security", "open on purpose"),
        (
            v1::Security::AcceptsOpen,
            "INSECURE",
            "`accept_open` still lets everybody in; take it out when all machines have joined",
        ),
        (v1::Security::Open, "INSECURE", "open to everybody who reaches a port; see node/docs/security.md"),
    ];
    kinds.into_iter().filter_map(|(kind, label, words)| {
        let names: Vec<String> =
            directors.iter().filter(|it| it.security() == kind).map(|it| short(&it.director)).collect();
        (!names.is_empty()).then(|| (label, format!("{}: {words}", names.join(", "))))
    })
}

fn director_row(it: &v1::DirectorStatus) -> Vec<String> {
    let paths: Vec<String> = it.paths.iter().map(|path| format!("{} {}", rail(path), path_state(path))).collect();
    vec![
        short(&it.director),
        word(it.role().as_str_name(), "DIRECTOR_ROLE_"),
        word(it.admin_state().as_str_name(), "ADMIN_STATE_"),
        yes(it.alive),
        votes(it),
        yes(it.leader),
        millis(it.lease_remaining.as_ref()),
        it.adapters.to_string(),
        if paths.is_empty() { NOTHING.to_owned() } else { paths.join(", ") },
        uplinks(it),
    ]
}

impl Readable for v1::Cluster {
    const HEADINGS: &'static [&'static str] = &["NAME", "LEADER", "TERM", "REVISION"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        vec![or_nothing(&self.name), short(&self.leader), self.term.to_string(), self.revision.to_string()]
    }

    fn facts(&self, _now: SystemTime) -> Vec<(&'static str, String)> {
        let last = match self.adapters_without_successor {
            0 => String::new(),
            last => format!(", {last} that only their home can carry"),
        };
        let adapters = format!("{} bound, {} without a home{last}", self.bound_adapters, self.adapters_without_home);
        let mut facts = vec![
            ("cluster", or_nothing(&self.name)),
            ("leader", short(&self.leader)),
            ("term", self.term.to_string()),
            ("revision", self.revision.to_string()),
            ("adapters", adapters),
            ("timing", self.timing.as_ref().map_or_else(|| NOTHING.to_owned(), timing)),
            ("seen from", short(&self.answered_by)),
        ];
        // A director that belongs to none knows nothing of the others.
        let lost = match self.waits_for.as_str() {
            "" => ("may be lost", losses(self.losses_tolerated, !self.leader.is_empty(), &short(&self.answered_by))),
            waits_for => ("WAITS", format!("{} belongs to no cluster: {waits_for}", short(&self.answered_by))),
        };
        facts.insert(5, lost);
        let servers: Vec<String> =
            self.server_counts.iter().map(|it| format!("{} {}", it.servers, server::state(it.state()))).collect();
        facts.extend((!servers.is_empty()).then(|| ("servers", servers.join(", "))));
        facts.extend(carriers(&self.directors).map(|it| ("carrier", it)));
        facts.extend(security(&self.directors));
        for director in &self.directors {
            let line = |it: &v1::Problem| ("NETWORK", format!("{}: {}", short(&director.director), it.text));
            facts.extend(director.network_problems.iter().map(line));
        }
        let refused = self.directors.iter().filter(|it| !it.vote_problem.is_empty());
        facts.extend(refused.map(|it| ("REFUSED", format!("{}: {}", short(&it.director), it.vote_problem))));
        let full = self.directors.iter().filter(|it| it.disk_used_percent >= NEARLY_FULL);
        facts.extend(full.map(|it| {
            let (director, used) = (short(&it.director), it.disk_used_percent);
            ("DISK", format!("{director}: {used} % full; a director stops when it cannot write"))
        }));
        let still = self.directors.iter().filter(|it| it.stands_still && it.vote_problem.is_empty());
        facts.extend(still.map(|it| {
            let why =
                "is heard, but has no lease: do TCP connections pass between it and the leader, in both directions?";
            ("LEASE", format!("{} {why}", short(&it.director)))
        }));
        let own = self.directors.iter().find(|it| it.director == self.answered_by);
        if own.is_some_and(|it| it.lease_remaining.is_none()) {
            let director = short(&self.answered_by);
            facts.push((
                "LEASE",
                format!("{director} has no lease and carries nothing; if that lasts, no majority answers it"),
            ));
        }
        if !self.state_hash.is_empty() {
            facts.push(("state hash", format!("{} at revision {}", self.state_hash, self.state_revision)));
        }
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let headings = [
            "DIRECTOR",
            "ROLE",
            "STATE",
            "ALIVE",
            "VOTER",
            "LEADER",
            "LEASE",
            "ADAPTERS",
            "PATHS FROM HERE",
            "UPLINKS",
        ];
        let mut parts = vec![("directors", table(&headings, self.directors.iter().map(director_row)))];
        if !self.unhealthy_servers.is_empty() {
            let row = |it: &v1::ServerStatus| {
                vec![short(&it.server), server::state(it.state()), server::paths(&it.paths), it.profiles.to_string()]
            };
            let rows = self.unhealthy_servers.iter().map(row);
            parts.push(("unhealthy servers", table(&["SERVER", "STATE", "PATHS", "PROFILES"], rows)));
        }
        parts
    }
}

impl Readable for v1::Path {
    const HEADINGS: &'static [&'static str] = &["DIRECTOR", "PEER", "RAIL", "STATE", "FOR", "ROUND TRIP"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let unchanged = span(self.unchanged_for.as_ref()).map_or_else(|| NOTHING.to_owned(), rough);
        let state = path_state(self);
        vec![short(&self.director), self.peer.clone(), rail(self), state, unchanged, millis(self.round_trip.as_ref())]
    }
}

impl Readable for v1::AuditEntry {
    const HEADINGS: &'static [&'static str] = &["REVISION", "TIME", "ACTOR", "WHAT", "OUTCOME"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let (revision, time) = (self.revision.to_string(), time(self.time.as_ref()));
        vec![revision, time, self.actor.clone(), self.summary.clone(), self.outcome.clone()]
    }
}
