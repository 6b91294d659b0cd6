//! What the cluster wants of one profile's application on this server.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use twinrail_common::status::reason::problem;
use twinrail_failover::application::Goal;
use twinrail_proto::domain::{
    AdapterId, Claims, FileSystemType, HostAddress, IpRoute, MountOption, MountSource, Name, ROOT_MOUNT, Volume,
};
use twinrail_proto::grpc::convert::{read_address_claims, read_volumes};
use twinrail_proto::grpc::internal::v1 as wire;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::network::Network;
use crate::message::MessageError;
use crate::status::{Adapter, Status};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The revision at which the profile came to this server.
    pub bound_since: u64,
    /// Not 0: the profile is about to leave.
    pub stopping_since: u64,
    pub network: Network,
    /// In bytes. Only a service with its own network has one.
    pub memory_limit: Option<u64>,
    /// The vNICs that have addresses.
    pub nics: Vec<Nic>,
    pub mounts: BTreeMap<Name, Disk>,
    /// The mounts that ask for a blank LUN to be formatted. A change of these remounts nothing.
    pub formats: BTreeMap<Name, FileSystemType>,
    /// The size of each mount's volume, if a driver has provided it.
    pub owned: BTreeMap<Name, u64>,
    /// The mounts for which it has not done so yet.
    pub awaited_mounts: Vec<String>,
    /// See [`Surroundings::original`](super::surroundings::Surroundings::original).
    pub original: Option<Name>,
    pub service: Option<Name>,
    /// Another server is the target of a live move.
    pub prepared_elsewhere: bool,
    /// The service may run only under a permit.
    pub needs_permit: bool,
    /// How often a failed service is restarted. `None`: its failure is only reported.
    pub restart_limit: Option<u32>,
    pub maintenance: bool,
    /// An operator has stopped the service.
    pub stopped: bool,
    /// The revision of an operator's last start or restart, and that of the last restart.
    pub started_at: u64,
    pub restarted_at: u64,
    /// The profiles that the service needs.
    pub after: BTreeSet<Name>,
}

/// A profile's part of the assignment.
#[derive(Clone, Debug, PartialEq)]
pub struct Assigned {
    pub revision: u64,
    pub plan: Plan,
    /// `None`: the cluster does not record claims yet.
    pub granted: Option<Granted>,
}

/// The answer to the claims that the agent has reported.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Granted {
    pub claims: Claims,
    /// The refused disks, each with a description of its writer.
    pub writers: BTreeMap<String, String>,
    /// `None`: the cluster does not record volumes yet.
    pub volumes: Option<Vec<Volume>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nic {
    pub adapter: u32,
    pub device: Name,
    pub addresses: Vec<HostAddress>,
    pub routes: Vec<IpRoute>,
    #[serde(default)]
    pub network: Network,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub adapter: u32,
    pub lun: u32,
    /// 0: the whole LUN.
    pub partition: u32,
    pub read_only: bool,
    #[serde(default)]
    pub options: BTreeSet<MountOption>,
    /// The boot LUN of a diskless server: see [`super::root_disk`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_root: bool,
    /// The service opens the disk itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_raw: bool,
}

/// The state of the devices that a plan needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Devices {
    /// The cause of an outage: the first device that is not ready, or whose director has no lease for the profile.
    pub missing: Option<Problem>,
    /// The home of a vNIC does not reach its LAN. That is no outage, because the application may not need the LAN to run.
    pub lacks_lan: bool,
    /// The block device of each mount's LUN, if it has one.
    pub nodes: BTreeMap<Name, Node>,
    /// The number of reads and writes that have failed on the profile's vHBAs.
    pub errors: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    pub path: PathBuf,
    /// The LUN's designator. Empty if it has none.
    pub identity: String,
    /// See [`Unit::fingerprint`](twinrail_storage::disks::Unit::fingerprint).
    pub fingerprint: String,
    /// A change of it wakes the profile's task.
    pub bytes: u64,
}

impl Assigned {
    /// `None`: the profile has no application and no claims, is being released, or is only prepared here.
    pub fn read(profile: &wire::AssignedProfile, records: &Path) -> Result<Option<Self>, MessageError> {
        let plan = Plan::read(profile, records)?;
        let granted = profile.claims.as_ref().map(Granted::read);
        let has_application = !(plan.nics.is_empty() && plan.mounts.is_empty() && plan.service.is_none());
        // Claims end only when a report omits them.
        let has_claims = granted.as_ref().is_some_and(|granted| !granted.claims.is_empty());
        let is_needed = has_application || has_claims || plan.network.is_own() || plan.stopping_since != 0;
        let is_needed = is_needed || !plan.awaited_mounts.is_empty();
        let is_here = !profile.releasing && !profile.prepared;
        Ok((is_here && is_needed).then_some(Self { revision: profile.revision, plan, granted }))
    }
}

impl Nic {
    /// Fails while the device is in a container, or is being created again.
    pub fn index(&self) -> std::io::Result<i32> {
        self.network.index_of(&self.device)
    }
}

impl Disk {
    pub fn source(&self) -> MountSource {
        MountSource { adapter: AdapterId(self.adapter), lun: self.lun, partition: self.partition }
    }
}

impl Granted {
    fn read(wire::AssignedClaims { disks, addresses, writers, volumes }: &wire::AssignedClaims) -> Self {
        let claims = Claims {
            disks: disks.iter().flat_map(|disks| disks.names.clone()).collect(),
            addresses: addresses.as_ref().map(read_address_claims).unwrap_or_default(),
            ..Claims::default()
        };
        Self { claims, writers: writers.clone(), volumes: volumes.as_ref().map(read_volumes) }
    }
}

