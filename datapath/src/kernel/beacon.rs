//! Beacons: the hellos of the tunnel. They go to its UDP port, and a program notes when each came.
//!
//! A director sends one in each [`beacon_interval`] to a multicast group of each rail, at a cost that is independent of
//! the number of servers.
//! A server sends a few each second to every director. They show that the tunnel works in that direction too, and they
//! ask for unicast where the group's beacons do not arrive.
//!
//! A *farewell* tells a director that a vNIC has left it, and in which epoch. The director's program reads it, so it is in
//! force before that director's process has run.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6, UdpSocket};

use twinrail_datapath_sys::{device_of_address, interface_index, mark_control};
use twinrail_proto::domain::{AdapterId, Epoch, Rail, RailAddresses};
use twinrail_proto::rail::{ClusterTag, TUNNEL_PORT};

use super::label;
use crate::config::Role;
use crate::link_speed::SERVER_MACVLANS;
use crate::rail::Nanos;

/// The interval of a director's beacons with the default timing.
pub(crate) const SHORTEST_BEACON_INTERVAL: Nanos = 3_000_000;

/// Several beacons must fit into [`LATELY`].
const LONGEST_BEACON_INTERVAL: Nanos = 75_000_000;

/// A tunnel works in one direction if a beacon came through it within this time.
pub(crate) const LATELY: Nanos = 1_000_000_000;

/// A path is suspected when this number of beacons in a row is missing.
pub(crate) const MISSED_BEACONS: Nanos = 3;

/// Between a server's beacons to each director.
pub(crate) const SERVER_BEACON_INTERVAL: Nanos = LATELY / 4;

/// The network identifiers of VXLAN from here on are beacons.
pub(crate) const FIRST_BEACON: u32 = 0xff_fff0;

/// A director that knows no farewells takes one for a wish for unicast.
const FAREWELL: u32 = FIRST_BEACON + 3;

/// Three beacons are missing within one hello interval.
pub(crate) fn beacon_interval(hello_interval: Nanos) -> Nanos {
    (hello_interval * 3 / 10).clamp(SHORTEST_BEACON_INTERVAL, LONGEST_BEACON_INTERVAL)
}

/// The least interval of unicast beacons on a slow path. It limits a director to 6,400 a second on each rail.
pub(crate) fn unicast_interval(slow_interval: Nanos) -> Nanos {
    slow_interval / 16
}

/// How a director's beacon travels. In a server's beacon: how the server wants the director's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Beacon {
    Multicast = 0,
    Unicast = 1,
}

/// A socket on each rail, opened when the rail has its address. On a server, it is a member of the rail's group.
pub(crate) struct BeaconSockets {
    role: Role,
    own: RailAddresses,
    cluster: ClusterTag,
    /// With the address of the group.
    open: [Option<(UdpSocket, SocketAddr)>; 2],
}

impl BeaconSockets {
    pub fn new(role: Role, own: RailAddresses, cluster: ClusterTag) -> Self {
        Self { role, own, cluster, open: [None, None] }
    }

    /// Opens those that are not open yet. A rail without its address is tried again at the next call.
    pub fn open(&mut self) {
        for rail in Rail::ALL {
            if self.open[rail.index()].is_none() {
                self.open[rail.index()] = open(self.role, self.own.on(rail), self.cluster).ok();
            }
        }
    }

    /// `to`: None for the group. A beacon that cannot be sent is a beacon that is lost.
    pub fn send(&self, rail: Rail, to: Option<IpAddr>, kind: Beacon) {
        if let Some((socket, group)) = &self.open[rail.index()] {
            let to = to.map_or(*group, |it| SocketAddr::new(it, TUNNEL_PORT));
            _ = socket.send_to(&datagram(FIRST_BEACON + kind as u32), to);
        }
    }

    pub fn send_farewell(&self, rail: Rail, to: IpAddr, adapter: AdapterId, epoch: Epoch) {
        if let Some((socket, _)) = &self.open[rail.index()] {
            let parts = [&datagram(FAREWELL)[..], &label(adapter).to_be_bytes(), &(epoch.0 as u32).to_be_bytes()];
            _ = socket.send_to(&parts.concat(), (to, TUNNEL_PORT));
        }
    }
}

/// The multicast group on IPv4 rails.
pub fn beacon_group(cluster: ClusterTag) -> Ipv4Addr {
    Ipv4Addr::new(239, 255, 74, cluster.0 as u8)
}

pub fn beacon_group_v6(cluster: ClusterTag) -> Ipv6Addr {
    Ipv6Addr::new(0xff12, 0, 0, 0, 0, 0, 0x7405, u16::from(cluster.0 as u8))
}

/// Where the group is not joined, its beacons do not come, and the server asks for unicast. A server on macvlan does not
/// join: that driver leaves multicast from the wire to a work queue, which busy applications delay.
fn open(role: Role, own: IpAddr, cluster: ClusterTag) -> std::io::Result<(UdpSocket, SocketAddr)> {
    let socket = UdpSocket::bind((own, 0))?;
    socket.set_nonblocking(true)?;
    mark_control(&socket)?;
    let device = device_of_address(own)?.unwrap_or_default();
    let joins = role == Role::Server && !SERVER_MACVLANS.contains(&device.as_str());
    let group = match own {
        IpAddr::V4(own) => {
            let group = beacon_group(cluster);
            socket.set_multicast_loop_v4(false)?;
            if joins {
                _ = socket.join_multicast_v4(&group, &own);
            }
            SocketAddr::from((group, TUNNEL_PORT))
        }
        IpAddr::V6(_) => {
            let group = beacon_group_v6(cluster);
            let device = interface_index(&device)? as u32;
            socket.set_multicast_loop_v6(false)?;
            if joins {
                _ = socket.join_multicast_v6(&group, device);
            }
            SocketAddrV6::new(group, TUNNEL_PORT, 0, device).into()
        }
    };
    Ok((socket, group))
}

/// A VXLAN header (RFC 7348), and an Ethernet header of a type for experiments (IEEE 802, 9.2.3).
fn datagram(identifier: u32) -> [u8; 22] {
    let [_, high, middle, low] = identifier.to_be_bytes();
    [8, 0, 0, 0, high, middle, low, 0, 255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 0, 0x88, 0xb5]
}
