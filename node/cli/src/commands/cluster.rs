//! `cluster`: status, timing, audit log, and the arguments of backup and recovery.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Table;
use prost_types::FieldMask;
use twinrail_proto::domain::QuorumGrace;
use twinrail_proto::grpc::convert::write_grace;
use twinrail_proto::grpc::v1;

use super::drain::{homes, moved};
use super::{grace, path_quality, power, problem, rotate_ca, server, spares, upgrade, what_if};
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::{Session, act, list_all, send};
use crate::text::{NOTHING, carrier, millis, or_nothing, rough, short, span, time, word, yes};
use crate::{CaFile, Format};

/// Maximum number of failed uplinks in a table row. `director show` lists them all.
const MOST_NAMED: usize = 5;

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub enum Basis {
    /// The number of adapters on each director.
    #[default]
    Adapters,
    /// Each director's mean traffic in the last ten minutes.
    Traffic,
}

#[derive(Subcommand, Debug)]
pub enum ClusterCommand {
    /// Show the cluster's leader, directors and problems.
    ///
    /// The output is the view of the director that responds. The problems are those of `twinrail problem list`.
    Show {
        /// Also show a hash of the replicated state, for comparing directors.
        #[arg(long)]
        state_hash: bool,
    },
    /// Show what would happen to each profile if some machines lost power together.
    ///
    /// The command changes nothing. It uses the planners that would make the real decisions, with the present state of
    /// the cluster. A director and a server on the same machine are lost together.
    WhatIf(what_if::WhatIf),
    /// Change the failure-detection and lease timeouts, and the quorum grace.
    ///
    /// All machines adopt the new values without interrupting traffic. Omitted settings are unchanged.
    Update(Timing),
    /// Redistribute adapters evenly across the active directors.
    Rebalance {
        /// What to even out.
        #[arg(long, value_enum, default_value_t)]
        by: Basis,
    },
    /// Restart the directors into their installed version, without interrupting traffic.
    ///
    /// Install the new package on all directors first. Each director is drained, restarted, checked and resumed, the
    /// leader last. The upgrade stops if anything that worked before does not work again within --timeout (default:
    /// 2m). To roll back, install the previous package and run the command again.
    ///
    /// The directors continue if the command is interrupted; repeat it to follow the upgrade again. If they run 0.3, or
    /// the last upgrade is not finalised, the command performs the steps itself and must keep running.
    Upgrade(upgrade::Upgrade),
    /// Patch and reboot the machines, one at a time.
    ///
    /// Each machine is evacuated and drained, runs its own hook /etc/twinrail/before-reboot if it has one, reboots, and
    /// is checked and resumed. Without a selection, all machines are rebooted. The reboot stops at the first failure, or
    /// if a step takes longer than --timeout (default: 20m). It is refused if a profile has nowhere to go; with --force,
    /// that profile is down until its server is back. The directors continue if the command is interrupted.
    Reboot(power::Reboot),
    /// Stop all applications and unmount their disks, so that the power can be switched off.
    ///
    /// Profiles stop in the reverse of their start order, and stay deployed. Takeovers and problems are suspended until
    /// `twinrail cluster start`, also after a reboot. Without --timeout, the command waits until all data is written.
    Stop,
    /// Start the applications after `twinrail cluster stop`, and wait until all of them work.
    Start,
    /// Complete an upgrade: enable the new release's features, and give up the rollback.
    Finalize,
    /// Replace the cluster's CA, without interrupting traffic.
    ///
    /// Do this after a director was removed or stolen. The directors complete the rotation by themselves, when all
    /// machines and users have followed. With --force, they do not wait for users or for servers that are off, which are
    /// then locked out. While a rotation is in progress, the command follows it instead of starting another one.
    RotateCa(rotate_ca::RotateCa),
    /// Show the audit log, newest entry first.
    Audit {
        /// Maximum number of entries, 1 to 1000.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(i32).range(1..=1000))]
        limit: i32,
        /// Show only resources whose full name has this prefix, such as profiles/web-.
        #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
        resource: String,
    },
    /// Recover from quorum loss using this director's data.
    ///
    /// Use this when a majority of directors have lost their stores. Stop the surviving director and run the command on
    /// its machine. Read docs/how-to/recovery.md first.
    Recover {
        /// Configuration file of the local director.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Skip the confirmation prompt.
        #[arg(long)]
        yes: bool,
        /// State that each other director is powered off, or has been restarted since it last had a quorum. Required if
        /// a quorum grace is set.
        #[arg(long)]
        confirm_off: bool,
    },
    /// Back up the cluster state to a file.
    ///
    /// Run this on the machine of a running director. The backup contains the SANs' CHAP secrets, and is encrypted if
    /// there is a passphrase. A secure cluster requires one, and its certificate authority (CA) goes into a second file.
    Backup {
        /// Backup file to write, or - for standard output.
        file: PathBuf,
        /// Configuration file of the local director.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        #[command(flatten)]
        ca: CaFile,
    },
    /// Restore the cluster from a backup.
    ///
    /// Use this when all directors have lost their stores. Run the command on one director's machine while that
    /// director is stopped. Read docs/how-to/recovery.md first.
    Restore {
        /// Backup file to read, or - for standard input.
        file: PathBuf,
        /// Configuration file of the local director.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        #[command(flatten)]
        ca: CaFile,
        /// Skip the confirmation prompt.
        #[arg(long)]
        yes: bool,
        /// State that each other director is powered off, or has been restarted since it last had a quorum. Required if
        /// a quorum grace is set.
        #[arg(long)]
        confirm_off: bool,
    },
    /// List the rail paths from the responding director to other machines.
    Paths {
        /// List only paths to this machine, such as s1, servers/s1 or directors/d2.
        #[arg(long, default_value = "", hide_default_value = true)]
        peer: String,
    },
}

