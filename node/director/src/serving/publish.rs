//! The publisher: builds the tables of the vNICs and vHBAs from the replicated state, and gives them to the datapath.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use twinrail_common::status::datapath::write_datapath_kind;
use twinrail_common::telemetry;
use twinrail_common::telemetry::problem_log::ProblemLog;
use twinrail_control::{Event, Serving};
use twinrail_datapath::{Carry, Problem};
use twinrail_proto::domain::{AdapterId, Epoch, Name};

use super::table::director_table;
use crate::cluster::core::{Core, SharedCore};
use crate::machine::vhba::Renew;

/// Publishes a table for each number that the control core sends.
pub(crate) async fn publish(core: SharedCore, mut tables: watch::Receiver<u64>) {
    let (renew, mut problems) = (renewer(&core), ProblemLog::default());
    while tables.changed().await.is_ok() {
        let (number, started) = (*tables.borrow_and_update(), tokio::time::Instant::now());
        let carried = publish_vnics(&core, &mut problems);
        core.control.send(Event::Published(carried)).await;
        // Agents hear of the vNICs first: on a busy machine the thread of the vHBAs takes this one's place for a while.
        tokio::task::yield_now().await;
        let stand_ins = core.control.read(|control| control.stand_ins().clone());
        core.vhbas.publish(number, &core.state, &stand_ins, &renew, |adapter| core.frames.qos_class(adapter).priority);
        tracing::debug!(number, took = ?started.elapsed(), "tables published");
    }
}

/// The vHBAs ask for a new table when a SAN has become usable.
fn renewer(core: &SharedCore) -> Renew {
    let core = Arc::downgrade(core);
    Arc::new(move || {
        if let Some(core) = core.upgrade() {
            core.control.republish();
        }
    })
}

/// Returns the vNICs that are carried: those of the table whose LAN has a port.
fn publish_vnics(core: &Core, problems: &mut ProblemLog) -> BTreeMap<AdapterId, Epoch> {
    let table = {
        let state = core.state.read();
        // During a bootstrap, and while a new director replays the log, only the configuration has the whole list.
        if state.cluster().is_some() && state.director_ids().any(|it| it == core.own_id) {
            core.members.update(state.directors().values().map(|it| &it.value));
        }
        let (members, servers) = (core.members.all(), state.servers().values().map(|it| &it.value));
        let directors = members.iter().filter(|(name, _)| **name != core.own).map(|(_, it)| (it.rails, None));
        let servers = servers.filter_map(|it| Some((it.rails?, Some(it.key?))));
        core.security.set_peers(core.config.rails.addresses(), directors.chain(servers));
        director_table(&state, &core.members, &core.own, core.frames.stands_by())
    };
    core.links.set_peers(core.members.all().iter().map(|(name, it)| (name.clone(), it.rails)));
    let wanted = table.adapters.iter().filter(|it| it.state == Carry::Carry);
    let wanted: Vec<(AdapterId, Epoch, Name)> = wanted.map(|it| (it.id, it.epoch, it.lan.clone())).collect();
    let report = core.frames.publish(table);
    let datapath_kind = Some(write_datapath_kind(core.frames.datapath_kind()));
    core.reports.directors.update_own(|report| report.datapath = datapath_kind);
    problems.tell(&report.problems, "the forwarding table");
    let without_port = report.problems.iter().filter_map(|it| match it {
        Problem::Port { lan, .. } | Problem::UnknownLan { lan, .. } => Some(lan),
        _ => None,
    });
    let without_port: BTreeSet<&Name> = without_port.collect();
    wanted.into_iter().filter(|(_, _, lan)| !without_port.contains(lan)).map(|(id, epoch, _)| (id, epoch)).collect()
}

/// Adds this director's part to the trace that the leader started for a failover.
pub fn trace(own: &Name, Serving { failover, trace_id, adapter, epoch, resource }: &Serving) {
    let Some(traceparent) = telemetry::traceparent_of(trace_id) else { return };
    let span = tracing::info_span!("carry", director = %own, adapter = adapter.0, epoch = epoch.0, %resource);
    telemetry::continue_trace(&span, &traceparent);
    span.in_scope(|| tracing::info!(%failover, "serving the adapter"));
}

/// The callback for the datapath's threads. It must be cheap and never block: a full queue drops the event, and the next
/// one brings the state of all paths.
pub fn datapath_events(
    queue: mpsc::Sender<twinrail_datapath::Event>,
) -> Box<dyn Fn(twinrail_datapath::Event) + Send + Sync> {
    use twinrail_datapath::Event::{ServerReady, Serving};
    Box::new(move |event| {
        // There is one of these for each adapter, and nothing here needs them.
        if !matches!(event, Serving { .. } | ServerReady { .. }) {
            let _ = queue.try_send(event);
        }
    })
}
