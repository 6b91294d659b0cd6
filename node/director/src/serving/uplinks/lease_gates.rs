//! Keeps this director's [`LeaseGate`] in place, and tracks which other directors have none.

use std::net::SocketAddr;
use std::time::Duration;

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{Director, Name};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::State;
use twinrail_storage::san::iscsi::Ungated;

use super::handle::Uplinks;

/// Directors answer each other once a second. A takeover should see an answer before its wait for the lease ends.
const FOLLOW_EVERY: Duration = Duration::from_millis(250);

/// Repairs the gate. An error has a problem only if the gate matters: a login at the same portal ends a session.
pub async fn check(uplinks: &Uplinks) -> Result<(), Option<Problem>> {
    let portals = portals_of(&uplinks.state.read(), &uplinks.own);
    let cause = match uplinks.vhbas.lease_gate() {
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
        uplinks.own
    );
    Err(has_several_portals(&uplinks.state.read(), &uplinks.own).then(|| problem(Reason::NoLeaseGate, text)))
}

pub async fn follow_others(uplinks: &Uplinks) {
    loop {
        uplinks.vhbas.set_ungated(ungated(uplinks));
        tokio::time::sleep(FOLLOW_EVERY).await;
    }
}

fn ungated(uplinks: &Uplinks) -> Vec<Ungated> {
    let state = uplinks.state.read();
    // A director that has not answered since this one started is assumed to be set up like it.
    let by_default = uplinks.vhbas.lease_gate().is_some();
    let describe = |director: &Director| {
        let last = uplinks.reports.directors.last_network(director.id);
        let has_gate = last.as_ref().map_or(by_default, |(_, report)| report.has_lease_gate);
        let is_harmless = has_gate || director.name == uplinks.own || state.director_off_since(director).is_some();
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
