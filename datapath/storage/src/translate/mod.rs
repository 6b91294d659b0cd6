//! Translation of NBD requests into SCSI commands for one logical unit (SBC-3). No I/O, threads or clock: the caller
//! carries commands to the unit and responses back.
//!
//! ```text
//!             submit(request, token)                 next_command
//!   export ──────────────────────────▶ Translator ───────────────────▶ the vHBA's command path
//!          ◀────────────────────────── cut, retry ◀──────────────────
//!             next_finished           hold, fall back   completed, refused, lost
//! ```
//!
//! | NBD | SCSI |
//! |---|---|
//! | READ | READ(16), cut at the unit's largest transfer |
//! | WRITE | WRITE(16), the same; FUA by its bit where the unit has it, else by SYNCHRONIZE CACHE(16) before the answer |
//! | FLUSH | SYNCHRONIZE CACHE(16) of the whole unit; (10) where the unit refuses that |
//! | TRIM | UNMAP; a unit that refuses it after all has done its duty, since TRIM is a hint |
//! | WRITE_ZEROES | WRITE SAME(16), which may unmap unless NO_HOLE; where the unit refuses that, without unmapping; then WRITE(16) |
//! | WRITE_ZEROES with FAST_ZERO | only where WRITE SAME(16) may unmap; else `NotSupported` |
//!
//! **Only whole blocks.** A request that is not aligned to the unit's blocks is refused. A read-modify-write could put
//! stale bytes over an acknowledged write that another client, or another initiator of a shared unit, made in between.
//! The export advertises its block size, and clients keep to it.
//!
//! The table at [`judge`] shows how responses are judged.

mod facts;
mod job;
mod probe;
mod translator;
mod verdict;

pub use facts::{UnitFacts, Unmap, WriteSame};
pub use probe::{Probe, ProbeError, Probed};
pub use translator::{CommandTag, Patience, Translator};
pub use verdict::{Verdict, judge};
