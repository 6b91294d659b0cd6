//! The parts of operations that vNICs and vHBAs share.

use twinrail_proto::domain::{
    AdapterId, AdapterKind, MacSource, Name, Profile, Revision, Template, TemplateMode, VhbaTemplate, VnicTemplate,
    WwnSource,
};

use super::checks::check_adapter_count;
use crate::state::draft::{Draft, adapter_path};
use crate::state::stored_resource::StoredResource;
use crate::state::{Rejection, VhbaSpec, VnicSpec};

/// Checks the profile's etag, and that it has room for one more adapter.
pub(super) fn check_addable(draft: &Draft<'_>, profile: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let present = draft.require::<Profile>(profile)?;
    check_adapter_count(|| Profile::key(profile).to_string(), present.vnics.len() + present.vhbas.len() + 1)
}

/// Checks the profile's etag, that the adapter exists, and that no updating template manages it.
pub(super) fn check_changeable(
    draft: &Draft<'_>,
    profile: &Name,
    (kind, name): (AdapterKind, &Name),
    if_match: Option<Revision>,
) -> Result<AdapterId, Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let present = draft.require::<Profile>(profile)?;
    let path = || adapter_path(profile, kind, name);
    let id = id_of(present, kind, name).ok_or_else(|| Rejection::AdapterNotFound { adapter: path() })?;
    let template = present.template.as_ref().and_then(|template| draft.get::<Template>(template));
    match template.filter(|template| rules(template, kind, name)) {
        Some(template) => Err(Rejection::RuledByTemplate { adapter: path(), template: template.name.clone() }),
        None => Ok(id),
    }
}

pub(super) fn id_of(profile: &Profile, kind: AdapterKind, name: &Name) -> Option<AdapterId> {
    match kind {
        AdapterKind::Vnic => profile.vnics.get(name).map(|it| it.id),
        AdapterKind::Vhba => profile.vhbas.get(name).map(|it| it.id),
    }
}

fn rules(template: &Template, kind: AdapterKind, name: &Name) -> bool {
    template.mode == TemplateMode::Updating
        && match kind {
            AdapterKind::Vnic => template.vnics.contains_key(name),
            AdapterKind::Vhba => template.vhbas.contains_key(name),
        }
}

pub(super) fn delete(
    draft: &mut Draft<'_>,
    profile: &Name,
    (kind, name): (AdapterKind, &Name),
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    check_changeable(draft, profile, (kind, name), if_match)?;
    let profile = draft.edit::<Profile>(profile)?;
    match kind {
        AdapterKind::Vnic => drop(profile.vnics.remove(name)),
        AdapterKind::Vhba => drop(profile.vhbas.remove(name)),
    }
    Ok(())
}

/// The spec that a client would send for this vNIC of a template.
pub(super) fn vnic_spec(VnicTemplate { settings, mac_pool, device_name }: &VnicTemplate) -> VnicSpec {
    VnicSpec { device_name: device_name.clone(), ..VnicSpec::new(settings.clone(), MacSource::Pool(mac_pool.clone())) }
}

pub(super) fn vhba_spec(VhbaTemplate { san, qos, wwn_pool, luns }: &VhbaTemplate) -> VhbaSpec {
    let wwn = WwnSource::Pool(wwn_pool.clone());
    VhbaSpec { san: san.clone(), qos: qos.clone(), wwn, luns: luns.clone() }
}

/// The request field of a template's vNIC or vHBA, for error messages.
pub(super) fn field(kind: AdapterKind, name: &Name) -> String {
    match kind {
        AdapterKind::Vnic => format!("template.vnics[{name}]"),
        AdapterKind::Vhba => format!("template.vhbas[{name}]"),
    }
}
