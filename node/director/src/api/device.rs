//! The devices of adapters on servers: the replicated state, plus the reports that this director has from agents and
//! from the homes of vHBAs.

use twinrail_common::status::reason::{reason_if, reason_of};
use twinrail_proto::domain::{
    AdapterId, AdapterKind, Name, Profile, Rail, ResourceKey, ResourceKind, SanKind, Vnic, initiator_name,
};
use twinrail_proto::grpc::convert::{
    Path, Problems, Stamp, adapter_name, parse_reference, resource_name, write_profile, write_restrictions,
};
use twinrail_proto::grpc::internal::v1 as internal;
use twinrail_proto::grpc::v1::{self, Reason};
use twinrail_raft_store::state::State;
use twinrail_status::luns::write_refusal;
use twinrail_status::observed::Cause;
use twinrail_status::verdict;

use super::Api;
use super::bandwidth::guarantee_problem;
use super::call::Head;
use crate::control::inspection::inspect::count_drops;
use crate::control::inspection::moves::blockers_of;
use crate::serving::homes::vhba_session;
use crate::serving::traffic::gather::traffic_of_adapter;

impl Api {
    /// A profile with its devices and its status. It may be newer than `state`, in the response to a change.
    pub fn show_profile(&self, state: &State, profile: &Profile, stamp: Stamp) -> v1::Profile {
        let reports = &self.cluster.core().reports;
        let mut message = write_profile(profile, stamp);
        for (vnic, shown) in profile.vnics.values().zip(message.vnics.values_mut()) {
            shown.device = self.device(state, profile, vnic.id);
        }
        for (vhba, shown) in profile.vhbas.values().zip(message.vhbas.values_mut()) {
            shown.device = self.device(state, profile, vhba.id);
            self.add_disks(state, profile, shown);
        }
        let (Some(binding), Some(shown)) = (&profile.binding, &mut message.binding) else {
            return v1::Profile { status: Some(verdict::status(profile, None).into()), ..message };
        };
        let server = &binding.server;
        if let Some(known) = state.servers().get(server) {
            shown.set_server_state(reports.server_state(&known.value));
        }
        if let Some((live, target)) = shown.live_move.as_mut().zip(profile.prepared()) {
            live.problem = reports.preparation_problem(target);
            live.ready = live.problem.is_none();
        }
        let application = reports.application_status(state, profile, stamp.modified);
        let report = reports.profile_report(state, (profile, stamp.modified), server, application.as_ref());
        let doubt = profile.adapters().find_map(|adapter| reports.doubt_about(server, &adapter));
        let doubt = doubt.or_else(|| reports.contact_problem(server).map(Cause::from));
        let status = verdict::status_or(profile, doubt.map_or(Ok(&report), Err));
        v1::Profile { application, status: Some(status.into()), outage: reports.outage_of(&profile.name), ..message }
    }

    /// `None` if the profile is not deployed.
    pub fn device(&self, state: &State, profile: &Profile, id: AdapterId) -> Option<v1::Device> {
        let reports = &self.cluster.core().reports;
        let binding = profile.binding.as_ref()?;
        let adapter = profile.adapters().find(|adapter| adapter.id == id)?;
        let doubt = reports.doubt_about(&binding.server, &adapter).map(|cause| (v1::DeviceState::Pending, cause));
        let is_known = doubt.is_none();
        let fault =
            doubt.or_else(|| verdict::device_fault(profile, id, &reports.adapter_facts(&binding.server, &adapter)));
        let (device_state, cause) = fault.unwrap_or((v1::DeviceState::Up, Cause::new(Reason::Unspecified, "")));
        let is_forwarded = is_known && cause.reason() != Reason::NoHome;
        Some(v1::Device {
            name: binding.renamed.adapters.get(&id).map(Name::to_string).unwrap_or_default(),
            state: device_state.into(),
            reason: cause.reason().into(),
            problem: cause.text,
            carrier: reports.agents.carrier(&binding.server, id).filter(|_| is_forwarded),
            warnings: profile
                .vnics
                .values()
                .filter(|vnic| vnic.id == id)
                .flat_map(|vnic| self.lan_warnings(profile, vnic))
                .collect(),
            guarantee_problem: guarantee_problem(state, id),
            ..Default::default()
        })
    }

    fn lan_warnings(&self, profile: &Profile, vnic: &Vnic) -> Vec<v1::Problem> {
        let reports = &self.cluster.core().reports;
        let lan = resource_name(ResourceKind::Lan, &vnic.settings.lan);
        let of_port =
            vnic.home.director.as_ref().map(|home| reports.port_problems(home, &lan, vnic.settings.mtu.get().into()));
        let of_probes = reports.vlan_problems(&adapter_name(&profile.name, AdapterKind::Vnic, &vnic.name));
        [of_port.unwrap_or_default(), of_probes].concat()
    }

