//! Checks of values that more than one operation needs.

use std::net::IpAddr;

use twinrail_proto::domain::{
    AccessList, Director, MAX_ADAPTERS_PER_PROFILE, Name, QosPolicy, RailAddresses, ResourceKey, San, Server,
};

use crate::state::draft::Draft;
use crate::state::limits::{MAX_MACHINE_TEXT, MAX_VNIC_NAME, RESERVED_DEVICE_NAMES};
use crate::state::references::references;
use crate::state::stored_resource::StoredResource;
use crate::state::{Rejection, VhbaSpec, rules};

pub(super) fn invalid(field: &str, problem: impl ToString) -> Rejection {
    Rejection::Invalid { field: field.to_owned(), problem: problem.to_string() }
}

/// Checks an ID, a port name or an address: 1 to `longest` printable ASCII characters, without spaces.
pub(super) fn check_text(field: &str, text: &str, longest: usize) -> Result<(), Rejection> {
    if text.is_empty() {
        return Err(invalid(field, "must not be empty"));
    }
    if let Some(odd) = text.chars().find(|c| !c.is_ascii_graphic()) {
        return Err(invalid(
            field,
            format!("contains the invalid character {odd:?}; use printable ASCII without spaces"),
        ));
    }
    if text.len() > longest {
        return Err(invalid(field, format!("has {} characters; at most {longest} are allowed", text.len())));
    }
    Ok(())
}

pub(super) fn check_machine_text(field: &str, text: &Option<String>) -> Result<(), Rejection> {
    text.as_ref().map_or(Ok(()), |text| check_text(field, text, MAX_MACHINE_TEXT))
}

/// Checks that both addresses are unicast host addresses, that they differ, and that none of `others` uses either.
pub(super) fn check_rails(
    field: &str,
    rails: &RailAddresses,
    others: impl Iterator<Item = (ResourceKey, RailAddresses)>,
) -> Result<(), Rejection> {
    for (rail, address) in [("a", rails.a), ("b", rails.b)] {
        if address.is_unspecified() || address.is_multicast() || is_broadcast(address) {
            let problem = format!("{address} is not a unicast host address; use the machine's address on this rail");
            return Err(invalid(&format!("{field}.{rail}"), problem));
        }
    }
    if rails.a == rails.b {
        let problem = format!("{} is used on both rails; each rail needs a different address", rails.a);
        return Err(invalid(&format!("{field}.b"), problem));
    }
    for (holder, taken) in others {
        for (rail, address) in [("a", rails.a), ("b", rails.b)] {
            if [taken.a, taken.b].contains(&address) {
                return Err(Rejection::AddressTaken { field: format!("{field}.{rail}"), address, holder });
            }
        }
    }
    Ok(())
}

/// The rail addresses that `wanted` must not clash with: those of the other machines of the same kind as `own`. From
/// [`rules::UNIQUE_RAIL_ADDRESSES`] on, machines of the other kind count too, unless `own` already has `wanted`.
pub(super) fn other_rails(
    draft: &Draft<'_>,
    own: &ResourceKey,
    wanted: RailAddresses,
) -> impl Iterator<Item = (ResourceKey, RailAddresses)> {
    let all = || {
        let directors = draft.all::<Director>().map(|it| (Director::key(&it.name), it.rails));
        directors.chain(draft.all::<Server>().filter_map(|it| Some((Server::key(&it.name), it.rails?))))
    };
    let moves =
        draft.rules >= rules::UNIQUE_RAIL_ADDRESSES && !all().any(|(key, rails)| key == *own && rails == wanted);
    all().filter(move |(key, _)| key != own && (key.kind == own.kind || moves))
}

fn is_broadcast(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.is_broadcast())
}

/// Checks that a name is usable for a vNIC's Linux device.
pub(super) fn check_device_name(field: &str, name: &Name) -> Result<(), Rejection> {
    let length = name.as_str().len();
    if length > MAX_VNIC_NAME {
        let problem = format!(
            "'{name}' has {length} characters; a vNIC name is a Linux device name and can have at most \
                 {MAX_VNIC_NAME}"
        );
        return Err(invalid(field, problem));
    }
    if RESERVED_DEVICE_NAMES.contains(&name.as_str()) {
        let problem = format!("'{name}' is a reserved device name in Linux; choose another vNIC name");
        return Err(invalid(field, problem));
    }
    Ok(())
}

/// Checks all settings of a vHBA except its WWNs.
pub(super) fn check_vhba(draft: &Draft<'_>, field: &str, spec: &VhbaSpec) -> Result<(), Rejection> {
    draft.refer::<San>(&spec.san, || format!("{field}.san"))?;
    spec.luns.check().map_err(|error| invalid(&format!("{field}.boot_lun"), error))?;
    check_qos(draft, field, spec.qos.as_ref())
}

pub(super) fn check_qos(draft: &Draft<'_>, field: &str, qos: Option<&Name>) -> Result<(), Rejection> {
    qos.map_or(Ok(()), |qos| draft.refer::<QosPolicy>(qos, || format!("{field}.qos_policy")).map(drop))
}

pub(super) fn check_access_list(draft: &Draft<'_>, field: &str, list: Option<&Name>) -> Result<(), Rejection> {
    list.map_or(Ok(()), |list| draft.refer::<AccessList>(list, || format!("{field}.access_list")).map(drop))
}

pub(super) fn check_count(field: &str, count: usize, limit: usize) -> Result<(), Rejection> {
    if count > limit {
        return Err(invalid(field, format!("has {count} entries; at most {limit} are allowed")));
    }
    Ok(())
}

pub(super) fn check_adapter_count(what: impl FnOnce() -> String, count: usize) -> Result<(), Rejection> {
    if count > MAX_ADAPTERS_PER_PROFILE {
        let limit = MAX_ADAPTERS_PER_PROFILE;
        return Err(Rejection::LimitReached { field: None, what: format!("adapters of {}", what()), limit });
    }
    Ok(())
}

pub(super) fn check_unused(draft: &Draft<'_>, key: &ResourceKey) -> Result<(), Rejection> {
    let users = references(draft).filter(|reference| reference.is_to(key)).map(|reference| reference.user());
    draft.check_unreferenced(key.clone(), users)
}
