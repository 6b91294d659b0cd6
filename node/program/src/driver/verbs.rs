//! The meaning of each call, as docs/reference/drivers.md defines it.

use std::fs::{self, File};

use anyhow::{Context, Result};
use twinrail_proto::domain::{DriverAnswer, DriverCall, ListedVolume, LunNumber};

use super::array::{Array, Mapping, Volume, full, refused};

/// Sizes are rounded up to this many bytes.
const UNIT: u64 = 1 << 20;
/// With LUN 0, a vHBA can list no more.
const LUNS: u16 = 255;
const MAX_NAME: usize = 80;
const MAX_INITIATOR: usize = 223;
/// Guards the target and the choice of LUNs. No volume can have this name.
const TARGET_LOCK: &str = ".target";

pub fn answer<A: Array>(array: &A, call: DriverCall) -> Result<DriverAnswer> {
    let sized = |bytes| DriverAnswer { bytes: Some(bytes), ..Default::default() };
    match call {
        DriverCall::Create { name, bytes } => Turn::take(array, &name)?.create(rounded(bytes)?).map(sized),
        DriverCall::Grow { name, bytes } => Turn::take(array, &name)?.grow(rounded(bytes)?).map(sized),
        DriverCall::Snapshot { name, source } => Turn::take(array, &name)?.copy(&source, true).map(sized),
        DriverCall::Clone { name, source, bytes } => {
            let turn = Turn::take(array, &name)?;
            turn.copy(&source, false)?;
            turn.grow(rounded(bytes)?).map(sized)
        }
        DriverCall::Map { name, initiator } => {
            let lun = LunNumber::new(Turn::take(array, &name)?.map(initiator)?.into())?;
            Ok(DriverAnswer { lun: Some(lun), visible_to_all: A::SHOWS_TO_ALL, ..Default::default() })
        }
        DriverCall::Unmap { name, initiator } => {
            Turn::take(array, &name)?.unmap(&initiator).map(|()| DriverAnswer::default())
        }
        DriverCall::Delete { name } => Turn::take(array, &name)?.delete().map(|()| DriverAnswer::default()),
        DriverCall::List => {
            let listed = array.volumes()?.into_iter().map(|Volume { name, bytes, is_snapshot, mapping }| {
                ListedVolume { name, bytes, snapshot: is_snapshot, initiator: mapping.map(|mapping| mapping.initiator) }
            });
            Ok(DriverAnswer { volumes: Some(listed.collect()), ..Default::default() })
        }
    }
}

/// One volume that fails does not keep the others from their initiators.
pub fn present(array: &impl Array) -> Result<()> {
    let _lock = lock(array, TARGET_LOCK)?;
    array.ensure_target()?;
    let mut result = Ok(());
    for volume in array.volumes()? {
        if let Some(mapping) = &volume.mapping {
            result =
                result.and(array.export(&volume, mapping).with_context(|| format!("cannot export {}", volume.name)));
        }
    }
    result
}

/// The exclusive use of one name. A call that its director has given up may still be running.
struct Turn<'a, A> {
    array: &'a A,
    name: &'a str,
    _lock: File,
}

impl<'a, A: Array> Turn<'a, A> {
    fn take(array: &'a A, name: &'a str) -> Result<Self> {
        check_text("name", name, MAX_NAME, "-")?;
        Ok(Self { array, name, _lock: lock(array, name)? })
    }

    fn find(&self, name: &str) -> Result<Option<Volume>> {
        Ok(self.array.volumes()?.into_iter().find(|volume| volume.name == name))
    }

    fn get(&self, name: &str) -> Result<Volume> {
        self.find(name)?.ok_or_else(|| refused("NOT_FOUND", format!("there is no volume {name}")))
    }

    fn writable(&self) -> Result<Volume> {
        let volume = Some(self.get(self.name)?).filter(|volume| !volume.is_snapshot);
        volume.ok_or_else(|| refused("FAILED_PRECONDITION", format!("{} is a snapshot", self.name)))
    }

    fn create(&self, bytes: u64) -> Result<u64> {
        if self.find(self.name)?.is_none() {
            self.array.check_room(bytes, false)?;
            self.array.create(self.name, bytes)?;
        }
        self.grow(bytes)
    }