    /// Adds a vHBA's initiator name, and the LUNs and the path that its server reports.
    pub fn add_disks(&self, state: &State, profile: &Profile, shown: &mut v1::Vhba) {
        let Some(vhba) = profile.vhba_with_id(AdapterId(shown.adapter_id)) else { return };
        if let Some(SanKind::Iscsi { login, .. }) = state.sans().get(&vhba.san).map(|san| &san.value.kind) {
            shown.initiator_name = initiator_name(login.initiator_prefix.as_deref(), vhba.wwpn);
        }
        let agents = &self.cluster.core().reports.agents;
        if let Some(report) = profile.binding.as_ref().and_then(|binding| agents.vhba(&binding.server, vhba.id)) {
            shown.luns = report.luns.into_iter().map(|lun| write_lun(lun, state, profile, vhba.id)).collect();
            shown.path = Some(write_path(report.path, shown.home.as_ref()));
        }
    }

    /// Adds what a pending release is waiting for. It reads the state, so the caller must not hold it.
    pub(crate) async fn add_blockers(&self, head: &Head, profile: &mut v1::Profile) {
        let pending = profile.binding.as_mut().filter(|it| it.pending);
        if let Some((binding, name)) = pending.zip(parse(ResourceKind::Profile, &profile.name)) {
            binding.blockers = blockers_of(&self.cluster, &name, head.deadline()).await;
        }
    }

    /// Adds what a vNIC's LAN requires of it.
    pub(crate) fn add_lan_restrictions(&self, device: &mut Option<v1::Device>, lan: &str) {
        let state = self.cluster.local_state();
        let lan = parse(ResourceKind::Lan, lan).and_then(|name| state.lans().get(&name));
        if let Some((device, lan)) = device.as_mut().zip(lan) {
            device.lan_restrictions = write_restrictions(&lan.value.limits.restrictions());
        }
    }

    /// Adds the frames of a vNIC that its home has dropped.
    pub(crate) async fn add_drops(&self, id: AdapterId, home: Option<&v1::Home>, device: &mut Option<v1::Device>) {
        if let Some((device, home)) =
            device.as_mut().zip(home.and_then(|it| parse(ResourceKind::Director, &it.director)))
            && let Some(drops) = count_drops(&self.cluster, id, &home).await
        {
            (device.wrong_mac_frames, device.wrong_vlan_frames) = (drops.wrong_mac, drops.wrong_vlan);
            device.restricted_frames = drops.restricted;
            device.rule_matches = drops.rule_matches;
        }
    }

    pub(crate) async fn add_traffic(&self, id: AdapterId, home: Option<&v1::Home>, device: &mut Option<v1::Device>) {
        if let Some((device, home)) =
            device.as_mut().zip(home.and_then(|it| parse(ResourceKind::Director, &it.director)))
        {
            device.traffic = traffic_of_adapter(&self.cluster, id, &home).await.map(Box::new);
        }
    }

    /// What its home says of a vHBA's session.
    pub(crate) async fn add_session(&self, vhba: &mut v1::Vhba) {
        let stands_in = self.cluster.core().reports.stands_in_for(AdapterId(vhba.adapter_id));
        let home = if stands_in { Some(self.cluster.own().clone()) } else { home_director(vhba.home.as_ref()) };
        let Some(home) = home else { return };
        let director = resource_name(ResourceKind::Director, &home);
        let session = vhba_session(&self.cluster, AdapterId(vhba.adapter_id), &home).await;
        vhba.session = Some(match session {
            Ok(session) => write_session(session, director),
            Err(problem) => {
                let reason = Reason::DirectorUnreachable.into();
                v1::VhbaSession { director, phase: "unknown".into(), problem, reason, ..Default::default() }
            }
        });
        let session = vhba.session.as_ref().filter(|it| !it.problem.is_empty());
        if let (Some(device), Some(v1::VhbaSession { problem, target, reason, .. })) =
            (waiting(&mut vhba.device, Reason::HomeNotReady), session)
        {
            device.reason = *reason;
            let san = vhba.san.rsplit('/').next().unwrap_or_default();
            let target = if target.is_empty() { String::new() } else { format!(" to {target}") };
            device.problem = format!(
                "director {home}{target}: {problem}; check `twinrail san show {san}`, and that the array allows \
                 access from {}",
                vhba.wwpn
            );
        }
    }

    /// Explains why the profile's adapters are not ready. The caller must not hold the state lock.
    pub(crate) async fn explain(&self, profile: &mut v1::Profile) {
        for vnic in profile.vnics.values_mut() {
            self.explain_homeless(&mut vnic.device, &vnic.lan);
        }
        futures::future::join_all(profile.vhbas.values_mut().map(|vhba| self.explain_vhba(vhba))).await;
    }

    async fn explain_vhba(&self, vhba: &mut v1::Vhba) {
        self.explain_homeless(&mut vhba.device, &vhba.san);
        self.add_shared_disks(vhba);
        if waiting(&mut vhba.device, Reason::HomeNotReady).is_some() {
            self.add_session(vhba).await;
            // Only a vHBA that is asked for by itself shows it.
            vhba.session = None;
        }
    }

