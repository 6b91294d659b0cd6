//! The director's switching decisions: whether a server may send a frame, and where the frame goes. Pure functions from
//! a table to a verdict.

use twinrail_proto::rail::{RecordHeader, is_group};

use super::following::Following;
use super::forwarding::{Adapter, Forwarding, Port};
use crate::Cause;
use crate::frame::FrameView;
use crate::peer::Machine;
use crate::rail::Nanos;

/// Where a frame goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// To this adapter, and nowhere else.
    Adapter(u32),
    /// Out by the LAN's port.
    Uplink,
    /// To every adapter of the VLAN but the sender; from an adapter, also out by the port.
    Flood,
}

/// The adapter that a record is for, if this peer may send as it now. The cause of a refusal comes with the adapter, where
/// one is known, so that it is counted there too.
pub(crate) fn admit<'t>(
    table: &'t Forwarding,
    peer: u32,
    header: &RecordHeader,
) -> Result<(u32, &'t Adapter), (Option<&'t Adapter>, Cause)> {
    let index = table.index_of(header.adapter).ok_or((None, Cause::UnknownAdapter))?;
    let adapter = table.adapter(index);
    // The server chooses among directors, and reports which epoch it follows.
    let follows =
        if header.ready { header.choice.is_some() && adapter.cell.is_some() } else { adapter.following().is_some() };
    if !follows && (adapter.standby || header.choice.is_some_and(|it| !it.chosen)) {
        return Err((None, Cause::UnknownAdapter));
    }
    let epochs = match follows {
        true => Following::admitted_epochs(adapter.following(), adapter.epoch),
        false => adapter.epoch..=adapter.epoch,
    };
    let refused = |cause| Err((Some(adapter), cause));
    if adapter.peer != Some(peer) {
        return match table.peers.entry(peer).machine {
            Machine::Director(_) => refused(Cause::WrongRole),
            Machine::Server(_) => refused(Cause::WrongServer),
        };
    }
    match header.epoch {
        epoch if epoch < *epochs.start() => refused(Cause::StaleEpoch),
        epoch if epoch > *epochs.end() => refused(Cause::FutureEpoch),
        _ if !adapter.carry => refused(Cause::Released),
        _ => Ok((index, adapter)),
    }
}

/// The VLAN of a frame that the adapter's server sent, if it may send that frame.
pub(crate) fn ingress(adapter: &Adapter, view: &FrameView) -> Result<u16, Cause> {
    if !adapter.may_use(view.ethernet.source) {
        return Err(Cause::WrongMac);
    }
    if view.ethernet.has_service_tag() || view.ethernet.hides_a_tag() {
        return Err(Cause::WrongVlan);
    }
    if view.ethernet.is_bridge_local() {
        return Err(Cause::BridgeLocal);
    }
    adapter.membership.ingress(view.ethernet.tag).ok_or(Cause::WrongVlan)
}

pub(crate) fn route_from_adapter(
    table: &Forwarding,
    sender: u32,
    port: &Port,
    view: &FrameView,
    vlan: u16,
    now: Nanos,
) -> Route {
    if is_group(&view.ethernet.destination) {
        return Route::Flood;
    }
    // A bridge behind the vNIC must not get its own frames back.
    let is_here = |&it: &u32| table.serves(table.adapter(it), now) && !(it == sender && table.adapter(it).learns());
    let here = table.locate(port, vlan, &view.ethernet.destination).filter(is_here);
    here.map_or(Route::Uplink, Route::Adapter)
}

pub(crate) fn route_from_uplink(
    table: &Forwarding,
    port: &Port,
    view: &FrameView,
    vlan: u16,
    now: Nanos,
) -> Result<Route, Cause> {
    let to = &view.ethernet.destination;
    if !is_group(to) {
        let takes = |&it: &u32| !table.adapter(it).standby || table.adapter(it).following().is_some();
        let known = table.locate(port, vlan, to).or_else(|| port.station(vlan, to));
        return known.filter(takes).map(Route::Adapter).ok_or(Cause::UnknownUnicast);
    }
    if view.ethernet.is_bridge_local() {
        return Err(Cause::BridgeLocal);
    }
    // A flooded frame of an adapter that is carried here came back by a loop, or from its former home. Of those
    // that use the tunnel, the kernel's program has dropped such frames: it hands over what their servers sent.
    let owner = port.station(vlan, &view.ethernet.source).map(|it| table.adapter(it));
    if owner.is_some_and(|it| !it.learns() && it.is_in_user_space() && table.has_lease(it, now)) {
        return Err(Cause::Looped);
    }
    Ok(Route::Flood)
}
