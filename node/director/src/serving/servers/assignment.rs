//! A server's assignment: its profiles, their adapters and the home of each, by the names that the server knows.

use twinrail_datapath::AdapterQos;
use twinrail_failover::permit;
use twinrail_failover::spares::is_protected;
use twinrail_proto::domain::{AdapterId, Binding, BindingPhase, Mount, Name, Profile, Timing, Vhba, VlanMode, Vnic};
use twinrail_proto::grpc::convert::{write_lun_numbers, write_lun_rules};
use twinrail_proto::grpc::internal::v1::{
    self as wire, AssignedMount, AssignedProfile, AssignedVhba, AssignedVnic, DirectorMessage,
};
use twinrail_raft_store::state::{Link, State};

use super::{disk_claims, lun_rules};
use crate::cluster::core::Core;
use crate::cluster::trust::enrol::director_peers;
use crate::serving::table::adapter_qos;

/// Limits on what one server can add to the assignment of another, for each vHBA. Real reports are within them.
const MAX_LUNS: usize = 256;
const MAX_DESCRIPTION: usize = 1024;

/// The server's assignment as this director has it.
pub fn assignment(core: &Core, server: &Name) -> DirectorMessage {
    let state = core.state.read();
    let profiles = state.profiles_on(server).map(|it| profile(core, &state, it));
    let prepared = state.profiles_prepared_on(server).map(|it| prepared(core, &state, it));
    DirectorMessage {
        director: core.own.to_string(),
        revision: state.told_revision().0,
        directors: director_peers(&state),
        profiles: profiles.chain(prepared).collect(),
        founded: state.founded_at().unwrap_or_default(),
        timing: state.timing().map(timing),
        qos: state.is_qos_active().then(|| qos(&state, server)),
        rail_mbps: state.configured_speed(&Link::ServerRail(server.clone())),
        lacks_quorum_lease: !core.control.read(|control| control.has_told_lease()),
        sees_shutdown: core.reports.shutdowns.is_any_seen(),
        vnics_without_lan: vnics_without_lan(core, &state, server),
        ..DirectorMessage::default()
    }
}

fn vnics_without_lan(core: &Core, state: &State, server: &Name) -> Vec<u32> {
    let lost = core.reports.agents.lost_lans.lock();
    let vnics = state.profiles_on(server).flat_map(|profile| profile.vnics.values());
    vnics.filter(|vnic| lost.contains(&vnic.settings.lan)).map(|vnic| vnic.id.0).collect()
}

fn qos(state: &State, server: &Name) -> wire::AssignedQos {
    let write = |(AdapterId(id), AdapterQos { min_mbps, max_mbps, burst_kib, priority })| {
        (id, wire::assigned_qos::Policy { min_mbps, max_mbps, burst_kib, priority: priority.into() })
    };
    let policies = state.profiles_on(server).flat_map(Profile::adapters).filter_map(|it| adapter_qos(state, &it));
    let rail_mbps = state.configured_speed(&Link::ServerRail(server.clone()));
    wire::AssignedQos { rail_mbps, policies: policies.map(write).collect() }
}

fn timing(timing: Timing) -> wire::Timing {
    let Timing { hello_interval_ms, missed_hellos, director_lost_after_ms, lease_ms } = timing;
    wire::Timing { hello_interval_ms, missed_hellos, director_lost_after_ms, lease_ms }
}

fn profile(core: &Core, state: &State, profile: &Profile) -> AssignedProfile {
    let releasing = profile.binding.as_ref().is_some_and(|it| matches!(it.phase, BindingPhase::Releasing { .. }));
    let dependency = |name: &Name| (name.to_string(), core.reports.agents.running_dependencies.lock().contains(name));
    let request = disk_claims::request(core, state, profile).unwrap_or_default();
    let with_rules = |assigned: AssignedVhba| {
        let rules = lun_rules::assigned(state, profile, AdapterId(assigned.adapter), &request.refused_luns);
        AssignedVhba { lun_rules: rules.map(write_lun_rules), ..assigned }
    };
    let leaves_since = profile.binding.as_ref().and_then(Binding::stopping_since);
    let halted_since = state.halted_since(&profile.name).filter(|_| profile.application.needs_stop());
    AssignedProfile {
        name: profile.name_there().to_string(),
        revision: state.profiles()[&profile.name].modified.0,
        releasing,
        needs_permit: permit::is_needed(profile),
        claims: disk_claims::assigned(state, profile, &request),
        vm: profile.application.vm,
        own_network: profile.application.settings.own_network,
        memory_bytes: profile.application.settings.memory.bytes(),
        max_restarts: profile.application.settings.restart_limit().unwrap_or_default(),
        maintenance: profile.application.settings.maintenance,
        // A diskless server would restart through its firmware after a departure.
        stopped: profile.is_stopped() || halted_since.is_some() && profile.boots(),
        is_protected: is_protected(profile) && state.cluster_stop().is_none(),
        is_doomed: core.reports.shutdowns.is_doomed(&profile.name),
        is_moving: releasing || leaves_since.is_some(),
        started_at: profile.service_state.started_at.unwrap_or_default().0,
        restarted_at: profile.service_state.restarted_at.unwrap_or_default().0,
        after: profile.application.settings.after.iter().map(dependency).collect(),
        prepared: false,
        prepared_elsewhere: profile.prepared().is_some(),
        bound_since: profile.binding.as_ref().and_then(|it| it.since).map_or(0, |it| it.0),
        stopping_since: leaves_since.max(halted_since.filter(|_| !profile.boots())).map_or(0, |it| it.0),
        mounts: profile.application.mounts.iter().filter_map(|(name, it)| mount(profile, name, it)).collect(),
        awaited_mounts: awaited_mounts(profile).map(Name::to_string).collect(),
        original: profile.storage.original.as_ref().map(Name::to_string).unwrap_or_default(),
        service: profile.application.service.as_ref().map(Name::to_string).unwrap_or_default(),
        vnics: profile.vnics.values().map(|it| vnic(core, profile, it)).collect(),
        vhbas: profile.vhbas.values().map(|it| with_rules(vhba(core, profile, it))).collect(),
    }
}