/// The options of `cluster update`.
#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub struct Timing {
    /// Interval between hellos (heartbeats) on each path, 1ms to 1s.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    hello_interval: Option<Duration>,
    /// Number of missed hellos after which a path is down, 2 to 100.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(2..=100))]
    missed_hellos: Option<u32>,
    /// Time without contact on both rails after which a director is considered lost. Must be at least --hello-interval
    /// times --missed-hellos.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    director_lost_after: Option<Duration>,
    /// Time for which a director keeps serving adapters without contact with a quorum. A profile move may have to wait
    /// this long for an unreachable director. Must be between ten times --director-lost-after and 60s.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    lease: Option<Duration>,
    /// Time for which all directors must have lost a server before its profiles move to a spare, 2s to 1h. It applies
    /// to profiles with --on-server-loss spare.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    server_lost_after: Option<Duration>,
    /// Time for which vNICs and disks continue without a quorum, 7d by default; 0 stops them with the lease. A profile can
    /// override it. While a director is unreachable, a forced move from a silent server waits this long, or for
    /// `director confirm-off` or `server confirm-off`.
    #[arg(long, value_name = "TIME")]
    quorum_grace: Option<QuorumGrace>,
}

impl Timing {
    /// Builds the update message and its field mask.
    fn read(self) -> Result<(v1::Cluster, FieldMask), Failure> {
        let Self { hello_interval, missed_hellos, director_lost_after, lease, server_lost_after, quorum_grace } = self;
        let given = [
            ("timing.hello_interval", hello_interval.is_some()),
            ("timing.missed_hellos", missed_hellos.is_some()),
            ("timing.director_lost_after", director_lost_after.is_some()),
            ("timing.lease", lease.is_some()),
            ("server_lost_after", server_lost_after.is_some()),
            ("quorum_grace", quorum_grace.is_some()),
        ];
        let paths = given.into_iter().filter(|(_, given)| *given).map(|(path, _)| path.to_owned()).collect();
        let time = |it: Option<Duration>| it.map(prost_types::Duration::try_from).transpose();
        let too_long = |_| Failure::Usage("a duration is out of range; see --help for the limits".to_owned());
        let timing = v1::Timing {
            hello_interval: time(hello_interval).map_err(too_long)?,
            missed_hellos: missed_hellos.unwrap_or_default(),
            director_lost_after: time(director_lost_after).map_err(too_long)?,
            lease: time(lease).map_err(too_long)?,
        };
        let server_lost_after = time(server_lost_after).map_err(too_long)?;
        let quorum_grace = quorum_grace.map(write_grace);
        let cluster = v1::Cluster { timing: Some(timing), server_lost_after, quorum_grace, ..Default::default() };
        Ok((cluster, FieldMask { paths }))
    }
}

