//! Renaming of resources. The same command updates all references, and makes no other change.

use std::collections::BTreeSet;

use twinrail_proto::domain::{
    AccessList, AdapterKind, BindingPhase, Director, Lan, MacSource, Name, Pool, Profile, QosPolicy, ResourceKey,
    ResourceKind, Revision, San, Server, Template, User, Vhba, Vnic, WwnSource,
};

use super::adapters::{check_changeable, id_of};
use super::checks::{check_device_name, invalid};
use super::{directors, servers};
use crate::state::Rejection;
use crate::state::draft::{Draft, adapter_path};
use crate::state::rules;
use crate::state::stored_resource::StoredResource;

pub(super) fn rename(
    draft: &mut Draft<'_>,
    key: &ResourceKey,
    to: &Name,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    let from = &key.name;
    draft.renamed = Some((key.to_string(), ResourceKey { kind: key.kind, name: to.clone() }.to_string()));
    match key.kind {
        ResourceKind::Server => {
            let server = take::<Server>(draft, from, if_match)?;
            servers::rename(draft, server, to)?;
        }
        ResourceKind::Lan => {
            let lan = take::<Lan>(draft, from, if_match)?;
            draft.create(Lan { name: to.clone(), ..lan })?;
        }
        ResourceKind::San => {
            let san = take::<San>(draft, from, if_match)?;
            draft.create(San { name: to.clone(), ..san })?;
            draft.extras.renamed_san = Some((from.clone(), to.clone()));
        }
        ResourceKind::Template => {
            let template = take::<Template>(draft, from, if_match)?;
            draft.create(Template { name: to.clone(), ..template })?;
        }
        ResourceKind::Pool => {
            let pool = take::<Pool>(draft, from, if_match)?;
            draft.create(Pool { name: to.clone(), ..pool })?;
        }
        ResourceKind::QosPolicy => {
            let policy = take::<QosPolicy>(draft, from, if_match)?;
            draft.create(QosPolicy { name: to.clone(), ..policy })?;
        }
        ResourceKind::AccessList => {
            let list = take::<AccessList>(draft, from, if_match)?;
            draft.create(AccessList { name: to.clone(), ..list })?;
        }
        ResourceKind::Director => {
            let director = take::<Director>(draft, from, if_match)?;
            directors::check_is_no_home(draft, from)?;
            draft.create(Director { name: to.clone(), ..director })?;
            directors::change_uplinks(draft, from, Some(to))?;
        }
        ResourceKind::User => {
            let user = take::<User>(draft, from, if_match)?;
            return draft.create(User { name: to.clone(), ..user });
        }
        ResourceKind::Profile => profile(draft, from, to, if_match)?,
        ResourceKind::Failover => return Err(invalid("name", "a failover cannot be renamed")),
    }
    let replace = |kind, name: &mut Name| {
        if kind == key.kind && name == from {
            *name = to.clone();
        }
    };
    change_each(draft, |profile| visit_profile(profile, replace));
    change_each(draft, |template| visit_template(template, replace));
    change_each(draft, |director: &mut Director| {
        director.server.iter_mut().for_each(|server| replace(ResourceKind::Server, server));
    });
    change_each(draft, |lan| visit_lan(lan, replace));
    change_each(draft, |san: &mut San| visit_set(ResourceKind::Pool, &mut san.allowed_wwn_pools, replace));
    Ok(())
}

fn take<T: StoredResource>(draft: &mut Draft<'_>, name: &Name, if_match: Option<Revision>) -> Result<T, Rejection> {
    draft.check_etag::<T>(name, if_match)?;
    let value = draft.require::<T>(name)?.clone();
    draft.remove::<T>(name);
    Ok(value)
}

/// Renames a profile. If it is deployed, its server keeps using the old name until the binding ends.
fn profile(draft: &mut Draft<'_>, from: &Name, to: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    let mut profile = take::<Profile>(draft, from, if_match)?;
    let there = profile.name_there().clone();
    let has_data = !profile.volumes.is_empty() || !profile.lun_records.is_empty();
    if let Some(binding) = &mut profile.binding {
        binding.renamed.profile = Some(there);
    } else if draft.rules >= rules::LOCAL_NAMES && has_data && profile.application.needs_stop() {
        profile.local_name = Some(there);
    }
    draft.create(Profile { name: to.clone(), ..profile })?;
    draft.extras.renamed_profile = Some((from.clone(), to.clone()));
    Ok(())
}

/// A profile with mounts or a service keeps the name that its server knows, also on the next server. Otherwise a
/// takeover would change its mount paths and its unit.
pub(super) fn keep_local_names(draft: &mut Draft<'_>, of_all: bool) -> Result<(), Rejection> {
    let change = |profile: &Profile| {
        let is_kept = profile.application.needs_stop() || profile.local_name.is_some();
        let local_name = Some(profile.name_there()).filter(|there| is_kept && **there != profile.name);
        (local_name != profile.local_name.as_ref()).then(|| (profile.name.clone(), local_name.cloned()))
    };
    let changes: Vec<_> = match of_all {
        true => draft.all::<Profile>().filter_map(change).collect(),
        false => draft.edited::<Profile>().filter_map(change).collect(),
    };
    for (name, local_name) in changes {
        draft.edit::<Profile>(&name)?.local_name = local_name;
    }
    Ok(())
}

