//! Conversions of SANs, and of the parts of them that vHBAs use.

use std::collections::{BTreeMap, BTreeSet};

use crate::domain::{
    ChapSecret, LunChoice, LunNumber, MAX_LUNS, Name, ResourceKind, San, SanDigests, SanDisk, SanFence, SanMasks,
    SanSpec, Wwn,
};
use crate::grpc::v1;

use super::network::read_uplinks;
use super::restrictions::{read_pools, write_pools};
use super::settings::ApiValue;
use super::{Path, Problems, Stamp, etag, parse_name, read_description, read_map, resource_name, timestamp};

/// The default block length of a disk.
const DEFAULT_BLOCK_LENGTH: u32 = 512;

/// The secrets stay here.
pub fn write_san(san: &San, stamp: Stamp) -> v1::San {
    let SanSpec {
        name,
        uplinks,
        fence,
        initiator_prefix,
        chap,
        target_chap,
        vhba_chap,
        digests,
        disks,
        masks,
        allowed_wwn_pools,
        driver,
        description,
    } = &san.clone().into();
    let uplinks = uplinks.iter().map(|(director, port)| v1::SanUplink {
        director: resource_name(ResourceKind::Director, director),
        port: port.to_string(),
    });
    let fence = match fence {
        SanFence::LunReset => v1::SanFence::LunReset,
        SanFence::Login => v1::SanFence::Login,
    };
    let disks = disks
        .iter()
        .map(|(name, &SanDisk { octets, block_length })| (name.to_string(), v1::SanDisk { octets, block_length }));
    let masks = masks.iter().flat_map(|(wwpn, luns)| {
        luns.iter().map(|(lun, disk)| v1::LunMask {
            wwpn: wwpn.to_string(),
            lun: lun.get().into(),
            disk: disk.to_string(),
        })
    });
    v1::San {
        name: resource_name(ResourceKind::San, name),
        uplinks: uplinks.collect(),
        fence: fence.into(),
        initiator_prefix: initiator_prefix.clone().unwrap_or_default(),
        chap: chap.as_ref().map(write_chap),
        target_chap: target_chap.as_ref().map(write_chap),
        vhba_chap: vhba_chap.iter().map(|(wwpn, it)| (wwpn.to_string(), write_chap(it))).collect(),
        header_digest: digests.header,
        data_digest: digests.data,
        disks: disks.collect(),
        masks: masks.collect(),
        allowed_wwn_pools: write_pools(allowed_wwn_pools),
        driver: driver.write(),
        etag: etag(stamp.modified),
        create_time: Some(timestamp(stamp.created_at)),
        update_time: Some(timestamp(stamp.modified_at)),
        description: description.to_string(),
    }
}