impl ClusterCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let mut client = session.cluster();
        match self {
            Self::Show { state_hash } => {
                let request = v1::GetClusterRequest { with_state_hash: state_hash };
                let cluster = client.get_cluster(session.ask(request)).await?.into_inner();
                session.print_one(&cluster);
                if session.format() == Format::Table {
                    problem::print_overview(&cluster);
                }
            }
            Self::Update(timing) => {
                let (cluster, update_mask) = timing.read()?;
                let (cluster, update_mask) = (Some(cluster), Some(update_mask));
                act!(session, cluster.update_cluster(UpdateClusterRequest { cluster, update_mask }), "updated");
            }
            Self::Rebalance { by } => {
                let by = match by {
                    Basis::Adapters => v1::RebalanceBasis::Unspecified,
                    Basis::Traffic => v1::RebalanceBasis::Traffic,
                };
                let before = homes(session).await?;
                let response = send!(session, cluster.rebalance(RebalanceRequest { by: by.into() }));
                let moved = moved(&before, &homes(session).await?);
                moved.iter().for_each(|line| note!("{line}"));
                let done = if moved.is_empty() && !session.dry_run() { "already balanced" } else { "rebalanced" };
                session.print_done(&response, response.outcome.as_ref(), done);
            }
            Self::WhatIf(question) => question.run(session).await?,
            Self::Upgrade(upgrade) => upgrade.run(session).await?,
            Self::Reboot(reboot) => reboot.run(session).await?,
            Self::Stop => power::stop(session).await?,
            Self::Start => power::start(session).await?,
            Self::RotateCa(rotation) => rotation.run(session).await?,
            Self::Finalize => act!(session, cluster.finalize_upgrade(FinalizeUpgradeRequest {}), "finalised"),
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
                unreachable!("the binary handles backup and recovery itself")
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
        (true, 0) => path_quality::state(path.quality.as_ref()),
        (true, mtu) => format!("LOW MTU ({mtu})"),
    }
}

fn rail(path: &v1::Path) -> String {
    word(path.rail().as_str_name(), "RAIL_").to_uppercase()
}

/// Returns `up` if all uplinks work, and otherwise lists the failed ones.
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

/// Failure states are in capitals so that they stand out.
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

/// One row per uplink, or `None` if the director has no uplinks.
pub fn uplink_table(director: &v1::DirectorStatus) -> Option<Table> {
    let uplinks = director.uplinks.iter().chain(&director.san_uplinks);
    let rows: Vec<Vec<String>> = uplinks.map(|it| vec![network_of(it), it.port.clone(), uplink_state(it)]).collect();
    (!rows.is_empty()).then(|| table(&["NETWORK", "PORT", "STATE"], rows))
}