/// The profile as the target of its live move gets it.
fn prepared(core: &Core, state: &State, found: &Profile) -> AssignedProfile {
    let mut assigned = profile(core, state, found);
    assigned.vnics.iter_mut().for_each(|it| (it.home, it.successors, it.carrying) = Default::default());
    for vhba in &mut assigned.vhbas {
        (vhba.home, vhba.successors, vhba.carrying) = Default::default();
        let report =
            found.binding.as_ref().and_then(|it| core.reports.agents.vhba(&it.server, AdapterId(vhba.adapter)));
        let luns = report.unwrap_or_default().luns.into_iter().take(MAX_LUNS).map(|it| (it.lun, it.description));
        vhba.source_luns = luns.filter(|(_, text)| (1..=MAX_DESCRIPTION).contains(&text.len())).collect();
    }
    let bound_since = found.prepared().map_or(0, |it| it.since.0);
    AssignedProfile { bound_since, releasing: false, prepared: true, prepared_elsewhere: false, ..assigned }
}

fn awaited_mounts(profile: &Profile) -> impl Iterator<Item = &Name> {
    let mounts = profile.application.mounts.iter();
    mounts.filter(|(name, mount)| profile.lun_of(name, mount).is_none()).map(|(name, _)| name)
}

pub fn mount(profile: &Profile, name: &Name, mount: &Mount) -> Option<AssignedMount> {
    let Mount { vhba, lun: _, partition, read_only, options, raw, format, size } = mount;
    let attachment = size.and(profile.storage.volumes.get(name));
    let format = format.filter(|_| attachment.is_none_or(|attachment| attachment.is_new));
    let options = options.iter().map(ToString::to_string).collect();
    let (adapter, partition) = (profile.vhbas.get(vhba)?.id.0, partition.map_or(0, u32::from));
    Some(AssignedMount {
        name: name.to_string(),
        adapter,
        lun: profile.lun_of(name, mount)?.get().into(),
        bytes: attachment.map_or(0, |attachment| attachment.bytes),
        partition,
        read_only: *read_only,
        options,
        raw: *raw,
        format: format.map(|kind| kind.to_string()).unwrap_or_default(),
    })
}

fn vnic(core: &Core, profile: &Profile, vnic: &Vnic) -> AssignedVnic {
    let trunk_vlans = match &vnic.settings.vlan {
        VlanMode::Native | VlanMode::Access(_) => Vec::new(),
        VlanMode::Trunk(vlans) => vlans.iter().map(|vlan| u32::from(vlan.get())).collect(),
    };
    AssignedVnic {
        adapter: vnic.id.0,
        name: profile.adapter_there(vnic.id, &profile.device_of(vnic)).to_string(),
        mac: vnic.mac.octets().to_vec(),
        mtu: u32::from(vnic.settings.mtu.get()),
        trunk_vlans,
        addresses: vnic.addresses.iter().map(ToString::to_string).collect(),
        routes: vnic.settings.routes.iter().map(ToString::to_string).collect(),
        further_macs: !vnic.settings.allowed_macs.is_empty(),
        epoch: vnic.home.epoch.0,
        home: vnic.home.director.as_ref().map(Name::to_string).unwrap_or_default(),
        successors: vnic.home.successors.iter().map(Name::to_string).collect(),
        carrying: core.control.read(|it| it.carries(vnic.id, vnic.home.epoch)),
    }
}

fn vhba(core: &Core, profile: &Profile, vhba: &Vhba) -> AssignedVhba {
    AssignedVhba {
        adapter: vhba.id.0,
        name: profile.adapter_there(vhba.id, &vhba.name).to_string(),
        wwpn: vhba.wwpn.to_u64(),
        wwnn: vhba.wwnn.to_u64(),
        san: vhba.san.to_string(),
        epoch: vhba.home.epoch.0,
        home: vhba.home.director.as_ref().map(Name::to_string).unwrap_or_default(),
        successors: vhba.home.successors.iter().map(Name::to_string).collect(),
        carrying: core.control.read(|it| it.carries(vhba.id, vhba.home.epoch)),
        lun_mask: write_lun_numbers(&vhba.luns.mask),
        boot_lun: vhba.luns.boot.map(|lun| lun.get().into()),
        lun_rules: None,
        source_luns: Default::default(),
    }
}
