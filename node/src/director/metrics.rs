//! A director's Prometheus metrics, apart from those of its datapath.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::net::TcpListener;
use twinrail_proto::domain::{ResourceKind, UplinkState};

use super::core::SharedCore;
use super::raft::peers::Vote;
use super::vhba::VhbaMetrics;
use crate::director::status::AdapterCounts;
use crate::metrics::{DatapathMetrics, Families};

pub(crate) async fn serve(core: SharedCore, listener: TcpListener) {
    let datapath = core.frames.clone();
    let datapath = DatapathMetrics::new(move || (datapath.counters(), datapath.paths()));
    let vhbas = VhbaMetrics { core: core.clone() };
    let collectors: Vec<Box<dyn Collector>> =
        vec![Box::new(DirectorMetrics { core }), Box::new(datapath), Box::new(vhbas)];
    crate::metrics::serve(listener, collectors).await;
}

struct DirectorMetrics {
    core: SharedCore,
}

impl fmt::Debug for DirectorMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DirectorMetrics")
    }
}

impl Collector for DirectorMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let core = &self.core;
        let mut families = Families::new(&mut encoder);
        let lease = core.control.lease_left().map_or(0.0, |left| left.as_secs_f64());
        let log = core.newest_entry();
        let store = core.store.view();
        let (leads, status) = (core.leads() && core.reaches_majority(), core.status());
        families.gauge("leader", "1 where this director leads", if leads { 1.0 } else { 0.0 })?;
        families.gauge("term", "Raft's term", core.term() as f64)?;
        families.gauge("log_index", "The last entry of the Raft log", log as f64)?;
        families.gauge("applied_revision", "The last applied revision", core.state.applied().borrow().0 as f64)?;
        families.gauge("lease_seconds", "For how long this director may still carry", lease)?;
        let carried = if lease > 0.0 { core.control.read(|it| it.carried()) } else { 0 };
        families.gauge("adapters_carried", "Adapters that this director carries", carried as f64)?;
        let adapters = if leads { core.count_adapters(true) } else { AdapterCounts::default() };
        let (homeless, last) = (f64::from(adapters.without_home), f64::from(adapters.without_successor));
        families.gauge("adapters_without_home", "Said by the leader: adapters that nobody carries", homeless)?;
        let what = "Said by the leader: adapters that nobody could take over, though more than one director has a port for them";
        families.gauge("adapters_without_successor", what, last)?;
        let tolerated = status.losses_tolerated() as f64;
        families.gauge("losses_tolerated", "How many more directors with a vote may be lost", tolerated)?;
        let votes = status.directors.iter().filter(|_| leads).map(|it| {
            let counts = it.voter && matches!(it.vote, Vote::Counts);
            (vec![("director", it.name.to_string())], if counts { 1.0 } else { 0.0 })
        });
        families.gauges("vote_counts", "Said by the leader: whether the vote of each director counts", votes)?;
        let votes = status.directors.iter().filter(|_| leads).map(|it| {
            let vote = match it.vote {
                Vote::Counts => "counts",
                Vote::CatchingUp => "catching_up",
                Vote::Refused(_) => "refused",
                Vote::Unreached => "unreached",
            };
            (vec![("director", it.name.to_string()), ("vote", vote.to_owned())], 1.0)
        });
        families.gauges("vote", "Said by the leader: what the vote of each director is worth", votes)?;
        let ports = |label: &'static str, kind: ResourceKind| {
            let own = status.directors.iter().filter(|it| it.name == core.own).flat_map(|it| &it.uplinks);
            own.filter(move |it| it.network.kind == kind).map(move |it| {
                let labels = vec![(label, it.network.name.to_string()), ("port", it.port.clone())];
                (labels, if it.state == Some(UplinkState::Up) { 1.0 } else { 0.0 })
            })
        };
        families.gauges("uplink_up", "Whether this director's port on a LAN works", ports("lan", ResourceKind::Lan))?;
        families.gauges("san_up", "Whether this director reaches a SAN", ports("san", ResourceKind::San))?;
        let disk = f64::from(core.disk_of(core.own_id)) / 100.0;
        families.gauge("disk_used_ratio", "How full the disk with the store is", disk)?;
        let store = [
            ("batches", store.batches),
            ("entries", store.entries),
            ("bytes", store.bytes),
            ("disk_reads", store.disk_reads),
            ("snapshots_built", store.snapshots_built),
            ("snapshots_installed", store.snapshots_installed),
        ];
        let store = store.map(|(what, count)| (vec![("what", what.to_owned())], count));
        families.counters("store", "What the store has written and read", store)
    }
}
