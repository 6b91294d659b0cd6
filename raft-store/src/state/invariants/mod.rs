//! The invariants of the state, one file each. A violation is a programming error: no client input can cause one.

mod adapters;
mod addresses;
mod bindings;
mod delegation;
mod guarantees;
mod homes;
mod identities;
mod index;
mod limits;
mod machines;
mod pools;
mod references;
mod revisions;
mod storage;
mod templates;

use super::State;

/// An invariant that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{invariant}: {detail}")]
pub struct Violation {
    /// The name of the invariant's module.
    pub invariant: &'static str,
    pub detail: String,
}

type Check = fn(&State) -> Vec<String>;

const ALL: [(&str, Check); 15] = [
    ("adapters", adapters::check),
    ("addresses", addresses::check),
    ("bindings", bindings::check),
    ("delegation", delegation::check),
    ("guarantees", guarantees::check),
    ("homes", homes::check),
    ("identities", identities::check),
    ("index", index::check),
    ("limits", limits::check),
    ("machines", machines::check),
    ("pools", pools::check),
    ("references", references::check),
    ("revisions", revisions::check),
    ("storage", storage::check),
    ("templates", templates::check),
];

impl State {
    /// Checks all invariants. This takes time proportional to the size of the state.
    pub fn validate(&self) -> Result<(), Vec<Violation>> {
        let violations: Vec<Violation> = ALL
            .into_iter()
            .flat_map(|(invariant, check)| check(self).into_iter().map(move |detail| Violation { invariant, detail }))
            .collect();
        if violations.is_empty() { Ok(()) } else { Err(violations) }
    }
}
