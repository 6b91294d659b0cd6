//! Warnings about disks that several profiles have. Cluster software shares raw disks on purpose, so nothing is refused.

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{AdapterId, Name, SanKind};
use twinrail_proto::grpc::internal::v1::Lun;
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::State;
use twinrail_storage::disks::is_worldwide;

use crate::calls::cluster::Cluster;

/// The number of other vHBAs that a warning names.
const NAMED: usize = 3;

impl Cluster {
    /// A warning for each LUN of the vHBA that another profile also has. It looks at all servers' reports.
    pub fn shared_disks(&self, state: &State, adapter: AdapterId) -> Vec<Problem> {
        let server = state.adapter(adapter).and_then(|(profile, _)| Some(&profile.binding.as_ref()?.server));
        let luns = server.and_then(|server| self.vhba(server, adapter)).unwrap_or_default().luns;
        let warning = |lun: &Lun| {
            let candidates = self.core().agents.vhbas_with(lun).into_iter();
            let others: Vec<String> =
                candidates.filter_map(|other| sharer(state, lun, adapter, other)).take(NAMED).collect();
            let text = format!(
                "LUN {} is the same disk as a LUN of {}. Unless they share it on purpose, fix the mapping on the array",
                lun.lun,
                others.join(", ")
            );
            (!others.is_empty()).then(|| problem(Reason::DiskShared, text))
        };
        luns.iter().filter(|lun| lun.octets > 0 && !lun.identity.is_empty()).filter_map(warning).collect()
    }
}

/// Describes the other vHBA, unless it belongs to the same profile. A designator that is not worldwide unique counts
/// only on the same target.
fn sharer(state: &State, lun: &Lun, own: AdapterId, (server, other): (Name, AdapterId)) -> Option<String> {
    let (own_profile, own) = state.adapter(own)?;
    let (profile, other) = state.adapter(other)?;
    let is_same_disk = is_worldwide(&lun.identity) || is_same_target(state, own.network, other.network);
    (is_same_disk && profile.name != own_profile.name)
        .then(|| format!("{}/{} on server {server}", profile.name, other.name))
}

fn is_same_target(state: &State, one: &Name, other: &Name) -> bool {
    let iscsi_ports = |san: &Name| match &state.sans().get(san)?.value.kind {
        SanKind::Iscsi { ports, .. } => Some(ports),
        SanKind::Fc { .. } | SanKind::Files { .. } | SanKind::Unreached { .. } => None,
    };
    one == other || iscsi_ports(one).is_some_and(|ports| Some(ports) == iscsi_ports(other))
}
