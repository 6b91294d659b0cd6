use std::collections::BTreeMap;

use crate::domain::{LunChoice, Name, ResourceKind, Template, TemplateMode, VhbaTemplate};
use crate::grpc::v1;

use super::{
    HasApplication, Path, Problems, Stamp, etag, parse_name, parse_optional_reference, parse_reference,
    read_application, read_description, read_luns, read_vnic_template, reference, resource_name, timestamp,
    write_application, write_lun_numbers, write_vnic_template,
};

pub fn write_template(template: &Template, stamp: Stamp) -> v1::Template {
    let Template { name, mode, vnics, vhbas, application, description } = template;
    let mode = match mode {
        TemplateMode::Initial => v1::TemplateMode::Initial,
        TemplateMode::Updating => v1::TemplateMode::Updating,
    };
    v1::Template {
        name: resource_name(ResourceKind::Template, name),
        mode: mode.into(),
        vnics: vnics.iter().map(|(name, vnic)| (name.to_string(), write_vnic_template(vnic))).collect(),
        vhbas: vhbas.iter().map(|(name, vhba)| (name.to_string(), write_vhba(vhba))).collect(),
        etag: etag(stamp.modified),
        create_time: Some(timestamp(stamp.created_at)),
        update_time: Some(timestamp(stamp.modified_at)),
        description: description.to_string(),
        ..Default::default()
    }
    .with_application(write_application(application))
}

pub fn read_template(message: v1::Template, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<Template> {
    let description = read_description(&message.description, at, problems);
    let mode = read_mode(message.mode, &at.field("mode"), problems);
    let vnics = read_map(message.vnics.clone(), &at.field("vnics"), problems, read_vnic_template);
    let vhbas = read_map(message.vhbas.clone(), &at.field("vhbas"), problems, read_vhba);
    let application = read_application(&message, at, problems);
    Some(Template {
        name,
        mode: mode?,
        vnics: vnics?,
        vhbas: vhbas?,
        application: application?,
        description: description?,
    })
}

fn read_mode(mode: i32, at: &Path<'_>, problems: &mut Problems) -> Option<TemplateMode> {
    match v1::TemplateMode::try_from(mode) {
        Ok(v1::TemplateMode::Initial) => Some(TemplateMode::Initial),
        Ok(v1::TemplateMode::Updating) => Some(TemplateMode::Updating),
        Ok(v1::TemplateMode::Unspecified) | Err(_) => {
            problems.add(at, "must be TEMPLATE_MODE_INITIAL (copied once) or TEMPLATE_MODE_UPDATING");
            None
        }
    }
}

/// Reads a map whose keys are names. All its entries are read, so that all problems are found.
pub fn read_map<M, T>(
    messages: BTreeMap<String, M>,
    at: &Path<'_>,
    problems: &mut Problems,
    read: fn(M, &Path<'_>, &mut Problems) -> Option<T>,
) -> Option<BTreeMap<Name, T>> {
    let mut entries = Vec::new();
    for (key, message) in messages {
        let at = at.key(&key);
        let name = parse_name(&key, &at, problems);
        entries.push(name.zip(read(message, &at, problems)));
    }
    entries.into_iter().collect()
}

fn write_vhba(vhba: &VhbaTemplate) -> v1::VhbaTemplate {
    let VhbaTemplate { san, qos, wwn_pool, luns } = vhba;
    let LunChoice { mask, boot, shared } = luns;
    v1::VhbaTemplate {
        san: resource_name(ResourceKind::San, san),
        qos_policy: reference(ResourceKind::QosPolicy, qos.as_ref()),
        wwn_pool: resource_name(ResourceKind::Pool, wwn_pool),
        lun_mask: write_lun_numbers(mask),
        boot_lun: boot.map(|lun| lun.get().into()),
        shared_luns: write_lun_numbers(shared),
    }
}

fn read_vhba(message: v1::VhbaTemplate, at: &Path<'_>, problems: &mut Problems) -> Option<VhbaTemplate> {
    let v1::VhbaTemplate { san, qos_policy, wwn_pool, lun_mask, boot_lun, shared_luns } = message;
    let luns = read_luns(&lun_mask, boot_lun, &shared_luns, at, problems);
    let san = parse_reference(ResourceKind::San, &san, &at.field("san"), problems);
    let qos = parse_optional_reference(ResourceKind::QosPolicy, &qos_policy, &at.field("qos_policy"), problems);
    let wwn_pool = parse_reference(ResourceKind::Pool, &wwn_pool, &at.field("wwn_pool"), problems);
    Some(VhbaTemplate { san: san?, qos: qos?, wwn_pool: wwn_pool?, luns: luns? })
}
