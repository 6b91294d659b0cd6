//! Finds the selected vNIC in the agent's status and among the host's devices.

use std::time::{Duration, Instant};

use twinrail_agent::{AdapterStatus, local_status};

use super::error::CniError;
use super::network::Link;

/// Covers a restart of the agent, a failover, or the return of the device from the previous container.
const AVAILABLE_WITHIN: Duration = Duration::from_secs(3);
const CHECK_EVERY: Duration = Duration::from_millis(100);
const VM_ALIAS: &str = "twinrail vm ";

/// Waits until the vNIC is ready and its device is on the host.
pub async fn wait_for(selector: &str) -> Result<AdapterStatus, CniError> {
    let started = Instant::now();
    loop {
        match find(selector).await {
            Err(CniError::Unavailable { .. } | CniError::InUse(_)) if started.elapsed() < AVAILABLE_WITHIN => {
                tokio::time::sleep(CHECK_EVERY).await;
            }
            result => return result,
        }
    }
}

async fn find(selector: &str) -> Result<AdapterStatus, CniError> {
    let unavailable = |cause: &str| CniError::Unavailable { vnic: selector.to_owned(), cause: cause.to_owned() };
    // The agent does not answer while it creates a device, so a device that is listed before the answer is complete.
    let links = Link::all()?;
    let status = local_status().await.map_err(|error| unavailable(&error.to_string()))?;
    let profile = selector.split_once('/').map_or(selector, |it| it.0);
    let vnics = status.adapters.iter().filter(|it| is_selected(it, profile));
    let absent = match vnics.map(|it| it.name.as_str()).collect::<Vec<_>>().join(", ").as_str() {
        "" => "it is not deployed on this server".to_owned(),
        devices => format!("the profile has no such device; it has {devices}"),
    };
    let mut selected = status.adapters.into_iter().filter(|it| is_selected(it, selector));
    let vnic = selected.next().ok_or_else(|| unavailable(&absent))?;
    if selected.next().is_some() {
        return Err(CniError::Config("the profile has several vNICs; select PROFILE/DEVICE"));
    }
    match (links.iter().find(|it| it.ifname == vnic.name), &vnic.problem) {
        (Some(link), _) if link.ifalias.starts_with(VM_ALIAS) => Err(CniError::VirtualMachine(selector.to_owned())),
        (_, Some(problem)) => Err(unavailable(&problem.text)),
        (Some(link), None) if link.mac == vnic.mac => Ok(vnic),
        _ => Err(CniError::InUse(selector.to_owned())),
    }
}

fn is_selected(adapter: &AdapterStatus, selector: &str) -> bool {
    let (profile, device) = selector.split_once('/').unwrap_or((selector, &adapter.name));
    adapter.kind == "vnic" && adapter.profile == profile && adapter.name == device
}
