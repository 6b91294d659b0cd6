//! The invariants of `--postgresql`.

mod acknowledged_rows;
mod answers_again;
mod one_instance;
mod spare_takes_over;
#[cfg(test)]
mod tests;
mod what_if;

pub use self::what_if::INVARIANT as WHAT_IF;
use super::{Invariant, honest_status};

pub const ALL: [Invariant; 5] = [
    acknowledged_rows::INVARIANT,
    one_instance::INVARIANT,
    answers_again::INVARIANT,
    spare_takes_over::INVARIANT,
    honest_status::INVARIANT,
];
