//! The references that keep a resource from being deleted, other than those to machines.

use twinrail_proto::domain::{
    AdapterKind, Lan, MacSource, Name, Profile, ResourceKey, ResourceKind, San, Template, VnicSettings, WwnSource,
};

use super::stored_resource::Resources;

type Key<'a> = (ResourceKind, &'a Name);

#[derive(Clone, Copy, Debug)]
pub(super) struct Reference<'a> {
    owner: Key<'a>,
    adapter: Option<(AdapterKind, &'a Name)>,
    target: Key<'a>,
}

impl Reference<'_> {
    pub fn owner(&self) -> ResourceKey {
        ResourceKey { kind: self.owner.0, name: self.owner.1.clone() }
    }

    pub fn target(&self) -> ResourceKey {
        ResourceKey { kind: self.target.0, name: self.target.1.clone() }
    }

    pub fn is_to(&self, key: &ResourceKey) -> bool {
        self.target == (key.kind, &key.name)
    }

    /// The resource name of the adapter or resource that has the reference.
    pub fn user(&self) -> String {
        match self.adapter {
            Some((AdapterKind::Vnic, name)) => format!("{}/vnics/{name}", self.owner()),
            Some((AdapterKind::Vhba, name)) => format!("{}/vhbas/{name}", self.owner()),
            None => self.owner().to_string(),
        }
    }
}

pub(super) fn references(resources: &impl Resources) -> impl Iterator<Item = Reference<'_>> {
    let templates = resources.all::<Template>().flat_map(of_template);
    let profiles = resources.all::<Profile>().flat_map(of_profile);
    let lans = resources.all::<Lan>().flat_map(|Lan { name, limits, .. }| {
        let targets = each(ResourceKind::Pool, &limits.allowed_mac_pools);
        from((ResourceKind::Lan, name), None, targets.chain(each(ResourceKind::AccessList, &limits.access_list)))
    });
    let sans = resources.all::<San>().flat_map(|San { name, allowed_wwn_pools, .. }| {
        from((ResourceKind::San, name), None, each(ResourceKind::Pool, allowed_wwn_pools))
    });
    templates.chain(profiles).chain(lans).chain(sans)
}

fn of_template(template: &Template) -> impl Iterator<Item = Reference<'_>> {
    let owner = (ResourceKind::Template, &template.name);
    let vnics = template.vnics.iter().flat_map(move |(name, vnic)| {
        from(owner, Some((AdapterKind::Vnic, name)), of_vnic(&vnic.settings, Some(&vnic.mac_pool)))
    });
    let vhbas = template.vhbas.iter().flat_map(move |(name, vhba)| {
        from(owner, Some((AdapterKind::Vhba, name)), of_vhba(&vhba.san, &vhba.qos, Some(&vhba.wwn_pool)))
    });
    vnics.chain(vhbas)
}

fn of_profile(profile: &Profile) -> impl Iterator<Item = Reference<'_>> {
    let owner = (ResourceKind::Profile, &profile.name);
    let vnics = profile.vnics.iter().flat_map(move |(name, vnic)| {
        let pool = if let MacSource::Pool(pool) = &vnic.mac_source { Some(pool) } else { None };
        from(owner, Some((AdapterKind::Vnic, name)), of_vnic(&vnic.settings, pool))
    });
    let vhbas = profile.vhbas.iter().flat_map(move |(name, vhba)| {
        let pool = if let WwnSource::Pool(pool) = &vhba.wwn_source { Some(pool) } else { None };
        from(owner, Some((AdapterKind::Vhba, name)), of_vhba(&vhba.san, &vhba.qos, pool))
    });
    let dependencies = each(ResourceKind::Profile, &profile.application.settings.after);
    from(owner, None, each(ResourceKind::Template, &profile.template).chain(dependencies)).chain(vnics).chain(vhbas)
}

fn of_vnic<'a>(settings: &'a VnicSettings, mac_pool: Option<&'a Name>) -> impl Iterator<Item = Key<'a>> {
    each(ResourceKind::Lan, [&settings.lan])
        .chain(each(ResourceKind::Pool, mac_pool.into_iter().chain(&settings.ip_pools)))
        .chain(each(ResourceKind::QosPolicy, &settings.qos))
        .chain(each(ResourceKind::AccessList, &settings.restrictions.access_list))
}

fn of_vhba<'a>(san: &'a Name, qos: &'a Option<Name>, pool: Option<&'a Name>) -> impl Iterator<Item = Key<'a>> {
    each(ResourceKind::San, [san]).chain(each(ResourceKind::Pool, pool)).chain(each(ResourceKind::QosPolicy, qos))
}

fn each<'a>(kind: ResourceKind, names: impl IntoIterator<Item = &'a Name>) -> impl Iterator<Item = Key<'a>> {
    names.into_iter().map(move |name| (kind, name))
}

fn from<'a>(
    owner: Key<'a>,
    adapter: Option<(AdapterKind, &'a Name)>,
    targets: impl Iterator<Item = Key<'a>>,
) -> impl Iterator<Item = Reference<'a>> {
    targets.map(move |target| Reference { owner, adapter, target })
}
