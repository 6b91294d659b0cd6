//! What will happen to the disks that a profile begins to mount: another profile writes to them, they are formatted, or
//! they are not the mount's volume.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use twinrail_control::writers::SeenLuns;
use twinrail_proto::domain::{FoundLun, LunNumber, LunRecord, MountSource, Name, Profile, ResourceKind, SanKind, Vhba};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{LunRefusal, State, Vocabulary};

use super::warning;

pub(super) struct Disks<'a> {
    state: &'a State,
    /// By SAN.
    records: OnceCell<BTreeMap<&'a Name, Vec<Written<'a>>>>,
}

/// A LUN that a profile has written.
type Written<'a> = (&'a Profile, &'a Vhba, &'a LunRecord);

impl<'a> Disks<'a> {
    pub fn new(state: &'a State) -> Self {
        Self { state, records: OnceCell::new() }
    }

    /// `seen`: the disks that the profile has on its server, if it is running.
    pub fn check(&self, before: Option<&Profile>, profile: &Profile, seen: &SeenLuns) -> Vec<Disruption> {
        let former: BTreeMap<&str, MountSource> = before.into_iter().flat_map(Profile::mount_sources).collect();
        let running = before.filter(|before| before.binding.is_some());
        let mut found = Vec::new();
        for (name, source) in profile.mount_sources().into_iter().filter(|_| profile.binding.is_some()) {
            let writes = |profile: &Profile| profile.mounts_for_writing(source.adapter, source.lun);
            if writes(profile) && !running.is_some_and(writes) {
                found.extend(self.other_writer(profile, name, source, seen).map(|text| (Reason::DiskHasWriter, text)));
            }
            let former = former.get(name).copied();
            let settings = |profile: &Profile| profile.application.mounts.get(&name.parse::<Name>().ok()?).cloned();
            if running.is_none_or(|before| former != Some(source) || settings(before) != settings(profile)) {
                let has_volume = |former: &MountSource| {
                    before.is_some_and(|before| before.volumes.iter().any(|volume| volume.source == *former))
                };
                let is_moved = former.filter(|former| *former != source).is_some_and(|former| has_volume(&former));
                found.extend(self.volume(profile, name, source, is_moved));
            }
        }
        let resource = resource_name(ResourceKind::Profile, &profile.name);
        found.into_iter().map(|(reason, text)| warning(resource.clone(), reason, text)).collect()
    }

    fn volume(&self, profile: &Profile, name: &str, source: MountSource, is_moved: bool) -> Option<(Reason, String)> {
        let (owner, lun) = (&profile.name, source.lun);
        let (_, mount) = profile.application.mounts.iter().find(|(mount, _)| mount.as_str() == name)?;
        if is_moved && self.state.level() >= Vocabulary::RELEASE_0_6 {
            let text = format!(
                "{owner}: mount {name} keeps its volume, so it fails if LUN {lun} is another one, until you run \
                 `twinrail profile accept-volume {owner} {name}`"
            );
            return Some((Reason::VolumeChanged, text));
        }
        let is_new = profile.volumes.iter().all(|volume| !volume.source.is_same_lun(source));
        let kind = mount.format.filter(|_| is_new && mount.size.is_none())?;
        Some((Reason::NoFileSystem, format!("{owner}: mount {name} formats LUN {lun} with {kind} if it is blank")))
    }

    fn other_writer(&self, profile: &Profile, mount: &str, source: MountSource, seen: &SeenLuns) -> Option<String> {
        let MountSource { adapter, lun, .. } = source;
        let vhba = profile.vhba_with_id(adapter)?;
        let refusal = |writer: &Profile| {
            format!(
                "{}: mount {mount} will be refused, because profile {} writes to LUN {lun}",
                profile.name, writer.name
            )
        };
        let seen = seen.get(&adapter).and_then(|luns| luns.get(&lun)).map(|disk| disk.volume.clone());
        if let Some(volume) = seen.or_else(|| profile.lun_record(adapter, lun)?.volume.clone()) {
            let claim = self.state.check_lun_claim(profile, &FoundLun { adapter, lun, volume, is_shared: false });
            return if let Err(LunRefusal::Writer(writer)) = claim { Some(refusal(writer)) } else { None };
        }
        let others = self.records().get(&vhba.san)?.iter().filter(|(other, ..)| other.name != profile.name);
        let conflicts = |(other, _, record): &&Written<'_>| {
            record.is_writer && !(profile.shares_lun(adapter, lun) && other.shares_lun(record.adapter, record.lun))
        };
        if let SanKind::Files { files, .. } = &self.state.sans().get(&vhba.san)?.value.kind {
            let disk = |vhba: &Vhba, lun| files.masks.get(&vhba.wwpn)?.get(&LunNumber::new(lun).ok()?);
            let own = disk(vhba, lun)?;
            let mut writers = others.filter(conflicts);
            return writers.find(|(_, vhba, record)| disk(vhba, record.lun) == Some(own)).map(|found| refusal(found.0));
        }
        // An array shows its volumes only to a vHBA that is logged in. Two volumes at one number prove that it maps them
        // for each initiator.
        let mut at_number = others.filter(|(_, _, record)| record.lun == lun);
        let volumes: BTreeSet<&String> =
            at_number.clone().filter_map(|(_, _, record)| record.volume.as_ref()).collect();
        let (writer, ..) = at_number.find(conflicts).filter(|_| volumes.len() == 1)?;
        Some(format!(
            "{}, unless SAN {} presents another volume there to WWPN {}",
            refusal(writer),
            vhba.san,
            vhba.wwpn
        ))
    }

    fn records(&self) -> &BTreeMap<&'a Name, Vec<Written<'a>>> {
        self.records.get_or_init(|| {
            let mut by_san: BTreeMap<&Name, Vec<Written<'_>>> = BTreeMap::new();
            for profile in self.state.profiles().values().map(|stored| &stored.value) {
                for record in &profile.lun_records {
                    let Some(vhba) = profile.vhba_with_id(record.adapter) else { continue };
                    by_san.entry(&vhba.san).or_default().push((profile, vhba, record));
                }
            }
            by_san
        })
    }
}
