//! The LUNs that servers report, and the rules that their assignments give them.

use twinrail_control::writers::{SeenLun, SeenLuns};
use twinrail_proto::domain::volume_name;
use twinrail_proto::domain::{AdapterId, FoundLun, LunRule, LunRules, Profile};
use twinrail_proto::grpc::internal::v1::Lun;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{State, Vocabulary};

use crate::cluster::core::Core;

/// The disks that a profile has on its server. Reports from an earlier stay do not count.
pub fn seen_luns(core: &Core, profile: &Profile) -> SeenLuns {
    let Some(binding) = &profile.binding else { return SeenLuns::new() };
    let of_vhba = |adapter: AdapterId| {
        let report = core.reports.agents.vhba(&binding.server, adapter)?;
        let disks = report.luns.iter().filter(|lun| lun.octets > 0).map(|lun| (lun.lun, seen_lun(lun)));
        (report.path.bound_since == binding.since.unwrap_or_default().0).then(|| (adapter, disks.collect()))
    };
    profile.vhbas.values().filter_map(|vhba| of_vhba(vhba.id)).collect()
}

fn seen_lun(lun: &Lun) -> SeenLun {
    SeenLun {
        volume: volume_name(&lun.identity, &lun.fingerprint),
        is_absent: matches!(lun.reason(), Reason::LunMissing | Reason::VolumeChanged),
        awaits_claim: lun.awaits_claim,
        has_key: lun.has_key,
    }
}

/// `None`: the upgrade to 0.6 is not finalised.
pub(super) fn assigned(state: &State, profile: &Profile, adapter: AdapterId, refused: &[FoundLun]) -> Option<LunRules> {
    if state.level() < Vocabulary::RELEASE_0_6 {
        return None;
    }
    let mut rules = LunRules::new();
    for record in profile.lun_records.iter().filter(|record| record.adapter == adapter) {
        let rule = LunRule {
            volume: state.expected_volume(profile, record),
            accepted_at: record.accepted_at.0,
            is_writer: record.is_writer,
            is_refused: false,
        };
        rules.extend(u16::try_from(record.lun).ok().map(|lun| (lun, rule)));
    }
    for lun in refused.iter().filter(|found| found.adapter == adapter).flat_map(|found| u16::try_from(found.lun)) {
        rules.entry(lun).or_default().is_refused = true;
    }
    Some(rules)
}
