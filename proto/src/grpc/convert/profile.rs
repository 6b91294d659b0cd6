use crate::domain::{AdapterId, Binding, BindingPhase, Profile, ResourceKind, Vhba, Vnic};
use crate::grpc::v1;

use super::{
    HasApplication, Stamp, etag, reference, resource_name, timestamp, write_application, write_profile_move,
    write_vhba, write_vnic,
};

pub fn write_profile(profile: &Profile, stamp: Stamp) -> v1::Profile {
    let Profile {
        name,
        template,
        vnics,
        vhbas,
        binding,
        application,
        last_move,
        service_state: _,
        volumes: _,
        lun_records: _,
        local_name,
        storage: _,
        description,
    } = profile;
    let modified = stamp.modified;
    let there = |id: &AdapterId| {
        let name = binding.as_ref()?.renamed.adapters.get(id)?.to_string();
        Some(v1::Device { name, ..Default::default() })
    };
    let write_vnic = |vnic: &Vnic| v1::Vnic { device: there(&vnic.id), ..write_vnic(name, vnic, modified) };
    let write_vhba = |vhba: &Vhba| v1::Vhba { device: there(&vhba.id), ..write_vhba(name, vhba, modified) };
    v1::Profile {
        name: resource_name(ResourceKind::Profile, name),
        template: reference(ResourceKind::Template, template.as_ref()),
        vnics: vnics.iter().map(|(key, vnic)| (key.to_string(), write_vnic(vnic))).collect(),
        vhbas: vhbas.iter().map(|(key, vhba)| (key.to_string(), write_vhba(vhba))).collect(),
        binding: binding.as_ref().map(write_binding),
        local_name: local_name.as_ref().map(ToString::to_string).unwrap_or_default(),
        stopped: profile.is_stopped(),
        last_move: last_move.as_ref().map(|it| write_profile_move(name, it)),
        etag: etag(modified),
        create_time: Some(timestamp(stamp.created_at)),
        update_time: Some(timestamp(stamp.modified_at)),
        description: description.to_string(),
        ..Default::default()
    }
    .with_application(write_application(application))
}

/// A pending release shows as RELEASING: clients wait in that state until the profile has left its server.
fn write_binding(binding: &Binding) -> v1::Binding {
    let Binding {
        server,
        phase,
        renamed: _,
        since: _,
        pending,
        prepared,
        claims: _,
        former_machine: _,
        displaced_from: _,
    } = binding;
    let stays = *phase == BindingPhase::Active && pending.is_none();
    v1::Binding {
        server: resource_name(ResourceKind::Server, server),
        state: if stays { v1::BindingState::Active } else { v1::BindingState::Releasing }.into(),
        target: reference(ResourceKind::Server, binding.target().filter(|_| !stays)),
        displaced_from: binding.origins().map(|origin| resource_name(ResourceKind::Server, origin)).collect(),
        live_move: prepared
            .as_ref()
            .map(|it| v1::LiveMove { target: resource_name(ResourceKind::Server, &it.server), ..Default::default() }),
        pending: pending.as_ref().is_some_and(|it| it.stopping_since.is_none()),
        blockers: Vec::new(),
        server_state: v1::ServerState::Unspecified.into(),
    }
}
