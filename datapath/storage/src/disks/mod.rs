//! The disks of a vHBA on its server. This module discovers the logical units and carries their clients' requests.
//!
//! ```text
//!   clients of exports ── BlockDevice ──▶ queue ──▶ one thread for the vHBA ═══ rails ═══▶ home director
//!                      ◀── Ticket ────────────────  Disk for each LUN (translate::Translator, Passthrough)
//!                                                   Discovery (REPORT LUNS, INQUIRY, probe)
//!                                                   commands::TcpInitiator
//! ```
//!
//! * **I/O waits, whatever happens to directors**, and resumes when one carries the vHBA. Once no home has been attached
//!   for the timeout ([`Timeouts`](crate::commands::initiator::Timeouts)), all requests fail, and new ones fail at once
//!   until a home is attached again.
//! * **Nothing goes to an unverified unit.** In each new session, and after a unit attention that may mean another
//!   volume, a disk holds its requests until its unit describes itself as it did before.
//! * **A disk never changes identity under its clients.** Another unit at the same LUN is a new generation, and
//!   requests for the former one fail. A unit that grows stays the same disk.
//! * **A disk waits for its volume**, however long the LUN is missing or another volume, unless it is
//!   [expendable](Vhba::set_expendable).
//! * **The cluster decides** which volume a LUN must be, and whether it may be written ([`Vhba::set_rules`]).
//! * **The thread is woken only when it sleeps**; it then handles all waiting work in one batch.

mod clients;
mod discovery;
mod disk;
mod engine;
mod inbound;
mod label;
pub mod limits;
mod passthrough;
mod prepared;
mod reservation;
mod reservation_memory;
mod status;
mod thread;
mod unit;
mod vhba;
mod write_gate;

pub use label::Label;
pub use passthrough::{Completion, ScsiDevice};
pub use prepared::Requested;
pub use reservation_memory::ReservationMemory;
pub use status::{Counts, DiskState, Outage, Path};
pub use unit::Unit;
pub use vhba::{Changed, Vhba, VhbaConfig};
