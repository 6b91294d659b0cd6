//! LUNs that a profile names, but that its SAN is known not to present.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::{Instant, timeout_at};
use twinrail_proto::domain::{AdapterKind, LunNumber, Profile, SanKind, Vhba};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};

use super::warning;
use crate::cluster::calls::cluster::Cluster;
use crate::serving::homes::vhba_session;

/// The phase in which a session's list of LUNs is complete.
const ADMITTED: &str = "admitted";

pub(super) async fn check(
    cluster: &Cluster,
    before: Option<&Profile>,
    profile: &Profile,
    deadline: Instant,
) -> Vec<Disruption> {
    let mut warnings = Vec::new();
    for vhba in profile.vhbas.values() {
        let uses = uses(profile, vhba);
        if uses.is_empty() {
            continue;
        }
        let Ok(Some(presented)) = timeout_at(deadline, presented(cluster, before, vhba)).await else { continue };
        for (lun, purpose) in uses.iter().filter(|(lun, _)| !presented.contains(lun)) {
            let text = format!(
                "SAN {} does not present LUN {lun} ({purpose}) to {}/{}; map the LUN to WWPN {}, or choose another",
                vhba.san, profile.name, vhba.name, vhba.wwpn
            );
            let resource = adapter_name(&profile.name, AdapterKind::Vhba, &vhba.name);
            warnings.push(warning(resource, Reason::LunMissing, text));
        }
    }
    warnings
}

/// The LUNs that the profile names, each with its most specific purpose.
fn uses(profile: &Profile, vhba: &Vhba) -> BTreeMap<LunNumber, String> {
    let mut uses = BTreeMap::new();
    uses.extend(vhba.luns.mask.iter().map(|&lun| (lun, "in the LUN mask".to_owned())));
    uses.extend(vhba.luns.boot.map(|lun| (lun, "the boot LUN".to_owned())));
    let mounts = profile.application.mounts.iter().filter(|(_, mount)| mount.vhba == vhba.name);
    uses.extend(mounts.map(|(name, mount)| (mount.lun, format!("mount {name}"))));
    uses
}

/// None: unknown. An array reports its LUNs only to a vHBA that is logged in.
async fn presented(cluster: &Cluster, before: Option<&Profile>, vhba: &Vhba) -> Option<BTreeSet<LunNumber>> {
    if let SanKind::Files { files, .. } = &cluster.local_state().sans().get(&vhba.san)?.value.kind {
        return Some(files.masks.get(&vhba.wwpn).into_iter().flat_map(BTreeMap::keys).copied().collect());
    }
    let running = before?.vhbas.values().find(|old| old.san == vhba.san && old.wwpn == vhba.wwpn)?;
    let session = vhba_session(cluster, running.id, running.home.director.as_ref()?).await.ok()?;
    (session.phase == ADMITTED).then(|| session.luns.iter().filter_map(|&lun| LunNumber::new(lun).ok()).collect())
}