impl Plan {
    fn read(profile: &wire::AssignedProfile, records: &Path) -> Result<Self, MessageError> {
        let network = Network::of(profile, records)?;
        let nic = |it: &wire::AssignedVnic| -> Result<Nic, MessageError> {
            let addresses = it.addresses.iter().map(|it| it.parse()).collect::<Result<_, _>>()?;
            let routes = it.routes.iter().map(|it| it.parse()).collect::<Result<_, _>>()?;
            Ok(Nic { adapter: it.adapter, device: it.name.parse()?, addresses, routes, network: network.clone() })
        };
        let mount =
            |&wire::AssignedMount { ref name, adapter, lun, partition, read_only, ref options, raw, .. }| {
                let options = options.iter().map(|option| option.parse()).collect::<Result<_, _>>()?;
                Ok::<_, MessageError>((
                    name.parse()?,
                    Disk { adapter, lun, partition, read_only, options, is_root: false, is_raw: raw },
                ))
            };
        // A type that this agent does not know leaves the disk blank, which is then reported.
        let format = |mount: &wire::AssignedMount| Some((mount.name.parse().ok()?, mount.format.parse().ok()?));
        let size = |mount: &wire::AssignedMount| mount.name.parse().ok().zip(Some(mount.bytes).filter(|it| *it > 0));
        Ok(Self {
            formats: profile.mounts.iter().filter_map(format).collect(),
            owned: profile.mounts.iter().filter_map(size).collect(),
            awaited_mounts: profile.awaited_mounts.clone(),
            original: profile.original.parse().ok(),
            bound_since: profile.bound_since,
            stopping_since: profile.stopping_since,
            nics: profile.vnics.iter().filter(|it| !it.addresses.is_empty()).map(nic).collect::<Result<_, _>>()?,
            mounts: profile.mounts.iter().map(mount).collect::<Result<_, _>>()?,
            service: (!profile.service.is_empty()).then(|| profile.service.parse()).transpose()?,
            prepared_elsewhere: profile.prepared_elsewhere,
            needs_permit: profile.needs_permit,
            restart_limit: Some(profile.max_restarts).filter(|limit| *limit > 0),
            maintenance: profile.maintenance,
            stopped: profile.stopped,
            started_at: profile.started_at,
            restarted_at: profile.restarted_at,
            after: profile.after.keys().map(|name| name.parse()).collect::<Result<_, _>>()?,
            memory_limit: Some(profile.memory_bytes).filter(|bytes| *bytes > 0 && network.is_own()),
            network,
        })
    }

    /// Makes the boot LUN a mount, so that it is awaited, claimed and observed like any other disk.
    pub fn add_root(&mut self, adapter: u32, lun: u32) {
        let root = Disk {
            adapter,
            lun,
            partition: 0,
            read_only: false,
            options: BTreeSet::new(),
            is_root: true,
            is_raw: false,
        };
        self.mounts.entry(Name::new(ROOT_MOUNT).expect("it is a name")).or_insert(root);
    }

    /// The parts of the plan that the supervisor decides on.
    pub fn goal(&self, version: u64) -> Goal {
        Goal {
            version,
            bound_since: self.bound_since,
            stopping_since: self.stopping_since,
            has_addresses: !self.nics.is_empty(),
            has_mounts: !self.mounts.is_empty(),
            has_service: self.service.is_some(),
            has_dependencies: !self.after.is_empty(),
            prepared_elsewhere: self.prepared_elsewhere,
            needs_permit: self.needs_permit,
            restart_limit: self.restart_limit,
            maintenance: self.maintenance,
            stopped: self.stopped,
            started_at: self.started_at,
            restarted_at: self.restarted_at,
        }
    }

    /// A service may use any adapter of its profile. Without one, only the adapters in the plan matter.
    pub fn devices(&self, profile: &Name, status: &Status) -> Devices {
        let is_planned =
            |id| self.nics.iter().any(|it| it.adapter == id) || self.mounts.values().any(|it| it.adapter == id);
        let adapters = || status.adapters.iter().filter(|it| it.profile == profile.as_str());
        let needed = adapters().filter(|it| self.service.is_some() || is_planned(it.id));
        let mut missing = needed.into_iter().find_map(|it| {
            let cause = it.problem.as_ref().filter(|_| !it.lacks_lan())?;
            Some(problem(
                Reason::from_str_name(&cause.reason).unwrap_or(Reason::Unknown),
                format!("{}: {}", it.name, cause.text),
            ))
        });
        if let Some(mount) = self.awaited_mounts.first() {
            let text = format!("the driver has not provided the volume of mount {mount}; see `twinrail volume list`");
            missing = Some(problem(Reason::VolumePending, text));
        }
        let mut nodes = BTreeMap::new();
        for (name, disk) in &self.mounts {
            let mut luns = adapters().filter(|it| it.id == disk.adapter).flat_map(|it| &it.luns);
            let (reason, cause) = match luns.find(|it| it.lun == disk.lun) {
                None => (Reason::LunMissing, "the SAN does not present it"),
                Some(lun) if lun.device.is_empty() => (Reason::DeviceNotReported, "it has no block device yet"),
                Some(lun) => {
                    nodes.insert(
                        name.clone(),
                        Node {
                            path: PathBuf::from(&lun.device),
                            identity: lun.identity.clone(),
                            fingerprint: lun.fingerprint.clone(),
                            bytes: lun.bytes,
                        },
                    );
                    continue;
                }
            };
            missing.get_or_insert_with(|| problem(reason, format!("mount {name} needs LUN {}, but {cause}", disk.lun)));
        }
        Devices {
            missing,
            nodes,
            lacks_lan: adapters().any(Adapter::lacks_lan),
            errors: adapters().map(|adapter| adapter.errors).sum(),
        }
    }
}
