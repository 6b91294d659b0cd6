//! LANs and SANs: the external networks, and the ports through which directors reach them.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    Adapter, AdapterKind, Director, Lan, MAX_RESTRICTION_ENTRIES, MacAddress, Name, Profile, Revision, San, SanDisk,
    SanProblem, SanSpec, Wwn,
};

use super::checks::{check_access_list, check_count, check_text, invalid};
use super::homes::{drop_successors, paths_of_homes};
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::identity::Identity;
use crate::state::limits::MAX_VNIC_NAME;

pub(super) fn create_lan(draft: &mut Draft<'_>, lan: &Lan) -> Result<(), Rejection> {
    check_lan(draft, lan)?;
    draft.create(lan.clone())
}

pub(super) fn update_lan(draft: &mut Draft<'_>, lan: &Lan, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Lan>(&lan.name, if_match)?;
    check_lan(draft, lan)?;
    give_up_uplinks(draft, AdapterKind::Vnic, &lan.name, &lan.uplinks)?;
    draft.put(lan.clone());
    Ok(())
}

pub(super) fn create_san(draft: &mut Draft<'_>, spec: &SanSpec) -> Result<(), Rejection> {
    let san = check_san(draft, spec)?;
    draft.create(san)
}

fn cannot_become(before: &SanDisk, after: &SanDisk) -> Option<String> {
    let SanDisk { octets, block_length } = before;
    if after.block_length != *block_length {
        return Some(format!("the block size of a disk cannot be changed; specify block={block_length}"));
    }
    (after.octets < *octets)
        .then(|| format!("the disk has {octets} bytes and cannot shrink; create a new disk and delete this one"))
}

/// An omitted CHAP secret keeps its value. A disk cannot shrink, because servers may be using it.
pub(super) fn update_san(draft: &mut Draft<'_>, san: &SanSpec, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<San>(&san.name, if_match)?;
    let before = SanSpec::from(draft.require::<San>(&san.name)?.clone());
    let mut san = san.clone();
    san.keep_secrets(&before);
    for (name, disk) in &san.disks {
        if let Some(problem) = before.disks.get(name).and_then(|it| cannot_become(it, disk)) {
            return Err(invalid(&format!("san.disks[{name}]"), problem));
        }
    }
    // A new prefix gives each vHBA a new initiator name, and a login under that name would not end the old sessions.
    let renames = san.initiator_prefix != before.initiator_prefix;
    let is_home =
        |it: &Adapter<'_>| it.kind == AdapterKind::Vhba && *it.network == san.name && it.home.director.is_some();
    if renames && draft.all::<Profile>().any(|it| it.adapters().any(|it| is_home(&it))) {
        return Err(invalid(
            "san.initiator_prefix",
            "cannot be changed while a vHBA on this SAN is deployed; undeploy its profile first",
        ));
    }
    let checked = check_san(draft, &san)?;
    give_up_uplinks(draft, AdapterKind::Vhba, &san.name, &san.uplinks)?;
    draft.put(checked);
    Ok(())
}

fn check_san(draft: &Draft<'_>, spec: &SanSpec) -> Result<San, Rejection> {
    let san = spec.check().map_err(|SanProblem { field, problem }| invalid(&format!("san.{field}"), problem))?;
    check_directors(draft, "san", &spec.uplinks)?;
    check_pools::<Wwn>(draft, "san.allowed_wwn_pools", &spec.allowed_wwn_pools)?;
    Ok(san)
}

/// Checks the limits, and that each uplink is a valid network device name on an existing director.
fn check_lan(draft: &Draft<'_>, lan: &Lan) -> Result<(), Rejection> {
    for (director, device) in &lan.uplinks {
        let field = format!("lan.uplinks[{director}]");
        check_text(&field, device, MAX_VNIC_NAME)?;
        if device.contains('/') || device == "." || device == ".." {
            return Err(invalid(&field, format!("'{device}' is not a network device name")));
        }
    }
    let limits = &lan.limits;
    check_count("lan.limits.allowed_prefixes", limits.allowed_prefixes.len(), MAX_RESTRICTION_ENTRIES)?;
    check_count("lan.limits.peers", limits.peers.len(), MAX_RESTRICTION_ENTRIES)?;
    check_pools::<MacAddress>(draft, "lan.limits.allowed_mac_pools", &limits.allowed_mac_pools)?;
    check_access_list(draft, "lan.limits", limits.access_list.as_ref())?;
    check_directors(draft, "lan", &lan.uplinks)
}

/// Checks that each pool exists and contains this kind of identity.
fn check_pools<I: Identity>(draft: &Draft<'_>, field: &str, pools: &BTreeSet<Name>) -> Result<(), Rejection> {
    check_count(field, pools.len(), MAX_RESTRICTION_ENTRIES)?;
    pools.iter().try_for_each(|pool| draft.pool_ranges::<I>(pool, field).map(drop))
}

fn check_directors<P>(draft: &Draft<'_>, resource: &str, uplinks: &BTreeMap<Name, P>) -> Result<(), Rejection> {
    uplinks.keys().try_for_each(|director| {
        draft.refer::<Director>(director, || format!("{resource}.uplinks[{director}]")).map(drop)
    })
}

/// Handles the directors that are not in the new `uplinks`: removes them as successors of the network's adapters, and
/// rejects the change if one of them is still a home.
fn give_up_uplinks<P>(
    draft: &mut Draft<'_>,
    kind: AdapterKind,
    network: &Name,
    uplinks: &BTreeMap<Name, P>,
) -> Result<(), Rejection> {
    let loses = |director: &Name| !uplinks.contains_key(director);
    let concerned = |profile: &Profile| {
        profile
            .adapters()
            .find(|it| it.kind == kind && it.network == network && it.home.director.as_ref().is_some_and(loses))
            .and_then(|it| it.home.director.clone())
    };
    if let Some(director) = draft.all::<Profile>().find_map(concerned) {
        let mut paths = draft.all::<Profile>().flat_map(|profile| {
            paths_of_homes(profile, |it, home| it.kind == kind && it.network == network && *home == director)
        });
        let adapter = paths.next().unwrap_or_default();
        let others = paths.count();
        let field = format!("{}.uplinks[{director}]", if kind == AdapterKind::Vnic { "lan" } else { "san" });
        return Err(Rejection::UplinkInUse { field, director: director.clone(), adapter, others });
    }
    drop_successors(draft, |it, successor| it.kind == kind && it.network == network && loses(successor))
}
