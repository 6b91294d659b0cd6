//! Plans the deletion of the resources that a file neither lists nor needs.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::ResourceKind;

use super::calls::Call;
use super::check::section;
use super::present::Present;
use super::step::{Change, Step};

/// `listed` has the steps for the file's own resources. `references` includes those of the file and of the cluster.
pub fn steps(
    listed: &[Step],
    present: &Present,
    references: &BTreeMap<String, BTreeSet<String>>,
) -> Result<Vec<Step>, Vec<String>> {
    if listed.is_empty() {
        return Err(vec!["the file is empty, so --prune would delete everything".to_owned()]);
    }
    let mut unused = deletions(present);
    let mut needed: Vec<&String> = listed.iter().map(|step| &step.resource).collect();
    let mut seen = BTreeSet::new();
    while let Some(resource) = needed.pop() {
        if seen.insert(resource) {
            unused.remove(resource);
            needed.extend(references.get(resource).into_iter().flatten());
        }
    }
    let deployed = present.profiles.iter().filter(|(_, profile)| profile.binding.is_some());
    let problems: Vec<String> = deployed
        .map(|(name, _)| format!("profile {name}"))
        .filter(|resource| unused.contains_key(resource))
        .map(|resource| format!("{resource} is deployed, so it cannot be pruned: undeploy it, or add it to the file"))
        .collect();
    if problems.is_empty() { Ok(users_first(unused, references)) } else { Err(problems) }
}

/// A call for each resource that a file could list.
fn deletions(present: &Present) -> BTreeMap<String, Call> {
    let mut calls = BTreeMap::new();
    macro_rules! add {
        ($($field:ident: $kind:ident),*) => {$(
            for (name, found) in &present.$field {
                let kind = ResourceKind::$kind;
                let call = Call::Delete { kind, name: found.name.clone(), etag: found.etag.clone() };
                calls.insert(format!("{} {name}", section(kind)), call);
            }
        )*};
    }
    add!(profiles: Profile, templates: Template, lans: Lan, sans: San);
    add!(qos_policies: QosPolicy, access_lists: AccessList, pools: Pool);
    calls
}

fn users_first(mut calls: BTreeMap<String, Call>, references: &BTreeMap<String, BTreeSet<String>>) -> Vec<Step> {
    let mut steps = Vec::new();
    while !calls.is_empty() {
        let used: BTreeSet<&String> = calls.keys().filter_map(|resource| references.get(resource)).flatten().collect();
        // The directors allow no cycle, but a change during the reading of the lists can look like one.
        let is_cycle = calls.keys().all(|resource| used.contains(resource));
        let free = calls.extract_if(.., |resource, _| is_cycle || !used.contains(resource));
        steps.extend(free.map(|(resource, call)| Step::new(resource, Change::Deleted, vec![call])));
    }
    steps
}
