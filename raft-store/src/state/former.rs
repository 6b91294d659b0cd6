//! Reclaiming a deleted adapter's identities. While they are in quarantine, a new adapter with the same profile and
//! name gets them back, and any adapter of that profile may request them.

use std::collections::BTreeMap;

use imbl::OrdMap;
use twinrail_proto::domain::{
    AdapterKind, MacAddress, MacSource, Name, Profile, Template, TemplateMode, UnixMillis, Wwn, WwnSource,
};

use super::draft::adapter_path;
use super::identity::{Identity, Ledger};
use super::{Former, Operation, State};

impl State {
    /// Wraps the operation in [`Operation::TakeBack`] if it can reclaim quarantined identities. The leader calls this
    /// before it proposes the operation.
    pub fn with_former(&self, operation: Operation) -> Operation {
        let (macs, wwns) = (&self.index.macs, &self.index.wwns);
        if macs.former.is_empty() && wwns.former.is_empty() {
            return operation;
        }
        let new_templates = operation.parts().iter().filter_map(|part| match part {
            Operation::CreateTemplate(template) | Operation::UpdateTemplate { template, .. } => {
                Some((&template.name, template))
            }
            _ => None,
        });
        let new_templates: BTreeMap<&Name, &Template> = new_templates.collect();
        let adapters: Vec<String> =
            operation.parts().iter().flat_map(|part| self.takers(part, &new_templates)).collect();
        let mut macs = former(macs, &self.record.former_macs, &self.record.quarantined_macs, &adapters);
        let mut wwns = former(wwns, &self.record.former_wwns, &self.record.quarantined_wwns, &adapters);
        for (profile, adapter, named_macs, named_wwns) in operation.parts().iter().filter_map(named) {
            macs.extend(of_profile(&self.record.former_macs, profile, &adapter, &named_macs));
            wwns.extend(of_profile(&self.record.former_wwns, profile, &adapter, &named_wwns));
        }
        for (profile, adapter, wwnn) in operation.parts().iter().flat_map(named_wwnns) {
            wwns.extend(of_profile(&self.record.former_wwns, profile, &adapter, &[wwnn]));
        }
        if macs.is_empty() && wwns.is_empty() {
            return operation;
        }
        Operation::TakeBack { operation: Box::new(operation), macs, wwns }
    }