pub(super) fn adapter(
    draft: &mut Draft<'_>,
    profile: &Name,
    (kind, from): (AdapterKind, &Name),
    to: &Name,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    let id = check_changeable(draft, profile, (kind, from), if_match)?;
    if id_of(draft.require(profile)?, kind, to).is_some() {
        return Err(Rejection::AdapterExists { field: "new_id".to_owned(), adapter: adapter_path(profile, kind, to) });
    }
    if kind == AdapterKind::Vnic {
        check_device_name("new_id", to)?;
    }
    draft.renamed = Some((adapter_path(profile, kind, from), adapter_path(profile, kind, to)));
    let edited = draft.edit::<Profile>(profile)?;
    let device =
        edited.vnics.get(from).filter(|_| kind == AdapterKind::Vnic).map_or(from.clone(), |it| edited.device_of(it));
    match kind {
        AdapterKind::Vnic => {
            let vnic = edited.vnics.remove(from);
            edited.vnics.extend(vnic.map(|it| (to.clone(), Vnic { name: to.clone(), ..it })));
        }
        AdapterKind::Vhba => {
            let vhba = edited.vhbas.remove(from);
            edited.vhbas.extend(vhba.map(|it| (to.clone(), Vhba { name: to.clone(), ..it })));
            edited.application.mounts.values_mut().filter(|it| it.vhba == *from).for_each(|it| it.vhba = to.clone());
        }
    }
    if let Some(binding) = &mut edited.binding {
        binding.renamed.adapters.entry(id).or_insert(device);
    }
    Ok(())
}

/// Applies `change` to every resource of one kind, and puts only the changed ones into the draft.
fn change_each<T: StoredResource>(draft: &mut Draft<'_>, change: impl Fn(&mut T)) {
    let changed = |before: &T| {
        let mut after = before.clone();
        change(&mut after);
        (after != *before).then_some(after)
    };
    let changed: Vec<T> = draft.all::<T>().filter_map(changed).collect();
    changed.into_iter().for_each(|it| draft.put(it));
}

/// Visits each reference to another resource. Homes are skipped: a director that is a home cannot be renamed.
fn visit_profile(profile: &mut Profile, visit: impl Fn(ResourceKind, &mut Name)) {
    visit_set(ResourceKind::Profile, &mut profile.application.settings.after, &visit);
    profile.template.iter_mut().for_each(|it| visit(ResourceKind::Template, it));
    if let Some(binding) = &mut profile.binding {
        visit(ResourceKind::Server, &mut binding.server);
        if let BindingPhase::Releasing { to: Some(target) } = &mut binding.phase {
            visit(ResourceKind::Server, target);
        }
        binding.displaced_from.iter_mut().for_each(|server| visit(ResourceKind::Server, server));
        binding.prepared.iter_mut().for_each(|it| visit(ResourceKind::Server, &mut it.server));
        binding.pending.iter_mut().flat_map(|it| &mut it.to).for_each(|it| visit(ResourceKind::Server, it));
    }
    profile.service_state.failed_on.iter_mut().for_each(|server| visit(ResourceKind::Server, server));
    if let Some(record) = &mut profile.last_move {
        std::iter::once(&mut record.from).chain(&mut record.to).for_each(|it| visit(ResourceKind::Server, it));
    }
    for vnic in profile.vnics.values_mut() {
        vnic.settings.ip_pools.iter_mut().for_each(|it| visit(ResourceKind::Pool, it));
        visit(ResourceKind::Lan, &mut vnic.settings.lan);
        vnic.settings.qos.iter_mut().for_each(|it| visit(ResourceKind::QosPolicy, it));
        vnic.settings.restrictions.access_list.iter_mut().for_each(|it| visit(ResourceKind::AccessList, it));
        if let MacSource::Pool(pool) = &mut vnic.mac_source {
            visit(ResourceKind::Pool, pool);
        }
    }
    for vhba in profile.vhbas.values_mut() {
        visit(ResourceKind::San, &mut vhba.san);
        vhba.qos.iter_mut().for_each(|it| visit(ResourceKind::QosPolicy, it));
        if let WwnSource::Pool(pool) = &mut vhba.wwn_source {
            visit(ResourceKind::Pool, pool);
        }
    }
    for (_, home) in profile.homes_mut() {
        home.successors.iter_mut().chain(&mut home.fallbacks).for_each(|name| visit(ResourceKind::Director, name));
    }
}

fn visit_template(template: &mut Template, visit: impl Fn(ResourceKind, &mut Name)) {
    visit_set(ResourceKind::Profile, &mut template.application.settings.after, &visit);
    for vnic in template.vnics.values_mut() {
        visit(ResourceKind::Lan, &mut vnic.settings.lan);
        vnic.settings.qos.iter_mut().for_each(|it| visit(ResourceKind::QosPolicy, it));
        vnic.settings.restrictions.access_list.iter_mut().for_each(|it| visit(ResourceKind::AccessList, it));
        visit(ResourceKind::Pool, &mut vnic.mac_pool);
        vnic.settings.ip_pools.iter_mut().for_each(|it| visit(ResourceKind::Pool, it));
    }
    for vhba in template.vhbas.values_mut() {
        visit(ResourceKind::San, &mut vhba.san);
        vhba.qos.iter_mut().for_each(|it| visit(ResourceKind::QosPolicy, it));
        visit(ResourceKind::Pool, &mut vhba.wwn_pool);
    }
}

fn visit_lan(lan: &mut Lan, visit: impl Fn(ResourceKind, &mut Name)) {
    lan.limits.access_list.iter_mut().for_each(|it| visit(ResourceKind::AccessList, it));
    visit_set(ResourceKind::Pool, &mut lan.limits.allowed_mac_pools, visit);
}

fn visit_set(kind: ResourceKind, names: &mut BTreeSet<Name>, visit: impl Fn(ResourceKind, &mut Name)) {
    for mut name in std::mem::take(names) {
        visit(kind, &mut name);
        names.insert(name);
    }
}
