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
    let mut cleared = BTreeSet::new();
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
        if let Some(cycle) = find_cycle(draft, &profile.name, &mut cleared) {
            let problem = format!("these profiles would wait for each other: {}", cycle.join(" after "));
            return Err(invalid(&field, problem));
        }
    }
    Ok(())
}

/// The names on a cycle that can be reached from the profile. `cleared` has the profiles from which none can, so that
/// each is visited once for the whole command. It does not recurse, because a chain can be long.
fn find_cycle<'a>(draft: &'a Draft<'_>, start: &'a Name, cleared: &mut BTreeSet<&'a Name>) -> Option<Vec<&'a str>> {
    let dependencies =
        |name| draft.get::<Profile>(name).into_iter().flat_map(|profile| &profile.application.settings.after);
    let mut entered = BTreeSet::from([start]);
    let mut path = vec![(start, dependencies(start))];
    while let Some((current, untried)) = path.last_mut() {
        match untried.next() {
            Some(next) if cleared.contains(next) => {}
            Some(next) if entered.insert(next) => path.push((next, dependencies(next))),
            Some(next) => {
                let cycle = path.iter().map(|(name, _)| *name).skip_while(|name| *name != next);
                return Some(cycle.chain([next]).map(Name::as_str).collect());
            }
            None => {
                cleared.insert(current);
                path.pop();
            }
        }
    }
    None
}
