//! Runs the operations of a batch. The checks that follow every operation then see only the resulting configuration.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{MacSource, Name, Profile, ResourceKey, ResourceKind, Server, WwnSource};

use super::checks::{check_unused, invalid};
use super::{pools, run_on_machines};
use crate::state::draft::Draft;
use crate::state::limits::{MAX_DESCRIBED, MAX_SOURCE_NAME};
use crate::state::references::references;
use crate::state::stored_resource::{StoredResource, for_each_kind};
use crate::state::{Batch, Operation, ProfileSpec, Rejection};

pub(super) fn run(draft: &mut Draft<'_>, batch: &Batch) -> Result<(), Rejection> {
    if batch.source.chars().count() > MAX_SOURCE_NAME || batch.source.contains(char::is_control) {
        return Err(invalid("source", format!("must be one line of at most {MAX_SOURCE_NAME} characters")));
    }
    let mut ordered = BTreeMap::new();
    for operation in &batch.changes {
        let (stage, resource) =
            operation.stage().ok_or_else(|| invalid("changes", "this change cannot be combined"))?;
        if ordered.insert((stage, resource.clone()), operation).is_some() {
            return Err(invalid("changes", format!("{resource} is changed twice; combine the two changes")));
        }
        reserve_identities(draft, operation);
    }
    for ((_, resource), operation) in &ordered {
        run_part(draft, operation).map_err(|cause| cause.in_change_of(resource))?;
    }
    let deleted = batch.changes.iter().filter_map(|operation| match operation {
        Operation::Delete { key, .. } => Some(key.clone()),
        _ => None,
    });
    delete_all(draft, deleted.collect(), draft.base.prunable(batch))?;
    for ((_, resource), operation) in &ordered {
        if let Operation::CreatePool(pool) | Operation::UpdatePool { pool, .. } = operation {
            pools::check_result(draft, pool).map_err(|cause| cause.in_change_of(resource))?;
        }
    }
    let mut changed = 0;
    for_each_kind!(T => changed += draft.touched::<T>().count());
    draft.describes_fields = changed <= MAX_DESCRIBED;
    Ok(())
}

fn run_part(draft: &mut Draft<'_>, operation: &Operation) -> Result<(), Rejection> {
    match operation {
        // Pools are checked last, so that a range can go to another pool, or be removed with its last user.
        Operation::CreatePool(pool) => draft.create(pool.clone()),
        Operation::UpdatePool { pool, if_match } => pools::replace(draft, pool, *if_match),
        Operation::Delete { key, if_match } => {
            for_each_kind!(T => if key.kind == T::KIND { draft.check_etag::<T>(&key.name, *if_match)? });
            Ok(())
        }
        Operation::BindProfile { server, .. } => {
            check_available(draft, server)?;
            run_on_machines(draft, operation)
        }
        _ => run_on_machines(draft, operation),
    }
}

/// A batch may be applied by a schedule, so it does not overrule the operator who is working on the server.
fn check_available(draft: &Draft<'_>, server: &Name) -> Result<(), Rejection> {
    let found = draft.refer::<Server>(server, || "server".to_owned())?;
    if found.maintenance || found.evacuated {
        return Err(Rejection::ServerInMaintenance { server: server.clone(), is_evacuated: !found.maintenance });
    }
    Ok(())
}

/// No pool allocates an identity that another operation of the batch names.
fn reserve_identities(draft: &mut Draft<'_>, operation: &Operation) {
    let mac = |source: &MacSource| if let MacSource::Fixed(mac) = source { Some(*mac) } else { None };
    let wwns = |source: &WwnSource| match *source {
        WwnSource::Fixed { wwpn, wwnn } => Some((wwpn, wwnn)),
        WwnSource::Pool(_) => None,
    };
    match operation {
        Operation::CreateProfile { spec: ProfileSpec { vnics, vhbas, template_macs, template_wwns, .. }, .. } => {
            let fixed_macs = vnics.values().filter_map(|vnic| mac(&vnic.mac)).chain(template_macs.values().copied());
            let fixed_wwns = vhbas.values().filter_map(|vhba| wwns(&vhba.wwn)).chain(template_wwns.values().copied());
            draft.reserve(fixed_macs, fixed_wwns);
        }
        Operation::CreateVnic { spec, .. } | Operation::UpdateVnic { spec, .. } => draft.reserve(mac(&spec.mac), None),
        Operation::CreateVhba { spec, .. } | Operation::UpdateVhba { spec, .. } => draft.reserve(None, wwns(&spec.wwn)),
        _ => {}
    }
}

/// Resources that refer only to each other are deleted together. A `prunable` one stays if it is in use.
fn delete_all(
    draft: &mut Draft<'_>,
    deleted: BTreeSet<ResourceKey>,
    prunable: BTreeSet<ResourceKey>,
) -> Result<(), Rejection> {
    if deleted.is_empty() && prunable.is_empty() {
        return Ok(());
    }
    let mut unused = &deleted | &prunable;
    let mut needed = Vec::new();
    let mut needed_by: BTreeMap<ResourceKey, Vec<ResourceKey>> = BTreeMap::new();
    for reference in references(draft).filter(|reference| unused.contains(&reference.target())) {
        match reference.owner() {
            owner if unused.contains(&owner) => needed_by.entry(owner).or_default().push(reference.target()),
            _ => needed.push(reference.target()),
        }
    }
    while let Some(key) = needed.pop() {
        if deleted.contains(&key) {
            return check_unused(draft, &key);
        }
        unused.remove(&key);
        needed.extend(needed_by.remove(&key).unwrap_or_default());
    }
    for key in unused {
        if key.kind == ResourceKind::Profile
            && let Some(binding) = &draft.require::<Profile>(&key.name)?.binding
        {
            let cause = Rejection::StillBound { profile: key.name.clone(), server: binding.server.clone() };
            return Err(cause.in_change_of(&format!("the deletion of {key}")));
        }
        for_each_kind!(T => if key.kind == T::KIND { draft.remove::<T>(&key.name) });
    }
    Ok(())
}
