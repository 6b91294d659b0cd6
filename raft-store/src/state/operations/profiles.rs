//! Creation and deletion of profiles, each together with all its adapters.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Name, Profile, Revision, Template, TemplateMode};

use super::checks::{check_adapter_count, invalid};
use super::{applications, vhbas, vnics};
use crate::state::draft::Draft;
use crate::state::stored_resource::StoredResource;
use crate::state::{ProfileSpec, Rejection};

pub(super) fn create(draft: &mut Draft<'_>, name: &Name, spec: &ProfileSpec) -> Result<(), Rejection> {
    let template = match &spec.template {
        Some(template) => Some(draft.refer::<Template>(template, || "profile.template".to_owned())?.clone()),
        None => None,
    };
    let template = left_of_template(template, spec)?;
    let from_template = template.as_ref().map_or(0, |it| it.vnics.len() + it.vhbas.len());
    let count = from_template + spec.vnics.len() + spec.vhbas.len();
    check_adapter_count(|| Profile::key(name).to_string(), count)?;
    let application = template.as_ref().map(|it| it.application.clone()).unwrap_or_default().with(&spec.application);
    template.as_ref().map_or(Ok(()), |it| applications::check_conforms(&application, it))?;
    draft.create(Profile {
        name: name.clone(),
        template: spec.template.clone(),
        vnics: BTreeMap::new(),
        vhbas: BTreeMap::new(),
        binding: None,
        application,
        last_move: None,
        service_state: Default::default(),
        volumes: Vec::new(),
        lun_records: Vec::new(),
        local_name: None,
        storage: Default::default(),
        description: spec.description.clone(),
    })?;
    for (adapter, vnic) in template.iter().flat_map(|template| &template.vnics) {
        vnics::add_from_template(draft, name, adapter, vnic, spec.template_macs.get(adapter).copied())?;
    }
    for (adapter, addresses) in &spec.template_addresses {
        let unknown = || invalid(&format!("template_addresses[{adapter}]"), "the template has no vNIC of this name");
        draft.edit::<Profile>(name)?.vnics.get_mut(adapter).ok_or_else(unknown)?.addresses.clone_from(addresses);
    }
    for (adapter, vhba) in template.iter().flat_map(|template| &template.vhbas) {
        vhbas::add_from_template(draft, name, adapter, vhba, spec.template_wwns.get(adapter).copied())?;
    }
    for (adapter, vnic) in &spec.vnics {
        vnics::add(draft, name, adapter, vnic, &format!("profile.vnics[{adapter}]"), None)?;
    }
    for (adapter, vhba) in &spec.vhbas {
        vhbas::add(draft, name, adapter, vhba, &format!("profile.vhbas[{adapter}]"), None)?;
    }
    Ok(())
}

/// The template to apply to a new profile: none with `listed_only`. Also checks that each requested identity belongs to
/// an adapter of that template.
fn left_of_template(template: Option<Template>, spec: &ProfileSpec) -> Result<Option<Template>, Rejection> {
    let template = match template {
        Some(template) if spec.listed_only && template.mode == TemplateMode::Updating => {
            let problem = format!("cannot omit adapters of the updating template '{}'", template.name);
            return Err(invalid("listed_only", problem));
        }
        template => template.filter(|_| !spec.listed_only),
    };
    let has_vnic = |name: &Name| template.as_ref().is_some_and(|it| it.vnics.contains_key(name));
    let has_vhba = |name: &Name| template.as_ref().is_some_and(|it| it.vhbas.contains_key(name));
    let vnic = spec.template_macs.keys().find(|name| !has_vnic(name)).map(|name| ("template_macs", "vNIC", name));
    let vhba = spec.template_wwns.keys().find(|name| !has_vhba(name)).map(|name| ("template_wwns", "vHBA", name));
    match vnic.or(vhba) {
        Some((field, noun, name)) => {
            Err(invalid(&format!("{field}[{name}]"), format!("the template provides no {noun} '{name}'")))
        }
        None => Ok(template),
    }
}

pub(super) fn delete(draft: &mut Draft<'_>, name: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(name, if_match)?;
    if let Some(binding) = &draft.require::<Profile>(name)?.binding {
        return Err(Rejection::StillBound { profile: name.clone(), server: binding.server.clone() });
    }
    let dependents = draft.index().dependents.get(name).into_iter().flatten();
    draft.check_unreferenced(Profile::key(name), dependents.map(|dependent| Profile::key(dependent).to_string()))?;
    draft.remove::<Profile>(name);
    Ok(())
}
