use twinrail_proto::domain::{AdapterId, Epoch, MacAddress, Mtu, Name};

use crate::edge::vm::VmPort;
use crate::peer::Peer;
use crate::qos::QosTable;

/// All that a server's datapath needs to know of the state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerTable {
    pub directors: Vec<Peer>,
    /// The vNICs bound to this server. Their devices are made and removed with their entries.
    pub adapters: Vec<ServerAdapter>,
    /// False: no director has said yet what this server has. The devices that an earlier agent left go on meanwhile.
    pub assigned: bool,
    /// None: no adapter in the cluster has an enforced QoS policy.
    pub qos: Option<QosTable>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerAdapter {
    pub id: AdapterId,
    pub epoch: Epoch,
    pub mac: MacAddress,
    /// It may send from other addresses too.
    pub further_macs: bool,
    pub mtu: Mtu,
    /// The device's name.
    pub name: Name,
    /// The director that carries it; None: nobody does now, and its frames are dropped.
    pub home: Option<Name>,
    /// The directors that the server may switch to ahead of a commit, best first.
    pub successors: Vec<Name>,
    /// Those of these directors that count as silent, because another one has a better uplink.
    pub avoided: Vec<Name>,
    /// Its frames wait in the device's queue: its home has stopped, and the next one has not begun. For milliseconds only,
    /// unless it has no home.
    pub paused: bool,
    /// Set if the device is for a virtual machine.
    pub vm: Option<VmPort>,
    /// The file of the profile's own network namespace, which is created if necessary.
    pub network: Option<std::path::PathBuf>,
}
