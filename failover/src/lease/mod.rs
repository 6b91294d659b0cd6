//! The lease: the time for which a director (the holder) may serve its adapters without contact with a quorum. The
//! leader is the grantor.
//!
//! ```text
//!   holder (its clock)                                      grantor = the leader (its clock)
//!      t0  on_request ──────── Request{sequence} ───────────▶  quorum round (ReadIndex)
//!       │                                                      on_granted(director, t1)
//!       │◀──────────── Grant{sequence, commit} ───────────────  send
//!       │  on_grant: may serve until t0 + lease                │
//!       ├───────────── lease ─────────────┤ stops by itself    │
//!                                         │                    ├──────── lease × 1.1 ────────┤ certainly ended
//! ```
//!
//! Guarantees:
//! * A holder stops at `t0 + lease`, where t0 is when it *sent the request*. Any delay of the request, the quorum round
//!   or the response only shortens its lease.
//! * [`Grantor::certainly_ended`] succeeds only when every lease that this or any earlier leader may have granted to
//!   that director has expired. This assumes that no clock runs more than [`DRIFT_MARGIN_PERCENT`] faster than another.
//! * A deposed leader cannot break this. It grants a request only after a quorum round that began *after* the request
//!   arrived, and that round must have ended before a quorum elected the new leader. The request was therefore sent
//!   before the election, and a full wait from the election covers it, however late the grant arrives.
//! * After a start or an expired lease, a holder serves only once it has applied everything that was committed at the
//!   time of its first new grant. A returning director therefore never acts on outdated state.
//!
//! The caller's clock must advance during suspend (CLOCK_BOOTTIME on Linux): a lease is a promise about real time.

mod grantor;
mod holder;

use std::time::Duration;

pub use grantor::Grantor;
pub use holder::{GrantError, Holder, Request};

/// The default lease duration. It is long enough for a leader election and several lost renewals (see [`renew_every`]),
/// and short enough that a move away from a dead director waits less than two seconds.
pub const LEASE: Duration = Duration::from_millis(1500);

/// The renewal interval. With fifteen requests per lease, a lost request or a disk stall does not interrupt service.
pub fn renew_every(lease: Duration) -> Duration {
    lease / 15
}

/// The timeout of a lease request. It grows with the lease, since longer leases imply slower machines or networks. It
/// is long enough for a disk stall, and short enough that requests do not pile up at a hung leader.
pub fn renew_within(lease: Duration) -> Duration {
    (lease / 3).clamp(Duration::from_millis(500), Duration::from_secs(3))
}

/// How much faster one machine's clock may run than another's. Quartz drifts by 0.01 % and NTP slews by 0.05 %; the
/// rest is for virtual machines whose clock is corrected in bursts. The margin adds 150 ms to a wait for the default
/// lease.
pub const DRIFT_MARGIN_PERCENT: u32 = 10;

/// How long a grantor must wait until a lease of this duration has expired on every clock within the margin. The extra
/// nanosecond compensates for the division, which rounds down.
pub fn grantor_wait(lease: Duration) -> Duration {
    lease * (100 + DRIFT_MARGIN_PERCENT) / 100 + Duration::from_nanos(1)
}
