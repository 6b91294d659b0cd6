//! Warnings about disks that several profiles have, although they do not all declare them shared.

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{AdapterId, LunNumber, Name};
use twinrail_proto::grpc::internal::v1::Lun;
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::{State, Vocabulary};
use twinrail_status::luns::found_lun;

use super::handle::Reports;

/// The number of other vHBAs that a warning names.
const NAMED: usize = 3;

impl Reports {
    /// A warning for each LUN of the vHBA that another profile also has. It looks at all servers' reports.
    pub fn shared_disks(&self, state: &State, adapter: AdapterId) -> Vec<Problem> {
        let Some((profile, _)) = state.adapter(adapter) else { return Vec::new() };
        let report = profile.binding.as_ref().and_then(|binding| self.agents.vhba(&binding.server, adapter));
        let warning = |lun: &Lun| {
            let candidates = self.agents.vhbas_with(lun).into_iter();
            let others: Vec<String> =
                candidates.filter_map(|other| sharer(state, adapter, lun, other)).take(NAMED).collect();
            let is_guarded = state.level() >= Vocabulary::RELEASE_0_6 && !profile.shares_lun(adapter, lun.lun);
            let consequence =
                if is_guarded { "Only one profile can write to it" } else { "Several profiles can write to it" };
            let text = format!(
                "LUN {} is the same disk as a LUN of {}. {consequence}. If they share it on purpose, give each vHBA \
                 `--shared-luns`",
                lun.lun,
                others.join(", ")
            );
            (!others.is_empty()).then(|| problem(Reason::DiskShared, text))
        };
        let luns = report.unwrap_or_default().luns;
        luns.iter().filter(|lun| lun.octets > 0 && !lun.identity.is_empty()).filter_map(warning).collect()
    }
}

/// Describes the other vHBA, if it has the same disk for another profile.
fn sharer(
    state: &State,
    own: AdapterId,
    lun: &Lun,
    (server, other, their_lun): (Name, AdapterId, Lun),
) -> Option<String> {
    let is_same_disk = state.is_disk_of_two_profiles(&found_lun(own, lun), &found_lun(other, &their_lun));
    let is_intended = is_declared(state, own, lun) && is_declared(state, other, &their_lun);
    let (profile, other) = state.adapter(other).filter(|_| is_same_disk && !is_intended)?;
    Some(format!("{}/{} on server {server}", profile.name, other.name))
}

fn is_declared(state: &State, adapter: AdapterId, lun: &Lun) -> bool {
    let vhba = state.adapter(adapter).and_then(|(profile, _)| profile.vhba_with_id(adapter));
    vhba.zip(LunNumber::new(lun.lun).ok()).is_some_and(|(vhba, lun)| vhba.luns.shared.contains(&lun))
}