pub fn read_san(message: v1::San, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<SanSpec> {
    let v1::San {
        name: _,
        uplinks,
        fence,
        chap,
        target_chap,
        vhba_chap,
        header_digest,
        data_digest,
        disks,
        masks,
        initiator_prefix,
        allowed_wwn_pools,
        driver,
        etag: _,
        create_time: _,
        update_time: _,
        description,
    } = message;
    let description = read_description(&description, at, problems);
    let pairs = uplinks.into_iter().map(|v1::SanUplink { director, port }| (director, port));
    let read_port = |port: String| port.parse().map_err(|error: crate::domain::SanError| error.to_string());
    let uplinks = read_uplinks(pairs, read_port, &at.field("uplinks"), problems);
    let fence = read_fence(fence, &at.field("fence"), problems);
    let disks = read_map(disks, &at.field("disks"), problems, |it, _, _| Some(read_disk(it)));
    let masks = read_masks(masks, &at.field("masks"), problems);
    let allowed_wwn_pools = read_pools(&allowed_wwn_pools, &at.field("allowed_wwn_pools"), problems);
    let driver = ApiValue::read(&driver, &at.field("driver"), problems);
    let (chap, target_chap) = (chap.map(read_chap), target_chap.map(read_chap));
    let vhba_chap = read_vhba_chap(vhba_chap, &at.field("vhba_chap"), problems)?;
    let digests = SanDigests { header: header_digest, data: data_digest };
    let initiator_prefix = Some(initiator_prefix).filter(|it| !it.is_empty());
    let (uplinks, fence) = (uplinks?, fence?);
    Some(SanSpec {
        name,
        uplinks,
        fence,
        initiator_prefix,
        chap,
        target_chap,
        vhba_chap,
        digests,
        disks: disks?,
        masks: masks?,
        allowed_wwn_pools: allowed_wwn_pools?,
        driver: driver?,
        description: description?,
    })
}

fn write_chap(chap: &ChapSecret) -> v1::Chap {
    v1::Chap { user: chap.user.clone(), secret: String::new() }
}

fn read_chap(v1::Chap { user, secret }: v1::Chap) -> ChapSecret {
    ChapSecret { user, secret }
}

fn read_vhba_chap(
    messages: impl IntoIterator<Item = (String, v1::Chap)>,
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<BTreeMap<Wwn, ChapSecret>> {
    let mut all = BTreeMap::new();
    for (wwpn, chap) in messages {
        let wwpn: Wwn = problems.check(at, wwpn.parse())?;
        if all.insert(wwpn, read_chap(chap)).is_some() {
            problems.add(at, format!("{wwpn} is listed twice, in different notations"));
        }
    }
    Some(all)
}

fn read_fence(fence: i32, at: &Path<'_>, problems: &mut Problems) -> Option<SanFence> {
    match v1::SanFence::try_from(fence) {
        Ok(v1::SanFence::Unspecified | v1::SanFence::LunReset) => Some(SanFence::LunReset),
        Ok(v1::SanFence::Login) => Some(SanFence::Login),
        Err(_) => {
            problems.add(at, "must be SAN_FENCE_LUN_RESET or SAN_FENCE_LOGIN");
            None
        }
    }
}

fn read_disk(v1::SanDisk { octets, block_length }: v1::SanDisk) -> SanDisk {
    let block_length = if block_length == 0 { DEFAULT_BLOCK_LENGTH } else { block_length };
    SanDisk { octets, block_length }
}

fn read_masks(messages: Vec<v1::LunMask>, at: &Path<'_>, problems: &mut Problems) -> Option<SanMasks> {
    let mut masks = SanMasks::new();
    for (i, v1::LunMask { wwpn, lun, disk }) in messages.into_iter().enumerate() {
        let at = at.index(i);
        let wwpn: Option<Wwn> = problems.check(&at.field("wwpn"), wwpn.parse());
        let lun = problems.check(&at.field("lun"), LunNumber::new(lun));
        let disk = parse_name(&disk, &at.field("disk"), problems);
        let (wwpn, lun, disk) = (wwpn?, lun?, disk?);
        if masks.entry(wwpn).or_default().insert(lun, disk).is_some() {
            problems.add(&at, format!("duplicate mask entry for LUN {lun} of {wwpn}"));
        }
    }
    Some(masks)
}

/// Mask and boot LUN.
pub fn write_lun_numbers(luns: &BTreeSet<LunNumber>) -> Vec<u32> {
    luns.iter().map(|lun| lun.get().into()).collect()
}

fn read_lun_numbers(luns: &[u32], field: &Path<'_>, problems: &mut Problems) -> Option<BTreeSet<LunNumber>> {
    // One more than allowed shows that there are too many; the rest is not worth reading.
    let luns = luns.iter().enumerate().take(MAX_LUNS + 1);
    luns.map(|(i, &lun)| problems.check(&field.index(i), LunNumber::new(lun))).collect()
}

/// `at`: the vHBA.
pub fn read_luns(
    mask: &[u32],
    boot: Option<u32>,
    shared: &[u32],
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<LunChoice> {
    let mask = read_lun_numbers(mask, &at.field("lun_mask"), problems)?;
    let shared = read_lun_numbers(shared, &at.field("shared_luns"), problems)?;
    let field = at.field("boot_lun");
    let boot = boot.map(|lun| problems.check(&field, LunNumber::new(lun)));
    let choice = LunChoice { mask, boot: boot.map_or(Some(None), |it| it.map(Some))?, shared };
    problems.check(&field, choice.check())?;
    Some(choice)
}
