//! TCP connections survive all faults, and every byte returns unchanged.

use twinrail_lab::measure::clock::milliseconds;

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "connections-live",
    means: "a TCP connection over each vNIC survives all faults with its data intact",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let dead = seen.cards.iter().filter(|it| !it.transfer.lived);
    let violations = dead.map(|it| {
        let error = it.transfer.error.as_deref().unwrap_or("no reason was given");
        Violation::sometime(format!("the connection over {} died: {error}", it.name))
    });
    let bytes: u64 = seen.cards.iter().map(|it| it.transfer.verified_bytes).sum();
    let stall = seen.cards.iter().map(|it| it.transfer.longest_stall).max().unwrap_or(0);
    let looked_at = format!("{} MB verified, longest stall {} ms", bytes / 1_000_000, milliseconds(stall));
    Finding::new(looked_at, bytes > 0, violations.collect())
}
