//! The devices of adapters on servers: the replicated state, plus the reports that this director has from agents and
//! from the homes of vHBAs.

use twinrail_common::status::reason::{reason_if, reason_of};
use twinrail_proto::domain::{AdapterId, AdapterKind, Name, Profile, Rail, ResourceKey, ResourceKind, SanKind};
use twinrail_proto::grpc::convert::{
    Path, Problems, adapter_name, etag, parse_reference, resource_name, write_restrictions,
};
use twinrail_proto::grpc::internal::v1 as internal;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;
use twinrail_storage::san::iscsi::initiator_name;

use super::Api;
use super::bandwidth::guarantee_problem;
use super::call::Head;
use crate::reports::agents::VhbaReport;
use crate::reports::profiles::missing_luns;
use crate::serving::servers::lun_rules::write_refusal;

impl Api {
    /// Of an adapter of this profile.
    pub fn device(
        &self,
        state: &State,
        profile: &Profile,
        adapter: AdapterId,
        home: Option<&v1::Home>,
        network: &str,
    ) -> Option<v1::Device> {
        let binding = profile.binding.as_ref()?;
        let name = binding.renamed.adapters.get(&adapter).map(Name::to_string).unwrap_or_default();
        let vnic = profile.vnics.values().find(|it| it.id == adapter);
        let warnings = vnic.map(|vnic| {
            let name = adapter_name(&profile.name, AdapterKind::Vnic, &vnic.name);
            self.warnings(&name, home, network, vnic.settings.mtu.get().into())
        });
        let guarantee_problem = guarantee_problem(state, adapter);
        Some(v1::Device {
            name,
            warnings: warnings.unwrap_or_default(),
            guarantee_problem,
            ..self.device_on(&binding.server, adapter, home, network)
        })
    }

    /// For all adapters of a profile that was written already.
    pub fn add_devices(&self, state: &State, profile: &mut v1::Profile) {
        profile.vhbas.values_mut().for_each(|vhba| add_initiator_name(state, vhba));
        let Some(binding) = &mut profile.binding else { return };
        let Some(server) = parse(ResourceKind::Server, &binding.server) else { return };
        if let Some(known) = state.servers().get(&server) {
            binding.set_server_state(self.cluster.server_state(&known.value));
        }
        // The response to a change may be newer than the state, and then no report applies to it.
        let found = parse(ResourceKind::Profile, &profile.name).and_then(|it| state.profiles().get(&it));
        let is_current = found.is_some_and(|it| etag(it.modified) == profile.etag);
        let target = found.filter(|_| is_current).and_then(|it| it.value.prepared());
        if let Some((live, target)) = binding.live_move.as_mut().zip(target) {
            live.problem = self.cluster.preparation_problem(target);
            live.ready = live.problem.is_none();
        }
        profile.outage = found.and_then(|found| self.cluster.outage_of(&found.value.name));
        let status = found.and_then(|it| self.cluster.application_status(state, it));
        profile.application = status.map(|it| if is_current { it } else { Default::default() });
        for vnic in profile.vnics.values_mut() {
            let name = vnic.device.take().unwrap_or_default().name;
            let device = self.device_on(&server, AdapterId(vnic.adapter_id), vnic.home.as_ref(), &vnic.lan);
            let warnings = self.warnings(&vnic.name, vnic.home.as_ref(), &vnic.lan, vnic.mtu());
            let guarantee_problem = guarantee_problem(state, AdapterId(vnic.adapter_id));
            vnic.device = Some(v1::Device { name, warnings, guarantee_problem, ..device });
        }
        for vhba in profile.vhbas.values_mut() {
            let name = vhba.device.take().unwrap_or_default().name;
            let device = self.device_on(&server, AdapterId(vhba.adapter_id), vhba.home.as_ref(), &vhba.san);
            let guarantee_problem = guarantee_problem(state, AdapterId(vhba.adapter_id));
            vhba.device = Some(v1::Device { name, guarantee_problem, ..device });
            self.add_report(state, vhba, &server);
        }
    }

