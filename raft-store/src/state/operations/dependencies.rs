//! The profiles that a profile starts after. They exist, and form no cycle.
//!
//! A template may name a profile that does not exist yet, so that one cluster file can create both.

use std::collections::BTreeSet;

use twinrail_proto::domain::{MAX_DEPENDENCIES, Name, Profile};

use super::checks::invalid;
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::stored_resource::StoredResource;

/// Runs after every operation, because an updating template also changes the dependencies of its profiles.
pub(super) fn check_edited(draft: &Draft<'_>) -> Result<(), Rejection> {
    for profile in draft.edited::<Profile>() {
        let after = &profile.application.settings.after;
        let before = draft.base.profiles().get(&profile.name).map(|stored| &stored.value.application.settings.after);
        if after.is_empty() || before == Some(after) {
            continue;
        }
        let field = format!("{}.after", Profile::key(&profile.name));
        if after.len() > MAX_DEPENDENCIES {
            let what = "dependencies".to_owned();
            return Err(Rejection::LimitReached { field: Some(field), what, limit: MAX_DEPENDENCIES });
        }
        for name in after {
            draft.refer::<Profile>(name, || field.clone())?;
        }
        if let Some(cycle) = cycle_through(draft, &profile.name) {
            let problem = format!("these profiles would wait for each other: {}", cycle.join(" after "));
            return Err(invalid(&field, problem));
        }
    }
    Ok(())
}

/// Refuses the deletion of a profile that another one starts after.
pub(super) fn check_unneeded(draft: &Draft<'_>, name: &Name) -> Result<(), Rejection> {
    let dependents = draft.all::<Profile>().filter(|profile| profile.application.settings.after.contains(name));
    draft.check_unreferenced(Profile::key(name), dependents.map(|profile| Profile::key(&profile.name).to_string()))
}

/// The names on a path from the profile back to itself. It does not recurse, because a chain can be long.
fn cycle_through<'a>(draft: &'a Draft<'_>, start: &'a Name) -> Option<Vec<&'a str>> {
    let dependencies =
        |name| draft.get::<Profile>(name).into_iter().flat_map(|profile| &profile.application.settings.after);
    let mut visited = BTreeSet::new();
    let mut path = vec![(start, dependencies(start))];
    while let Some((_, untried)) = path.last_mut() {
        match untried.next() {
            Some(next) if next == start => {
                return Some(path.iter().map(|(name, _)| *name).chain([start]).map(Name::as_str).collect());
            }
            Some(next) if visited.insert(next) => path.push((next, dependencies(next))),
            Some(_) => {}
            None => _ = path.pop(),
        }
    }
    None
}
