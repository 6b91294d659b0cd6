//! Invariant: a profile of an updating template matches the template. (Its identities may be from an earlier pool.)

use twinrail_proto::domain::{Profile, Template, TemplateMode};

use crate::state::State;

pub(super) fn check(state: &State) -> Vec<String> {
    let ruled = state.profiles().values().map(|versioned| &versioned.value).filter_map(|profile| {
        let template = &state.templates().get(profile.template.as_ref()?)?.value;
        (template.mode == TemplateMode::Updating).then_some((profile, template))
    });
    ruled.flat_map(|(profile, template)| differences(profile, template)).collect()
}

fn differences(profile: &Profile, template: &Template) -> Vec<String> {
    let vnics = template
        .vnics
        .iter()
        .filter(|(name, wanted)| profile.vnics.get(*name).map(|vnic| &vnic.settings) != Some(&wanted.settings));
    let vhbas = template.vhbas.iter().filter(|(name, wanted)| {
        profile.vhbas.get(*name).map(|vhba| (&vhba.san, &vhba.qos)) != Some((&wanted.san, &wanted.qos))
    });
    let names = vnics.map(|(name, _)| name).chain(vhbas.map(|(name, _)| name));
    let application = profile.application.clone().with(&template.application) != profile.application;
    let parts = names.map(|it| it.as_str()).chain(application.then_some("the application"));
    parts.map(|part| format!("{part} of {} differs from template {}", profile.name, template.name)).collect()
}
