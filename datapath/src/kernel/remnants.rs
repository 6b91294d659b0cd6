//! What the kernel datapath leaves on a machine when its process ends, and the removal of that.
//!
//! The names have a character that no vNIC's name may have.

use std::collections::BTreeMap;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use twinrail_datapath_sys::{Hook, detach_classifier, interface_index, interfaces, nftables, remove_link};
use twinrail_proto::domain::AdapterId;

use super::esp::Esp;
use crate::config::Role;
use crate::edge::kernel::is_missing;
use crate::edge::vm::vm_taps;
use crate::error::KernelError;
use crate::qos::remove_abandoned_qdiscs;

/// Of the programs among the filters of a device.
pub(crate) const PRIORITY: u16 = 7405;

/// The agent's end of a vNIC's veth pair has this name, and then the adapter's number.
pub(crate) const AGENT_END: &str = "twr_";

/// A process that was killed closes its sockets one after the other, and some take milliseconds.
const CLAIM_TRIES: u32 = 250;
const CLAIM_AGAIN: Duration = Duration::from_millis(20);

/// The right to this role's devices in this network namespace. It ends with the process.
pub(super) struct Claim {
    role: Role,
    _socket: UnixDatagram,
}

impl Claim {
    /// `wait`: for a process that is ending.
    pub fn take(role: Role, wait: bool) -> Result<Self, KernelError> {
        let name = SocketAddr::from_abstract_name(tunnel_name(role)).map_err(KernelError::refused)?;
        for _ in 0..CLAIM_TRIES {
            match UnixDatagram::bind_addr(&name) {
                Ok(socket) => return Ok(Self { role, _socket: socket }),
                Err(error) if error.kind() != io::ErrorKind::AddrInUse => return Err(KernelError::refused(error)),
                Err(_) if wait => std::thread::sleep(CLAIM_AGAIN),
                Err(_) => break,
            }
        }
        Err(KernelError::Claimed(role))
    }

    /// Returns how many vNICs there were.
    pub fn remove_remnants(&self) -> Result<usize, KernelError> {
        let tunnel = interface_index(tunnel_name(self.role)).ok();
        let vnics = if self.role == Role::Server { agent_ends() } else { BTreeMap::new() };
        if self.role == Role::Director && tunnel.is_some() {
            // Most devices have no such program.
            let ports = interfaces().unwrap_or_default().into_iter().filter(|it| !it.1.starts_with(AGENT_END));
            ports.for_each(|(port, _)| _ = detach_classifier(port, Hook::Ingress, PRIORITY));
        }
        vnics.values().copied().chain(tunnel).try_for_each(remove).map_err(KernelError::Remove)?;
        // Without this role's tunnel they would be the other role's.
        if tunnel.is_some() {
            Esp::remove_remnants();
        }
        // There may be no such table.
        _ = nftables::remove(tunnel_name(self.role));
        Ok(vnics.len())
    }
}

/// Removes the devices, programs and qdiscs that a director or an agent has left in this network namespace, and restores the
/// host's settings. Returns how many vNICs there were. Fails while that process runs.
pub fn remove_remnants(role: Role) -> Result<usize, KernelError> {
    let claim = Claim::take(role, false)?;
    remove_abandoned_qdiscs();
    crate::host_settings::restore();
    if role == Role::Server {
        vm_taps().into_values().try_for_each(remove).map_err(KernelError::Remove)?;
    }
    claim.remove_remnants()
}

/// The kernel may be removing it already, with the namespace of its other end.
fn remove(device: i32) -> io::Result<()> {
    remove_link(device).or_else(|error| if is_missing(&error) { Ok(()) } else { Err(error) })
}

pub(super) fn tunnel_name(role: Role) -> &'static str {
    match role {
        Role::Director => "twr_director",
        Role::Server => "twr_server",
    }
}

/// The agent's ends of the veth pairs that are there.
pub(crate) fn agent_ends() -> BTreeMap<AdapterId, i32> {
    let end = |(index, name): (i32, String)| Some((AdapterId(name.strip_prefix(AGENT_END)?.parse().ok()?), index));
    interfaces().unwrap_or_default().into_iter().filter_map(end).collect()
}

/// Keeps this machine's own stack from sending by one of our devices. A kernel without IPv6 sends nothing anyway.
pub(crate) fn silence(device: &str) {
    _ = std::fs::write(disable_ipv6(device), "1");
}

pub(crate) fn is_silent(device: &str) -> bool {
    !std::fs::read(disable_ipv6(device)).is_ok_and(|value| value == b"0\n")
}

fn disable_ipv6(device: &str) -> String {
    format!("/proc/sys/net/ipv6/conf/{device}/disable_ipv6")
}