    /// Warns about the disks that another profile also has. The caller must not hold the state lock.
    pub(crate) fn add_shared_disks(&self, vhba: &mut v1::Vhba) {
        if let Some(device) = &mut vhba.device {
            device.warnings =
                self.cluster.core().reports.shared_disks(&self.cluster.local_state(), AdapterId(vhba.adapter_id));
        }
    }

    /// Does the same for one adapter that no director serves.
    pub fn explain_homeless(&self, device: &mut Option<v1::Device>, network: &str) {
        if let (Some(device), Some(key)) = (waiting(device, Reason::NoHome), key_of(network)) {
            device.problem = self.cluster.why_homeless(&key);
        }
    }
}

/// A LAN or a SAN by its resource name.
fn key_of(network: &str) -> Option<ResourceKey> {
    let key = |kind| parse(kind, network).map(|name| ResourceKey { kind, name });
    key(ResourceKind::Lan).or_else(|| key(ResourceKind::San))
}

fn home_director(home: Option<&v1::Home>) -> Option<Name> {
    parse(ResourceKind::Director, &home?.director)
}

/// The device, if it waits for that.
fn waiting(device: &mut Option<v1::Device>, reason: Reason) -> Option<&mut v1::Device> {
    device.as_mut().filter(|it| it.reason() == reason)
}

/// None: nothing is named.
pub(super) fn parse(kind: ResourceKind, name: &str) -> Option<Name> {
    parse_reference(kind, name, &Path::Root("name"), &mut Problems::default())
}

fn write_lun(mut lun: internal::Lun, state: &State, profile: &Profile, adapter: AdapterId) -> v1::VhbaLun {
    if lun.problem.is_empty()
        && let Some(cause) = write_refusal(state, profile, adapter, &lun)
    {
        lun.problem = format!("writes fail: {cause}");
        lun.set_reason(Reason::DiskHasWriter);
    }
    let internal::Lun {
        lun,
        octets,
        block_length,
        export,
        device,
        problem,
        read_only,
        product,
        reason,
        description: _,
        identity: _,
        fingerprint: _,
        awaits_claim: _,
        was_refused: _,
        has_key: _,
        lacks_discard,
    } = lun;
    let reason = reason_of(reason, &problem).into();
    let writer = profile.lun_record(adapter, lun).is_some_and(|record| record.is_writer);
    let shared = profile.shares_lun(adapter, lun);
    v1::VhbaLun {
        lun,
        octets,
        block_length,
        product,
        read_only,
        export,
        device,
        problem,
        reason,
        writer,
        shared,
        lacks_discard,
    }
}

fn write_path(path: internal::VhbaPath, home: Option<&v1::Home>) -> v1::VhbaPath {
    let internal::VhbaPath {
        director,
        rail,
        refusal,
        held,
        commands,
        read_octets,
        written_octets,
        replayed,
        errors,
        rdma_failure,
        ..
    } = path;
    let director = if director.is_empty() { director } else { format!("directors/{director}") };
    let rail = Rail::ALL.get(rail as usize).filter(|_| !director.is_empty());
    v1::VhbaPath {
        stand_in: !director.is_empty() && home.is_some_and(|home| home.director != director),
        rdma_failure,
        director,
        rail: rail.map(Rail::to_string).unwrap_or_default(),
        reason: reason_if(Reason::HomeNotReady, &refusal),
        refusal,
        held,
        commands,
        read_octets,
        written_octets,
        replayed,
        errors,
    }
}

fn write_session(session: internal::VhbaSession, director: String) -> v1::VhbaSession {
    let internal::VhbaSession {
        adapter: _,
        epoch: _,
        phase,
        phase_ms,
        problem,
        luns,
        commands,
        read_octets,
        written_octets,
        logins,
        sessions_lost,
        held,
        target,
        phases,
        server_connected: _,
        warnings,
    } = session;
    let phases = phases.into_iter().map(|internal::PhaseTime { phase, ms }| v1::PhaseTime { phase, ms });
    v1::VhbaSession {
        director,
        phase,
        phase_ms,
        reason: reason_if(Reason::SanSessionFailed, &problem),
        problem,
        warnings,
        target,
        luns,
        logins,
        sessions_lost,
        commands,
        read_octets,
        written_octets,
        held,
        phases: phases.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_to_nobody_names_no_rail() {
        let home = v1::Home { director: "directors/d1".into(), ..Default::default() };
        let path = internal::VhbaPath { director: "d2".into(), rail: 1, ..Default::default() };
        let written = write_path(path.clone(), Some(&home));
        assert!(written.stand_in);
        assert_eq!((written.director.as_str(), written.rail.as_str()), ("directors/d2", "B"));
        let written = write_path(internal::VhbaPath { director: String::new(), ..path }, Some(&home));
        assert!(!written.stand_in);
        assert_eq!((written.director.as_str(), written.rail.as_str()), ("", ""));
    }
}
