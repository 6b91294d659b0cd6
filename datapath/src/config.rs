use std::path::PathBuf;

use twinrail_proto::domain::RailAddresses;
use twinrail_proto::rail::UDP_RAIL_PORT;

use crate::rail::RailKind;
use crate::rail::chaos::Faults;
use crate::tempo::Tempo;

/// What both kinds of datapath need to know.
#[derive(Clone, Debug)]
pub struct RailsConfig {
    /// The cluster's id: messages of other clusters are dropped.
    pub cluster: String,
    /// This machine's addresses.
    pub addresses: RailAddresses,
    pub port: u16,
    /// What carries rail A and rail B.
    pub kinds: [RailKind; 2],
    pub tempo: Tempo,
    /// Faults to inject, for tests of a real process.
    pub faults: Option<Faults>,
}

impl RailsConfig {
    pub fn new(cluster: impl Into<String>, addresses: RailAddresses) -> Self {
        Self {
            cluster: cluster.into(),
            addresses,
            port: UDP_RAIL_PORT,
            kinds: Default::default(),
            tempo: Tempo::default(),
            faults: None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct DirectorConfig {
    pub rails: RailsConfig,
    /// Where to keep the flight recorder; None: nothing is recorded.
    pub recorder: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub rails: RailsConfig,
    pub recorder: Option<PathBuf>,
}
