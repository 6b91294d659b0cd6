//! Invariant: the index equals a newly built one.

use crate::state::State;
use crate::state::index::Index;

pub(super) fn check(state: &State) -> Vec<String> {
    let fresh = Index::build(&state.record);
    let Index {
        adapters,
        occupants,
        macs,
        wwns,
        answers,
        policy_users,
        members,
        dependents,
        addresses,
        gateways,
        reservations,
    } = &state.index;
    let parts = [
        ("adapters", *adapters == fresh.adapters),
        ("occupants", *occupants == fresh.occupants),
        ("policy users", *policy_users == fresh.policy_users),
        ("members", *members == fresh.members),
        ("dependents", *dependents == fresh.dependents),
        ("addresses", *addresses == fresh.addresses),
        ("gateways", *gateways == fresh.gateways),
        ("reservations", *reservations == fresh.reservations),
        ("MACs", *macs == fresh.macs),
        ("WWNs", *wwns == fresh.wwns),
        ("answers", *answers == fresh.answers),
    ];
    let wrong = parts.into_iter().filter(|(_, equal)| !equal);
    wrong.map(|(part, _)| format!("the index of {part} differs from the record")).collect()
}