    fn copy(&self, source: &str, is_snapshot: bool) -> Result<u64> {
        let volumes = self.array.volumes()?;
        let named = |name: &str| volumes.iter().find(|volume| volume.name == name);
        match (named(self.name), named(source)) {
            (Some(copy), _) if copy.is_snapshot == is_snapshot => Ok(copy.bytes),
            (Some(_), _) => Err(refused("ALREADY_EXISTS", format!("{} exists, and is of another kind", self.name))),
            (None, None) => Err(refused("NOT_FOUND", format!("there is no volume {source}"))),
            (None, Some(source)) => {
                self.array.check_room(source.bytes, is_snapshot)?;
                self.array.copy(self.name, source, is_snapshot).map(|()| source.bytes)
            }
        }
    }

    fn grow(&self, bytes: u64) -> Result<u64> {
        let mut volume = self.writable()?;
        if volume.bytes < bytes {
            self.array.check_room(bytes - volume.bytes, false)?;
            self.array.extend(&volume, bytes)?;
            volume = self.writable()?;
        }
        if let Some(mapping) = &volume.mapping {
            let _lock = lock(self.array, TARGET_LOCK)?;
            self.array.announce_size(&volume, mapping)?;
        }
        Ok(volume.bytes)
    }

    fn map(&self, initiator: String) -> Result<u16> {
        check_text("initiator", &initiator, MAX_INITIATOR, "-.:")?;
        let _lock = lock(self.array, TARGET_LOCK)?;
        let volume = self.writable()?;
        self.array.ensure_target()?;
        let mapping = match &volume.mapping {
            Some(mapping) if mapping.initiator == initiator => mapping.clone(),
            Some(mapping) => return Err(self.in_use(mapping)),
            None => {
                let mapping = Mapping { initiator, lun: self.free_lun()? };
                self.array.record(&volume, Some(&mapping))?;
                mapping
            }
        };
        self.array.export(&volume, &mapping).map(|()| mapping.lun)
    }

    /// The search begins at a number that depends on the name. So a LUN that has just become free is rarely given to the
    /// next volume, while a server may still have a device for it.
    fn free_lun(&self) -> Result<u16> {
        let mut taken = self.array.luns()?;
        taken.extend(self.array.volumes()?.into_iter().filter_map(|volume| Some(volume.mapping?.lun)));
        let first = (crc32fast::hash(self.name.as_bytes()) % u32::from(LUNS)) as u16;
        let free = (first..LUNS).chain(0..first).map(|offset| A::FIRST_LUN + offset).find(|lun| !taken.contains(lun));
        free.ok_or_else(|| full(format!("the target has {LUNS} volumes; use a second target, as another SAN")))
    }

    fn unmap(&self, initiator: &str) -> Result<()> {
        let _lock = lock(self.array, TARGET_LOCK)?;
        if let Some(volume) = self.find(self.name)?
            && let Some(mapping) = volume.mapping.as_ref().filter(|mapping| mapping.initiator == initiator)
        {
            self.array.withdraw(&volume, mapping)?;
            self.array.record(&volume, None)?;
        }
        Ok(())
    }

    fn delete(&self) -> Result<()> {
        if let Some(mapping) = self.find(self.name)?.and_then(|volume| volume.mapping) {
            return Err(self.in_use(&mapping));
        }
        self.array.delete(self.name)?;
        // A deleted name is never used again. A call that has waited for the lock finds its file removed.
        _ = fs::remove_file(self.array.lock_directory().join(self.name));
        Ok(())
    }

    fn in_use(&self, mapping: &Mapping) -> anyhow::Error {
        refused("FAILED_PRECONDITION", format!("{} is mapped to {}", self.name, mapping.initiator))
    }
}

fn lock(array: &impl Array, name: &str) -> Result<File> {
    let directory = array.lock_directory();
    let file = fs::create_dir_all(&directory).and_then(|()| File::create(directory.join(name)));
    file.and_then(|file| file.lock().map(|()| file)).with_context(|| format!("cannot lock in {}", directory.display()))
}

fn rounded(bytes: u64) -> Result<u64> {
    let rounded = bytes.checked_next_multiple_of(UNIT).filter(|bytes| *bytes > 0);
    rounded.ok_or_else(|| refused("OUT_OF_RANGE", format!("{bytes} bytes is not a valid size")))
}

/// The text becomes part of paths and command lines.
fn check_text(field: &str, text: &str, longest: usize, punctuation: &str) -> Result<()> {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    if text.starts_with(is_plain)
        && text.len() <= longest
        && text.chars().all(|c| is_plain(c) || punctuation.contains(c))
    {
        return Ok(());
    }
    let allowed = format!("up to {longest} lower-case letters, digits and `{punctuation}`");
    Err(refused("INVALID_ARGUMENT", format!("the {field} {text:?} is invalid; use {allowed}")))
}
