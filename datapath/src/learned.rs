//! The source addresses that vNICs with further MACs have used: a bridge's filtering database.
//!
//! A director looks up there which vNIC gets a frame. A server notes there what it must announce at another director.
//! Where the kernel carries, it is the programs' map `learned`, so both datapaths know the same. Frames of other vNICs
//! and of other LANs never take its lock.

use std::collections::BTreeMap;
use std::sync::Mutex;

use aya::maps::{HashMap, MapData};
use twinrail_proto::rail::MacBytes;

use crate::kernel::lock;

/// As in `bpf/common.h`. When so many are known, a new one replaces another one, whose next frame teaches it again.
const MOST: usize = 16_384;

/// An address on a VLAN, at a director's port or behind a server's vNIC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Station {
    pub place: u32,
    pub vlan: u16,
    pub mac: MacBytes,
}

#[derive(Default)]
pub(crate) struct Learned(Mutex<Store>);

enum Store {
    Memory(BTreeMap<[u32; 3], u32>),
    Kernel(HashMap<MapData, [u32; 3], u32>),
}

impl Default for Store {
    fn default() -> Self {
        Self::Memory(BTreeMap::new())
    }
}

impl Station {
    /// `struct station`.
    pub fn key(self) -> [u32; 3] {
        let ([low, high], [a, b, c, d, e, f]) = (self.vlan.to_ne_bytes(), self.mac);
        [self.place, u32::from_ne_bytes([low, high, a, b]), u32::from_ne_bytes([c, d, e, f])]
    }

    fn of_key([place, first, second]: [u32; 3]) -> Self {
        let ([low, high, a, b], [c, d, e, f]) = (first.to_ne_bytes(), second.to_ne_bytes());
        Self { place, vlan: u16::from_ne_bytes([low, high]), mac: [a, b, c, d, e, f] }
    }
}

impl Learned {
    pub fn in_kernel(map: HashMap<MapData, [u32; 3], u32>) -> Self {
        Self(Mutex::new(Store::Kernel(map)))
    }

    pub fn get(&self, station: Station) -> Option<u32> {
        match &*lock(&self.0) {
            Store::Memory(known) => known.get(&station.key()).copied(),
            Store::Kernel(map) => map.get(&station.key(), 0).ok(),
        }
    }

    /// If the kernel refuses it, the station's next frame tries again.
    pub fn set(&self, station: Station, value: u32) {
        if self.get(station) == Some(value) {
            return;
        }
        let key = station.key();
        match &mut *lock(&self.0) {
            Store::Memory(known) => {
                if known.len() >= MOST {
                    let next = known.range(key..).chain(known.iter()).map(|(it, _)| *it).next();
                    known.remove(&next.unwrap_or(key));
                }
                known.insert(key, value);
            }
            Store::Kernel(map) => _ = map.insert(&key, &value, 0),
        }
    }

    pub fn forget(&self, station: Station) {
        match &mut *lock(&self.0) {
            Store::Memory(known) => _ = known.remove(&station.key()),
            Store::Kernel(map) => _ = map.remove(&station.key()),
        }
    }

    pub fn stations(&self) -> Vec<Station> {
        match &*lock(&self.0) {
            Store::Memory(known) => known.keys().copied().map(Station::of_key).collect(),
            // The kernel begins anew when an entry goes meanwhile.
            Store::Kernel(map) => map.keys().map_while(Result::ok).take(MOST).map(Station::of_key).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_gives_one_station_up_for_each_new_one() {
        let station =
            |number: usize| Station { place: 7, vlan: 10, mac: [2, 0, 0, 0, (number >> 8) as u8, number as u8] };
        let learned = Learned::default();
        (0..MOST + 100).for_each(|it| learned.set(station(it), 1));
        let known = learned.stations();
        assert!(known.len() == MOST && known.contains(&station(MOST + 99)));
    }
}