    /// The resource names of the adapters to which the operation would give a new identity.
    fn takers(&self, operation: &Operation, new_templates: &BTreeMap<&Name, &Template>) -> Vec<String> {
        let profile = |name: &Name| self.record.profiles.get(name).map(|it| &it.value);
        match operation {
            Operation::CreateVnic { profile, name, .. } => vec![adapter_path(profile, AdapterKind::Vnic, name)],
            Operation::CreateVhba { profile, name, .. } => vec![adapter_path(profile, AdapterKind::Vhba, name)],
            Operation::UpdateVnic { profile: of, name, spec, .. } => {
                let present = profile(of).and_then(|it| it.vnics.get(name)).filter(|it| it.mac_source != spec.mac);
                present.map(|_| adapter_path(of, AdapterKind::Vnic, name)).into_iter().collect()
            }
            Operation::UpdateVhba { profile: of, name, spec, .. } => {
                let present = profile(of).and_then(|it| it.vhbas.get(name)).filter(|it| it.wwn_source != spec.wwn);
                present.map(|_| adapter_path(of, AdapterKind::Vhba, name)).into_iter().collect()
            }
            Operation::CreateProfile { name, spec } => {
                let stored = |name| self.record.templates.get(name).map(|stored| &stored.value);
                let template =
                    spec.template.as_ref().and_then(|name| new_templates.get(name).copied().or(stored(name)));
                let vnics = spec.vnics.keys().chain(template.into_iter().flat_map(|it| it.vnics.keys()));
                let vhbas = spec.vhbas.keys().chain(template.into_iter().flat_map(|it| it.vhbas.keys()));
                paths(name, vnics, vhbas).collect()
            }
            Operation::UpdateTemplate { template, .. } if template.mode == TemplateMode::Updating => {
                let profiles = self.members_of(&template.name).map(|name| &self.record.profiles[name].value);
                profiles.flat_map(|profile| missing(profile, template)).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// For an operation that requests fixed identities: the profile, the adapter's resource name, and those identities.
fn named(operation: &Operation) -> Option<(&Name, String, Vec<MacAddress>, Vec<Wwn>)> {
    match operation {
        Operation::CreateVnic { profile, name, spec, .. } | Operation::UpdateVnic { profile, name, spec, .. } => {
            let MacSource::Fixed(mac) = spec.mac else { return None };
            Some((profile, adapter_path(profile, AdapterKind::Vnic, name), vec![mac], Vec::new()))
        }
        Operation::CreateVhba { profile, name, spec, .. } | Operation::UpdateVhba { profile, name, spec, .. } => {
            let WwnSource::Fixed { wwpn, wwnn } = spec.wwn else { return None };
            Some((profile, adapter_path(profile, AdapterKind::Vhba, name), Vec::new(), vec![wwpn, wwnn]))
        }
        _ => None,
    }
}

/// Like [`named`], for the WWNNs that a new profile requests. They need this lookup because a shared WWNN records only
/// one of its vHBAs as the previous owner.
fn named_wwnns(operation: &Operation) -> Vec<(&Name, String, Wwn)> {
    let Operation::CreateProfile { name, spec } = operation else { return Vec::new() };
    let fixed = spec.vhbas.iter().filter_map(|(vhba, it)| match it.wwn {
        WwnSource::Fixed { wwnn, .. } => Some((vhba, wwnn)),
        WwnSource::Pool(_) => None,
    });
    let all = fixed.chain(spec.template_wwns.iter().map(|(vhba, it)| (vhba, it.1)));
    all.map(|(vhba, wwnn)| (name, adapter_path(name, AdapterKind::Vhba, vhba), wwnn)).collect()
}

/// The identities in `named` that another adapter of the same profile had, with `adapter` substituted as their previous
/// owner so that it may reclaim them.
fn of_profile<I: Identity>(former: &OrdMap<I, Former>, profile: &Name, adapter: &str, named: &[I]) -> Vec<(I, Former)> {
    let own = format!("profiles/{profile}/");
    let found = named.iter().filter_map(|identity| Some((*identity, former.get(identity)?)));
    let others = found.filter(|(_, it)| it.adapter.starts_with(&own) && it.adapter != adapter);
    others.map(|(identity, it)| (identity, Former { adapter: adapter.to_owned(), ..it.clone() })).collect()
}

fn paths<'a>(
    profile: &'a Name,
    vnics: impl Iterator<Item = &'a Name> + 'a,
    vhbas: impl Iterator<Item = &'a Name> + 'a,
) -> impl Iterator<Item = String> + 'a {
    let vnics = vnics.map(move |name| adapter_path(profile, AdapterKind::Vnic, name));
    vnics.chain(vhbas.map(move |name| adapter_path(profile, AdapterKind::Vhba, name)))
}

/// The resource names of the template's adapters that the profile does not have yet.
fn missing<'a>(profile: &'a Profile, template: &'a Template) -> impl Iterator<Item = String> + 'a {
    let vnics = template.vnics.keys().filter(|name| !profile.vnics.contains_key(*name));
    let vhbas = template.vhbas.keys().filter(|name| !profile.vhbas.contains_key(*name));
    paths(&profile.name, vnics, vhbas)
}

/// The quarantined identities that these adapters had, ordered by the end of their quarantine.
fn former<I: Identity>(
    ledger: &Ledger,
    former: &OrdMap<I, Former>,
    quarantine: &OrdMap<I, UnixMillis>,
    adapters: &[String],
) -> Vec<(I, Former)> {
    let found = adapters.iter().flat_map(|adapter| ledger.former_of::<I>(adapter));
    let mut found: Vec<(I, Former)> = found.filter_map(|it| Some((it, former.get(&it)?.clone()))).collect();
    found.sort_by_key(|(identity, _)| quarantine.get(identity));
    found
}
