//! The watch over this director's ports on LANs, and the log of all its ports.

use std::sync::Arc;

use twinrail_common::clock;
use twinrail_control::{Event, PortChange, Seen};
use twinrail_failover::uplinks::LOOK_EVERY;
use twinrail_proto::domain::{Name, ResourceKind, UplinkState};
use twinrail_raft_store::store::StateView;

use super::handle::Uplinks;
use super::portals;

pub(crate) async fn watch_ports(uplinks: Arc<Uplinks>) {
    let mut every = clock::every(LOOK_EVERY);
    loop {
        every.tick().await;
        let seen: Seen =
            own_ports(&uplinks).into_iter().map(|(lan, port)| (lan, uplinks.frames.port_state(&port))).collect();
        let lost =
            seen.iter().filter(|(_, state)| !matches!(state, Some(UplinkState::Up | UplinkState::Settling) | None));
        uplinks.reports.agents.set_lost_lans(lost.map(|(lan, _)| lan.clone()).collect());
        uplinks.control.send(Event::Ports(ResourceKind::Lan, seen)).await;
    }
}

fn own_ports(uplinks: &Uplinks) -> Vec<(Name, String)> {
    let state = uplinks.state.read();
    let lans = state.lans().values();
    lans.filter_map(|it| Some((it.value.name.clone(), it.value.uplinks.get(&uplinks.own)?.clone()))).collect()
}

pub fn log(state: &StateView, own: &Name, change: &PortChange) {
    if change.network.kind == ResourceKind::San {
        return portals::log(state, own, change);
    }
    let lan = &change.network.name;
    let port = state.read().lans().get(lan).and_then(|it| it.value.uplinks.get(own).cloned());
    match change.state {
        UplinkState::Up if change.was_in_trouble => {
            tracing::info!(%lan, port, "the uplink has recovered");
        }
        UplinkState::Up => tracing::debug!(%lan, port, "the uplink is up"),
        UplinkState::Settling => {
            tracing::info!(%lan, port, "the uplink is up, but gets no new adapters until it is known to work")
        }
        state => tracing::warn!(%lan, port, %state, "uplink lost: its adapters move to other directors"),
    }
}
