//! LUNs that a profile names, but that its SAN is known not to present.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use tokio::time::{Instant, timeout_at};
use twinrail_proto::domain::{AdapterKind, LunNumber, Name, Profile, SanKind, Vhba};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};

use super::warning;
use crate::cluster::calls::cluster::Cluster;
use crate::serving::homes::vhba_session;

/// The phase in which a session's list of LUNs is complete.
const ADMITTED: &str = "admitted";
/// The vHBAs of other profiles whose sessions are read.
const MAX_PEERS: usize = 4;

type Luns = BTreeSet<LunNumber>;

/// An array reports its LUNs only to a vHBA that is logged in, so for any other vHBA, those of its peers are the evidence.
pub(super) struct Presented<'a> {
    cluster: &'a Cluster,
    deadline: Instant,
    /// By SAN. `None`: no peer is logged in.
    of_peers: BTreeMap<Name, Option<Luns>>,
}

impl<'a> Presented<'a> {
    pub fn new(cluster: &'a Cluster, deadline: Instant) -> Self {
        Self { cluster, deadline, of_peers: BTreeMap::new() }
    }

    pub async fn check(&mut self, before: Option<&Profile>, profile: &Profile) -> Vec<Disruption> {
        let mut warnings = Vec::new();
        for vhba @ Vhba { name, san, wwpn, .. } in profile.vhbas.values() {
            let uses = uses(profile, vhba);
            if uses.is_empty() {
                continue;
            }
            let (presented, is_certain) = match self.of_vhba(before, vhba).await {
                Some(luns) => (Some(luns), true),
                None if profile.binding.is_some() => (self.of_peers(san).await, false),
                None => continue,
            };
            let is_missing = |lun| presented.as_ref().is_some_and(|luns| !luns.contains(lun));
            for (lun, purpose) in uses.iter().filter(|(lun, _)| is_missing(lun)) {
                let owner = &profile.name;
                let text = match is_certain {
                    true => format!(
                        "SAN {san} does not present LUN {lun} ({purpose}) to {owner}/{name}; map the LUN to WWPN {wwpn}, \
                         or choose another"
                    ),
                    false => format!(
                        "SAN {san} presents no LUN {lun} ({purpose} of {owner}/{name}) to other vHBAs; check that it is \
                         mapped to WWPN {wwpn}"
                    ),
                };
                warnings.push(warning(adapter_name(owner, AdapterKind::Vhba, name), Reason::LunMissing, text));
            }
        }
        warnings
    }

    async fn of_vhba(&self, before: Option<&Profile>, vhba: &Vhba) -> Option<Luns> {
        if let SanKind::Files { files, .. } = &self.cluster.local_state().sans().get(&vhba.san)?.value.kind {
            return Some(files.masks.get(&vhba.wwpn).into_iter().flat_map(BTreeMap::keys).copied().collect());
        }
        self.in_session(before?.vhbas.values().find(|old| old.san == vhba.san && old.wwpn == vhba.wwpn)?).await
    }

    async fn of_peers(&mut self, san: &Name) -> Option<Luns> {
        if !self.of_peers.contains_key(san) {
            let peers: Vec<Vhba> = {
                let state = self.cluster.local_state();
                let vhbas = state.profiles().values().flat_map(|stored| stored.value.vhbas.values());
                vhbas.filter(|vhba| vhba.san == *san && vhba.home.director.is_some()).take(MAX_PEERS).cloned().collect()
            };
            let lists = join_all(peers.iter().map(|peer| self.in_session(peer))).await;
            self.of_peers.insert(san.clone(), lists.into_iter().flatten().reduce(|all, luns| &all | &luns));
        }
        self.of_peers[san].clone()
    }

    async fn in_session(&self, vhba: &Vhba) -> Option<Luns> {
        let home = vhba.home.director.as_ref().filter(|_| Instant::now() < self.deadline)?;
        let session = timeout_at(self.deadline, vhba_session(self.cluster, vhba.id, home)).await.ok()?.ok()?;
        (session.phase == ADMITTED).then(|| session.luns.iter().filter_map(|&lun| LunNumber::new(lun).ok()).collect())
    }
}

/// The LUNs that the profile names, each with its most specific purpose.
fn uses(profile: &Profile, vhba: &Vhba) -> BTreeMap<LunNumber, String> {
    let mut uses = BTreeMap::new();
    uses.extend(vhba.luns.mask.iter().map(|&lun| (lun, "in the LUN mask".to_owned())));
    uses.extend(vhba.luns.boot.map(|lun| (lun, "the boot LUN".to_owned())));
    let mounts = profile.application.mounts.iter().filter(|(_, mount)| mount.vhba == vhba.name && mount.size.is_none());
    uses.extend(mounts.map(|(name, mount)| (mount.lun, format!("mount {name}"))));
    uses
}
