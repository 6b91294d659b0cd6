//! Invariant: revisions and times are in order, and every resource is stored under its own name.

use crate::state::State;
use crate::state::stored_resource::{StoredResource, for_each_kind};

pub(super) fn check(state: &State) -> Vec<String> {
    let record = &state.record;
    let mut problems = Vec::new();
    for_each_kind!(T => problems.extend(table::<T>(state)));
    if !record.audit.iter().is_sorted_by_key(|entry| (entry.revision, entry.at)) {
        problems.push("the audit trail is out of order".to_owned());
    }
    let newest_answer = record.answers.keys().next_back();
    if newest_answer.is_some_and(|&newest| newest > record.revision) {
        problems.push("an answer is newer than the state".to_owned());
    }
    problems
}

fn table<T: StoredResource>(state: &State) -> Vec<String> {
    let wrong = T::table(&state.record).iter().filter(|(name, it)| {
        let revisions = it.created <= it.modified && it.modified <= state.revision();
        let times = it.created_at <= it.modified_at && it.modified_at <= state.last_at();
        !revisions || !times || *name != it.value.name()
    });
    wrong.map(|(name, _)| format!("{} has revisions, times or a name out of order", T::key(name))).collect()
}
