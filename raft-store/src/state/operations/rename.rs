//! Renaming of resources. The same command updates all references, and makes no other change.

use twinrail_proto::domain::{
    AdapterKind, BindingPhase, Director, Lan, MacSource, Name, Pool, Profile, QosPolicy, ResourceKey, ResourceKind,
    Revision, San, Server, Template, Vhba, Vnic, WwnSource,
};

use super::checks::{check_device_name, check_not_ruled, invalid};
use super::{directors, servers};
use crate::state::Rejection;
use crate::state::draft::{Draft, adapter_path};
use crate::state::stored_resource::StoredResource;

pub(super) fn rename(
    draft: &mut Draft<'_>,
    key: &ResourceKey,
    to: &Name,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    let from = &key.name;
    draft.note_rename(key.to_string(), ResourceKey { kind: key.kind, name: to.clone() }.to_string());
    match key.kind {
        ResourceKind::Server => {
            let server = take::<Server>(draft, from, if_match)?;
            servers::rename(draft, server, to)?;
            follow(draft, |profile| server_of_profile(profile, from, to), |_| {})
        }
        ResourceKind::Lan => {
            let lan = take::<Lan>(draft, from, if_match)?;
            draft.create(Lan { name: to.clone(), ..lan })?;
            follow(draft, |profile| lan_of_profile(profile, from, to), |template| lan_of_template(template, from, to))
        }
        ResourceKind::San => {
            let san = take::<San>(draft, from, if_match)?;
            draft.create(San { name: to.clone(), ..san })?;
            draft.renamed_san = Some((from.clone(), to.clone()));
            follow(draft, |profile| san_of_profile(profile, from, to), |template| san_of_template(template, from, to))
        }
        ResourceKind::Profile => profile(draft, from, to, if_match),
        ResourceKind::Template => {
            let template = take::<Template>(draft, from, if_match)?;
            draft.create(Template { name: to.clone(), ..template })?;
            follow(draft, |profile| profile.template.iter_mut().for_each(|it| replace(it, from, to)), |_| {})
        }
        ResourceKind::Pool => {
            let pool = take::<Pool>(draft, from, if_match)?;
            draft.create(Pool { name: to.clone(), ..pool })?;
            follow(draft, |profile| pool_of_profile(profile, from, to), |template| pool_of_template(template, from, to))
        }
        ResourceKind::QosPolicy => {
            let policy = take::<QosPolicy>(draft, from, if_match)?;
            draft.create(QosPolicy { name: to.clone(), ..policy })?;
            follow(draft, |profile| qos_of_profile(profile, from, to), |template| qos_of_template(template, from, to))
        }
        ResourceKind::Director => {
            let director = take::<Director>(draft, from, if_match)?;
            directors::check_is_no_home(draft, from)?;
            draft.create(Director { name: to.clone(), ..director })?;
            directors::change_uplinks(draft, from, Some(to))?;
            follow(draft, |profile| successors_of_profile(profile, from, to), |_| {})
        }
        ResourceKind::Failover => Err(invalid("name", "a failover cannot be renamed")),
    }
}

fn take<T: StoredResource>(draft: &mut Draft<'_>, name: &Name, if_match: Option<Revision>) -> Result<T, Rejection> {
    draft.check_etag::<T>(name, if_match)?;
    let value = draft.require::<T>(name)?.clone();
    draft.remove::<T>(name);
    Ok(value)
}

/// Its server goes on with the names that it knows.
fn profile(draft: &mut Draft<'_>, from: &Name, to: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    let mut profile = take::<Profile>(draft, from, if_match)?;
    if let Some(binding) = &mut profile.binding {
        binding.renamed.profile.get_or_insert_with(|| from.clone());
    }
    draft.create(Profile { name: to.clone(), ..profile })?;
    draft.renamed_profile = Some((from.clone(), to.clone()));
    Ok(())
}

