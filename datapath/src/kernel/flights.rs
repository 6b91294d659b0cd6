//! The frames that the programs recorded for the flight recorder. Any process of root can read them by the map's number,
//! for as long as the programs are attached.

use aya::Ebpf;
use aya::maps::{HashMap, Map, MapData};

use crate::error::KernelError;

pub(super) const MAP: &str = "flights";

/// `struct flight_key` and `struct flight`.
pub(crate) type KernelFlight = ([u64; 2], [u64; 3]);

pub(super) fn id(loaded: &Ebpf) -> Result<u32, KernelError> {
    let Some(Map::HashMap(map)) = loaded.map(MAP) else { return Err(KernelError::Missing(MAP)) };
    Ok(map.info().map_err(KernelError::refused)?.id())
}

/// None: that map is gone.
pub(crate) fn kernel_flights(id: u32) -> Option<Vec<KernelFlight>> {
    let map = MapData::from_id(id).ok().filter(|it| it.info().is_ok_and(|it| it.name() == MAP.as_bytes()))?;
    Some(HashMap::try_from(Map::HashMap(map)).ok()?.iter().flatten().collect())
}
