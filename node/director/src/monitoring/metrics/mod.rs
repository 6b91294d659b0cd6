//! A director's Prometheus metrics: its own, those of its datapath, and those of its vHBAs.

mod cluster;
pub mod port;
mod quality;
mod usage;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use twinrail_common::clock;
use twinrail_common::config::Mode;
use twinrail_common::status::qos::is_fault;
use twinrail_common::telemetry::metrics::{Families, Labels};
use twinrail_datapath::{Cause, Counters, PathState};
use twinrail_proto::domain::{ResourceKind, UplinkState};
use twinrail_proto::grpc::v1::AdapterTraffic;
use twinrail_security::now;

use crate::cluster::core::{Core, SharedCore};
use crate::cluster::status::{AdapterCounts, peer_name};
use crate::machine::vhba::Facts;
use crate::raft::peers::Vote;
use crate::serving::servers::spares::coverage;
use crate::serving::traffic::home::served_traffic;

pub const PATH: &str = "/metrics";

/// Each adapter has a series for these from its start: Prometheus sees no increase in the first sample of a series.
/// With all causes, there would be fifty series for each adapter.
const ISOLATION_CAUSES: [Cause; 2] = [Cause::WrongMac, Cause::WrongVlan];

pub struct DirectorMetrics {
    core: SharedCore,
    failovers: Mutex<cluster::FailoverCounts>,
}

impl DirectorMetrics {
    pub fn new(core: SharedCore) -> Self {
        Self { core, failovers: Mutex::new(cluster::FailoverCounts::since(clock::unix_millis())) }
    }
}

impl fmt::Debug for DirectorMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DirectorMetrics")
    }
}

impl Collector for DirectorMetrics {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let mut families = Families(encoder);
        director(&self.core, &mut families)?;
        cluster::problems(&self.core, &mut families)?;
        cluster::resources(&self.core, &mut families)?;
        self.failovers.lock().encode(&self.core.state.read(), &mut families)?;
        usage::applications(&self.core, &mut families)?;
        spares(&self.core, &mut families)?;
        security(&self.core, &mut families)?;
        datapath(&self.core, &mut families)?;
        quality::rails(&self.core, &mut families)?;
        quality::uplinks(&self.core, &mut families)?;
        adapter_rates(&self.core, &mut families)?;
        port_rates(&self.core, &mut families)?;
        vhbas(&self.core, &mut families)
    }
}

