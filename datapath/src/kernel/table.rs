//! A hash map of the programs, written as a whole: only what differs from the last time costs a system call.

use std::collections::BTreeMap;

use aya::maps::{HashMap, MapData};
use aya::{Ebpf, Pod};

use crate::error::KernelError;

/// Keys have `K` words and values have `V`, in the order of the structures in `bpf/`.
pub(crate) struct Table<const K: usize, const V: usize> {
    name: &'static str,
    map: HashMap<MapData, [u32; K], [u32; V]>,
    written: BTreeMap<[u32; K], [u32; V]>,
}

/// Fails unless the map's keys and values have these sizes.
pub(super) fn take_map<K: Pod, V: Pod>(
    loaded: &mut Ebpf,
    name: &'static str,
) -> Result<HashMap<MapData, K, V>, KernelError> {
    loaded.take_map(name).ok_or(KernelError::Missing(name))?.try_into().map_err(KernelError::refused)
}

impl<const K: usize, const V: usize> Table<K, V> {
    pub(super) fn take(loaded: &mut Ebpf, name: &'static str) -> Result<Self, KernelError> {
        Ok(Self { name, map: take_map(loaded, name)?, written: BTreeMap::new() })
    }

    pub fn write(&mut self, wanted: BTreeMap<[u32; K], [u32; V]>) -> Result<(), KernelError> {
        self.write_around(wanted, || Ok(()))
    }

    /// Adds first, changes then, and removes last. So a list whose entries name each other is whole at every moment.
    /// `between` runs while the table has both the old and the new entries: it writes the tables that name them.
    pub fn write_around(
        &mut self,
        wanted: BTreeMap<[u32; K], [u32; V]>,
        between: impl FnOnce() -> Result<(), KernelError>,
    ) -> Result<(), KernelError> {
        if wanted == self.written {
            return between();
        }
        let (added, others) = (self.add(&wanted), between());
        self.written.retain(|key, _| wanted.contains_key(key) || self.map.remove(key).is_err());
        // What has gone may have made room.
        added.or_else(|_| self.add(&wanted)).and(others)
    }

    fn add(&mut self, wanted: &BTreeMap<[u32; K], [u32; V]>) -> Result<(), KernelError> {
        let differs = wanted.iter().filter(|(key, value)| self.written.get(*key) != Some(value));
        let (changed, new): (Vec<_>, Vec<_>) = differs.partition(|(key, _)| self.written.contains_key(*key));
        let mut result = Ok(());
        for (key, value) in new.into_iter().chain(changed) {
            match self.map.insert(key, value, 0) {
                Ok(()) => _ = self.written.insert(*key, *value),
                Err(_) => result = Err(KernelError::Full(self.name)),
            }
        }
        result
    }
}
