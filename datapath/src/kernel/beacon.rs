//! Beacons: the hellos of the tunnel. They go to its UDP port, and a program notes when each came.
//!
//! A director sends one every [`BEACON_EVERY`] to a multicast group of each rail, so many servers cost it what one does.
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
use crate::rail::Nanos;

/// Between two beacons of a director, whatever the cluster's timing is.
pub(crate) const BEACON_EVERY: Nanos = 3_000_000;

/// A tunnel works in one direction if a beacon came through it within this time.
pub(crate) const LATELY: Nanos = 1_000_000_000;

/// The network identifiers of VXLAN from here on are beacons.
pub(crate) const FIRST_BEACON: u32 = 0xff_fff0;

/// A director that knows no farewells takes one for a wish for unicast.
const FAREWELL: u32 = FIRST_BEACON + 3;

/// How a director's beacon travels. In a server's beacon: how the server wants the director's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Beacon {
    Multicast = 0,
    Unicast = 1,
}

/// A socket on each rail, opened when the rail has its address. It is a member of the rail's group.
pub(crate) struct BeaconSockets {
    own: RailAddresses,
    cluster: ClusterTag,
    /// With the address of the group.
    open: [Option<(UdpSocket, SocketAddr)>; 2],
}

impl BeaconSockets {
    pub fn new(own: RailAddresses, cluster: ClusterTag) -> Self {
        Self { own, cluster, open: [None, None] }
    }

    /// Opens those that are not open yet. A rail without its address is tried again at the next call.
    pub fn open(&mut self) {
        for rail in Rail::ALL {
            if self.open[rail.index()].is_none() {
                self.open[rail.index()] = open(self.own.on(rail), self.cluster).ok();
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

/// Where the group cannot be joined, its beacons do not come, and the server asks for unicast.
fn open(own: IpAddr, cluster: ClusterTag) -> std::io::Result<(UdpSocket, SocketAddr)> {
    let socket = UdpSocket::bind((own, 0))?;
    socket.set_nonblocking(true)?;
    mark_control(&socket)?;
    let group = match own {
        IpAddr::V4(own) => {
            let group = Ipv4Addr::new(239, 255, 74, cluster.0 as u8);
            socket.set_multicast_loop_v4(false)?;
            _ = socket.join_multicast_v4(&group, &own);
            SocketAddr::from((group, TUNNEL_PORT))
        }
        IpAddr::V6(_) => {
            let group = Ipv6Addr::new(0xff12, 0, 0, 0, 0, 0, 0x7405, u16::from(cluster.0 as u8));
            let device = interface_index(&device_of_address(own)?.unwrap_or_default())? as u32;
            socket.set_multicast_loop_v6(false)?;
            _ = socket.join_multicast_v6(&group, device);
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
