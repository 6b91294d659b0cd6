//! A SAN of files: a device server over disks that are files of this machine, with masking by WWPN. The embedded default.
//!
//! ```text
//!   session of vHBA 1 ──mask──▶ queue ─▶ thread of disk "a": LogicalUnit ─▶ file a     (SPC-4, SBC-3)
//!   session of vHBA 2 ──mask──▶ queue ─▶ thread of disk "b": LogicalUnit ─▶ file b
//!           ▲                                  │
//!           └──── reports, eventfd ────────────┘
//! ```
//!
//! * **Not shared between machines** or processes. The process that opens a file locks it (`flock`), and a second
//!   process is refused. Takeovers between directors need a SAN that outlives them.
//! * **Each disk has one thread**, which executes its commands one at a time, in order. So every task attribute is
//!   honoured, and COMPARE AND WRITE and reservations are atomic without a lock.
//! * **Durable as claimed.** The write cache is the kernel's, and the caching mode page reports it as on. FUA, WRITE
//!   AND VERIFY and SYNCHRONIZE CACHE are answered after `fdatasync`; commands queued together share one. After a
//!   failed `fdatasync` the disk's content is unknown, so the logical unit fails every command until it is reopened.
//! * **A login fences.** A new login of the same identity ends the former one. It is answered only after each disk's
//!   thread has dropped the former login's queued commands and finished the running one.
//! * **Persistent reservations** belong to the identity, not to the login, and survive power loss when the initiator asks
//!   for it (APTPL).

mod absent;
mod config;
mod disk;
mod error;
mod nexus;
mod queue;
mod reservation;
mod san;
mod session;
mod unit;
mod worker;

pub use config::{DiskConfig, FileSanConfig};
pub use error::FileSanError;
pub use san::FileSan;
pub use unit::{LogicalUnit, Outcome};
