//! Keeps this director's [`LeaseGate`] in place, and tracks which other directors have none.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use twinrail_common::status::reason::problem;
use twinrail_common::telemetry::error_text;
use twinrail_datapath::LeaseGate;
use twinrail_proto::domain::{Director, Name, RailAddresses};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::State;
use twinrail_storage::san::iscsi::Ungated;

use crate::cluster::core::Core;

/// Directors answer each other once a second. A takeover should see an answer before its wait for the lease ends.
const FOLLOW_EVERY: Duration = Duration::from_millis(250);

pub(super) fn load(rails: RailAddresses) -> Option<Arc<LeaseGate>> {
    let warn = |error: &std::io::Error| tracing::warn!(error = error_text(error), "cannot load the lease gate");
    LeaseGate::load(rails.a).inspect_err(warn).ok().map(Arc::new)
}

/// Repairs the gate. An error has a problem only if the gate matters: a login at the same portal ends a session.
pub async fn check(core: &Core) -> Result<(), Option<Problem>> {
    let portals = portals_of(&core.state.read(), &core.own);
    let cause = match core.vhbas.sans.gate.clone() {
        Some(gate) => match tokio::task::spawn_blocking(move || gate.check(portals.iter().map(SocketAddr::ip))).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => format!("it does not work on the port of a SAN: {error}"),
            Err(error) => error.to_string(),
        },
        None => "the kernel refused the eBPF program; see the start of the log".to_owned(),
    };
    let text = format!(
        "director {} has no lease gate ({cause}). If it fails while the others cannot reach its iSCSI portal, its vHBAs \
         wait for an operator",
        core.own
    );
    Err(has_several_portals(&core.state.read(), &core.own).then(|| problem(Reason::NoLeaseGate, text)))
}

pub async fn follow_others(core: &Core) {
    loop {
        core.vhbas.sans.set_ungated(ungated(core));
        tokio::time::sleep(FOLLOW_EVERY).await;
    }
}

fn ungated(core: &Core) -> Vec<Ungated> {
    let state = core.state.read();
    // A director that has not answered since this one started is assumed to be set up like it.
    let by_default = core.vhbas.sans.gate.is_some();
    let describe = |director: &Director| {
        let last = core.peers.last_network(director.id);
        let has_gate = last.as_ref().map_or(by_default, |(_, report)| report.has_lease_gate);
        let is_harmless = has_gate || director.name == core.own || state.director_off_since(director).is_some();
        (!is_harmless).then(|| Ungated {
            director: director.name.clone(),
            portals: portals_of(&state, &director.name),
            answered_at: last.map(|(at, _)| at.as_nanos()),
        })
    };
    state.directors().values().filter_map(|director| describe(&director.value)).collect()
}

fn portals_of(state: &State, director: &Name) -> Vec<SocketAddr> {
    let ports = state.sans().values().filter_map(|san| san.value.iscsi_port(director));
    ports.flat_map(|port| port.portals.iter().copied()).collect()
}

fn has_several_portals(state: &State, own: &Name) -> bool {
    state.sans().values().any(|san| {
        let mut ports = state.directors().keys().filter_map(|director| san.value.iscsi_port(director));
        san.value.iscsi_port(own).is_some_and(|used| used.portals.len() > 1 || ports.any(|port| port != used))
    })
}