fn director(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let lease = core.control.lease_left().map_or(0.0, |left| left.as_secs_f64());
    let log = core.consensus.newest_entry();
    let store = core.store.view();
    let (leads, status) = (core.consensus.leads() && core.consensus.reaches_majority(), core.status());
    families.gauge(
        "leader",
        "1 if this director is the leader and reaches a quorum, otherwise 0",
        if leads { 1.0 } else { 0.0 },
    )?;
    families.gauge("term", "Current Raft term", core.consensus.term() as f64)?;
    families.gauge("log_index", "Index of the last Raft log entry", log as f64)?;
    families.gauge(
        "applied_revision",
        "Last revision applied by this director",
        core.state.applied().borrow().0 as f64,
    )?;
    families.gauge("lease_seconds", "Seconds until this director's lease expires; 0 without a lease", lease)?;
    let lapses = [(Vec::new(), core.control.read(|control| control.lease_lapses()))];
    families.counters("lease_lapses", "Times that this director's lease had expired when it was renewed", lapses)?;
    let carried = if lease > 0.0 { core.control.read(|it| it.carried()) } else { 0 };
    families.gauge("adapters_carried", "Adapters served by this director", carried as f64)?;
    let adapters = if leads { core.count_adapters(true) } else { AdapterCounts::default() };
    let (homeless, last) = (f64::from(adapters.without_home), f64::from(adapters.without_successor));
    families.gauge("adapters_without_home", "Adapters that no director serves (leader only)", homeless)?;
    let what = "Adapters that cannot fail over although several directors have a port for them (leader only)";
    families.gauge("adapters_without_successor", what, last)?;
    let tolerated = status.losses_tolerated() as f64;
    families.gauge(
        "losses_tolerated",
        "Number of further voting directors that can fail without loss of quorum",
        tolerated,
    )?;
    let votes = status.directors.iter().filter(|_| leads).map(|it| {
        let counts = it.voter && matches!(it.vote, Vote::Counts);
        (vec![("director", it.name.to_string())], if counts { 1.0 } else { 0.0 })
    });
    families.gauges("vote_counts", "1 if the director's vote counts towards the quorum (leader only)", votes)?;
    let votes = status.directors.iter().filter(|_| leads).map(|it| {
        let vote = match it.vote {
            Vote::Counts => "counts",
            Vote::CatchingUp => "catching_up",
            Vote::Refused(_) => "refused",
            Vote::Unreached => "unreached",
        };
        (vec![("director", it.name.to_string()), ("vote", vote.to_owned())], 1.0)
    });
    families.gauges("vote", "Voting state of each director, in the vote label (leader only)", votes)?;
    let ports = |label: &'static str, kind: ResourceKind| {
        let own = status.directors.iter().filter(|it| it.name == core.own).flat_map(|it| &it.uplinks);
        own.filter(move |it| it.network.kind == kind).map(move |it| {
            let labels = vec![(label, it.network.name.to_string()), ("port", it.port.clone())];
            (labels, if it.state == Some(UplinkState::Up) { 1.0 } else { 0.0 })
        })
    };
    families.gauges("uplink_up", "1 if this director's port on the LAN is up", ports("lan", ResourceKind::Lan))?;
    families.gauges("san_up", "1 if this director can reach the SAN", ports("san", ResourceKind::San))?;
    let disk = f64::from(core.reports.directors.of(core.own_id).disk_used) / 100.0;
    families.gauge("disk_used_ratio", "Used fraction of the file system that holds the store", disk)?;
    let store = [
        ("batches", store.batches),
        ("entries", store.entries),
        ("bytes", store.bytes),
        ("disk_reads", store.disk_reads),
        ("snapshots_built", store.snapshots_built),
        ("snapshots_installed", store.snapshots_installed),
    ];
    let store = store.map(|(what, count)| (vec![("what", what.to_owned())], count));
    families.counters("store", "Store read, write and snapshot activity, by kind", store)
}

fn spares(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let (mut stranded, mut uncovered, mut covered) = (0, 0, 0);
    if core.consensus.leads() && core.consensus.reaches_majority() {
        let state = core.state.read();
        let (agents, lost) =
            (core.reports.running_agents(&state), core.control.read(|it| it.lost_servers(clock::now())));
        stranded = lost.map_or(0, |it| it.stranded(&state, &agents));
        (uncovered, covered) = coverage(core, &state).map_or((0, 0), |it| (it.uncovered.len(), it.losses_covered));
    }
    let what = "Profiles that ask for a spare, but cannot leave their lost server (leader only)";
    families.gauge("profiles_stranded", what, stranded as f64)?;
    let what = "Profiles that ask for a spare, but that no spare could take now (leader only)";
    families.gauge("profiles_uncovered", what, uncovered as f64)?;
    let what = "Number of servers that can be lost with a spare for each of their protected profiles (leader only)";
    families.gauge("server_losses_covered", what, covered as f64)
}

