//! Claims on disks and addresses. The log orders them, so of two simultaneous writers exactly one is refused.

use twinrail_proto::domain::{
    BindingPhase, Claims, MAX_ADAPTERS_PER_PROFILE, MAX_DIGEST_NAME, MAX_DIGESTS, Name, Profile, Revision,
};

use super::checks::invalid;
use crate::state::draft::Draft;
use crate::state::limits::{MAX_DISK_NAME, MAX_IP_ENTRIES, MAX_MOUNTS};
use crate::state::{Rejection, State};

pub(super) fn replace(
    draft: &mut Draft<'_>,
    profile: &Name,
    claims: &Claims,
    if_match: Revision,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, Some(if_match))?;
    check_size(claims)?;
    for disk in &claims.disks {
        if let Some(writer) = draft.base.writer_of(disk).filter(|it| it.name != *profile) {
            let field = format!("profiles/{profile}.mounts");
            let holder = format!("profiles/{}", writer.name);
            return Err(Rejection::IdentityInUse { field, identity: disk.clone(), holder });
        }
    }
    match &mut draft.edit::<Profile>(profile)?.binding {
        Some(binding) if binding.phase == BindingPhase::Active => {
            binding.claims = claims.clone();
            Ok(())
        }
        _ => Err(Rejection::NotBound { profile: profile.clone() }),
    }
}

/// The claims come from a server, which must not be able to grow the state without bound.
fn check_size(claims: &Claims) -> Result<(), Rejection> {
    let disks_fit = claims.disks.len() <= MAX_MOUNTS && claims.disks.iter().all(|disk| is_disk_name(disk));
    let digests_fit =
        claims.digests.len() <= MAX_DIGESTS && claims.digests.keys().all(|file| file.len() <= MAX_DIGEST_NAME);
    if disks_fit && digests_fit && claims.addresses.len() <= MAX_ADAPTERS_PER_PROFILE * MAX_IP_ENTRIES {
        return Ok(());
    }
    Err(invalid("claims", "too many disks or addresses, or an invalid disk name"))
}

pub(super) fn is_disk_name(disk: &str) -> bool {
    disk.len() <= MAX_DISK_NAME && disk.bytes().all(|byte| byte.is_ascii_graphic())
}

impl State {
    /// The profile that has claimed the disk.
    pub fn writer_of(&self, disk: &str) -> Option<&Profile> {
        let mut profiles = self.profiles().values().map(|versioned| &versioned.value);
        profiles.find(|profile| profile.binding.as_ref().is_some_and(|binding| binding.claims.disks.contains(disk)))
    }
}
