//! The records of the LUNs that profiles write. The log orders their claims, so of two simultaneous writers exactly one
//! is refused.

use twinrail_proto::domain::{
    AdapterId, FoundLun, LunClaims, LunNumber, LunRecord, MAX_LUNS, Name, Profile, is_worldwide_volume,
};

use super::checks::invalid;
use super::claims::is_disk_name;
use crate::state::Rejection;
use crate::state::disks::{LunRefusal, check_claim, other_writer, targets};
use crate::state::draft::Draft;

pub(super) fn change(draft: &mut Draft<'_>, profile: &Name, claims: &LunClaims) -> Result<(), Rejection> {
    for &(adapter, lun) in &claims.released {
        release(draft.edit::<Profile>(profile)?, adapter, lun);
    }
    claims.claimed.iter().try_for_each(|found| claim(draft, profile, found))
}

/// Claims the LUNs that were in use before the upgrade. One whose profile has changed meanwhile is skipped.
pub(super) fn adopt(draft: &mut Draft<'_>, luns: &[FoundLun]) -> Result<(), Rejection> {
    for found in luns {
        if let Some((profile, _)) = draft.base.adapter(found.adapter).filter(|(profile, _)| profile.binding.is_some()) {
            _ = claim(draft, &profile.name, found);
        }
    }
    Ok(())
}

fn claim(draft: &mut Draft<'_>, name: &Name, found: &FoundLun) -> Result<(), Rejection> {
    let profile = draft.require::<Profile>(name)?;
    let is_known = profile.vhba_with_id(found.adapter).is_some() && LunNumber::new(found.lun).is_ok();
    if !is_known || !is_disk_name(&found.volume) {
        return Err(invalid("luns", "an unknown vHBA, or an invalid LUN or disk name"));
    }
    check_claim(draft, profile, found).map_err(|refusal| match refusal {
        LunRefusal::Writer(writer) => Rejection::IdentityInUse {
            field: format!("profiles/{name}.vhbas"),
            identity: found.volume.clone(),
            holder: format!("profiles/{}", writer.name),
        },
        LunRefusal::OtherVolume => invalid("luns", "the LUN is not the recorded volume"),
        LunRefusal::TooMany => invalid("luns", "the vHBA has records of too many LUNs"),
    })?;
    let target = targets(draft, profile, found.adapter).first().map(|target| (*target).to_owned());
    let record = record_of(draft.edit::<Profile>(name)?, found.adapter, found.lun);
    record.volume = Some(found.volume.clone());
    record.target = target.filter(|_| !is_worldwide_volume(&found.volume));
    record.is_writer = true;
    record.is_shared |= found.is_shared;
    Ok(())
}

/// The profile has given the LUN up, so the array may present any volume there.
fn release(profile: &mut Profile, adapter: AdapterId, lun: u32) {
    profile.lun_records.retain(|record| record.adapter != adapter || record.lun != lun);
}

pub(super) fn accept(draft: &mut Draft<'_>, profile: &Name, adapter: AdapterId, lun: u32) -> Result<(), Rejection> {
    let accepted = LunRecord { accepted_at: draft.revision, ..LunRecord::new(adapter, lun) };
    let records = &draft.require::<Profile>(profile)?.lun_records;
    let others = records.iter().filter(|record| record.adapter == adapter && record.lun != lun).count();
    if others >= MAX_LUNS {
        return Err(invalid("lun", "the vHBA has records of too many LUNs; hide those that it no longer uses"));
    }
    *record_of(draft.edit::<Profile>(profile)?, adapter, lun) = accepted;
    Ok(())
}

fn record_of(profile: &mut Profile, adapter: AdapterId, lun: u32) -> &mut LunRecord {
    let records = &mut profile.lun_records;
    let found = records.iter().position(|record| record.adapter == adapter && record.lun == lun);
    let index = found.unwrap_or_else(|| {
        records.push(LunRecord::new(adapter, lun));
        records.len() - 1
    });
    &mut records[index]
}

/// Runs after every operation, because a template can also change a vHBA.
pub(super) fn settle(draft: &mut Draft<'_>) -> Result<(), Rejection> {
    let edited = draft.edited::<Profile>().filter(|profile| !profile.lun_records.is_empty());
    for name in edited.map(|profile| profile.name.clone()).collect::<Vec<_>>() {
        let before = draft.base.profiles().get(&name).map(|found| &found.value);
        follow_vhbas(draft.edit::<Profile>(&name)?, before);
        if let Some(before) = before {
            check_still_shared(draft, draft.require::<Profile>(&name)?, before)?;
        }
    }
    Ok(())
}

/// A vHBA that changes its SAN gets a new ID. It keeps its volumes, but must claim them again.
fn follow_vhbas(profile: &mut Profile, before: Option<&Profile>) {
    for mut record in std::mem::take(&mut profile.lun_records) {
        let successor = || profile.vhbas.get(&before?.vhba_with_id(record.adapter)?.name);
        let Some(vhba) = profile.vhba_with_id(record.adapter).or_else(successor) else { continue };
        record.is_writer &= vhba.id == record.adapter && profile.binding.is_some();
        record.adapter = vhba.id;
        // A hidden LUN stays claimed until its server has closed it.
        if record.is_writer || !vhba.luns.is_hidden(record.lun) {
            profile.lun_records.push(record);
        }
    }
}

fn check_still_shared(draft: &Draft<'_>, profile: &Profile, before: &Profile) -> Result<(), Rejection> {
    for &LunRecord { adapter, lun, ref volume, .. } in profile.lun_records.iter().filter(|record| record.is_writer) {
        if before.shares_lun(adapter, lun)
            && !profile.shares_lun(adapter, lun)
            && let Some(volume) = volume.clone()
            && let Some(writer) = other_writer(draft, profile, &FoundLun { adapter, lun, volume, is_shared: false })
        {
            let text = format!(
                "LUN {lun} must stay shared, because profile {} writes to it too; first undeploy one of the profiles",
                writer.name
            );
            return Err(invalid("vhba.shared_luns", text));
        }
    }
    Ok(())
}
