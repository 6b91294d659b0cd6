//! ADD, DEL and CHECK (section 2 of the specification).

use twinrail_agent::{AdapterStatus, addresses};
use twinrail_datapath::{announce_addresses, remove_moved_links};

use super::error::CniError;
use super::network::{Link, Namespace, delete_rule, has_route, set_mtu};
use super::options::Options;
use super::request::Request;
use super::result::CniResult;
use super::vnic;

/// After a failure the container has no new device, and the host has the vNIC or is about to get it back.
pub async fn add(request: &Request) -> Result<CniResult, CniError> {
    let Request { config, namespace, interface, alias, .. } = request;
    request.check_no_ipam()?;
    let options = Options::of(request)?;
    let (host, container) = (Namespace::open("/proc/thread-self/ns/net")?, Namespace::open(namespace)?);
    if container.is_same(&host) {
        return Err(CniError::Variable("CNI_NETNS", "it is the host's network namespace"));
    }
    container.enter()?;
    if Link::find(|it| it.ifname == *interface)?.is_some() {
        return Err(CniError::Variable("CNI_IFNAME", "the container already has an interface with this name"));
    }
    host.enter()?;
    let vnic = vnic::wait_for(request.vnic()?).await?;
    options.check_identity(&vnic)?;
    if let Some(link) = Link::find(|it| it.ifname == vnic.name)? {
        options.check_mtu(link.mtu)?;
    }
    let moved = container.take(&vnic.name, interface, alias);
    container.enter()?;
    let configured = if moved.is_ok() { configure(&vnic, interface, options.mtu).await } else { moved };
    // A move that fails halfway leaves the device without its alias.
    if configured.is_err()
        && let Ok(Some(link)) = Link::find(|it| it.mac == vnic.mac)
    {
        vnic.addresses.iter().for_each(|it| delete_rule(it.ip()));
        _ = link.delete();
    }
    configured?;
    let mut result = config.prev_result.clone().unwrap_or_default();
    result.add(&vnic, interface, namespace, &config.cni_version);
    result.set_dns(options.dns);
    Ok(result)
}

/// Succeeds if the namespace or the device no longer exists.
pub fn delete(request: &Request) -> Result<(), CniError> {
    match attached(request) {
        Ok(Some(link)) => link.delete(),
        Ok(None) => Ok(()),
        // A process or a descriptor can keep the namespace alive after its path is gone.
        Err(CniError::NoNamespace(_)) => remove_moved_links(&request.alias)
            .map_err(|error| CniError::Io("delete the device from a namespace without a path", error)),
        Err(error) => Err(error),
    }
}

pub fn check(request: &Request) -> Result<(), CniError> {
    let expected = request.config.prev_result.as_ref().ok_or(CniError::Config("CHECK needs `prevResult`"))?;
    let link = attached(request)?.filter(|it| it.ifname == request.interface && it.is_up());
    let link = link.ok_or_else(|| CniError::Lost(format!("the link of {}", request.interface)))?;
    let present = link.addresses()?;
    if let Some(address) = expected.addresses(&link.ifname).find(|it| !present.contains(it)) {
        return Err(CniError::Lost(format!("the address {address}")));
    }
    for destination in expected.destinations() {
        if !has_route(destination)? {
            return Err(CniError::Lost(format!("the route to {destination}")));
        }
    }
    Ok(())
}

/// Enters the container's namespace, and finds the device that ADD put there.
fn attached(request: &Request) -> Result<Option<Link>, CniError> {
    Namespace::open(&request.namespace)?.enter()?;
    Link::find(|it| it.ifalias == request.alias)
}

async fn configure(vnic: &AdapterStatus, interface: &str, mtu: Option<u32>) -> Result<(), CniError> {
    if let Some(mtu) = mtu {
        set_mtu(interface, mtu)?;
    }
    addresses::configure_in_container(vnic, interface).await.map_err(CniError::Configure)?;
    // The MAC has not changed, so a lost announcement does no harm.
    _ = announce_addresses(interface, vnic.addresses.iter().map(|it| it.ip()));
    Ok(())
}
