//! A new profile from a snapshot. It keeps what an unchanged service needs, and nothing that ties it to production.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    Application, Attachment, Lan, MacSource, Name, OnFailure, Origin, Pool, PoolRanges, Profile, Settings, VlanId,
    VlanMode, Vnic, VnicSettings, WwnSource,
};

use super::checks::{refused, snapshot_of};
use crate::state::draft::Draft;
use crate::state::operations::profiles;
use crate::state::{CloneSpec, ProfileSpec, Rejection, VhbaSpec, VnicSpec};

pub(super) fn create(draft: &mut Draft<'_>, spec: &CloneSpec) -> Result<(), Rejection> {
    let original = draft.require::<Profile>(&spec.original)?.clone();
    let parts = &snapshot_of(&original, &spec.snapshot)?.parts;
    let mut profile = ProfileSpec { application: application_like(&original.application), ..ProfileSpec::default() };
    for (name, vnic) in &original.vnics {
        profile.vnics.insert(name.clone(), vnic_like(draft, spec, vnic)?);
    }
    let mut volumes = BTreeMap::new();
    for (mount, part) in parts {
        let san = draft.volume(&part.volume)?.san.clone();
        profile.vhbas.insert(part.mount.vhba.clone(), vhba_like(draft, &original, &san)?);
        profile.application.mounts.insert(mount.clone(), part.mount.clone());
        let copy = draft.new_volume(&spec.name, mount, san, Origin::CopyOf(part.volume.clone()))?;
        volumes.insert(mount.clone(), Attachment::new(copy, false));
    }
    profiles::create(draft, &spec.name, &profile)?;
    let storage = &mut draft.edit::<Profile>(&spec.name)?.storage;
    storage.volumes = volumes;
    storage.original = Some(original.storage.original.as_ref().unwrap_or(original.name_there()).clone());
    Ok(())
}

fn application_like(original: &Application) -> Application {
    let Settings { on_failure, max_restarts, memory, .. } = original.settings;
    let on_failure = if on_failure == OnFailure::Move { OnFailure::Restart } else { on_failure };
    let settings = Settings { on_failure, max_restarts, memory, own_network: true, ..Settings::default() };
    Application { service: original.service.clone(), settings, ..Application::default() }
}

fn vnic_like(draft: &Draft<'_>, spec: &CloneSpec, vnic: &Vnic) -> Result<VnicSpec, Rejection> {
    let lan = spec.lan.as_ref().unwrap_or(&vnic.settings.lan);
    check_apart(draft, spec, draft.refer::<Lan>(lan, || "lan".to_owned())?)?;
    let pool = match &vnic.mac_source {
        MacSource::Pool(pool) => pool.clone(),
        MacSource::Fixed(_) => first_pool(draft, "MAC", |ranges| matches!(ranges, PoolRanges::Mac(_)))?,
    };
    let settings = VnicSettings {
        lan: lan.clone(),
        vlan: spec.vlan.map_or(VlanMode::Native, VlanMode::Access),
        allowed_macs: Default::default(),
        ip_pools: Vec::new(),
        ..vnic.settings.clone()
    };
    let device_name = vnic.device_name.as_ref().map(Name::to_string);
    Ok(VnicSpec { settings, mac: MacSource::Pool(pool), addresses: vnic.addresses.clone(), device_name })
}

fn vhba_like(draft: &Draft<'_>, original: &Profile, san: &Name) -> Result<VhbaSpec, Rejection> {
    let vhba = original.vhbas.values().find(|vhba| vhba.san == *san);
    let pool = match vhba.map(|vhba| &vhba.wwn_source) {
        Some(WwnSource::Pool(pool)) => pool.clone(),
        _ => first_pool(draft, "WWN", |ranges| matches!(ranges, PoolRanges::Wwn(_)))?,
    };
    let qos = vhba.and_then(|vhba| vhba.qos.clone());
    Ok(VhbaSpec { san: san.clone(), qos, wwn: WwnSource::Pool(pool), luns: Default::default() })
}

fn first_pool(draft: &Draft<'_>, noun: &str, fits: fn(&PoolRanges) -> bool) -> Result<Name, Rejection> {
    let pool = draft.all::<Pool>().find(|pool| fits(&pool.ranges)).map(|pool| pool.name.clone());
    pool.ok_or_else(|| refused(format!("a clone needs new {noun}s; create a {noun} pool first")))
}

/// Two LANs with a port in common are one network.
fn check_apart(draft: &Draft<'_>, spec: &CloneSpec, lan: &Lan) -> Result<(), Rejection> {
    let shares_port =
        |other: &Lan| other.uplinks.iter().any(|(director, port)| lan.uplinks.get(director) == Some(port));
    let lans = draft.names_where::<Lan>(|other| other.name == lan.name || shares_port(other));
    let is_there = |profile: &&Profile| {
        profile.vnics.values().any(|vnic| lans.contains(&vnic.settings.lan) && reaches(&vnic.settings.vlan, spec.vlan))
    };
    let vlan = spec.vlan.map_or("the native VLAN".to_owned(), |vlan| format!("VLAN {vlan}"));
    let network = format!("{vlan} of LAN '{}'", lan.name);
    if is_there(&draft.require(&spec.original)?) {
        return Err(refused(format!("the original is on {network}; choose another network with --vlan or --lan")));
    }
    match draft.all::<Profile>().filter(is_there).find(|other| other.storage.original.is_none() && !spec.force) {
        Some(other) => Err(refused(format!(
            "the clone would reach profile '{}' on {network}; choose another network, or pass --force",
            other.name
        ))),
        None => Ok(()),
    }
}

fn reaches(mode: &VlanMode, vlan: Option<VlanId>) -> bool {
    match (mode, vlan) {
        (VlanMode::Native | VlanMode::Trunk(_), None) => true,
        (VlanMode::Access(own), Some(vlan)) => *own == vlan,
        (VlanMode::Trunk(own), Some(vlan)) => own.contains(&vlan),
        (VlanMode::Native, Some(_)) | (VlanMode::Access(_), None) => false,
    }
}
