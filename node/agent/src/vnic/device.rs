//! A vNIC's network device, as the directors assign it.

use std::collections::BTreeSet;

use twinrail_datapath::edge::vm::VmPort;
use twinrail_proto::domain::{MacAddress, Mtu, Name, VlanId};

use crate::application::Network;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    pub name: Name,
    pub mac: MacAddress,
    pub mtu: Mtu,
    /// Empty: untagged frames only.
    pub trunk: BTreeSet<VlanId>,
    pub further_macs: bool,
    pub vm: Option<VmPort>,
    pub network: Network,
}
