//! The limits of a vHBA, and what happens when one is reached.

use twinrail_datapath::Nanos;

/// Logical units of one vHBA, as many as Linux asks for by default twice over. Those that a SAN shows beyond are not
/// served, the lowest numbers first, and this is said.
pub const LUNS: usize = 256;

/// Times that a unit may put off one question of the discovery: for two seconds, since the others wait for the outcome.
pub const ATTEMPTS: u32 = 20;

/// How long to wait with a question that a unit cannot answer now.
pub const PAUSE: Nanos = 100_000_000;

/// How long to wait before a discovery that failed is tried again: somebody has to change something first, mostly.
pub const REDISCOVER: Nanos = 5_000_000_000;

/// Requests that clients have handed over and that the vHBA's thread has not yet seen. Clients stop long before
/// ([`crate::nbd::limits::REQUESTS`] for each); one more is answered with an input/output error.
pub const QUEUE: usize = 1 << 16;

/// How long commands in flight are waited for while no home is attached, when the vHBA goes: what a former home still has,
/// the fence of the next one ends.
pub const FAREWELL: Nanos = 1_000_000_000;

/// Bytes that a disk may have in flight for each Mb/s of its vHBA's limit: one second's worth. Further requests wait at
/// the disk. All LUNs share one ordered connection, so a longer queue would delay the other disks, and could delay the
/// identity check after a unit attention until requests time out.
pub const IN_FLIGHT_PER_MBPS: u64 = 125_000;

/// The pause before an application's SCSI command is repeated.
pub const REPEAT_AFTER: Nanos = 10_000_000;

/// A volume with a local name is identified again after this time, before an idle vHBA sends it a request.
pub const IDENTIFY_AGAIN: Nanos = 1_000_000_000;

/// How long a write waits before a refusal counts, and for how long further writes then fail at once. The wait covers a
/// director that has not yet applied the other writer's departure.
pub const REFUSAL: Nanos = 1_000_000_000;

/// A write that has waited this long for its claim is reported. A claim normally takes milliseconds.
pub const CLAIM_OVERDUE: Nanos = 3_000_000_000;
