//! Limits on what has made the build and the tests slow, and the code hard to change.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Result, ensure};

use crate::{ROOT, features, metadata, module, sources};

/// The number of lab tests in each tier. Each counts as one cluster, which costs about ten seconds of CPU time.
const MAX_CLUSTERS: [(Tier, usize); 3] = [(Tier::Quick, 12), (Tier::Rest, 233), (Tier::Long, 100)];

/// The crate, the type, and its number of methods. Lower a limit when methods move to a smaller type.
const MAX_METHODS: [(&str, &str, usize); 3] =
    [("node/director", "Cluster", 40), ("node/director", "Core", 29), ("node/agent", "Runner", 26)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Tier {
    /// `make test`
    Quick,
    /// `make test-rest`
    Rest,
    /// `make test-long`, and the shares of CI.
    Long,
}

#[test]
fn each_tier_starts_a_bounded_number_of_clusters() -> Result<()> {
    let tests = lab_tests()?;
    for (tier, limit) in MAX_CLUSTERS {
        let count = tests.values().filter(|found| **found == tier).count();
        ensure!(count > 0, "the scan found no lab test in tier {tier:?}");
        ensure!(
            count <= limit,
            "tier {tier:?} has {count} lab tests, and the limit is {limit}; use a table test or a simulator case, or \
             add a step to an existing lab test"
        );
    }
    Ok(())
}

#[test]
fn every_test_program_is_in_one_tier() -> Result<()> {
    let targets = metadata()?.packages.into_iter().flat_map(|package| package.targets);
    let mut programs = Vec::new();
    for target in targets {
        let name = target.name;
        let is_untested = target.kind == ["bin"] && std::fs::read_to_string(target.src_path)?.contains("#[test]");
        ensure!(!is_untested, "no tier runs the tests in the binary {name}; move them to a library");
        if target.kind == ["test"] && name != "lab" {
            programs.push(name);
        }
    }
    let mut in_tiers = listed(&["quick-program", "rest-program"])?;
    programs.sort();
    in_tiers.sort();
    ensure!(programs == in_tiers, "the test programs are {programs:?}, but chaos-tests/tiers.txt lists {in_tiers:?}");
    Ok(())
}

#[test]
fn the_largest_types_gain_no_methods() -> Result<()> {
    for (directory, name, limit) in MAX_METHODS {
        let files = sources(&Path::new(ROOT).join(directory))?;
        let count: usize = files.iter().map(|(_, text)| count_methods(text, name)).sum();
        ensure!(count > 0, "the scan found no method of {name} in {directory}");
        ensure!(
            count <= limit,
            "{name} has {count} methods, and the limit is {limit}; give the new ones to a smaller type"
        );
    }
    Ok(())
}

/// Otherwise `make test` would compile the demo's crates again.
#[test]
fn dev_dependencies_change_no_features() -> Result<()> {
    let without_tests = features_by_package("--edges=no-dev")?;
    let with_tests = features_by_package("--edges=normal,build,dev")?;
    let changed: Vec<_> =
        without_tests.keys().filter(|name| with_tests.get(*name) != without_tests.get(*name)).collect();
    ensure!(changed.is_empty(), "tests add features to {changed:?}; enable them in chaos-tests/Cargo.toml too");
    Ok(())
}

fn features_by_package(edges: &str) -> Result<BTreeMap<String, BTreeSet<String>>> {
    let mut packages: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (package, enabled) in features("--workspace", edges)?.lines().filter_map(|line| line.rsplit_once(' ')) {
        packages.entry(package.to_owned()).or_default().extend(enabled.split_terminator(',').map(str::to_owned));
    }
    Ok(packages)
}

/// Counts the functions in a type's inherent `impl` blocks. It relies on rustfmt's indentation.
fn count_methods(source: &str, name: &str) -> usize {
    let is_of_type = |block: &&str| {
        let header = block.split_once(" {\n").map_or("", |(header, _)| header);
        !header.contains(" for ") && header.rsplit("::").next() == Some(name)
    };
    let blocks = source.split("\nimpl ").skip(1).filter(is_of_type);
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "}"));
    let items = lines.filter_map(|line| line.strip_prefix("    ")).filter(|item| item.starts_with(char::is_alphabetic));
    items.filter(|item| item.split(' ').any(|word| word == "fn")).count()
}

/// The tier of each lab test, by its full name.
fn lab_tests() -> Result<BTreeMap<String, Tier>> {
    let directory = Path::new(ROOT).join("chaos-tests/tests/lab");
    let mut tests = BTreeMap::new();
    for (path, text) in sources(&directory)? {
        let module = module(&directory, &path).join("::");
        for (attributes, function) in text.split("#[test]").skip(1).filter_map(|test| test.split_once("fn ")) {
            let name = function.split('(').next().unwrap_or_default();
            let tier = if attributes.contains("#[ignore") { Tier::Long } else { Tier::Rest };
            tests.insert(format!("{module}::{name}"), tier);
        }
    }
    for name in listed(&["quick-lab", "quick-lab-alone"])? {
        let previous = tests.insert(name.clone(), Tier::Quick);
        ensure!(previous == Some(Tier::Rest), "{name} in chaos-tests/tiers.txt is unknown, ignored or listed twice");
    }
    for name in listed(&["rest-lab-alone"])? {
        let tier = tests.get(&name);
        ensure!(tier == Some(&Tier::Rest), "{name} in chaos-tests/tiers.txt is unknown, ignored or listed twice");
    }
    Ok(tests)
}

/// The names on the lines of `tiers.txt` that begin with one of these keywords.
fn listed(keywords: &[&str]) -> Result<Vec<String>> {
    let table = std::fs::read_to_string(Path::new(ROOT).join("chaos-tests/tiers.txt"))?;
    let lines = table.lines().filter_map(|line| line.split_once(char::is_whitespace));
    Ok(lines.filter(|(keyword, _)| keywords.contains(keyword)).map(|(_, name)| name.trim().to_owned()).collect())
}
