use std::path::PathBuf;
use std::time::Duration;

use twinrail_proto::domain::RailAddresses;
use twinrail_proto::rail::UDP_RAIL_PORT;

use crate::auth::Keyring;
use crate::rail::RailKind;
#[cfg(feature = "testing")]
use crate::rail::chaos::Faults;
use crate::segments::kernel_accepts_udp_super_frames;
use crate::tempo::Tempo;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Director,
    Server,
}

/// What is to carry this machine's frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatapathChoice {
    /// The kernel where it can, and otherwise the engine in user space.
    Auto,
    /// The datapath does not start where the kernel cannot.
    Kernel,
    User,
}

/// The decision by which director a vNIC sends: the place of the present one among the home and its successors, and for
/// how long each of these was heard, give the place of the next one.
pub type Choose = fn(usize, &[Option<Duration>]) -> usize;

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
    pub datapath: DatapathChoice,
    pub tempo: Tempo,
    pub keyring: Keyring,
    /// If not, peers segment UDP super-frames before they send them here.
    pub accepts_udp_super_frames: bool,
    /// If not, a director's user-space datapath does not offer the switch ahead of the commit. Tests use that
    /// for a director whose datapath differs from the server's.
    pub stands_by: bool,
    /// How long a server still accepts frames from the director that a vNIC has left, while the LAN's switch learns the
    /// new port. It also limits a handover to the next epoch.
    pub overlap: Duration,
    /// A director paces its hellos as if it had at least this number of servers. For tests.
    pub assumed_servers: usize,
    /// Faults to inject, for tests of a real process.
    #[cfg(feature = "testing")]
    pub faults: Option<Faults>,
}

impl RailsConfig {
    pub fn new(cluster: impl Into<String>, addresses: RailAddresses) -> Self {
        Self {
            cluster: cluster.into(),
            addresses,
            port: UDP_RAIL_PORT,
            kinds: Default::default(),
            datapath: DatapathChoice::User,
            tempo: Tempo::default(),
            keyring: Keyring::default(),
            accepts_udp_super_frames: kernel_accepts_udp_super_frames(),
            stands_by: true,
            overlap: Duration::from_millis(100),
            assumed_servers: 0,
            #[cfg(feature = "testing")]
            faults: None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct DirectorConfig {
    pub rails: RailsConfig,
    /// The number of threads that may send or receive on LAN ports at a time, in the user-space datapath.
    pub threads: usize,
    /// Where to keep the flight recorder; None: nothing is recorded.
    pub recorder: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub rails: RailsConfig,
    pub choose: Choose,
    pub recorder: Option<PathBuf>,
}
