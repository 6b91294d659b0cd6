//! Plans the IP addresses and device names of a profile's vNICs.
//!
//! * Addresses are identities, like a MAC: a vNIC whose entry has no `address` keeps its addresses.
//! * An address that was allocated from an `ip_pool` is not a difference.
//! * Both settings belong to the profile even if an updating template manages the vNIC. A separate call then sets them.

use std::collections::BTreeSet;

use prost_types::FieldMask;
use twinrail_proto::domain::{AdapterKind, HostAddress, Name};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::v1;

use super::calls::Call;
use super::context::{Context, Edits};
use super::entries::{Profile, Vnic};
use super::step::differences;

/// The name of the device of vNIC `name` in `profile`.
pub fn device_name(profile: &Name, name: &Name, vnic: &Vnic) -> String {
    vnic.device_name.as_deref().unwrap_or(name.as_str()).replace("{profile}", profile.as_str())
}

/// Returns the entry in a form that can be compared with the cluster: with all addresses and expanded device names, and
/// with neither for managed vNICs. The calls for managed vNICs are added to `edits`.
pub fn resolve(context: &Context<'_>, edits: &mut Edits) -> Profile {
    let mut profile = context.wanted.clone();
    for (name, vnic) in profile.vnic.iter_mut().flatten() {
        let present = context.before.and_then(|it| it.vnic.as_ref()?.get(name));
        let managed = context.updating().and_then(|it| it.vnic.get(name));
        // The addresses of a managed vNIC change with its template's pools, without a call.
        if let Some(present) = present.filter(|_| managed.is_none() || vnic.address.is_some()) {
            match addresses(context, vnic, &managed.unwrap_or(vnic).ip_pool, present) {
                Ok(all) => vnic.address = Some(all),
                Err(problem) => edits.problems.push(format!("vnic.{name}.address: {problem}")),
            }
        }
        vnic.device_name = vnic.device_name.is_some().then(|| device_name(context.name, name, vnic));
        if let Some(managed) = managed {
            let own = Vnic { address: vnic.address.take(), device_name: vnic.device_name.take(), ..Default::default() };
            set_own(context, name, own, present.unwrap_or(managed), edits);
        }
        vnic.address.take_if(|it| it.is_empty());
    }
    profile
}

/// The addresses that an existing vNIC keeps or is given, when its IP pools become `pools`.
fn addresses(
    context: &Context<'_>,
    wanted: &Vnic,
    pools: &[Name],
    present: &Vnic,
) -> Result<BTreeSet<HostAddress>, String> {
    let is_in = |pool: &Name, address: &HostAddress| context.pools.get(pool).is_some_and(|it| it.contains(*address));
    let removed_pool =
        |address: &HostAddress| present.ip_pool.iter().find(|it| !pools.contains(it) && is_in(it, address));
    let had = || present.address.iter().flatten().copied();
    let Some(mut all) = wanted.address.clone() else {
        return Ok(had().filter(|it| removed_pool(it).is_none()).collect());
    };
    if let Some((address, pool)) = had().filter(|it| all.contains(it)).find_map(|it| Some((it, removed_pool(&it)?))) {
        return Err(format!(
            "removing the IP pool '{pool}' releases {address}; keep the pool, or remove the address too"
        ));
    }
    for pool in pools {
        if !all.iter().any(|it| is_in(pool, it)) {
            all.extend(had().find(|it| is_in(pool, it)));
        }
    }
    Ok(all)
}

/// Updates a managed vNIC. Omitted settings are kept.
fn set_own(context: &Context<'_>, name: &Name, own: Vnic, present: &Vnic, edits: &mut Edits) {
    let device_name = own.device_name.as_ref().map(|_| device_name(context.name, name, present));
    let address = own.address.as_ref().map(|_| present.address.clone().unwrap_or_default());
    let seen = Vnic { address, device_name, ..Default::default() };
    let changed = [("addresses", own.address != seen.address), ("device_name", own.device_name != seen.device_name)];
    let paths: Vec<String> = changed.iter().filter(|(_, differs)| *differs).map(|(it, _)| (*it).to_owned()).collect();
    if paths.is_empty() {
        return;
    }
    edits.differences.extend(differences(&format!("vnic.{name}"), &seen, &own));
    let vnic = v1::Vnic {
        name: adapter_name(context.name, AdapterKind::Vnic, name),
        addresses: own.address.iter().flatten().map(ToString::to_string).collect(),
        device_name: own.device_name.unwrap_or_default(),
        ..Default::default()
    };
    edits.calls.push(Call::UpdateVnicFields(vnic, FieldMask { paths }));
}
