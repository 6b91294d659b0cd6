//! What the LUNs that a server reports mean for their vHBA.

use twinrail_proto::domain::{AdapterId, FoundLun, MAX_LUNS, Profile, Vhba, volume_name};
use twinrail_proto::grpc::internal::v1::{Lun, VhbaPath};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{LunRefusal, State};

use super::observed::{Cause, DiskCounters};

/// A vHBA as its server's agent has it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct VhbaReport {
    pub luns: Vec<Lun>,
    pub path: VhbaPath,
}

/// Why a vHBA whose device exists cannot be used.
pub(super) fn fault(profile: &Profile, vhba: &Vhba, VhbaReport { luns, path }: &VhbaReport) -> Option<Cause> {
    if path.director.is_empty() {
        return Some(Cause::new(Reason::HomeNotReady, "its home does not accept commands yet"));
    }
    if path.awaits_luns {
        return Some(Cause::new(Reason::HomeNotReady, "the SAN has not listed its LUNs yet"));
    }
    let all_unusable = disks(luns).next().filter(|_| disks(luns).all(|lun| !lun.problem.is_empty()));
    let Some(lun) = all_unusable.or_else(|| luns.iter().find(|lun| is_held(lun))) else {
        return missing(profile, vhba, luns);
    };
    let reason = Some(lun.reason()).filter(|reason| *reason != Reason::Unspecified).unwrap_or(Reason::Unknown);
    Some(Cause::new(reason, format!("LUN {}: {}", lun.lun, lun.problem)))
}

/// An array's controller appears as a LUN without a size.
fn disks(luns: &[Lun]) -> impl Iterator<Item = &Lun> {
    luns.iter().filter(|lun| lun.octets > 0)
}

/// Whether the server holds the LUN's requests back.
fn is_held(lun: &Lun) -> bool {
    matches!(lun.reason(), Reason::LunMissing | Reason::VolumeChanged | Reason::ClaimPending)
}

/// The LUNs in the vHBA's mask that the SAN does not present.
fn missing(profile: &Profile, vhba: &Vhba, luns: &[Lun]) -> Option<Cause> {
    let absent = vhba.luns.mask.iter().filter(|wanted| luns.iter().all(|lun| lun.lun != u32::from(wanted.get())));
    let absent: Vec<String> = absent.map(ToString::to_string).collect();
    (!absent.is_empty()).then(|| {
        let text = format!(
            "WWPN {} sees no LUN {} on the SAN: fix the mapping on the array, then run `twinrail vhba rescan {}/{}`",
            vhba.wwpn,
            absent.join(", "),
            profile.name,
            vhba.name
        );
        Cause::new(Reason::LunMissing, text)
    })
}

/// The problems of single LUNs that leave the vHBA usable.
pub(super) fn warnings(state: &State, profile: &Profile, vhba: &Vhba, report: &VhbaReport) -> Vec<Cause> {
    let unusable = disks(&report.luns)
        .filter(|lun| !lun.problem.is_empty() && !is_held(lun))
        .map(|lun| Cause::new(Reason::LunUnusable, format!("LUN {} of {}: {}", lun.lun, vhba.name, lun.problem)));
    let refused = report.luns.iter().filter_map(|lun| {
        let cause = write_refusal(state, profile, vhba.id, lun)?;
        Some(Cause::new(Reason::DiskHasWriter, format!("writes to LUN {} of {} fail: {cause}", lun.lun, vhba.name)))
    });
    let skipped = report.path.skipped_luns.join("; ");
    let skipped =
        (!skipped.is_empty()).then(|| Cause::new(Reason::LunSkipped, format!("{} skips {skipped}", vhba.name)));
    unusable.chain(refused).chain(skipped).collect()
}

pub(super) fn counters(VhbaReport { luns, path }: &VhbaReport) -> DiskCounters {
    DiskCounters {
        completed: path.commands,
        errors: path.errors,
        failing_lun: path.failing_luns.first().copied(),
        failure: (!path.failure.is_empty()).then(|| path.failure.clone()),
        has_refused: luns.iter().any(|lun| lun.was_refused),
        stall: (!path.stall.is_empty()).then(|| path.stall.clone()),
    }
}

pub fn found_lun(adapter: AdapterId, lun: &Lun) -> FoundLun {
    FoundLun { adapter, lun: lun.lun, volume: volume_name(&lun.identity, &lun.fingerprint), is_shared: lun.has_key }
}

/// Why a LUN has refused writes, if the cause still exists.
pub fn write_refusal(state: &State, profile: &Profile, adapter: AdapterId, lun: &Lun) -> Option<String> {
    let found = lun.was_refused.then(|| found_lun(adapter, lun))?;
    match state.check_lun_claim(profile, &found).err()? {
        LunRefusal::Writer(writer) => Some(format!("profile {} writes to the same disk", writer.name)),
        LunRefusal::TooMany => Some(format!("the vHBA has records of {MAX_LUNS} other LUNs; hide some with `--luns`")),
        LunRefusal::OtherVolume => None,
    }
}
