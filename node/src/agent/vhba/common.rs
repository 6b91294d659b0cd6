use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_proto::rail::ClusterTag;
use twinrail_storage::commands::rdma::DataPorts;

use super::LunMemory;
use crate::config::VhbaSettings;

/// What all vHBAs of this server share.
pub struct Common {
    pub cluster: ClusterTag,
    pub server: Name,
    pub machine_id: String,
    pub rails: RailAddresses,
    /// By which command data go on rails over verbs.
    pub data: DataPorts,
    pub settings: VhbaSettings,
    pub memory: LunMemory,
}
