//! Deletion of resources that others can refer to. It is refused while a reference exists.

use twinrail_proto::domain::{
    AccessList, AdapterKind, Lan, MacSource, Name, Pool, Profile, QosPolicy, ResourceKey, ResourceKind, Revision, San,
    Template, User, WwnSource,
};

use super::{directors, profiles, servers};
use crate::state::Rejection;
use crate::state::draft::{Draft, adapter_path};
use crate::state::stored_resource::StoredResource;

pub(super) fn delete(draft: &mut Draft<'_>, key: &ResourceKey, if_match: Option<Revision>) -> Result<(), Rejection> {
    match key.kind {
        ResourceKind::Director => directors::delete(draft, &key.name, if_match),
        ResourceKind::Server => servers::delete(draft, &key.name, if_match),
        ResourceKind::Profile => profiles::delete(draft, &key.name, if_match),
        ResourceKind::Failover => Err(Rejection::NotDeletable { key: key.clone() }),
        ResourceKind::Lan => remove_unused::<Lan>(draft, key, if_match),
        ResourceKind::San => remove_unused::<San>(draft, key, if_match),
        ResourceKind::Pool => remove_unused::<Pool>(draft, key, if_match),
        ResourceKind::QosPolicy => remove_unused::<QosPolicy>(draft, key, if_match),
        ResourceKind::Template => remove_unused::<Template>(draft, key, if_match),
        ResourceKind::User => remove_unused::<User>(draft, key, if_match),
        ResourceKind::AccessList => remove_unused::<AccessList>(draft, key, if_match),
    }
}

fn remove_unused<T: StoredResource>(
    draft: &mut Draft<'_>,
    key: &ResourceKey,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<T>(&key.name, if_match)?;
    draft.check_unreferenced(key.clone(), users(draft, key.kind, &key.name))?;
    draft.remove::<T>(&key.name);
    Ok(())
}

fn users(draft: &Draft<'_>, kind: ResourceKind, name: &Name) -> impl Iterator<Item = String> {
    let templates = draft.all::<Template>().flat_map(move |template| template_users(template, kind, name));
    let profiles = draft.all::<Profile>().flat_map(move |profile| profile_users(profile, kind, name));
    templates.chain(profiles).chain(network_users(draft, kind, name))
}

fn network_users(draft: &Draft<'_>, kind: ResourceKind, name: &Name) -> impl Iterator<Item = String> {
    let lans = draft.all::<Lan>().filter(move |lan| match kind {
        ResourceKind::Pool => lan.limits.allowed_mac_pools.contains(name),
        ResourceKind::AccessList => lan.limits.access_list.as_ref() == Some(name),
        _ => false,
    });
    let sans = draft.all::<San>().filter(move |san| kind == ResourceKind::Pool && san.allowed_wwn_pools.contains(name));
    lans.map(|lan| Lan::key(&lan.name)).chain(sans.map(|san| San::key(&san.name))).map(|key| key.to_string())
}

fn template_users(template: &Template, kind: ResourceKind, name: &Name) -> Vec<String> {
    let key = Template::key(&template.name);
    let vnics = template.vnics.iter().filter(|(_, vnic)| match kind {
        ResourceKind::Lan => vnic.settings.lan == *name,
        ResourceKind::Pool => vnic.mac_pool == *name || vnic.settings.ip_pools.contains(name),
        ResourceKind::QosPolicy => vnic.settings.qos.as_ref() == Some(name),
        ResourceKind::AccessList => vnic.settings.restrictions.access_list.as_ref() == Some(name),
        _ => false,
    });
    let vhbas = template.vhbas.iter().filter(|(_, vhba)| match kind {
        ResourceKind::San => vhba.san == *name,
        ResourceKind::Pool => vhba.wwn_pool == *name,
        ResourceKind::QosPolicy => vhba.qos.as_ref() == Some(name),
        _ => false,
    });
    let vnics = vnics.map(|(vnic, _)| format!("{key}/vnics/{vnic}"));
    vnics.chain(vhbas.map(|(vhba, _)| format!("{key}/vhbas/{vhba}"))).collect()
}

fn profile_users(profile: &Profile, kind: ResourceKind, name: &Name) -> Vec<String> {
    if kind == ResourceKind::Template {
        let made = profile.template.as_ref() == Some(name);
        return Vec::from_iter(made.then(|| Profile::key(&profile.name).to_string()));
    }
    let vnics = profile.vnics.values().filter(|vnic| match kind {
        ResourceKind::Lan => vnic.settings.lan == *name,
        ResourceKind::Pool => {
            matches!(&vnic.mac_source, MacSource::Pool(pool) if pool == name) || vnic.settings.ip_pools.contains(name)
        }
        ResourceKind::QosPolicy => vnic.settings.qos.as_ref() == Some(name),
        ResourceKind::AccessList => vnic.settings.restrictions.access_list.as_ref() == Some(name),
        _ => false,
    });
    let vhbas = profile.vhbas.values().filter(|vhba| match kind {
        ResourceKind::San => vhba.san == *name,
        ResourceKind::Pool => matches!(&vhba.wwn_source, WwnSource::Pool(pool) if pool == name),
        ResourceKind::QosPolicy => vhba.qos.as_ref() == Some(name),
        _ => false,
    });
    let path = |kind, adapter| adapter_path(&profile.name, kind, adapter);
    let vnics = vnics.map(|vnic| path(AdapterKind::Vnic, &vnic.name));
    vnics.chain(vhbas.map(|vhba| path(AdapterKind::Vhba, &vhba.name))).collect()
}
