//! Problems of the vNICs' network devices on this server.

use std::collections::BTreeMap;

use twinrail_common::status::reason::problem;
use twinrail_common::telemetry::error_text;
use twinrail_datapath::edge::own_network::is_absent;
use twinrail_datapath::{EdgeError, Problem as DatapathProblem, PublishReport, mac_of, port_state};
use twinrail_proto::domain::{AdapterId, Name, UplinkState};
use twinrail_proto::grpc::internal::v1::HeldAdapter;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::device::Device;

/// Limits the agent's report. A clash with a further device is found only when a profile arrives.
const MAX_OWN_DEVICES: usize = 1024;

/// The server's own devices whose names a vNIC could have. `has`: the adapters that are assigned to it.
#[expect(clippy::disallowed_methods, reason = "/proc and /sys")]
pub fn own_devices(has: &[HeldAdapter]) -> Vec<String> {
    let table = std::fs::read("/proc/thread-self/net/dev").unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    let names = table.lines().filter_map(|line| Some(line.split_once(':')?.0.trim()));
    let own = names.filter(|name| Name::new(*name).is_ok() && !is_vnic(has, name));
    own.take(MAX_OWN_DEVICES).map(str::to_owned).collect()
}

/// False after `ipv6.disable=1` on the kernel's command line. The setting `disable_ipv6` does not count, because the agent
/// enables IPv6 on a vNIC that needs it.
#[expect(clippy::disallowed_methods, reason = "/proc")]
pub fn has_ipv6() -> bool {
    std::path::Path::new("/proc/sys/net/ipv6").exists()
}

fn is_vnic(has: &[HeldAdapter], device: &str) -> bool {
    has.iter().any(|adapter| !adapter.mac.is_empty() && !adapter.own_network && adapter.name == device)
}

/// The devices that could not be created or configured.
pub fn failed(report: PublishReport) -> impl Iterator<Item = (AdapterId, Problem)> {
    report.problems.into_iter().filter_map(|it| {
        let DatapathProblem::Device { adapter, source } = it else { return None };
        let is_taken = matches!(source, EdgeError::NameTaken { .. });
        Some((
            adapter,
            problem(if is_taken { Reason::DeviceNameTaken } else { Reason::DeviceFailed }, error_text(&source)),
        ))
    })
}

/// The devices that an administrator has changed so that they pass no traffic. One that was renamed or moved to a
/// container is not examined.
pub fn disabled(devices: &BTreeMap<AdapterId, Device>) -> BTreeMap<AdapterId, Problem> {
    devices
        .iter()
        .filter_map(|(id, device)| Some((*id, device.network.enter(|| Ok(why_disabled(device))).ok()??)))
        .collect()
}

/// Whether the TAP device of a virtual machine was deleted, or a profile's own network has lost a vNIC. The datapath
/// does not notice either.
pub fn is_any_lost(devices: &BTreeMap<AdapterId, Device>) -> bool {
    devices.values().any(|Device { name, vm, network, .. }| match network.file() {
        Some(network) => is_absent(network, name.as_str()),
        None => vm.is_some() && port_state(name.as_str()) == Some(UplinkState::Missing),
    })
}

fn why_disabled(Device { name, mac, further_macs, vm, .. }: &Device) -> Option<Problem> {
    if port_state(name.as_str())? == UplinkState::Down {
        return Some(problem(
            Reason::LinkDown,
            format!("the NIC is down on the server; run `ip link set {name} up` there"),
        ));
    }
    let present = mac_of(name.as_str()).filter(|it| !further_macs && vm.is_none() && *it != mac.octets())?;
    let present = present.map(|it| format!("{it:02x}")).join(":");
    let text =
        format!("its MAC was changed to {present} on the server, so its frames are dropped; set it back to {mac}");
    Some(problem(Reason::WrongMac, text))
}
