//! Invariant: every adapter is within the limits of its LAN or SAN.

use crate::state::State;
use crate::state::operations::delegation::all_excesses;

pub(super) fn check(state: &State) -> Vec<String> {
    all_excesses(&state.record).map(|it| format!("{} is on {}, but {}", it.adapter, it.network, it.problem)).collect()
}
