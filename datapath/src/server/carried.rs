//! What carries each vNIC of a server at the moment, and why, for people.

use twinrail_proto::domain::{Name, Rail};
use twinrail_proto::rail::{ETHERNET_HEADER_LENGTH, TAG_LENGTH, TUNNEL_PORT};

use super::forwarding::{Adapter, Forwarding};
use super::way::WayWord;
use crate::kernel::{Cell, DatapathKind};
use crate::peer::{PeerEntry, TunnelState};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Carried {
    pub datapath: DatapathKind,
    /// The successor that the server has switched to, ahead of a commit.
    pub successor: Option<Name>,
    /// Frames from the server that did not fit the tunnel, and went through the user-space datapath.
    pub fragmented: u64,
    /// The MTU of a rail that carries every frame of this vNIC whole.
    pub rail_mtu_needed: u32,
}

/// `machine`: what this server can do. `overhead`: of its tunnel.
pub(super) fn carried(table: &Forwarding, adapter: &Adapter, machine: &DatapathKind, overhead: u32) -> Carried {
    let way = adapter.cell.as_ref().map(WayWord::read);
    let home = adapter.home.map(|it| &**table.peers.entry(it));
    let is_chosen = |it: &&PeerEntry| it.cell.as_ref().map(|cell| cell.slot()) == way.map(WayWord::director);
    let successor =
        adapter.successors.iter().map(|&it| &**table.peers.entry(it)).find(|it| way.is_some() && is_chosen(it));
    let datapath = match (machine, home) {
        _ if way.is_some_and(WayWord::is_tunnelled) && adapter.cell.as_ref().is_some_and(Cell::is_in_kernel) => {
            DatapathKind::Kernel
        }
        (DatapathKind::UserSpace(reason), _) => DatapathKind::UserSpace(format!("on its server: {reason}")),
        _ if table.classes.needs_user_space(adapter.id) => DatapathKind::UserSpace(
            "the kernel datapath cannot combine a QoS policy with `protect = \"frames\"`".into(),
        ),
        _ if !adapter.has_label => {
            DatapathKind::UserSpace("an older vNIC on the same server has the same tunnel label".into())
        }
        (DatapathKind::Kernel, Some(home)) => DatapathKind::UserSpace(why_not(home)),
        (DatapathKind::Kernel, None) => DatapathKind::UserSpace("the vNIC has no home".into()),
    };
    let ip_and_udp = if home.is_some_and(|it| it.addresses.on(Rail::A).is_ipv6()) { 48 } else { 28 };
    let longest = u32::from(adapter.spec.mtu.get()) + (ETHERNET_HEADER_LENGTH + TAG_LENGTH) as u32;
    Carried {
        datapath,
        successor: successor.map(|it| it.machine.name().clone()),
        fragmented: adapter.cell.as_ref().map_or(0, |it| it.fragmented()),
        rail_mtu_needed: longest + overhead + ip_and_udp,
    }
}

fn why_not(home: &PeerEntry) -> String {
    let director = &home.machine;
    match home.paths.iter().filter(|it| it.is_up()).map(|it| it.tunnel()).max() {
        None => format!("its server has no path to {director}"),
        Some(TunnelState::Absent) => format!("{director} uses the user-space datapath"),
        Some(TunnelState::Deaf | TunnelState::Hears) => format!(
            "its server and {director} have not exchanged beacons yet; check that UDP port {TUNNEL_PORT} is open in \
             both directions and, if `protect` is set, that both machines set it and ESP is allowed"
        ),
    }
}