    /// Adds what a pending release is waiting for. It reads the state, so the caller must not hold it.
    pub(crate) async fn add_blockers(&self, head: &Head, profile: &mut v1::Profile) {
        let pending = profile.binding.as_mut().filter(|it| it.pending);
        if let Some((binding, name)) = pending.zip(parse(ResourceKind::Profile, &profile.name)) {
            binding.blockers = self.cluster.blockers_of(&name, head.deadline()).await;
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
            && let Some(drops) = self.cluster.count_drops(id, &home).await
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
            device.traffic = self.cluster.adapter_traffic(id, &home).await.map(Box::new);
        }
    }

    /// What the agent of its server says of a vHBA.
    pub fn add_report(&self, state: &State, vhba: &mut v1::Vhba, server: &Name) {
        let adapter = AdapterId(vhba.adapter_id);
        let profile = state.adapter(adapter).map(|(profile, _)| profile);
        if let Some(VhbaReport { luns, path }) = self.cluster.vhba(server, adapter) {
            let held = luns
                .iter()
                .find(|lun| matches!(lun.reason(), Reason::LunMissing | Reason::VolumeChanged | Reason::ClaimPending));
            let held = held.map(|lun| (lun.reason(), format!("LUN {}: {}", lun.lun, lun.problem)));
            vhba.luns = luns.into_iter().map(|lun| write_lun(lun, state, profile, adapter)).collect();
            vhba.path = Some(write_path(path, vhba.home.as_ref()));
            if let Some((reason, problem)) = held.or(not_shown(vhba).map(|text| (Reason::LunMissing, text)))
                && let Some(device) = vhba.device.as_mut().filter(|it| it.state() == v1::DeviceState::Up)
            {
                device.set_state(v1::DeviceState::Pending);
                device.set_reason(reason);
                device.problem = problem;
            }
        }
    }

    /// What its home says of a vHBA's session.
    pub(crate) async fn add_session(&self, vhba: &mut v1::Vhba) {
        let stands_in = self.cluster.stands_in_for(AdapterId(vhba.adapter_id));
        let home = if stands_in { Some(self.cluster.own().clone()) } else { home_director(vhba.home.as_ref()) };
        let Some(home) = home else { return };
        let director = resource_name(ResourceKind::Director, &home);
        let session = self.cluster.vhba_session(AdapterId(vhba.adapter_id), &home).await;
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
            device.warnings = self.cluster.shared_disks(&self.cluster.local_state(), AdapterId(vhba.adapter_id));
        }
    }

    /// Does the same for one adapter that no director serves.
    pub fn explain_homeless(&self, device: &mut Option<v1::Device>, network: &str) {
        if let (Some(device), Some(key)) = (waiting(device, Reason::NoHome), key_of(network)) {
            device.problem = self.cluster.why_homeless(&key);
        }
    }

    fn warnings(&self, vnic: &str, home: Option<&v1::Home>, lan: &str, mtu: u32) -> Vec<v1::Problem> {
        let home = home.and_then(|it| parse(ResourceKind::Director, &it.director));
        let of_port = home.map(|home| self.cluster.port_problems(&home, lan, mtu)).unwrap_or_default();
        [of_port, self.cluster.vlan_problems(vnic)].concat()
    }

    fn device_on(&self, server: &Name, adapter: AdapterId, home: Option<&v1::Home>, network: &str) -> v1::Device {
        let is_in_grace = self.cluster.serves_in_grace(server, adapter, home_director(home).as_ref());
        let no_quorum = self.cluster.quorum_problem().filter(|_| !is_in_grace);
        if let Some(problem) = no_quorum.or_else(|| self.cluster.contact_problem(server)) {
            return write_device(v1::DeviceState::Pending, problem);
        }
        let has_home = is_in_grace || !is_homeless(home) && !self.is_carried_by_nobody(home, network);
        let device = match self.cluster.device_fault(server, adapter, has_home) {
            Some((state, problem)) if problem.reason() == Reason::NoHome => return write_device(state, problem),
            Some((state, problem)) => write_device(state, problem),
            None => write_device(v1::DeviceState::Up, v1::Problem::default()),
        };
        v1::Device { carrier: self.cluster.carrier(server, adapter), ..device }
    }

    /// It stays with a home that is dead, or whose port on the LAN is lost, where no other director can take it.
    fn is_carried_by_nobody(&self, home: Option<&v1::Home>, network: &str) -> bool {
        let director = home_director(home);
        director.zip(key_of(network)).is_some_and(|(director, network)| self.cluster.is_no_home(&director, &network))
    }
}