fn security(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let security = &core.security;
    let open = [(Mode::Open, "on_purpose"), (Mode::AcceptsOpen, "accept_open")];
    let open = open.map(|(mode, why)| (vec![("why", why.to_owned())], f64::from(u8::from(mode == security.mode))));
    families.gauges("insecure", "1 if this director accepts unauthenticated requests, by reason", open)?;
    let own = security.keys.iter().flat_map(|keys| {
        let own = keys.own.certificate().map(|it| (format!("directors/{}", core.own), it.not_after));
        own.into_iter().chain([("ca".to_owned(), keys.authorities().presenting().not_after)])
    });
    let servers =
        core.reports.agents.certificates().into_iter().map(|(server, ends)| (format!("servers/{server}"), ends));
    let left = own.chain(servers).map(|(holder, ends)| (vec![("holder", holder)], ends as f64 - now() as f64));
    families.gauges(
        "certificate_seconds_left",
        "Seconds until the certificate of the CA, this director or an attached server expires",
        left,
    )?;
    let by_cause = |(cause, count): (&str, u64)| (vec![("cause", cause.to_owned())], count);
    families.counters(
        "callers_refused",
        "Connections and calls refused, by cause",
        security.refusals().map(by_cause),
    )?;
    let streams = core.vhbas.refusals.counts().map(by_cause);
    families.counters("command_streams_refused", "vHBA connections refused or terminated, by cause", streams)
}

/// Drops by cause, traffic by adapter, paths.
fn datapath(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let (counters, paths) = (core.frames.counters(), core.frames.paths());
    let drops = counters.drops.iter().map(|(cause, &count)| (vec![("cause", cause.name().to_owned())], count));
    families.counters("frames_dropped", "Frames and rail messages dropped, by cause", drops)?;
    families.counters(
        "frames",
        "Frames forwarded, by adapter and direction; a GSO frame counts as one",
        traffic(&counters, |it| it.0),
    )?;
    families.counters("octets", "Bytes forwarded, by adapter and direction", traffic(&counters, |it| it.1))?;
    let by_adapter = counters.adapters.iter().flat_map(|(adapter, it)| {
        let mut drops = BTreeMap::from(ISOLATION_CAUSES.map(|cause| (cause, 0)));
        drops.extend(&it.drops);
        drops.into_iter().map(move |(cause, count)| {
            (vec![("adapter", adapter.to_string()), ("cause", cause.name().to_owned())], count)
        })
    });
    families.counters("adapter_frames_dropped", "Frames dropped by adapter and cause", by_adapter)?;
    let messages = [
        ("sent", counters.messages_sent),
        ("received", counters.messages_received),
        ("fragmented", counters.messages_fragmented),
    ];
    let messages = messages.map(|(kind, count)| (vec![("kind", kind.to_owned())], count));
    families.counters("rail_messages", "Rail messages sent, received and fragmented", messages)?;
    let up = paths.iter().map(|path| (path_labels(path), if path.up { 1.0 } else { 0.0 }));
    families.gauges("path_up", "1 if the path to the peer on the rail is up", up)
}

fn traffic(counters: &Counters, pick: fn((u64, u64)) -> u64) -> Vec<(Labels, u64)> {
    let mut rows = Vec::new();
    for (adapter, it) in &counters.adapters {
        for (direction, traffic) in [("from_server", it.from_server), ("to_server", it.to_server)] {
            let labels = vec![("adapter", adapter.to_string()), ("direction", direction.to_owned())];
            rows.push((labels, pick((traffic.frames, traffic.bytes))));
        }
    }
    rows
}

