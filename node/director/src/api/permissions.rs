//! The permissions that each API method requires. A method that is not listed is denied.

use twinrail_proto::domain::Name;
use twinrail_proto::domain::Role::{self, ClusterAdmin, NetworkAdmin, ServerAdmin, StorageAdmin};
use twinrail_raft_store::state::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Not even a certificate.
    Nothing,
    /// One of these roles.
    Role(&'static [Role]),
    /// The same, also at a director that still accepts open callers: these hand out credentials.
    Proved(&'static [Role]),
    /// A user's key. The dates of its certificate do not matter.
    UserKey,
}

const READ: Need = Need::Role(&Role::ALL);
pub const ADMINS: &[Role] = &[ServerAdmin, NetworkAdmin, StorageAdmin, ClusterAdmin];
const ANY_ADMIN: Need = Need::Role(ADMINS);
const CLUSTER: Need = Need::Role(&[ClusterAdmin]);
const SERVERS: Need = Need::Role(&[ServerAdmin, ClusterAdmin]);
const NETWORK: Need = Need::Role(&[NetworkAdmin, ClusterAdmin]);
const STORAGE: Need = Need::Role(&[StorageAdmin, ClusterAdmin]);
const NETWORK_OR_STORAGE: Need = Need::Role(&[NetworkAdmin, StorageAdmin, ClusterAdmin]);
const VNICS: Need = Need::Role(&[ServerAdmin, NetworkAdmin, ClusterAdmin]);
const VHBAS: Need = Need::Role(&[ServerAdmin, StorageAdmin, ClusterAdmin]);

/// A service, some of its methods, and what they need.
const TABLE: &[(&str, &str, Need)] = &[
    ("grpc.health.v1.Health", "Check Watch List", Need::Nothing),
    ("grpc.reflection.v1.ServerReflection", "ServerReflectionInfo", READ),
    ("grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo", READ),
    ("twinrail.v1.AccessListService", "ListAccessLists GetAccessList", READ),
    ("twinrail.v1.AccessListService", "CreateAccessList UpdateAccessList RenameAccessList DeleteAccessList", NETWORK),
    ("twinrail.v1.ClusterService", "GetCluster ListPaths ListAuditEntries WhatIf", READ),
    ("twinrail.v1.ClusterService", "UpdateCluster Rebalance UpgradeCluster CancelUpgrade FinalizeUpgrade", CLUSTER),
    ("twinrail.v1.ClusterService", "RebootCluster StopCluster StartCluster", CLUSTER),
    ("twinrail.v1.ClusterService", "RotateCa", Need::Proved(&[ClusterAdmin])),
    // The handler requires the roles of each change, so that a viewer can check a file for drift.
    ("twinrail.v1.ConfigurationService", "ApplyConfiguration", READ),
    ("twinrail.v1.DirectorService", "ListDirectors GetDirector ListDirectorPorts", READ),
    ("twinrail.v1.DirectorService", "CreateDirector UpdateDirector RenameDirector DeleteDirector", CLUSTER),
    ("twinrail.v1.DirectorService", "DrainDirector ResumeDirector RestartDirector TransferLeadership", CLUSTER),
    ("twinrail.v1.DirectorService", "ConfirmDirectorOff", CLUSTER),
    ("twinrail.v1.EventService", "Watch", READ),
    ("twinrail.v1.FailoverService", "ListFailovers GetFailover", READ),
    ("twinrail.v1.LanService", "ListLans GetLan", READ),
    ("twinrail.v1.LanService", "CreateLan UpdateLan RenameLan DeleteLan", NETWORK),
    ("twinrail.v1.PoolService", "ListPools GetPool", READ),
    ("twinrail.v1.PoolService", "CreatePool UpdatePool RenamePool DeletePool", NETWORK_OR_STORAGE),
    ("twinrail.v1.PoolService", "ReleasePool", STORAGE),
    ("twinrail.v1.ProblemService", "ListProblems WatchProblems", READ),
    ("twinrail.v1.ProblemService", "AcknowledgeProblem", ANY_ADMIN),
    ("twinrail.v1.ProfileService", "ListProfiles GetProfile", READ),
    // A service may log secrets.
    ("twinrail.v1.ProfileService", "GetProfileLogs", SERVERS),
    ("twinrail.v1.ProfileService", "CreateProfile UpdateProfile RenameProfile DeleteProfile", SERVERS),
    ("twinrail.v1.ProfileService", "DeployProfile UndeployProfile MoveProfile CancelRelease", SERVERS),
    ("twinrail.v1.ProfileService", "StopProfile StartProfile RestartProfile AcceptVolume", SERVERS),
    ("twinrail.v1.QosPolicyService", "ListQosPolicies GetQosPolicy", READ),
    ("twinrail.v1.QosPolicyService", "CreateQosPolicy UpdateQosPolicy EnforceQosPolicies", NETWORK_OR_STORAGE),
    ("twinrail.v1.QosPolicyService", "RenameQosPolicy DeleteQosPolicy", NETWORK_OR_STORAGE),
    ("twinrail.v1.SanService", "ListSans GetSan", READ),
    // ListTargets makes a director call any portal.
    ("twinrail.v1.SanService", "CreateSan UpdateSan RenameSan DeleteSan ListTargets", STORAGE),
    ("twinrail.v1.ServerService", "ListServers GetServer ListWaitingMachines GetBootSettings", READ),
    ("twinrail.v1.ServerService", "CreateServer UpdateServer ForgetMachine RenameServer DeleteServer", SERVERS),
    ("twinrail.v1.ServerService", "EvacuateServer RefillServer ConfirmServerOff", SERVERS),
    ("twinrail.v1.ServerService", "ApproveMachine", Need::Proved(&[ServerAdmin, ClusterAdmin])),
    ("twinrail.v1.TaskService", "ListTasks GetTask", READ),
    ("twinrail.v1.TaskService", "DismissTask", SERVERS),
    ("twinrail.v1.TemplateService", "ListTemplates GetTemplate", READ),
    ("twinrail.v1.TemplateService", "CreateTemplate UpdateTemplate RenameTemplate DeleteTemplate", SERVERS),
    ("twinrail.v1.TokenService", "CreateServerToken", Need::Proved(&[ServerAdmin, ClusterAdmin])),
    ("twinrail.v1.TokenService", "CreateDirectorToken", Need::Proved(&[ClusterAdmin])),
    // The handler requires more for another user's token.
    ("twinrail.v1.TokenService", "CreateLoginToken", Need::Proved(&Role::ALL)),
    ("twinrail.v1.TokenService", "RedeemLoginToken", Need::Nothing),
    ("twinrail.v1.TrafficService", "GetTraffic GetHistory GetProfileHistory", READ),
    ("twinrail.v1.UserService", "ListUsers GetUser GetCaller", READ),
    ("twinrail.v1.UserService", "CreateUser UpdateUser RenameUser DeleteUser DeleteApiToken", CLUSTER),
    ("twinrail.v1.UserService", "IssueCertificate CreateApiToken", Need::Proved(&[ClusterAdmin])),
    ("twinrail.v1.UserService", "GetOwnCertificate", Need::UserKey),
    ("twinrail.v1.VhbaService", "ListVhbas GetVhba", READ),
    ("twinrail.v1.VhbaService", "CreateVhba UpdateVhba RenameVhba DeleteVhba MoveVhbaHome RescanVhba", VHBAS),
    ("twinrail.v1.VhbaService", "TestDuplicateLogin", VHBAS),
    ("twinrail.v1.VolumeService", "ListVolumes ListSnapshots", READ),
    ("twinrail.v1.VolumeService", "CreateSnapshot DeleteSnapshot FreezeProfile ThawProfile", VHBAS),
    ("twinrail.v1.VolumeService", "RestoreSnapshot CloneProfile AttachVolume", SERVERS),
    ("twinrail.v1.VolumeService", "DeleteVolume TestDriver", STORAGE),
    ("twinrail.v1.VnicService", "ListVnics GetVnic", READ),
    ("twinrail.v1.VnicService", "CreateVnic UpdateVnic RenameVnic DeleteVnic MoveVnicHome", VNICS),
];

/// `path`: `/twinrail.v1.LanService/CreateLan`
pub fn need(path: &str) -> Option<Need> {
    if path == crate::monitoring::metrics::PATH {
        return Some(READ);
    }
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    TABLE.iter().find(|it| it.0 == service && it.1.split(' ').any(|it| it == method)).map(|it| it.2)
}

/// Of the method `VerbNoun` in `NounService`. Empty if there is none.
pub fn roles_of(verb: &str, noun: &str) -> &'static [Role] {
    if let Some(Need::Role(roles)) = need(&format!("/twinrail.v1.{noun}Service/{verb}{noun}")) { roles } else { &[] }
}

