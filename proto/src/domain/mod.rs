//! The domain types: names, identities, numbers and resources. Every value is valid: the constructors check it, also
//! when it is read from disk or the wire.

mod access;
mod access_list;
mod adapter;
mod allowed_macs;
pub mod api_address;
mod application;
mod ca_rotation;
mod claims;
mod cluster;
mod description;
mod designator;
mod driver;
mod failover;
mod file_system;
mod grace;
mod identity;
mod ip;
mod lun_record;
mod memory;
mod mount_option;
mod name;
mod neighbours;
mod network;
mod number;
mod problem;
mod quality;
mod resource;
mod restrictions;
mod roll;
mod san;
mod service;
mod settings;
mod storage;
mod task;
mod timing;
mod uplink;
mod volume;

pub use access::{ApiToken, KeyId, Role, User};
pub use access_list::{AccessList, AccessRule, AccessRuleError, AccessRules, Direction, MAX_RULES, PortRange};
pub use adapter::{
    Adapter, AdapterKind, Binding, BindingPhase, Home, MacSource, PendingRelease, Prepared, Profile, Renamed,
    TrafficState, Vhba, VhbaTemplate, Vnic, VnicSettings, VnicTemplate, WwnSource, tap_name,
};
pub use allowed_macs::{AllowedMacs, AllowedMacsError};
pub use application::{Application, DEFAULT_VHBA, Labels, Mount, MoveProblem, MoveState, OnServerLoss, ProfileMove};
pub use ca_rotation::{CaMember, CaRotation, CaStep};
pub use claims::{Claims, Digests, MAX_DIGEST_NAME, MAX_DIGESTS};
pub use cluster::{AdminState, Director, DirectorRole, Rail, RailAddresses, Server};
pub use description::{Description, DescriptionError};
pub use designator::{is_registered, is_worldwide, volume_name};
pub use driver::{DriverAnswer, DriverCall, DriverRefusal, ListedVolume};
pub use failover::{FailoverCause, FailoverReceipt, HomeMove, PhaseTime, ReceiptMove};
pub use file_system::{FileSystemType, FileSystemTypeError};
pub use grace::{ClusterGrace, QuorumGrace, QuorumGraceError};
pub use identity::{IdentityError, MacAddress, Wwn};
pub use ip::{HostAddress, IpError, IpRoute, Prefix, addresses_in};
pub use ipnet::IpNet;
pub use lun_record::{FoundLun, LunClaims, LunRecord, LunRule, LunRules};
pub use memory::{Memory, MemoryError};
pub use mount_option::{MountOption, MountOptionError};
pub use name::{Name, NameError};
pub use neighbours::{CopiedAddresses, SubnetConflict};
pub use network::{Mtu, NetworkError, VlanId, VlanMode};
pub use number::{AdapterId, DirectorId, Epoch, Revision};
pub use problem::{Acknowledgement, ClusterProblem, ProblemKey, Severity};
pub use quality::{Grade, PacketCounts, PathGrades, PathQuality, PathReading, SequenceGaps};
pub use resource::{Lan, Pool, PoolRanges, QosPolicy, Resource, ResourceKey, ResourceKind, Template, TemplateMode};
pub use restrictions::{LanLimits, MAX_RESTRICTION_ENTRIES, Restrictions, VlanSet, VlanSetError};
pub use roll::{Moves, Reboot, Roll, RollMachine, RollStep};
pub use san::{
    ChapSecret, FcHba, FcPort, IscsiLogin, IscsiPort, LoginPolicy, LunChoice, LunNumber, MAX_LUNS, MAX_MASKED_WWPNS,
    MAX_PORTALS, MAX_SAN_DISKS, San, SanDigests, SanDisk, SanError, SanFence, SanFiles, SanKind, SanMasks, SanPort,
    SanProblem, SanSpec, initiator_name, join_portals, port_with_addresses, portal_with_addresses, read_portal,
};
pub use service::{MAX_RECOVERY_MOVES, ServiceState};
pub use settings::{
    DEFAULT_RESTARTS, MAX_DEPENDENCIES, MAX_RESTARTS, OnFailure, Priority, ProfileNames, RestartLimit, Settings,
    StatedSettings,
};
pub use storage::{
    ArrayVolume, Attachment, JobKind, Mapping, Origin, Snapshot, SnapshotPart, Storage, StorageAction, StorageGoal,
    StorageJob, VolumeStep,
};
pub use task::{Goal, Task, TaskEnd, TaskResult};
pub use timing::Timing;
pub use uplink::UplinkState;
pub use volume::{MountSource, ROOT_MOUNT, Volume, describe_volume, is_same_volume, is_worldwide_volume};

/// Milliseconds since the Unix epoch, as the director that proposed a command read its wall clock.
pub type UnixMillis = u64;

/// Most adapters (vNICs and vHBAs together) of one profile. A profile moves as one, and a plan names each of its adapters.
pub const MAX_ADAPTERS_PER_PROFILE: usize = 64;

/// The one application of a diskless server: the operating system on a profile's boot LUN.
pub const OS_SERVICE: &str = "os";
/// Most adapters bound to one server. The agent's tables are sized for it.
pub const MAX_ADAPTERS_PER_SERVER: usize = 256;
/// Most directors of a cluster: a Raft group larger than this gains no safety and loses speed.
pub const MAX_DIRECTORS: usize = 9;
/// Most VLANs that one trunk vNIC may carry.
pub const MAX_TRUNK_VLANS: usize = 128;
/// Most further MACs that one vNIC lists: each one is in the state and in the tables of several directors.
pub const MAX_ALLOWED_MACS: usize = 32;
