use std::path::PathBuf;

use twinrail_common::config::{ServerConfig, VhbaSettings, rail_kinds};
use twinrail_datapath::rail::RailKind;
use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_proto::rail::ClusterTag;
use twinrail_storage::commands::rdma::DataPorts;

use super::keeper::Keeper;
use super::{LunMemory, paths};
use crate::AgentError;

/// What all vHBAs of this server share.
pub struct Common {
    pub cluster: ClusterTag,
    pub server: Name,
    pub machine_id: String,
    /// The addresses at the start; see [`super::Vhbas::set_rails`].
    pub rails: RailAddresses,
    pub kinds: [RailKind; 2],
    /// The ports for command data on RDMA rails.
    pub data: DataPorts,
    pub settings: VhbaSettings,
    pub memory: LunMemory,
    pub keeper: Keeper,
}

impl Common {
    pub fn open(config: &ServerConfig, machine_id: String) -> Result<Self, AgentError> {
        let (rails, kinds) = (config.rails.addresses(), rail_kinds(config.rail, &config.verbs));
        Ok(Self {
            cluster: ClusterTag::of(&config.cluster),
            server: config.name.clone(),
            machine_id,
            rails,
            data: DataPorts::open(rails, &kinds)?,
            kinds,
            settings: config.vhba.clone(),
            memory: LunMemory::open(&config.state_dir)?,
            keeper: Keeper::default(),
        })
    }

    /// The NBD sockets that a device daemon has, according to the memory.
    pub fn remembered_exports(&self) -> Vec<PathBuf> {
        let mut exports = Vec::new();
        for vhba in self.memory.read_all().into_values() {
            let folder = vhba.assigned.folder(&self.settings.run_dir);
            exports.extend(vhba.units.into_keys().map(|lun| paths::socket_path(&folder, lun)));
        }
        exports
    }
}