fn adapter_rates(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let adapters = served_traffic(core, None);
    let labels =
        |it: &AdapterTraffic, key, value: &str| vec![("adapter", it.adapter_id.to_string()), (key, value.into())];
    let flows = adapters.iter().flat_map(|it| {
        let both = [("from_server", it.from_server), ("to_server", it.to_server)];
        both.map(|(direction, flow)| (labels(it, "direction", direction), flow.unwrap_or_default()))
    });
    let rates = flows.clone().map(|(labels, it)| (labels, it.bits_per_second as f64));
    families.gauges("adapter_bits_per_second", "Rate of the vNIC or vHBA during the last second", rates)?;
    let bottlenecks = flows.map(|(mut labels, it)| {
        labels.push(("bottleneck", label_value(it.bottleneck().as_str_name())));
        (labels, f64::from(it.bottleneck != 0))
    });
    let what = "1 if the adapter is held back, by maximum, server_rail, director_rail or lan_port; 0 with none";
    families.gauges("adapter_bottleneck", what, bottlenecks)?;
    let bounds = adapters.iter().flat_map(|it| {
        [("min", it.min_mbps), ("max", it.max_mbps)]
            .map(|(bound, mbps)| (labels(it, "bound", bound), f64::from(mbps) * 1e6))
    });
    families.gauges(
        "adapter_qos_bits_per_second",
        "The adapter's guarantee (min) and limit (max); 0 if none",
        bounds,
    )?;
    let problems = adapters.iter().map(|it| {
        let reason = it.not_enforced.iter().min_by_key(|it| !is_fault(it)).map(|it| it.reason());
        (labels(it, "reason", &label_value(reason.unwrap_or_default().as_str_name())), f64::from(reason.is_some()))
    });
    families.gauges("adapter_qos_not_enforced", "1 if a link does not enforce the adapter's QoS policy", problems)?;
    let drops = adapters.iter().flat_map(|it| {
        [(labels(it, "at", "server"), it.server_queue_drops), (labels(it, "at", "director"), it.director_queue_drops)]
    });
    families.counters(
        "adapter_queue_drops",
        "Packets dropped by the adapter's QoS queues at the server or director",
        drops,
    )
}

fn port_rates(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let ports = core.reports.rates.ports.lock().clone();
    let rates = ports.iter().flat_map(|it| {
        let labels = |direction: &str| vec![("port", it.device.clone()), ("direction", direction.to_owned())];
        [(labels("sent"), it.sent_bits_per_second as f64), (labels("received"), it.received_bits_per_second as f64)]
    });
    families.gauges("port_bits_per_second", "Rate of the rail device or LAN port during the last second", rates)?;
    let speeds = ports.iter().map(|it| (vec![("port", it.device.clone())], f64::from(it.speed_mbps) * 1e6));
    families.gauges("port_speed_bits_per_second", "Link speed of the rail device or LAN port; 0 if unknown", speeds)
}

/// `lan_port` for `BOTTLENECK_LAN_PORT`.
fn label_value(name: &str) -> String {
    name.split_once('_').map_or(name, |it| it.1).replace("UNSPECIFIED", "none").to_lowercase()
}

fn path_labels(path: &PathState) -> Labels {
    vec![("peer", peer_name(&path.peer)), ("rail", path.rail.to_string())]
}

/// The vHBAs of which this director is the home, since they came to it.
fn vhbas(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let facts = core.vhbas.shared.facts();
    let of = |pick: fn(&Facts) -> u64| facts.iter().map(move |(id, it)| (vec![("adapter", id.to_string())], pick(it)));
    families.counters("vhba_commands", "SCSI commands sent to the SAN", of(|it| it.counters.commands))?;
    let completed = of(|facts| facts.counters.completed);
    families.counters("vhba_commands_completed", "SCSI commands answered by the SAN", completed)?;
    let times = of(|facts| facts.counters.latency_us).map(|(labels, time)| (labels, Duration::from_micros(time)));
    families.durations("vhba_command_seconds", "Total time that the SAN took for the answered commands", times)?;
    families.counters("vhba_read_octets", "Bytes read from the SAN", of(|it| it.counters.read_octets))?;
    families.counters("vhba_written_octets", "Bytes written to the SAN", of(|it| it.counters.written_octets))?;
    families.counters("vhba_logins", "Logins answered by the SAN", of(|it| it.logins))?;
    families.counters("vhba_sessions_lost", "SAN sessions lost", of(|it| it.sessions_lost))?;
    let gauge = |pick: fn(&Facts) -> u64| of(pick).map(|(labels, value)| (labels, value as f64));
    families.gauges("vhba_commands_held", "SCSI commands currently held for the server", gauge(|it| it.held))?;
    families.gauges("vhba_admitted", "1 if the vHBA accepts the server's commands", gauge(|it| u64::from(it.admitted)))
}
