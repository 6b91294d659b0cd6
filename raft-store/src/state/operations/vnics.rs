//! vNICs of a profile.

use twinrail_proto::domain::{
    AdapterKind, HostAddress, MacAddress, MacSource, Name, Profile, Revision, Vnic, VnicTemplate,
};

use super::adapters::{check_changeable, field, vnic_spec};
use super::homes::reset;
use super::pools::{check_of_pool, pool_holding};
use super::vnic_settings::{check_vnic, device_name};
use crate::state::draft::{Draft, Taker, adapter_path};
use crate::state::{Rejection, VnicSpec};

const KIND: AdapterKind = AdapterKind::Vnic;

pub(super) fn update(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    spec: &VnicSpec,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    match check_changeable(draft, profile, (KIND, name), if_match) {
        Err(Rejection::RuledByTemplate { .. })
            if sets_only_its_own(&draft.require::<Profile>(profile)?.vnics[name], spec) => {}
        checked => drop(checked?),
    }
    let before = draft.require::<Profile>(profile)?.vnics[name].clone();
    check_vnic(draft, "vnic", name, spec)?;
    let path = adapter_path(profile, KIND, name);
    let mac = match &spec.mac {
        unchanged if *unchanged == before.mac_source => before.mac,
        MacSource::Fixed(mac) if *mac == before.mac => before.mac,
        other => obtain(draft, other, "vnic", &path)?,
    };
    let mut home = before.home.clone();
    if spec.settings.lan != before.settings.lan {
        reset(&mut home);
    }
    let device_name = device_name(spec, profile, "vnic")?;
    let VnicSpec { settings, mac: mac_source, addresses, device_name: _ } = spec.clone();
    let vnic = Vnic { name: name.clone(), id: before.id, mac, mac_source, settings, home, addresses, device_name };
    let edited = draft.edit::<Profile>(profile)?;
    let (device, former) = (edited.device_of(&vnic), edited.device_of(&before));
    if let Some(binding) = edited.binding.as_mut().filter(|_| device != former) {
        binding.renamed.adapters.entry(vnic.id).or_insert(former);
    }
    edited.vnics.insert(name.clone(), vnic);
    Ok(())
}

pub(super) fn set_addresses(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    addresses: Option<&[HostAddress]>,
    device_name: Option<&str>,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let missing = || Rejection::AdapterNotFound { adapter: adapter_path(profile, KIND, name) };
    let present = draft.require::<Profile>(profile)?.vnics.get(name).ok_or_else(missing)?;
    let device_name = device_name.or(present.device_name.as_ref().map(Name::as_str)).filter(|name| !name.is_empty());
    let spec = VnicSpec {
        addresses: addresses.unwrap_or(&present.addresses).to_vec(),
        device_name: device_name.map(str::to_owned),
        ..VnicSpec::new(present.settings.clone(), present.mac_source.clone())
    };
    if spec.addresses == present.addresses && device_name == present.device_name.as_ref().map(Name::as_str) {
        return Ok(());
    }
    update(draft, profile, name, &spec, None)
}

/// Addresses and the device name belong to the profile, even if an updating template defines the vNIC. A command
/// that involves neither is rejected as in 0.2, whose logs must replay with the same result.
fn sets_only_its_own(before: &Vnic, spec: &VnicSpec) -> bool {
    let is_involved = has_host_settings(spec) || !before.addresses.is_empty() || before.device_name.is_some();
    is_involved && spec.settings == before.settings && spec.mac == before.mac_source
}

/// Whether the vNIC has one of the settings that 0.3 introduced.
fn has_host_settings(spec: &VnicSpec) -> bool {
    let has_ip_settings = !spec.settings.ip_pools.is_empty() || !spec.settings.routes.is_empty();
    has_ip_settings || !spec.addresses.is_empty() || spec.device_name.is_some()
}

pub(super) fn add_from_template(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    template: &VnicTemplate,
    mac: Option<MacAddress>,
) -> Result<(), Rejection> {
    add(draft, profile, name, &vnic_spec(template), &field(KIND, name), mac)
}

/// Adds a vNIC with its own MAC and no home yet. `field` is its path in the request. `wanted` requests a specific MAC
/// from its pool.
pub(super) fn add(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    spec: &VnicSpec,
    field: &str,
    wanted: Option<MacAddress>,
) -> Result<(), Rejection> {
    let path = adapter_path(profile, KIND, name);
    if draft.require::<Profile>(profile)?.vnics.contains_key(name) {
        return Err(Rejection::AdapterExists { field: field.to_owned(), adapter: path });
    }
    check_vnic(draft, field, name, spec)?;
    let device_name = device_name(spec, profile, field)?;
    let VnicSpec { settings, mac: mut mac_source, addresses, device_name: _ } = spec.clone();
    let mac = match (wanted, &mut mac_source) {
        (Some(mac), MacSource::Pool(pool)) => {
            let field = &format!("template_macs[{name}]");
            *pool = pool_holding(draft, pool, mac);
            check_of_pool(draft, pool, mac, field)?;
            draft.claim_mac(mac, Taker { field, adapter: &path }).map(|()| mac)?
        }
        (_, source) => obtain(draft, source, field, &path)?,
    };
    let (id, home) = draft.start_adapter(draft.former_of_mac(mac))?;
    let vnic = Vnic { name: name.clone(), id, mac, mac_source, settings, home, addresses, device_name };
    draft.edit::<Profile>(profile)?.vnics.insert(name.clone(), vnic);
    Ok(())
}

fn obtain(draft: &mut Draft<'_>, source: &MacSource, field: &str, adapter: &str) -> Result<MacAddress, Rejection> {
    match source {
        MacSource::Pool(pool) => draft.draw_mac(pool, Taker { field: &format!("{field}.mac_pool"), adapter }),
        MacSource::Fixed(mac) => {
            draft.claim_mac(*mac, Taker { field: &format!("{field}.fixed_mac"), adapter }).map(|()| *mac)
        }
    }
}