/// The roles that may update a pool, if a LAN or SAN allows it. Its ranges are then part of that network's limits.
pub fn roles_for_allowed_pool(state: &State, pool: &Name) -> Option<&'static [Role]> {
    if state.lans().values().any(|lan| lan.value.limits.allowed_mac_pools.contains(pool)) {
        return Some(&[NetworkAdmin, ClusterAdmin]);
    }
    state.sans().values().any(|san| san.value.allowed_wwn_pools.contains(pool)).then_some(&[StorageAdmin, ClusterAdmin])
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use prost::Message;
    use prost_types::FileDescriptorSet;
    use twinrail_proto::grpc::FILE_DESCRIPTOR_SET;

    use super::*;

    #[test]
    fn every_method_is_in_the_table_once_and_a_viewer_changes_nothing() {
        let descriptors = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
        let services = descriptors.file.iter().flat_map(|it| &it.service);
        let methods = services
            .flat_map(|it| it.method.iter().map(|method| format!("/twinrail.v1.{}/{}", it.name(), method.name())));
        let methods: BTreeSet<String> = methods.collect();
        let ours = TABLE.iter().filter(|it| it.0.starts_with("twinrail."));
        let mut listed: Vec<String> =
            ours.flat_map(|it| it.1.split(' ').map(|method| format!("/{}/{method}", it.0))).collect();
        listed.sort();
        assert_eq!(listed, Vec::from_iter(methods.clone()));
        for method in methods.iter().filter(|it| matches!(need(it), Some(READ | Need::Nothing))) {
            assert!(
                ["/Get", "/List", "/Watch", "/Redeem", "/WhatIf", "/ApplyConfiguration"]
                    .iter()
                    .any(|it| method.contains(it)),
                "{method}"
            );
        }
    }
}
