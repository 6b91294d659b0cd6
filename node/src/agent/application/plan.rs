//! What the cluster wants of one profile's application on this server.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{HostAddress, IpRoute, Name};
use twinrail_proto::grpc::internal::v1 as wire;
use twinrail_proto::grpc::v1::{Problem, Reason};

use crate::agent::message_error::MessageError;
use crate::agent::status::Status;
use crate::reason::problem;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The revision at which the profile came to this server.
    pub bound_since: u64,
    /// Not 0: the profile is about to leave.
    pub stopping_since: u64,
    /// The vNICs that have addresses.
    pub nics: Vec<Nic>,
    pub mounts: BTreeMap<Name, Disk>,
    pub service: Option<Name>,
    /// Another server is the target of a live move.
    pub prepared_elsewhere: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nic {
    pub adapter: u32,
    pub device: Name,
    pub addresses: Vec<HostAddress>,
    pub routes: Vec<IpRoute>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub adapter: u32,
    pub lun: u32,
    /// 0: the whole LUN.
    pub partition: u32,
    pub read_only: bool,
}

/// The state of the devices that a plan needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Devices {
    /// The first device that is not ready.
    pub missing: Option<Problem>,
    /// The block device of each mount's LUN, if it has one.
    pub nodes: BTreeMap<Name, PathBuf>,
}

impl Plan {
    /// `None`: the profile has no application, is being released, or is only prepared here.
    pub fn read(profile: &wire::AssignedProfile) -> Result<Option<Self>, MessageError> {
        let nic = |it: &wire::AssignedVnic| -> Result<Nic, MessageError> {
            let addresses = it.addresses.iter().map(|it| it.parse()).collect::<Result<_, _>>()?;
            let routes = it.routes.iter().map(|it| it.parse()).collect::<Result<_, _>>()?;
            Ok(Nic { adapter: it.adapter, device: it.name.parse()?, addresses, routes })
        };
        let mount = |&wire::AssignedMount { ref name, adapter, lun, partition, read_only }| {
            name.parse().map(|name| (name, Disk { adapter, lun, partition, read_only }))
        };
        let plan = Self {
            bound_since: profile.bound_since,
            stopping_since: profile.stopping_since,
            nics: profile.vnics.iter().filter(|it| !it.addresses.is_empty()).map(nic).collect::<Result<_, _>>()?,
            mounts: profile.mounts.iter().map(mount).collect::<Result<_, _>>()?,
            service: (!profile.service.is_empty()).then(|| profile.service.parse()).transpose()?,
            prepared_elsewhere: profile.prepared_elsewhere,
        };
        let is_empty = plan.nics.is_empty() && plan.mounts.is_empty() && plan.service.is_none();
        Ok((!profile.releasing && !profile.prepared && (!is_empty || plan.stopping_since != 0)).then_some(plan))
    }

    /// A service may use any adapter of its profile. Without one, only the adapters in the plan matter.
    pub fn devices(&self, profile: &Name, status: &Status) -> Devices {
        let is_planned =
            |id| self.nics.iter().any(|it| it.adapter == id) || self.mounts.values().any(|it| it.adapter == id);
        let adapters = || status.adapters.iter().filter(|it| it.profile == profile.as_str());
        let needed = adapters().filter(|it| self.service.is_some() || is_planned(it.id));
        let mut missing = needed.into_iter().find_map(|it| {
            let cause = it.problem.as_ref()?;
            Some(problem(
                Reason::from_str_name(&cause.reason).unwrap_or(Reason::Unknown),
                format!("{}: {}", it.name, cause.text),
            ))
        });
        let mut nodes = BTreeMap::new();
        for (name, disk) in &self.mounts {
            let mut luns = adapters().filter(|it| it.id == disk.adapter).flat_map(|it| &it.luns);
            let (reason, cause) = match luns.find(|it| it.lun == disk.lun) {
                None => (Reason::LunMissing, "the SAN does not present it"),
                Some(lun) if lun.device.is_empty() => (Reason::DeviceNotReported, "it has no block device yet"),
                Some(lun) => {
                    nodes.insert(name.clone(), PathBuf::from(&lun.device));
                    continue;
                }
            };
            missing.get_or_insert_with(|| problem(reason, format!("mount {name} needs LUN {}, but {cause}", disk.lun)));
        }
        Devices { missing, nodes }
    }
}
