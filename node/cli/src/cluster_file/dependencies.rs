//! The order of the steps for profiles that start after other profiles.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, TemplateMode};

use super::ClusterFile;
use super::step::Step;

/// Describes a cycle among the file's profiles. The directors find those that include other profiles.
pub fn cycle(file: &ClusterFile, described: &ClusterFile) -> Option<String> {
    let mut unordered: BTreeMap<&Name, BTreeSet<&Name>> =
        file.profile.keys().map(|name| (name, needs(name, file, described).collect())).collect();
    loop {
        let is_free = |needed: &BTreeSet<&Name>| needed.iter().all(|name| !unordered.contains_key(name));
        let free: Vec<&Name> = unordered.iter().filter(|(_, needed)| is_free(needed)).map(|(name, _)| *name).collect();
        if free.is_empty() {
            break;
        }
        free.iter().for_each(|name| _ = unordered.remove(name));
    }
    // Each profile that is left needs another one that is left.
    let mut path = Vec::new();
    let mut next = *unordered.keys().next()?;
    while !path.contains(&next) {
        path.push(next);
        next = unordered[next].iter().find(|name| unordered.contains_key(**name))?;
    }
    let names: Vec<&str> = path.into_iter().skip_while(|name| *name != next).chain([next]).map(Name::as_str).collect();
    Some(format!("profile {next}: after: these profiles would wait for each other: {}", names.join(" after ")))
}

/// Moves the step of each dependency, with that of its template, ahead of the first step that needs it.
pub fn order(steps: Vec<Step>, file: &ClusterFile, described: &ClusterFile) -> Vec<Step> {
    let mut earlier: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut add = |resource: String, dependency: &Name| {
        let template = template_of(dependency, file, described).map(|name| format!("template {name}"));
        earlier.entry(resource).or_default().extend(template.into_iter().chain([format!("profile {dependency}")]));
    };
    for name in file.profile.keys() {
        needs(name, file, described).for_each(|dependency| add(format!("profile {name}"), dependency));
    }
    // A template that exists may pass the setting on to its profiles at once.
    for (name, template) in file.template.iter().filter(|(name, _)| described.template.contains_key(*name)) {
        template.after.iter().flatten().for_each(|dependency| add(format!("template {name}"), dependency));
    }
    let mut stack: Vec<String> = steps.iter().rev().map(|step| step.resource.clone()).collect();
    let mut unordered: BTreeMap<String, Step> = steps.into_iter().map(|step| (step.resource.clone(), step)).collect();
    let mut ordered = Vec::new();
    while let Some(resource) = stack.pop() {
        match earlier.remove(&resource) {
            Some(needed) => stack.extend([resource].into_iter().chain(needed.into_iter().rev())),
            None => ordered.extend(unordered.remove(&resource)),
        }
    }
    ordered
}

/// The dependencies in a profile's entry, and those that it will get from its template.
fn needs<'a>(profile: &Name, file: &'a ClusterFile, described: &'a ClusterFile) -> impl Iterator<Item = &'a Name> {
    let entry = &file.profile[profile];
    let template = template_of(profile, file, described);
    let template = template.and_then(|name| file.template.get(name).or(described.template.get(name)));
    let is_inherited = !described.profile.contains_key(profile) && entry.vnic.is_none() && entry.vhba.is_none();
    let template = template.filter(|template| is_inherited || template.mode == TemplateMode::Updating);
    entry.after.iter().chain(template.into_iter().flat_map(|template| &template.after)).flatten()
}

fn template_of<'a>(profile: &Name, file: &'a ClusterFile, described: &'a ClusterFile) -> Option<&'a Name> {
    described.profile.get(profile).or(file.profile.get(profile))?.template.as_ref()
}