fn losses(tolerated: u32, led: bool, own: &str) -> String {
    match tolerated {
        0 if led => "NONE: one more director failure would lose the quorum".to_owned(),
        0 => {
            format!("NONE: {own} cannot reach a quorum and cannot make changes; check the status on another director")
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

/// A vote that does not count is in capitals: an operator who relies on it could stop one director too many.
fn votes(director: &v1::DirectorStatus) -> String {
    match director.vote() {
        v1::Vote::Refused => "REFUSED".to_owned(),
        v1::Vote::CatchingUp => "CATCHING UP".to_owned(),
        v1::Vote::Unreached if director.voter || director.alive => "unreached".to_owned(),
        v1::Vote::Unspecified | v1::Vote::Counts | v1::Vote::Unreached => yes(director.voter),
    }
}

/// One line per datapath, with the directors that use it.
fn carriers(directors: &[v1::DirectorStatus]) -> impl Iterator<Item = String> {
    let mut carriers: std::collections::BTreeMap<String, Vec<String>> = Default::default();
    for director in directors {
        director.carrier.iter().for_each(|it| carriers.entry(carrier(it)).or_default().push(short(&director.director)));
    }
    carriers.into_iter().map(|(carrier, directors)| format!("{}: {carrier}", directors.join(", ")))
}

/// One line per security mode, with its directors.
fn security(directors: &[v1::DirectorStatus]) -> impl Iterator<Item = (&'static str, String)> {
    let kinds = [
        (v1::Security::Secure, "secure"),
        (v1::Security::OpenOnPurpose, "disabled (`insecure = true`)"),
        (v1::Security::AcceptsOpen, "INSECURE (`accept_open = true`)"),
        (v1::Security::Open, "INSECURE (not configured)"),
    ];
    kinds.into_iter().filter_map(|(kind, words)| {
        let names: Vec<String> =
            directors.iter().filter(|it| it.security() == kind).map(|it| short(&it.director)).collect();
        (!names.is_empty()).then(|| ("security", format!("{}: {words}", names.join(", "))))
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
            last => format!(", {last} without a failover target"),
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
        if self.stopped {
            facts.insert(1, ("state", "STOPPED until `twinrail cluster start`".to_owned()));
        }
        // A director that is not a cluster member knows nothing about the quorum.
        let lost = match self.waits_for.as_str() {
            "" => ("may be lost", losses(self.losses_tolerated, !self.leader.is_empty(), &short(&self.answered_by))),
            waits_for => ("WAITS", format!("{} belongs to no cluster: {waits_for}", short(&self.answered_by))),
        };
        facts.insert(5, lost);
        let servers: Vec<String> =
            self.server_counts.iter().map(|it| format!("{} {}", it.servers, server::state(it.state()))).collect();
        facts.extend((!servers.is_empty()).then(|| ("servers", servers.join(", "))));
        facts.extend(span(self.server_lost_after.as_ref()).map(|it| ("server lost", format!("after {it:?}"))));
        facts.extend(self.quorum_grace.map(grace::setting_fact));
        facts.extend(self.grace_status.as_ref().and_then(|status| grace::status_fact(status, &self.answered_by)));
        facts.extend(self.spare_coverage.as_ref().map(spares::coverage_fact));
        facts.extend(carriers(&self.directors).map(|it| ("carrier", it)));
        facts.extend(security(&self.directors));
        facts.extend(self.ca_rotation.as_ref().map(|rotation| ("CA rotation", rotate_ca::describe(rotation))));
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
        vec![("directors", table(&headings, self.directors.iter().map(director_row)))]
    }
}

impl Readable for v1::Path {
    const HEADINGS: &'static [&'static str] =
        &["DIRECTOR", "PEER", "RAIL", "STATE", "FOR", "ROUND TRIP", "LOSS IN / OUT"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let unchanged = span(self.unchanged_for.as_ref()).map_or_else(|| NOTHING.to_owned(), rough);
        let state = path_state(self);
        vec![
            short(&self.director),
            self.peer.clone(),
            rail(self),
            state,
            unchanged,
            millis(self.round_trip.as_ref()),
            path_quality::loss(self.quality.as_ref()),
        ]
    }
}

impl Readable for v1::AuditEntry {
    const HEADINGS: &'static [&'static str] = &["REVISION", "TIME", "ACTOR", "WHAT", "OUTCOME", "FIELDS"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let (revision, time) = (self.revision.to_string(), time(self.time.as_ref()));
        vec![
            revision,
            time,
            self.actor.clone(),
            self.summary.clone(),
            self.outcome.clone(),
            self.changed_fields.join(", "),
        ]
    }
}
