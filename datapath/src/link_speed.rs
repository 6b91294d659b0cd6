//! The speed of a device for QoS.

/// The macvlan devices of a director that runs beside a server, for rail A and rail B.
pub const DIRECTOR_MACVLANS: [&str; 2] = ["rail-a-director", "rail-b-director"];
/// Those of that server, on the same NICs.
pub const SERVER_MACVLANS: [&str; 2] = ["rail-a-server", "rail-b-server"];

/// In Mb/s; `None` if it is unknown. A director and a server that share a NIC have separate qdiscs, so each gets half.
pub fn link_speed(device: &str) -> Option<u32> {
    let is_shared = DIRECTOR_MACVLANS.contains(&device) || SERVER_MACVLANS.contains(&device);
    twinrail_datapath_sys::link_speed(device).map(|speed| if is_shared { speed / 2 } else { speed })
}
