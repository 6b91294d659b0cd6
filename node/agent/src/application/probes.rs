//! Probes a profile's new addresses, and leaves out those that another host on the LAN has.
//!
//! An address that passes becomes a claim, which follows the profile, so a move does not probe it again.

use std::collections::BTreeSet;
use std::net::IpAddr;

use futures::future::join_all;
use twinrail_common::status::reason::problem;
use twinrail_datapath::{interface_addresses, probe_address};
use twinrail_proto::domain::{AdapterId, Claims, IpRoute};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::plan::{Nic, Plan};
use super::setup::Setup;

type Addresses = BTreeSet<(AdapterId, IpAddr)>;

#[derive(Debug, Default)]
pub struct Probes {
    /// The addresses that passed and are not claimed yet.
    passed: Addresses,
}

pub struct Probed {
    /// The addresses to claim.
    pub free: Addresses,
    /// The plan without the addresses that must not be used.
    pub plan: Plan,
    /// The first of those.
    pub refusal: Option<Problem>,
    /// An address must not be configured until its claim is committed.
    pub awaits_claim: bool,
}

impl Probes {
    pub async fn sort(&mut self, plan: &Plan, claims: &Claims, setup: &Setup) -> Probed {
        let mut refused = Addresses::new();
        let mut refusal = None;
        for (nic, ip) in
            addresses(plan).filter(|(nic, ip)| !setup.uses_address(nic.adapter, *ip) && is_servers(nic, *ip))
        {
            refused.insert((AdapterId(nic.adapter), ip));
            let text = format!("{ip} is an address of the server itself; give the vNIC another address");
            refusal.get_or_insert(problem(Reason::AddressFailed, text));
        }
        let probes = self
            .unknown(plan, claims, setup)
            .map(async |(nic, ip)| ((AdapterId(nic.adapter), ip), probe(nic, ip).await));
        for (address, result) in join_all(probes).await {
            match result {
                Ok(()) => _ = self.passed.insert(address),
                Err(problem) => {
                    refused.insert(address);
                    refusal.get_or_insert(problem);
                }
            }
        }
        let planned: Addresses = addresses(plan).map(|(nic, ip)| (AdapterId(nic.adapter), ip)).collect();
        self.passed.retain(|address| planned.contains(address) && !claims.addresses.contains(address));
        let free = planned.into_iter().filter(|&(adapter, ip)| self.is_free(adapter, ip, claims, setup)).collect();
        Probed { free, plan: without(plan, &refused), refusal, awaits_claim: !self.passed.is_empty() }
    }

    fn is_free(&self, adapter: AdapterId, ip: IpAddr, claims: &Claims, setup: &Setup) -> bool {
        claims.addresses.contains(&(adapter, ip))
            || self.passed.contains(&(adapter, ip))
            || setup.uses_address(adapter.0, ip)
    }

    /// A device that is in a container cannot be probed from here.
    fn unknown<'a>(
        &'a self,
        plan: &'a Plan,
        claims: &'a Claims,
        setup: &'a Setup,
    ) -> impl Iterator<Item = (&'a Nic, IpAddr)> {
        addresses(plan).filter(|(nic, ip)| !self.is_free(AdapterId(nic.adapter), *ip, claims, setup) && is_present(nic))
    }
}

fn addresses(plan: &Plan) -> impl Iterator<Item = (&Nic, IpAddr)> {
    plan.nics.iter().flat_map(|nic| nic.addresses.iter().map(move |address| (nic, address.ip())))
}

fn is_present(nic: &Nic) -> bool {
    nic.index().is_ok()
}

/// The vNIC's routing rule would cut the server off at that address. The server's port may be on another network, so a
/// probe does not find it, and it may differ between servers, so a claim does not rule it out.
fn is_servers(nic: &Nic, ip: IpAddr) -> bool {
    let Some(device) = nic.index().ok().filter(|_| !nic.network.is_own()) else { return false };
    interface_addresses().unwrap_or_default().iter().any(|found| found.address == ip && found.device != device)
}

async fn probe(nic: &Nic, ip: IpAddr) -> Result<(), Problem> {
    let Nic { device, network, .. } = nic.clone();
    let probed = tokio::task::spawn_blocking(move || network.enter(|| probe_address(device.as_str(), ip))).await;
    match probed.expect("a probe does not panic") {
        Ok(None) => Ok(()),
        Ok(Some(owner)) => {
            let owner = owner.map(|byte| format!("{byte:02x}")).join(":");
            let text = format!("{ip} is in use by the host with MAC {owner}; give the vNIC another address");
            Err(problem(Reason::AddressInUse, text))
        }
        // A container took the device during the probe.
        Err(_) if !is_present(nic) => Ok(()),
        Err(error) => Err(problem(Reason::AddressFailed, format!("cannot probe for {ip} on {}: {error}", nic.device))),
    }
}

/// A route needs an address of its IP version.
fn without(plan: &Plan, refused: &Addresses) -> Plan {
    let mut plan = plan.clone();
    for Nic { adapter, addresses, routes, .. } in &mut plan.nics {
        addresses.retain(|address| !refused.contains(&(AdapterId(*adapter), address.ip())));
        let is_ipv4 = |route: &IpRoute| route.destination().addr().is_ipv4();
        routes.retain(|route| addresses.iter().any(|address| address.ip().is_ipv4() == is_ipv4(route)));
    }
    plan.nics.retain(|nic| !nic.addresses.is_empty());
    plan
}
