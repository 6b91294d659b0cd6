//! The allocation of MACs and WWNs: each one is free, in use or in quarantine.
//!
//! ```text
//!          allocated or fixed          adapter deleted, or identity replaced              expiry
//!   free ────────────────────▶ in use ─────────────────────────────────────▶ quarantined ────────▶ free
//! ```
//!
//! The profiles define which identities are in use; this is not stored twice. [`Ledger`] is the derived index that
//! finds a free identity in logarithmic time. [`Drawing`] holds a command's allocations until the command is accepted.
//! An identity that a command releases can be allocated only by a later command. [`History`] decides which free
//! identity a pool allocates.

mod drawing;
mod history;
mod ledger;
mod runs;

use std::fmt;

use twinrail_proto::domain::{MacAddress, Pool, PoolRanges, Wwn};

pub(super) use drawing::{Conflict, Drawing, Exhausted};
pub(super) use history::{History, Past};
pub(super) use ledger::Ledger;
pub(super) use runs::Runs;

/// A MAC or a WWN, treated as a number so that ranges can be enumerated.
pub(super) trait Identity: Copy + Ord + fmt::Display + fmt::Debug {
    /// The plural name of this kind, for messages.
    const PLURAL: &'static str;
    /// The path of the API field that holds a pool's ranges of this kind.
    const RANGES: &'static str;
    /// Shifting an identity right by this many bits leaves its family. If both ends of a range are valid and of one
    /// family, every identity between them is valid.
    const FAMILY_SHIFT: u32;
    /// The name of the part that defines the family, for messages.
    const FAMILY: &'static str;
    fn number(self) -> u64;
    /// Panics if the number is not a valid identity; any number within a checked range is.
    fn from_number(number: u64) -> Self;
    /// `None` if the pool holds another kind of identity.
    fn ranges(pool: &Pool) -> Option<&[(Self, Self)]>;

    fn is_in(self, pool: &Pool) -> bool {
        Self::ranges(pool).is_some_and(|ranges| ranges.iter().any(|&(first, last)| (first..=last).contains(&self)))
    }
}

impl Identity for MacAddress {
    const PLURAL: &'static str = "MACs";
    const RANGES: &'static str = "pool.mac.ranges";
    const FAMILY_SHIFT: u32 = 40;
    const FAMILY: &'static str = "first byte";

    fn number(self) -> u64 {
        self.to_u64()
    }

    fn from_number(number: u64) -> Self {
        Self::from_u64(number).expect("a range within one first octet holds unicast addresses only")
    }

    fn ranges(pool: &Pool) -> Option<&[(Self, Self)]> {
        if let PoolRanges::Mac(ranges) = &pool.ranges { Some(ranges) } else { None }
    }
}

impl Identity for Wwn {
    const PLURAL: &'static str = "WWNs";
    const RANGES: &'static str = "pool.wwn.ranges";
    const FAMILY_SHIFT: u32 = 60;
    const FAMILY: &'static str = "NAA";

    fn number(self) -> u64 {
        self.to_u64()
    }

    fn from_number(number: u64) -> Self {
        Self::new(number).expect("a range within one NAA holds usable names only")
    }

    fn ranges(pool: &Pool) -> Option<&[(Self, Self)]> {
        if let PoolRanges::Wwn(ranges) = &pool.ranges { Some(ranges) } else { None }
    }
}
