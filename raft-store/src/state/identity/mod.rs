//! The allocation of MACs and WWNs: each one is free, in use or in quarantine.
//!
//! ```text
//!            draw / fixed                adapter gone, or gets another
//!   free ────────────────▶ in use ─────────────────────────────────────▶ resting ──▶ free
//!                                                                          until a time
//! ```
//!
//! The profiles define which identities are in use; this is not stored twice. [`Ledger`] is the derived index that
//! finds a free identity in logarithmic time. [`Drawing`] holds what one command takes before it is accepted. Only a
//! later command can take an identity that a command releases.

mod drawing;
mod ledger;
mod runs;

use std::fmt;

use twinrail_proto::domain::{MacAddress, Pool, PoolRanges, Wwn};

pub(super) use drawing::{Conflict, Drawing, Exhausted};
pub(super) use ledger::Ledger;
pub(super) use runs::Runs;

/// MACs and WWNs, as numbers that can be counted through.
pub(super) trait Identity: Copy + Ord + fmt::Display + fmt::Debug {
    /// What a pool of them holds, for messages.
    const PLURAL: &'static str;
    /// Where a pool has its ranges of them in the API.
    const RANGES: &'static str;
    /// Identities are of one family, and all usable if two of them are, when they agree in what is left after this shift.
    const FAMILY_SHIFT: u32;
    /// What that is.
    const FAMILY: &'static str;
    fn number(self) -> u64;
    /// Of a number inside a checked range.
    fn from_number(number: u64) -> Self;
    /// None: the pool holds the other kind.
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
