//! What a device daemon tells its successor through the [keeper](super::keeper), and what the successor may adopt.
//!
//! A record is JSON. Daemons of later releases read it, so fields may only be added, and must be optional.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use twinrail_storage::disks::{DiskState, Label, Unit};

use super::keeper::Kept;
use super::memory::StoredUnit;

/// A vHBA during one stay of its profile on this server. Only the same owner adopts a device: after a move, another
/// server may have written to the disk, and the requests that wait here must not reach it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Owner {
    /// The source of its mount, and the prefix of its files. It contains the machine ID and the adapter.
    pub name: String,
    /// The vHBA's directory.
    pub folder: PathBuf,
    pub bound_since: u64,
}

#[derive(Serialize, Deserialize)]
pub struct Record {
    owner: Owner,
    /// None: the record has a FUSE connection. Otherwise it has a loop device's pin, or a SCSI disk's reservation key.
    device: Option<Device>,
}

#[derive(Serialize, Deserialize)]
pub struct Device {
    pub lun: u16,
    pub path: PathBuf,
    /// Of a loop device's file. None: it is a SCSI disk.
    pub inode: Option<u64>,
    pub size: u64,
    pub read_only: bool,
    pub volume: Volume,
}

/// All that identifies the volume behind a device.
#[derive(Serialize, Deserialize)]
pub struct Volume {
    unit: StoredUnit,
    serial: String,
    fingerprint: String,
    label: Option<(u64, [u8; 16])>,
}

/// What a previous daemon left of one vHBA. Dropping it fails the I/O of its devices.
#[derive(Default)]
pub struct Inheritance {
    pub connections: Vec<Kept>,
    pub devices: Vec<(Device, Kept)>,
}

impl Record {
    pub fn describe(owner: &Owner, device: Option<Device>) -> Vec<u8> {
        serde_json::to_vec(&Self { owner: owner.clone(), device }).expect("the paths come from text")
    }
}

impl Volume {
    pub fn of(state: &DiskState) -> Option<Self> {
        let unit = state.unit.as_ref()?;
        let label = state.label.map(|label| (label.offset, label.uuid));
        Some(Self { unit: unit.into(), serial: unit.serial.clone(), fingerprint: unit.fingerprint.clone(), label })
    }

    fn unit(&self) -> Option<Unit> {
        Some(Unit { serial: self.serial.clone(), fingerprint: self.fingerprint.clone(), ..self.unit.to_unit()? })
    }
}

impl Inheritance {
    pub fn by_owner(left: Vec<Kept>) -> BTreeMap<Owner, Self> {
        let mut all = BTreeMap::<Owner, Self>::new();
        for kept in left {
            match serde_json::from_slice(kept.description()) {
                Ok(Record { owner, device: None }) => all.entry(owner).or_default().connections.push(kept),
                Ok(Record { owner, device: Some(device) }) if device.volume.unit().is_some() => {
                    all.entry(owner).or_default().devices.push((device, kept));
                }
                _ => tracing::error!("cannot read a record of the previous device daemon; its disk fails"),
            }
        }
        for Self { connections, devices } in all.values_mut() {
            devices.retain(|(device, _)| device.inode.is_none() || !connections.is_empty());
        }
        all.retain(|_, inheritance| !inheritance.connections.is_empty() || inheritance.has_scsi_disks());
        all
    }

    pub fn has_scsi_disks(&self) -> bool {
        self.devices.iter().any(|(device, _)| device.inode.is_none())
    }

    /// The units that the LUNs must prove to be before any request goes to them.
    pub fn units(&self) -> impl Iterator<Item = (u16, Unit)> {
        self.devices.iter().filter_map(|(device, _)| Some((device.lun, device.volume.unit()?)))
    }

    pub fn labels(&self) -> BTreeMap<u16, Label> {
        let label = |device: &Device| device.volume.label.map(|(offset, uuid)| Label { offset, uuid });
        self.devices.iter().filter_map(|(device, _)| Some((device.lun, label(device)?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vhba::keeper::Keeper;

    /// As a daemon of 0.6 leaves them.
    const OWNER: &str = r#""owner":{"name":"twinrail-m-7","folder":"/run/twinrail/web/fc0","bound_since":9}"#;
    const DEVICE: &str = r#""device":{"lun":3,"path":"/dev/loop4","inode":77,"size":32768,"read_only":false,"volume":{
        "unit":{"identity":"naa.3","product":"A B","address":"3","block_length":512,"blocks":64,"largest_transfer":8,
        "force_unit_access":true,"write_cache":true,"write_protected":false,"rotational":true,"largest_unmap":null,
        "largest_write_same":null,"write_same_unmaps":false},
        "serial":"11","fingerprint":"f0","label":[1128,[1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1]]}}"#;

    fn inherit(records: &[String]) -> BTreeMap<Owner, Inheritance> {
        let keep = |record: &String| Keeper::default().keep(record.clone().into(), [].into());
        Inheritance::by_owner(records.iter().map(keep).collect())
    }

    #[test]
    fn a_device_is_inherited_with_its_volume_and_a_loop_device_only_with_its_connection() {
        let (connection, device) = (format!(r#"{{{OWNER},"device":null}}"#), format!("{{{OWNER},{DEVICE}}}"));
        let (owner, inheritance) = inherit(&[connection.clone(), device.clone()]).pop_first().unwrap();
        let (lun, unit) = inheritance.units().next().unwrap();
        assert_eq!((owner.bound_since, lun, unit.serial.as_str(), unit.fingerprint.as_str()), (9, 3, "11", "f0"));
        assert_eq!(inheritance.labels(), [(3, Label { offset: 1128, uuid: [1; 16] })].into());

        let scsi_disk = device.replace("77", "null");
        assert!(inherit(&[scsi_disk]).pop_first().unwrap().1.has_scsi_disks());

        let of_another_stay = connection.replace(":9", ":8");
        assert!(inherit(&[of_another_stay, device]).values().all(|inheritance| inheritance.devices.is_empty()));
    }
}
