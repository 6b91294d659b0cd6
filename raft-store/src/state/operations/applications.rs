//! The mounts, service and spare settings of profiles and templates.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    Application, Description, FileSystemType, Labels, LunChoice, Name, Profile, Revision, Template, TemplateMode,
};

use super::checks::invalid;
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::effects::Described;
use crate::state::limits::{MAX_LABEL_TEXT, MAX_LABELS, MAX_MOUNTS, MIN_XFS_BYTES, MOUNT_BYTES};
use crate::state::stored_resource::StoredResource;

pub(super) fn update(
    draft: &mut Draft<'_>,
    profile: &Name,
    application: &Application,
    description: &Description,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let template = draft.require::<Profile>(profile)?.template.as_ref().and_then(|it| draft.get::<Template>(it));
    template.map_or(Ok(()), |it| check_conforms(application, it))?;
    let updated = draft.edit::<Profile>(profile)?;
    updated.application = application.clone();
    updated.description = description.clone();
    Ok(())
}

/// A profile may add to what its updating template sets, but not change it.
pub(super) fn check_conforms(application: &Application, template: &Template) -> Result<(), Rejection> {
    let own = application.fields();
    let differs = template.application.fields().into_iter().find(|it| !own.contains(it));
    match differs.filter(|_| template.mode == TemplateMode::Updating) {
        Some((field, _)) => {
            Err(Rejection::SetByTemplate { field: field.into_owned(), template: template.name.clone() })
        }
        None => Ok(()),
    }
}

/// Runs after every operation, because deleting a vHBA or narrowing its LUN mask can also break a mount.
pub(super) fn check_edited(draft: &Draft<'_>) -> Result<(), Rejection> {
    for it in draft.edited::<Template>().filter(|it| !it.application.is_empty()) {
        check(&it.application, &Template::key(&it.name).to_string(), |vhba| Some(&it.vhbas.get(vhba)?.luns))?;
    }
    for it in draft.edited::<Profile>().filter(|it| !it.application.is_empty()) {
        check(&it.application, &Profile::key(&it.name).to_string(), |vhba| Some(&it.vhbas.get(vhba)?.luns))?;
    }
    Ok(())
}

fn check<'a>(
    application: &Application,
    owner: &str,
    luns_of: impl Fn(&Name) -> Option<&'a LunChoice>,
) -> Result<(), Rejection> {
    if application.mounts.len() > MAX_MOUNTS {
        return Err(Rejection::LimitReached { field: None, what: format!("mounts of {owner}"), limit: MAX_MOUNTS });
    }
    let mut mounted = BTreeMap::new();
    for (name, mount) in &application.mounts {
        let (vhba, lun) = (&mount.vhba, mount.lun);
        let other = mount.size.is_none().then(|| mounted.insert((vhba, lun, mount.partition), name)).flatten();
        let problem = match (luns_of(vhba), other) {
            (None, _) => format!("it needs a vHBA named '{vhba}'; change or remove the mount"),
            _ if mount.size.is_some_and(|bytes| !MOUNT_BYTES.contains(&bytes)) => {
                "the size must be 16MiB to 1024TiB".to_owned()
            }
            _ if mount.format == Some(FileSystemType::Xfs) && mount.size.is_some_and(|bytes| bytes < MIN_XFS_BYTES) => {
                "XFS needs a size of at least 300MiB".to_owned()
            }
            (Some(luns), _) if !luns.mask.is_empty() && mount.size.is_some() => {
                format!("the driver chooses its LUN, so vHBA '{vhba}' cannot have a LUN mask")
            }
            (Some(luns), _) if !luns.mask.is_empty() && !luns.mask.contains(&lun) => {
                format!("it needs LUN {lun} in the LUN mask of vHBA '{vhba}'; change the mask or the mount")
            }
            (_, Some(other)) => format!("mount '{other}' has the same disk; mount each file system once"),
            _ => continue,
        };
        return Err(invalid(&format!("{owner}.mounts[{name}]"), problem));
    }
    check_labels(&format!("{owner}.spare_labels"), &application.spare_labels)
}

pub(super) fn check_labels(field: &str, labels: &Labels) -> Result<(), Rejection> {
    if labels.len() > MAX_LABELS {
        return Err(Rejection::LimitReached {
            field: Some(field.to_owned()),
            what: "labels".to_owned(),
            limit: MAX_LABELS,
        });
    }
    let is_valid = |text: &str| {
        (1..=MAX_LABEL_TEXT).contains(&text.len())
            && text.bytes().all(|it| it.is_ascii_alphanumeric() || b".-_".contains(&it))
    };
    match labels.iter().flat_map(|(key, value)| [key, value]).find(|it| !is_valid(it)) {
        Some(text) => Err(invalid(
            field,
            format!(
                "{text:?} is not valid in a label; use 1 to {MAX_LABEL_TEXT} letters, digits, dots, hyphens and underscores"
            ),
        )),
        None => Ok(()),
    }
}
