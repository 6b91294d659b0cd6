//! Conversion of directors' messages into the types of the agent's decision logic. Every field is checked.

use std::collections::BTreeMap;
use std::path::Path;

use twinrail_common::config::VmUser;
use twinrail_datapath::edge::vm::VmPort;
use twinrail_datapath::{AdapterQos, QosTable};
use twinrail_failover::agent::{AssignedAdapter, AssignedProfile, Assignment, Phase, Route};
use twinrail_proto::domain::{
    AdapterId, DirectorId, Epoch, MacAddress, Mtu, Name, RailAddresses, Revision, Timing, VlanId,
};
use twinrail_proto::grpc::convert::read_lun_rules;
use twinrail_proto::grpc::internal::v1 as wire;

use crate::application::{Assigned, Network, Plans};
use crate::message::{MessageError, director, mask};
use crate::vhba::Assigned as AssignedVhba;
use crate::vnic::device::Device;

/// One message of a director.
#[derive(Clone, Debug)]
pub struct Heard {
    pub assignment: Assignment,
    pub directors: BTreeMap<Name, RailAddresses>,
    /// By which number each is called where vHBAs' commands go.
    pub director_ids: BTreeMap<DirectorId, Name>,
    pub devices: BTreeMap<AdapterId, Device>,
    pub vhbas: BTreeMap<AdapterId, AssignedVhba>,
    pub plans: Plans,
    pub prepared: Vec<wire::AssignedProfile>,
    pub qos: QosTable,
    /// None: each machine goes by its configuration.
    pub timing: Option<Timing>,
}

/// `records`: the directory that has the namespaces of profiles.
pub fn read(message: wire::DirectorMessage, vm_user: VmUser, records: &Path) -> Result<Heard, MessageError> {
    let wire::DirectorMessage {
        director,
        revision,
        directors,
        profiles,
        founded,
        timing,
        rail_key: _,
        sees_shutdown: _,
        vnics_without_lan: _,
        authorities: _,
        certificate: _,
        clock: _,
        inspection: _,
        permit: _,
        server_lease: _,
        lacks_quorum_lease: _,
        qos,
        rail_mbps,
    } = message;
    let qos = read_qos(qos, rail_mbps, &profiles);
    let (mut devices, mut vhbas) = (BTreeMap::new(), BTreeMap::new());
    let mut plans = Plans::new();
    for it in &profiles {
        plans.extend(Some(it.name.parse()?).zip(Assigned::read(it, records)?));
    }
    let prepared = profiles.iter().filter(|it| it.prepared).cloned().collect();
    let vm_user = profiles.iter().any(|it| it.vm).then(|| vm_user.id());
    let profiles = profiles
        .into_iter()
        .map(|it| profile(it, vm_user, records, &mut devices, &mut vhbas))
        .collect::<Result<_, _>>()?;
    let (mut addresses, mut director_ids) = (BTreeMap::new(), BTreeMap::new());
    for it in directors {
        let (id, name, rails) = self::director(it)?;
        director_ids.insert(id, name.clone());
        addresses.insert(name, rails);
    }
    let assignment = Assignment { from: Name::new(director)?, founded, revision: Revision(revision), profiles };
    Ok(Heard {
        assignment,
        directors: addresses,
        director_ids,
        devices,
        vhbas,
        plans,
        prepared,
        qos,
        timing: timing.map(read_timing),
    })
}

/// What this server has by an assignment.
pub fn held(message: &wire::DirectorMessage) -> Vec<wire::HeldAdapter> {
    let (mut held, profiles) = (Vec::new(), message.profiles.iter().filter(|it| !it.prepared));
    for wire::AssignedProfile { name: profile, vnics, vhbas, releasing, bound_since, own_network, .. } in profiles {
        let adapter = |adapter, name: &str| wire::HeldAdapter {
            adapter,
            profile: profile.clone(),
            name: name.to_owned(),
            bound_since: if *releasing { 0 } else { *bound_since },
            ..Default::default()
        };
        held.extend(vnics.iter().map(|it| wire::HeldAdapter {
            mac: it.mac.clone(),
            own_network: *own_network,
            ..adapter(it.adapter, &it.name)
        }));
        held.extend(vhbas.iter().map(|it| {
            let (wwpn, wwnn, san) = (it.wwpn, it.wwnn, it.san.clone());
            wire::HeldAdapter { wwpn, wwnn, san, ..adapter(it.adapter, &it.name) }
        }));
    }
    held
}

fn read_qos(qos: Option<wire::AssignedQos>, rail_mbps: Option<u32>, profiles: &[wire::AssignedProfile]) -> QosTable {
    let on_demand = qos.is_none();
    let wire::AssignedQos { rail_mbps, policies } = qos.unwrap_or(wire::AssignedQos { rail_mbps, ..<_>::default() });
    let policy = |(id, wire::assigned_qos::Policy { min_mbps, max_mbps, burst_kib, priority })| {
        (AdapterId(id), AdapterQos { min_mbps, max_mbps, burst_kib, priority: u8::try_from(priority).unwrap_or(0) })
    };
    let home = |it: &wire::AssignedVhba| Some((AdapterId(it.adapter), it.home.parse().ok()?));
    let vhbas = profiles.iter().flat_map(|it| &it.vhbas).filter_map(home).collect();
    let policies = policies.into_iter().map(policy).collect();
    QosTable { on_demand, rail_mbps, port_mbps: BTreeMap::new(), policies, vhbas }
}

