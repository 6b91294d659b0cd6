//! Size limits of the replicated state. Every director holds all of it in memory and sends it whole as a snapshot, so
//! each part has a bound. By default, a command that would exceed a limit is refused with
//! [`super::Rejection::LimitReached`]; rings drop their oldest entry.

/// Servers of a cluster: each director keeps a separate stream to each of them, to push assignments.
pub const MAX_SERVERS: usize = 1_000;
/// Forgotten machines that are barred from one server's name. The oldest is dropped, and may then attach again.
pub const MAX_FORGOTTEN_MACHINES: usize = 16;
/// LANs of a cluster: each needs a port on the directors, which have few ports.
pub const MAX_LANS: usize = 256;
/// SANs of a cluster: see [`MAX_LANS`].
pub const MAX_SANS: usize = 256;
/// Pools of a cluster: a new pool is checked for overlap with all others.
pub const MAX_POOLS: usize = 256;
/// Ranges of one pool: each allocation searches all of them.
pub const MAX_RANGES_PER_POOL: usize = 64;
/// QoS policies of a cluster: the datapath keeps a table of them for each adapter.
pub const MAX_QOS_POLICIES: usize = 256;
/// Access lists of a cluster: the kernel datapath has a table of them.
pub const MAX_ACCESS_LISTS: usize = 256;
/// Templates of a cluster.
pub const MAX_TEMPLATES: usize = 1_000;
/// Profiles of a cluster: an updating template may change all of them in one command.
pub const MAX_PROFILES: usize = 10_000;
/// Managed volumes of a cluster, including those of snapshots: the leader searches them for work after each change.
pub const MAX_VOLUMES: usize = 50_000;
/// Snapshots of one profile: they are part of it, so each of its changes copies them.
pub const MAX_SNAPSHOTS: usize = 128;
/// The size of a mount, in bytes. A smaller one has no room for a journal, and is probably a number without its unit.
pub const MOUNT_BYTES: std::ops::RangeInclusive<u64> = 16 << 20..=1 << 50;
/// `mkfs.xfs` refuses a smaller disk.
pub const MIN_XFS_BYTES: u64 = 300 << 20;
/// Users of a cluster: finding a renamed caller by key searches all of them.
pub const MAX_USERS: usize = 1_000;
/// Revoked keys of deleted servers and forgotten machines. The oldest is dropped; its certificate has long expired.
pub const MAX_REVOKED_KEYS: usize = 4_096;
/// Used join tokens. The oldest is dropped; a token expires after an hour anyway.
pub const MAX_SPENT_TOKENS: usize = 4_096;
/// IDs of removed directors, which are kept because an ID is never reused.
pub const MAX_DIRECTOR_IDS: usize = 4_096;

/// Failover receipts kept; the oldest is dropped.
pub const MAX_FAILOVERS: usize = 500;
/// Open problems that are listed; the least severe are omitted.
pub const MAX_OPEN_PROBLEMS: usize = 1_000;
/// Cleared problems kept; the one that cleared first is dropped.
pub const MAX_CLEARED_PROBLEMS: usize = 200;
/// Finished tasks kept. The oldest is dropped, but failures that are not dismissed are dropped last.
pub const MAX_FINISHED_TASKS: usize = 200;
/// Steps that a receipt shows for one vHBA's fence (which has seven) or one profile move. Further ones are omitted.
pub const MAX_PHASES: usize = 16;
/// Audit entries kept; the oldest is dropped.
pub const MAX_AUDIT_ENTRIES: usize = 4_096;
/// Refused calls that the audit trail records in a day, so that they cannot quickly displace the changes. Further
/// refusals are only logged.
pub const MAX_AUDITED_REFUSALS: usize = 256;
/// Responses stored for exactly-once retries. The oldest is dropped, and a later retry of its request is applied again.
pub const MAX_ANSWERS: usize = 20_000;
/// Resources that one stored response lists, in the order of its events. A replay omits the others.
pub const MAX_TOUCHED_PER_ANSWER: usize = 16;

/// Identities of one kind in quarantine. When it is full, what would release another one is refused: a MAC that came back
/// too early would break the safety rule "Unique identities".
pub const MAX_QUARANTINED: usize = 200_000;
/// The longest quarantine that a pool may ask for: one year.
pub const MAX_QUARANTINE_SECONDS: u64 = 366 * 24 * 3_600;
/// The quarantine of an identity that came from no pool: twice the usual ageing time of a switch's MAC table.
pub const FIXED_QUARANTINE_SECONDS: u64 = 600;

/// Characters of a vNIC's name, which is a device name on the server (Linux: IFNAMSIZ without the terminating zero).
pub const MAX_VNIC_NAME: usize = 15;
/// Names that no vNIC may have: the loopback device, and the names under which sysctl keeps settings for all devices.
pub const RESERVED_DEVICE_NAMES: [&str; 3] = ["lo", "all", "default"];
/// Characters of a client's request id.
pub const MAX_REQUEST_ID: usize = 128;
/// Characters of an actor or a note in the audit trail. Longer text is truncated.
pub const MAX_AUDIT_TEXT: usize = 128;
/// Characters of the IDs that machines report: machine IDs and store IDs.
pub const MAX_MACHINE_TEXT: usize = 128;
/// Characters of an API address (a DNS name has 253).
pub const MAX_ADDRESS_TEXT: usize = 261;

/// Addresses, and routes, of one vNIC: each assignment to its server lists them.
pub const MAX_IP_ENTRIES: usize = 16;
/// IP pools of one vNIC: enough for IPv4 and IPv6 in two subnets.
pub const MAX_IP_POOLS: usize = 4;
/// Mounts of one profile: its server mounts them one after the other.
pub const MAX_MOUNTS: usize = 16;
/// Labels of a server or a profile.
pub const MAX_LABELS: usize = 16;
/// Characters of a label's key or value.
pub const MAX_LABEL_TEXT: usize = 63;
/// Characters of a move's problem, which comes from a server. Longer text is truncated.
pub const MAX_PROBLEM_TEXT: usize = 1_000;
/// The allowed values of `server_lost_after`, in milliseconds. Hellos to a silent server slow down to one a second.
pub const SERVER_LOST_AFTER_MS: std::ops::RangeInclusive<u64> = 2_000..=3_600_000;

/// The longest name in a claim on a disk: a SCSI designator of 255 bytes in hexadecimal, and a file system's UUID.
pub const MAX_DISK_NAME: usize = 640;

/// The changed fields that an audit entry names. The others are only counted.
pub const MAX_AUDITED_FIELDS: usize = 16;
/// The released MACs that pools remember, and likewise the IP addresses. An older one counts as unused.
pub const MAX_REMEMBERED: usize = 65_536;

/// The sources whose resources are recorded. The one that was applied least recently is dropped, and then prunes nothing
/// that it has listed before. Those with a name of their own are dropped last.
pub const MAX_SOURCES: usize = 100;
/// Characters of a source's name, which may be a path.
pub const MAX_SOURCE_NAME: usize = 512;
/// The changed resources of a batch up to which its effects name fields. More would exceed a client's message size.
pub const MAX_DESCRIBED: usize = 500;
/// The users of a resource that the refusal of its deletion names. The others are only counted.
pub const MAX_NAMED_USERS: usize = 10;
