use std::net::IpAddr;

use twinrail_proto::domain::{AdapterId, AllowedMacs, Epoch, MacAddress, Name, VlanMode};

use crate::filter::Filter;
use crate::peer::Peer;
use crate::qos::QosTable;

/// All that a director's datapath needs to know of the state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirectorTable {
    /// The other directors: hellos only.
    pub directors: Vec<Peer>,
    pub servers: Vec<Peer>,
    pub lans: Vec<LanPort>,
    /// The adapters whose home is here, and those of which this director is a successor.
    pub adapters: Vec<DirectorAdapter>,
    /// Of all vNICs in the cluster.
    pub addresses: Vec<OwnedAddress>,
    /// None: no adapter in the cluster has an enforced QoS policy.
    pub qos: Option<QosTable>,
}

/// By which device of this director a LAN is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LanPort {
    pub lan: Name,
    pub device: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnedAddress {
    pub lan: Name,
    /// 0: untagged.
    pub vlan: u16,
    pub address: IpAddr,
    pub owner: AdapterId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carry {
    /// Frames go both ways.
    Carry,
    /// The server must stop. Frames from it are dropped, frames towards it wait (bounded) for what comes.
    Hold,
    /// Another director is the home. Frames go both ways if the server chooses this one.
    Standby,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectorAdapter {
    pub id: AdapterId,
    pub epoch: Epoch,
    pub mac: MacAddress,
    pub allowed_macs: AllowedMacs,
    pub lan: Name,
    pub vlan: VlanMode,
    pub filter: Filter,
    /// The owned addresses that it may claim, including its own.
    pub may_claim: Vec<IpAddr>,
    pub server: Name,
    pub state: Carry,
}
