//! The draft's view of the managed volumes.

use twinrail_proto::domain::{ArrayVolume, Name, Origin};

use super::Draft;
use crate::state::Rejection;
use crate::state::limits::MAX_VOLUMES;
use crate::state::storage_record::StorageRecord;

impl Draft<'_> {
    pub fn storage(&self) -> &StorageRecord {
        self.extras.storage.as_ref().unwrap_or(&self.record().storage)
    }

    pub fn edit_storage(&mut self) -> &mut StorageRecord {
        let before = &self.record().storage;
        self.extras.storage.get_or_insert_with(|| before.clone())
    }

    pub fn volume(&self, name: &Name) -> Result<&ArrayVolume, Rejection> {
        let unknown = || Rejection::StorageNotFound { what: format!("volume '{name}'") };
        self.storage().volumes.get(name).map(|volume| &**volume).ok_or_else(unknown)
    }

    pub fn edit_volume(&mut self, name: &Name) -> Result<&mut ArrayVolume, Rejection> {
        self.volume(name)?;
        Ok(&mut self.edit_storage().volumes[name])
    }

    /// The name has the time, so a restored cluster does not repeat a name that its former self has used.
    pub fn new_volume(&mut self, profile: &Name, mount: &Name, san: Name, origin: Origin) -> Result<Name, Rejection> {
        let volumes = &self.storage().volumes;
        if volumes.len() >= MAX_VOLUMES {
            return Err(Rejection::LimitReached { field: None, what: "volumes".to_owned(), limit: MAX_VOLUMES });
        }
        let stem = format!("{:.20}-{:.12}", profile.as_str(), mount.as_str());
        let mut names = (self.now..).flat_map(|time| Name::new(format!("{stem}-{time:x}")));
        let name = names.find(|name| !volumes.contains_key(name)).expect("the table is finite");
        let volume = ArrayVolume::new(san, origin, self.now);
        self.edit_storage().volumes.insert(name.clone(), volume.into());
        Ok(name)
    }
}