pub(super) fn add_initiator_name(state: &State, vhba: &mut v1::Vhba) {
    let san = parse(ResourceKind::San, &vhba.san).and_then(|name| state.sans().get(&name));
    if let Some(SanKind::Iscsi { login, .. }) = san.map(|found| &found.value.kind)
        && let Ok(wwpn) = vhba.wwpn.parse()
    {
        vhba.initiator_name = initiator_name(login.initiator_prefix.as_deref(), wwpn);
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

fn is_homeless(home: Option<&v1::Home>) -> bool {
    home.is_none_or(|it| it.director.is_empty())
}

/// The LUNs that the vHBA's server is to get and the SAN does not show, and what to do.
fn not_shown(vhba: &v1::Vhba) -> Option<String> {
    let is_presented = |number| vhba.luns.iter().any(|lun| lun.lun == number);
    let missing = missing_luns(&vhba.wwpn, vhba.lun_mask.iter().copied(), is_presented)?;
    let name = vhba.name.trim_start_matches("profiles/").replace("/vhbas/", "/");
    Some(format!("{missing}: fix the mapping on the array, then run `twinrail vhba rescan {name}`"))
}

/// The device, if it waits for that.
fn waiting(device: &mut Option<v1::Device>, reason: Reason) -> Option<&mut v1::Device> {
    device.as_mut().filter(|it| it.reason() == reason)
}

/// None: nothing is named.
pub(super) fn parse(kind: ResourceKind, name: &str) -> Option<Name> {
    parse_reference(kind, name, &Path::Root("name"), &mut Problems::default())
}

fn write_device(state: v1::DeviceState, v1::Problem { reason, text }: v1::Problem) -> v1::Device {
    v1::Device { state: state.into(), problem: text, reason, ..Default::default() }
}

fn write_lun(mut lun: internal::Lun, state: &State, profile: Option<&Profile>, adapter: AdapterId) -> v1::VhbaLun {
    if lun.problem.is_empty()
        && let Some(cause) = profile.and_then(|profile| write_refusal(state, profile, adapter, &lun))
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
    } = lun;
    let reason = reason_of(reason, &problem).into();
    let writer = profile.and_then(|profile| profile.lun_record(adapter, lun)).is_some_and(|record| record.is_writer);
    let shared = profile.is_some_and(|profile| profile.shares_lun(adapter, lun));
    v1::VhbaLun { lun, octets, block_length, product, read_only, export, device, problem, reason, writer, shared }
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
    fn a_lun_that_the_san_does_not_show_is_named() {
        let lun = |lun| v1::VhbaLun { lun, ..Default::default() };
        let name = "profiles/db/vhbas/hba0".to_owned();
        let vhba = v1::Vhba { name, wwpn: "50:01".into(), luns: vec![lun(0), lun(7)], ..Default::default() };
        assert_eq!(not_shown(&vhba), None, "all that there are");
        assert_eq!(not_shown(&v1::Vhba { lun_mask: vec![7], ..vhba.clone() }), None);
        let said = not_shown(&v1::Vhba { lun_mask: vec![0, 3, 9], ..vhba }).unwrap();
        assert!(said.contains("50:01 sees no LUN 3, 9") && said.contains("rescan db/hba0"), "{said}");
    }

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
