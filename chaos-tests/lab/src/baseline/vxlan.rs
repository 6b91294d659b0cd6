//! VXLAN as a baseline: a kernel tunnel from the server to a gateway that bridges it to the LAN, with the same rails,
//! LAN and machines as a director. Also one veth pair, as the upper limit.

use std::net::Ipv4Addr;

use anyhow::Result;
use twinrail_proto::domain::Rail;

use crate::Lab;
use crate::layout::{LAN_HOST, LAN_HOST_NAME, LAN_MTU};

/// How the tunnel is called in tables.
pub const NAME: &str = "kernel VXLAN + bridge";
/// Outside of the range that the lab's DHCP server gives out.
const SERVER_ON_LAN: Ipv4Addr = Ipv4Addr::new(10, 70, 0, 201);
const OTHER_SERVER_ON_LAN: Ipv4Addr = Ipv4Addr::new(10, 70, 0, 202);
const PAIR_NEAR: Ipv4Addr = Ipv4Addr::new(10, 73, 0, 2);
const PAIR_FAR: Ipv4Addr = Ipv4Addr::new(10, 73, 0, 1);

/// One way from a server to the LAN host.
#[derive(Clone, Debug)]
pub struct Way {
    pub name: &'static str,
    pub source: Ipv4Addr,
    pub target: Ipv4Addr,
    /// The LAN host's device on this way: its counters tell what arrived.
    pub far_device: &'static str,
}

/// Server s1 to gateway d1 by VXLAN over rail A, bridged to the LAN there.
pub fn tunnel(lab: &Lab) -> Result<Way> {
    let (server, gateway) = (lab.rail_address("s1", Rail::A)?, lab.rail_address("d1", Rail::A)?);
    let mtu = inner_mtu(lab);
    lab.namespace("s1")?.script(&format!(
        "ip link add vx0 mtu {mtu} type vxlan id 7 dstport 4789 dev railA local {server} remote {gateway}\n\
         ip addr add {SERVER_ON_LAN}/24 dev vx0\n\
         ip link set vx0 up\n"
    ))?;
    lab.namespace("d1")?.script(&format!(
        "ip link add vx0 mtu {mtu} type vxlan id 7 dstport 4789 dev railA local {gateway} remote {server}\n\
         ip link add br0 mtu {LAN_MTU} type bridge stp_state 0 forward_delay 0 mcast_snooping 0\n\
         ip link set vx0 master br0 up\n\
         ip link set lan0 master br0 up\n\
         ip link set br0 up\n"
    ))?;
    Ok(Way { name: NAME, source: SERVER_ON_LAN, target: LAN_HOST, far_device: "lan0" })
}

/// Adds s2 to the [`tunnel`], and returns its address. As in any VXLAN overlay, the two servers then reach each other
/// without the gateway.
pub fn add_second_server(lab: &Lab) -> Result<Ipv4Addr> {
    let first = lab.rail_address("s1", Rail::A)?;
    let second = lab.rail_address("s2", Rail::A)?;
    let mtu = inner_mtu(lab);
    lab.namespace("s2")?.script(&format!(
        "ip link add vx0 mtu {mtu} type vxlan id 7 dstport 4789 dev railA local {second} remote {first}\n\
         ip addr add {OTHER_SERVER_ON_LAN}/24 dev vx0\n\
         ip link set vx0 up\n"
    ))?;
    lab.script("s1", &format!("bridge fdb append 00:00:00:00:00:00 dev vx0 dst {second}"))?;
    Ok(OTHER_SERVER_ON_LAN)
}

/// As an operator would, this leaves room for the 50 bytes that VXLAN adds.
fn inner_mtu(lab: &Lab) -> u32 {
    LAN_MTU.min(lab.layout.rail_mtu - 50)
}

/// Server s1 straight to the LAN host by one cable.
pub fn pair(lab: &Lab) -> Result<Way> {
    let (server, host) = (lab.namespace("s1")?, lab.namespace(LAN_HOST_NAME)?);
    server.script(&format!(
        "ip link add pair0 mtu {LAN_MTU} type veth peer name pair0 mtu {LAN_MTU} netns {}\n\
         ip addr add {PAIR_NEAR}/24 dev pair0\n\
         ip link set pair0 up\n",
        host.name()
    ))?;
    host.script(&format!("ip addr add {PAIR_FAR}/24 dev pair0\nip link set pair0 up\n"))?;
    Ok(Way { name: "one veth pair", source: PAIR_NEAR, target: PAIR_FAR, far_device: "pair0" })
}