fn read_timing(timing: wire::Timing) -> Timing {
    let wire::Timing { hello_interval_ms, missed_hellos, director_lost_after_ms, lease_ms } = timing;
    Timing { hello_interval_ms, missed_hellos, director_lost_after_ms, lease_ms }
}

fn profile(
    profile: wire::AssignedProfile,
    vm_user: Option<u32>,
    records: &Path,
    devices: &mut BTreeMap<AdapterId, Device>,
    assigned: &mut BTreeMap<AdapterId, AssignedVhba>,
) -> Result<AssignedProfile, MessageError> {
    let network = Network::of(&profile, records)?;
    let wire::AssignedProfile {
        own_network: _,
        memory_bytes: _,
        is_protected: _,
        is_moving: _,
        is_doomed: _,
        max_restarts: _,
        maintenance: _,
        stopped: _,
        started_at: _,
        restarted_at: _,
        after: _,
        name,
        revision,
        releasing,
        vnics,
        vhbas,
        bound_since,
        mounts,
        service: _,
        needs_permit: _,
        claims: _,
        stopping_since: _,
        vm,
        prepared,
        prepared_elsewhere: _,
        awaited_mounts: _,
        original: _,
    } = profile;
    let name = Name::new(name)?;
    let vm_user = vm_user.filter(|_| vm);
    let port = vm_user.map(|user| VmPort { user, since: bound_since });
    let vnics = vnics.into_iter().map(|it| vnic(it, port, network.clone(), devices));
    let vhbas = vhbas.into_iter().map(|it| vhba(it, (&name, bound_since, &mounts), vm_user, assigned));
    let adapters = vnics.chain(vhbas).collect::<Result<_, _>>()?;
    let phase = match (prepared, releasing) {
        (true, _) => Phase::Prepared,
        (false, true) => Phase::Releasing,
        (false, false) => Phase::Active,
    };
    Ok(AssignedProfile { profile: name, revision: Revision(revision), phase, adapters })
}

/// The names and the boot LUN are informational, and have no effect here.
fn vhba(
    vhba: wire::AssignedVhba,
    (profile, bound_since, mounts): (&Name, u64, &[wire::AssignedMount]),
    vm_user: Option<u32>,
    assigned: &mut BTreeMap<AdapterId, AssignedVhba>,
) -> Result<AssignedAdapter, MessageError> {
    let wire::AssignedVhba { adapter, name, epoch, home, successors, carrying, lun_mask, lun_rules, .. } = vhba;
    let (mounted, adapter) = (mounts.iter().any(|it| it.adapter == adapter), AdapterId(adapter));
    assigned.insert(
        adapter,
        AssignedVhba {
            profile: profile.clone(),
            name: Name::new(name)?,
            mask: mask(lun_mask)?,
            bound_since,
            mounted,
            vm_user,
            lun_rules: lun_rules.map(read_lun_rules),
        },
    );
    routed(adapter, epoch, home, successors, carrying)
}

fn routed(
    adapter: AdapterId,
    epoch: u64,
    home: String,
    successors: Vec<String>,
    carrying: bool,
) -> Result<AssignedAdapter, MessageError> {
    let home = if home.is_empty() { None } else { Some(Name::new(home)?) };
    let successors = successors.into_iter().map(Name::new).collect::<Result<_, _>>()?;
    Ok(AssignedAdapter { adapter, route: Route { home, epoch: Epoch(epoch) }, successors, carrying })
}

fn vnic(
    vnic: wire::AssignedVnic,
    vm: Option<VmPort>,
    network: Network,
    devices: &mut BTreeMap<AdapterId, Device>,
) -> Result<AssignedAdapter, MessageError> {
    let wire::AssignedVnic {
        adapter,
        name,
        mac,
        mtu,
        trunk_vlans,
        epoch,
        home,
        successors,
        carrying,
        further_macs,
        addresses: _,
        routes: _,
    } = vnic;
    let adapter = AdapterId(adapter);
    let bytes: [u8; 6] = mac.as_slice().try_into().map_err(|_| MessageError::MacLength(mac.len()))?;
    let trunk = trunk_vlans.into_iter().map(VlanId::try_from).collect::<Result<_, _>>()?;
    let device = Device {
        name: Name::new(name)?,
        mac: MacAddress::new(bytes)?,
        mtu: Mtu::try_from(mtu)?,
        trunk,
        further_macs,
        vm,
        network,
    };
    devices.insert(adapter, device);
    routed(adapter, epoch, home, successors, carrying)
}
