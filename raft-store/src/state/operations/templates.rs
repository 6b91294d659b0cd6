//! Templates. An updating template changes all its profiles atomically, in one command.

use twinrail_proto::domain::{
    AdapterKind, MacAddress, Name, Profile, Revision, Template, TemplateMode, VhbaTemplate, VnicTemplate, Wwn,
};

use super::adapters::{field, vhba_spec, vnic_spec};
use super::checks::{check_adapter_count, check_vhba};
use super::homes::reset;
use super::vnic_settings::{check_vnic, device_name};
use super::{vhbas, vnics};
use crate::state::Rejection;
use crate::state::draft::{Draft, adapter_path};
use crate::state::stored_resource::StoredResource;

pub(super) fn create(draft: &mut Draft<'_>, template: &Template) -> Result<(), Rejection> {
    check(draft, template)?;
    draft.create(template.clone())
}

pub(super) fn update(draft: &mut Draft<'_>, template: &Template, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Template>(&template.name, if_match)?;
    check(draft, template)?;
    let before = draft.require::<Template>(&template.name)?.clone();
    // A batch changes its templates before it creates any profile.
    let profiles: Vec<&Name> = draft.base.members_of(&template.name).collect();
    draft.put(template.clone());
    match (before.mode, template.mode) {
        (_, TemplateMode::Initial) => Ok(()),
        (TemplateMode::Initial, TemplateMode::Updating) if profiles.is_empty() => Ok(()),
        (TemplateMode::Initial, TemplateMode::Updating) => {
            Err(Rejection::ModeFixed { template: template.name.clone(), profiles: profiles.len() })
        }
        (TemplateMode::Updating, TemplateMode::Updating) => {
            profiles.iter().try_for_each(|profile| conform(draft, profile, &before, template))
        }
    }
}

fn check(draft: &Draft<'_>, template: &Template) -> Result<(), Rejection> {
    let count = template.vnics.len() + template.vhbas.len();
    check_adapter_count(|| Template::key(&template.name).to_string(), count)?;
    for (name, vnic) in &template.vnics {
        let field = field(AdapterKind::Vnic, name);
        check_vnic(draft, &field, name, &vnic_spec(vnic))?;
        device_name(&vnic_spec(vnic), &"p".parse().expect("the shortest name of a profile"), &field)?;
        draft.pool_ranges::<MacAddress>(&vnic.mac_pool, &format!("{field}.mac_pool"))?;
    }
    for (name, vhba) in &template.vhbas {
        let field = field(AdapterKind::Vhba, name);
        check_vhba(draft, &field, &vhba_spec(vhba))?;
        draft.pool_ranges::<Wwn>(&vhba.wwn_pool, &format!("{field}.wwn_pool"))?;
    }
    Ok(())
}

/// Updates a profile from one version of its template to the next. Existing adapters keep their identities, even if the
/// template now uses another pool. An adapter whose LAN or SAN changes loses its home.
fn conform(draft: &mut Draft<'_>, profile: &Name, before: &Template, after: &Template) -> Result<(), Rejection> {
    let edited = draft.edit::<Profile>(profile)?;
    edited.vnics.retain(|name, _| after.vnics.contains_key(name) || !before.vnics.contains_key(name));
    edited.vhbas.retain(|name, _| after.vhbas.contains_key(name) || !before.vhbas.contains_key(name));
    edited.application = edited.application.clone().without(&before.application).with(&after.application);
    for (name, vnic) in &after.vnics {
        conform_vnic(draft, profile, name, vnic, after, before.vnics.contains_key(name))?;
    }
    for (name, vhba) in &after.vhbas {
        conform_vhba(draft, profile, name, vhba, after, before.vhbas.contains_key(name))?;
    }
    let edited = draft.require::<Profile>(profile)?;
    check_adapter_count(|| Profile::key(profile).to_string(), edited.vnics.len() + edited.vhbas.len())
}

fn conform_vnic(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    wanted: &VnicTemplate,
    template: &Template,
    ruled: bool,
) -> Result<(), Rejection> {
    let present = draft.edit::<Profile>(profile)?.vnics.get_mut(name);
    match present {
        Some(_) if !ruled => Err(conflict(profile, AdapterKind::Vnic, name, template)),
        Some(vnic) => {
            if vnic.settings.lan != wanted.settings.lan {
                reset(&mut vnic.home);
            }
            vnic.settings = wanted.settings.clone();
            Ok(())
        }
        None => vnics::add_from_template(draft, profile, name, wanted, None),
    }
}

fn conform_vhba(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    wanted: &VhbaTemplate,
    template: &Template,
    ruled: bool,
) -> Result<(), Rejection> {
    let present = draft.edit::<Profile>(profile)?.vhbas.get_mut(name);
    match present {
        Some(_) if !ruled => Err(conflict(profile, AdapterKind::Vhba, name, template)),
        Some(vhba) => {
            let (same, id, home) = (vhba.san == wanted.san, vhba.id, vhba.home.clone());
            let (id, home) = if same { (id, home) } else { vhbas::on_another_san(draft, id, home)? };
            let VhbaTemplate { san, qos, wwn_pool: _, luns } = wanted.clone();
            let vhba = draft.edit::<Profile>(profile)?.vhbas.get_mut(name).expect("it is there");
            (vhba.id, vhba.home, vhba.san, vhba.qos, vhba.luns) = (id, home, san, qos, luns);
            Ok(())
        }
        None => vhbas::add_from_template(draft, profile, name, wanted, None),
    }
}

fn conflict(profile: &Name, kind: AdapterKind, name: &Name, template: &Template) -> Rejection {
    let adapter = adapter_path(profile, kind, name);
    Rejection::TemplateConflict { field: field(kind, name), adapter, template: template.name.clone() }
}