pub(super) fn adapter(
    draft: &mut Draft<'_>,
    profile: &Name,
    (kind, from): (AdapterKind, &Name),
    to: &Name,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let present = draft.require::<Profile>(profile)?;
    let id = match kind {
        AdapterKind::Vnic => present.vnics.get(from).map(|it| it.id),
        AdapterKind::Vhba => present.vhbas.get(from).map(|it| it.id),
    };
    let id = id.ok_or_else(|| Rejection::AdapterNotFound { adapter: adapter_path(profile, kind, from) })?;
    check_not_ruled(draft, present, kind, from)?;
    let taken = match kind {
        AdapterKind::Vnic => present.vnics.contains_key(to),
        AdapterKind::Vhba => present.vhbas.contains_key(to),
    };
    if taken {
        return Err(Rejection::AdapterExists { field: "new_id".to_owned(), adapter: adapter_path(profile, kind, to) });
    }
    if kind == AdapterKind::Vnic {
        check_device_name("new_id", to)?;
    }
    draft.note_rename(adapter_path(profile, kind, from), adapter_path(profile, kind, to));
    let edited = draft.edit::<Profile>(profile)?;
    match kind {
        AdapterKind::Vnic => {
            let vnic = edited.vnics.remove(from);
            edited.vnics.extend(vnic.map(|it| (to.clone(), Vnic { name: to.clone(), ..it })));
        }
        AdapterKind::Vhba => {
            let vhba = edited.vhbas.remove(from);
            edited.vhbas.extend(vhba.map(|it| (to.clone(), Vhba { name: to.clone(), ..it })));
        }
    }
    if let Some(binding) = &mut edited.binding {
        binding.renamed.adapters.entry(id).or_insert_with(|| from.clone());
    }
    Ok(())
}

/// Changes the profiles and templates that refer to what was renamed; the others are not touched.
fn follow(
    draft: &mut Draft<'_>,
    in_profile: impl Fn(&mut Profile),
    in_template: impl Fn(&mut Template),
) -> Result<(), Rejection> {
    let changed = |before: &Profile| {
        let mut after = before.clone();
        in_profile(&mut after);
        (after != *before).then_some(after)
    };
    let profiles: Vec<Profile> = draft.all::<Profile>().filter_map(changed).collect();
    profiles.into_iter().for_each(|profile| draft.put(profile));
    let changed = |before: &Template| {
        let mut after = before.clone();
        in_template(&mut after);
        (after != *before).then_some(after)
    };
    let templates: Vec<Template> = draft.all::<Template>().filter_map(changed).collect();
    templates.into_iter().for_each(|template| draft.put(template));
    Ok(())
}

fn replace(name: &mut Name, from: &Name, to: &Name) {
    if name == from {
        *name = to.clone();
    }
}

fn server_of_profile(profile: &mut Profile, from: &Name, to: &Name) {
    if let Some(binding) = &mut profile.binding {
        replace(&mut binding.server, from, to);
        if let BindingPhase::Releasing { to: Some(target) } = &mut binding.phase {
            replace(target, from, to);
        }
    }
}

fn successors_of_profile(profile: &mut Profile, from: &Name, to: &Name) {
    let homes =
        profile.vnics.values_mut().map(|it| &mut it.home).chain(profile.vhbas.values_mut().map(|it| &mut it.home));
    homes.flat_map(|it| &mut it.successors).for_each(|it| replace(it, from, to));
}

fn lan_of_profile(profile: &mut Profile, from: &Name, to: &Name) {
    profile.vnics.values_mut().for_each(|vnic| replace(&mut vnic.settings.lan, from, to));
}

fn lan_of_template(template: &mut Template, from: &Name, to: &Name) {
    template.vnics.values_mut().for_each(|vnic| replace(&mut vnic.settings.lan, from, to));
}

fn san_of_profile(profile: &mut Profile, from: &Name, to: &Name) {
    profile.vhbas.values_mut().for_each(|vhba| replace(&mut vhba.san, from, to));
}

fn san_of_template(template: &mut Template, from: &Name, to: &Name) {
    template.vhbas.values_mut().for_each(|vhba| replace(&mut vhba.san, from, to));
}

fn pool_of_profile(profile: &mut Profile, from: &Name, to: &Name) {
    for vnic in profile.vnics.values_mut() {
        if let MacSource::Pool(pool) = &mut vnic.mac_source {
            replace(pool, from, to);
        }
    }
    for vhba in profile.vhbas.values_mut() {
        if let WwnSource::Pool(pool) = &mut vhba.wwn_source {
            replace(pool, from, to);
        }
    }
}

fn pool_of_template(template: &mut Template, from: &Name, to: &Name) {
    template.vnics.values_mut().for_each(|vnic| replace(&mut vnic.mac_pool, from, to));
    template.vhbas.values_mut().for_each(|vhba| replace(&mut vhba.wwn_pool, from, to));
}

fn qos_of_profile(profile: &mut Profile, from: &Name, to: &Name) {
    let policies = profile.vnics.values_mut().map(|it| &mut it.settings.qos);
    policies.chain(profile.vhbas.values_mut().map(|it| &mut it.qos)).flatten().for_each(|it| replace(it, from, to));
}

fn qos_of_template(template: &mut Template, from: &Name, to: &Name) {
    let policies = template.vnics.values_mut().map(|it| &mut it.settings.qos);
    policies.chain(template.vhbas.values_mut().map(|it| &mut it.qos)).flatten().for_each(|it| replace(it, from, to));
}
