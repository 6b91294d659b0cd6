//! The workspace rules that no compiler checks: allowed dependencies, allowed places for `unsafe`, file length, and
//! links in the documentation.

mod budgets;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// A longer source file should be split.
const LONGEST_FILE: usize = 500;

/// The workspace crates that each crate may import. Names in these tables omit the prefix `twinrail-`.
const OURS: &[(&str, &[&str])] = &[
    ("proto", &[]),
    ("failover", &["proto"]),
    ("raft-store", &["proto"]),
    ("datapath", &["proto", "datapath-sys"]),
    ("storage", &["proto", "datapath", "datapath-sys"]),
    ("datapath-sys", &["ibverbs-sys"]),
    ("ibverbs-sys", &[]),
    ("security", &["proto"]),
    ("control", &["proto", "failover", "raft-store"]),
    ("status", &["proto", "failover", "raft-store", "control"]),
    ("common", &["proto", "failover", "datapath", "storage", "security", "control"]),
    ("cli", &["proto", "storage", "security", "common"]),
    ("agent", &["proto", "failover", "datapath", "storage", "security", "common"]),
    (
        "director",
        &["proto", "failover", "raft-store", "datapath", "storage", "security", "control", "status", "common"],
    ),
    ("program", &["proto", "raft-store", "datapath", "storage", "security", "common", "cli", "agent", "director"]),
    ("twinrail", &["program"]),
    ("harness", &["proto"]),
    ("lab", &["proto", "datapath", "datapath-sys", "storage", "security"]),
    ("chaos-tests", &["proto", "datapath", "datapath-sys", "storage", "security", "harness", "lab"]),
    ("sim", &["proto", "failover", "control", "raft-store", "datapath", "harness"]),
    (
        "sim-full",
        &["proto", "failover", "raft-store", "datapath", "common", "director", "harness", "lab", "chaos-tests"],
    ),
    ("crowd", &["proto", "datapath", "storage", "common", "agent", "lab", "chaos-tests"]),
];

/// Third-party crates, and the only workspace crates that may import them. The test tools are gRPC clients.
const OTHERS: [(&str, &[&str]); 6] = [
    ("tonic", &["proto", "common", "cli", "agent", "director", "program", "lab", "chaos-tests", "sim-full", "crowd"]),
    ("openraft", &["director", "raft-store"]),
    ("sled", &["raft-store"]),
    ("libc", &["datapath-sys", "ibverbs-sys"]),
    ("ibverbs", &["datapath-sys"]),
    ("ibverbs-sys", &["datapath-sys"]),
];

/// Crates whose modules import each other in one direction.
const WITHOUT_CIRCLES: [&str; 9] =
    ["common", "agent", "director", "program", "cli", "control", "status", "failover", "raft-store"];

/// The top-level modules of a crate, from the top down. Each uses only those that follow it.
const LAYERS_OF_AGENT: [&str; 10] =
    ["run", "directors", "vnic", "device_daemon", "application", "status", "vhba", "message", "error", "state"];

const LAYERS_OF_DIRECTOR: [&str; 9] =
    ["process", "api", "monitoring", "control", "serving", "cluster", "raft", "reports", "machine"];

/// What decides has no runtime and no randomness of its own.
const NOT_IN_FAILOVER: [&str; 4] = ["tokio", "rand", "tonic", "datapath-sys"];

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    dependencies: Vec<Dependency>,
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    src_path: PathBuf,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    /// `dev` or `build`; absent for a dependency of production code.
    kind: Option<String>,
    optional: bool,
}

fn metadata() -> Result<Metadata> {
    let output = Command::new(env!("CARGO")).args(["metadata", "--no-deps", "--format-version=1"]).output()?;
    ensure!(output.status.success(), "`cargo metadata` failed: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).context("`cargo metadata` says what is not understood")
}

/// Lists the packages of a build with their features, one on each line.
fn features(packages: &str, edges: &str) -> Result<String> {
    let arguments = ["tree", "--frozen", packages, edges, "--prefix=none", "--format={p} {f}"];
    let output = Command::new(env!("CARGO")).args(arguments).output()?;
    ensure!(output.status.success(), "`cargo tree` failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.replace(" (*)", ""))
}

fn short(name: &str) -> &str {
    name.trim_start_matches("twinrail-")
}

/// The names of a package's dependencies of all kinds; dev-dependencies may be more than the rules of production code.
fn dependencies(package: &Package) -> BTreeSet<&str> {
    let production = package.dependencies.iter().filter(|it| it.kind.as_deref() != Some("dev"));
    production.map(|it| short(&it.name)).collect()
}

#[test]
fn our_crates_depend_on_each_other_only_downwards() -> Result<()> {
    let metadata = metadata()?;
    let allowed: BTreeMap<&str, &[&str]> = OURS.iter().copied().collect();
    let names: BTreeSet<&str> = metadata.packages.iter().map(|package| short(&package.name)).collect();
    ensure!(
        names == allowed.keys().copied().collect(),
        "the rules know other crates than the workspace has: {names:?}"
    );
    for package in &metadata.packages {
        for dependency in dependencies(package).intersection(&names) {
            let name = short(&package.name);
            ensure!(allowed[name].contains(dependency), "{name} must not depend on {dependency}");
        }
    }
    Ok(())
}

#[test]
fn crates_of_others_stay_behind_their_walls() -> Result<()> {
    for package in &metadata()?.packages {
        let (name, dependencies) = (short(&package.name), dependencies(package));
        for (dependency, allowed) in OTHERS {
            ensure!(
                !dependencies.contains(dependency) || allowed.contains(&name),
                "{name} must not depend on {dependency}: only {allowed:?} may"
            );
        }
    }
    Ok(())
}

#[test]
fn proto_speaks_grpc_only_when_asked() -> Result<()> {
    let metadata = metadata()?;
    let proto = metadata.packages.iter().find(|package| short(&package.name) == "proto").context("no proto")?;
    for dependency in proto.dependencies.iter().filter(|it| it.name.starts_with("tonic")) {
        let build = dependency.kind.as_deref() == Some("build");
        ensure!(dependency.optional || build, "proto's {} must be behind its feature", dependency.name);
    }
    Ok(())
}

/// `make deb` builds this selection.
#[test]
fn the_product_alone_is_built_without_test_doubles() -> Result<()> {
    let tree = features("--package=twinrail", "--edges=normal")?;
    ensure!(tree.contains("twinrail-storage"), "the tree lacks the workspace's crates:\n{tree}");
    for line in tree.lines().filter(|it| it.starts_with("twinrail")) {
        ensure!(!line.split([' ', ',']).any(|it| it == "testing"), "the product enables `testing`: {line}");
    }
    Ok(())
}

#[test]
fn failover_has_no_runtime_no_randomness_and_no_sockets() -> Result<()> {
    let metadata = metadata()?;
    let failover = metadata.packages.iter().find(|package| short(&package.name) == "failover");
    let failover = failover.context("no failover")?;
    let dependencies = dependencies(failover);
    for forbidden in NOT_IN_FAILOVER {
        ensure!(!dependencies.contains(forbidden), "failover must not depend on {forbidden}");
    }
    let folder = failover.manifest_path.parent().context("no folder")?.join("src");
    for (path, text) in sources(&folder)? {
        for forbidden in ["std::net", "std::thread", "Instant::now", "SystemTime::now"] {
            ensure!(!text.contains(forbidden), "{} must not use {forbidden}", path.display());
        }
    }
    Ok(())
}

#[test]
fn unsafe_stands_only_in_datapath_sys_and_with_its_proof() -> Result<()> {
    let mut blocks = 0;
    for (path, text) in all_sources()? {
        let in_sys = path
            .components()
            .collect::<Vec<_>>()
            .windows(2)
            .any(|it| it[0].as_os_str() == "datapath" && it[1].as_os_str() == "sys");
        let lines: Vec<&str> = text.lines().collect();
        for (index, _) in lines.iter().enumerate().filter(|(_, line)| is_unsafe(line)) {
            ensure!(in_sys, "{}:{}: unsafe outside of datapath/sys", path.display(), index + 1);
            let proof = lines[index.saturating_sub(8)..=index]
                .iter()
                .any(|it| it.contains("SAFETY:") || it.contains("# Safety"));
            ensure!(proof, "{}:{}: unsafe without a SAFETY comment", path.display(), index + 1);
            blocks += 1;
        }
    }
    ensure!(blocks > 0, "the scan finds no unsafe block at all: it does not look where it should");
    Ok(())
}

#[test]
fn no_file_is_two_things_and_nothing_is_left_for_later() -> Result<()> {
    for (path, text) in all_sources()?.into_iter().chain(files(Path::new(ROOT), &["md", "py", "go", "ts", "tsx"])?) {
        let lines = text.lines().count();
        let is_generated = text.starts_with("<!-- Generated");
        ensure!(
            lines <= LONGEST_FILE || is_generated,
            "{} has {lines} lines, more than {LONGEST_FILE}",
            path.display()
        );
        // Spelt in halves, so that this file may be scanned too.
        for mark in [concat!("TO", "DO"), concat!("FIX", "ME"), concat!("unimple", "mented!"), concat!("to", "do!(")] {
            ensure!(!text.contains(mark), "{} says {mark}", path.display());
        }
    }
    Ok(())
}

#[test]
fn relative_links_in_markdown_files_resolve() -> Result<()> {
    let mut links = Vec::new();
    for (path, text) in files(Path::new(ROOT), &["md"])? {
        let prose: String = outside_code_blocks(&text).split('`').step_by(2).collect();
        let targets = prose.split("](").skip(1).filter_map(|it| it.split([')', ' ']).next());
        for target in targets.filter(|it| !it.contains(':')) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let file = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            links.push(Link { from: path.clone(), file, anchor: anchor.to_owned() });
        }
    }
    check_links(&links)
}

/// Messages and comments name a page by its path from the root of the repository.
#[test]
fn pages_named_in_source_files_exist() -> Result<()> {
    let kinds = ["", "rs", "proto", "toml", "yml", "json", "service", "rules", "c", "h", "sh", "py", "go"];
    let mut links = Vec::new();
    for (path, text) in files(Path::new(ROOT), &kinds)? {
        let lines = text.lines().filter(|it| it.contains(".md"));
        for word in lines.flat_map(|it| it.split(|c: char| !c.is_alphanumeric() && !"/.-_#".contains(c))) {
            let word = word.trim_matches(['.', '/']);
            let (file, anchor) = word.split_once('#').unwrap_or((word, ""));
            if file.ends_with(".md") && ["docs/", "README", "CHANGELOG"].iter().any(|it| file.contains(it)) {
                links.push(Link { from: path.clone(), file: Path::new(ROOT).join(file), anchor: anchor.to_owned() });
            }
        }
    }
    check_links(&links)
}

struct Link {
    from: PathBuf,
    file: PathBuf,
    /// Empty for a link to the whole file.
    anchor: String,
}

fn check_links(links: &[Link]) -> Result<()> {
    ensure!(!links.is_empty(), "the scan found no links");
    let (mut pages, mut broken) = (BTreeMap::new(), String::new());
    for Link { from, file, anchor } in links {
        let anchors = pages.entry(file).or_insert_with(|| anchors(&std::fs::read_to_string(file).unwrap_or_default()));
        if !(file.exists() && (anchor.is_empty() || anchors.contains(anchor))) {
            broken +=
                &format!("\n{}: {} {anchor}", from.strip_prefix(ROOT)?.display(), file.strip_prefix(ROOT)?.display());
        }
    }
    ensure!(broken.is_empty(), "broken links:{broken}");
    Ok(())
}

/// The anchors that GitHub derives from a page's headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let prose = outside_code_blocks(text);
    let headings = prose.lines().filter(|it| it.starts_with('#')).map(|it| it.trim_start_matches('#').trim());
    let is_dropped = |c: char| !c.is_alphanumeric() && !"-_".contains(c);
    headings.map(|it| it.to_lowercase().replace(' ', "-").replace(is_dropped, "")).collect()
}

fn outside_code_blocks(text: &str) -> String {
    text.split("```").step_by(2).collect()
}

/// A module in an import cycle cannot be understood without reading the whole cycle.
#[test]
fn modules_import_each_other_in_one_direction() -> Result<()> {
    for package in metadata()?.packages.iter().filter(|it| WITHOUT_CIRCLES.contains(&short(&it.name))) {
        let folder = package.manifest_path.parent().context("a package without a folder")?.join("src");
        let modules: BTreeMap<Vec<String>, String> =
            sources(&folder)?.into_iter().map(|(path, text)| (module(&folder, &path), text)).collect();
        let mut imports: BTreeMap<_, _> =
            modules.iter().map(|(name, text)| (name, imports(name, text, &modules))).collect();
        ensure!(imports.values().any(|it| !it.is_empty()), "the scan finds no import in {}", package.name);
        while let Some(name) = imports.iter().find(|(_, it)| it.is_empty()).map(|(name, _)| *name) {
            imports.remove(name);
            imports.values_mut().for_each(|it| it.retain(|imported| imported != name));
        }
        let names: Vec<String> = imports.keys().map(|it| it.join("::")).collect();
        ensure!(names.is_empty(), "in {} these import each other, or from a circle: {names:?}", package.name);
    }
    Ok(())
}

#[test]
fn the_directories_of_the_agent_are_layers() -> Result<()> {
    check_layers("node/agent/src", &LAYERS_OF_AGENT)
}

#[test]
fn the_directories_of_the_director_are_layers() -> Result<()> {
    check_layers("node/director/src", &LAYERS_OF_DIRECTOR)
}

/// A method needs no import, so one that a higher layer adds to a shared type would hide a dependency.
#[test]
fn the_shared_types_of_the_director_get_their_methods_in_their_own_layers() -> Result<()> {
    let folder = Path::new(ROOT).join("node/director/src");
    let homes = [("Core", "cluster"), ("Cluster", "cluster"), ("Consensus", "raft"), ("Reports", "reports")];
    for (path, text) in sources(&folder)? {
        for (name, layer) in homes.iter().filter(|(name, _)| text.contains(&format!("\nimpl {name} {{"))) {
            ensure!(path.starts_with(folder.join(layer)), "{} adds methods to {name}", path.display());
        }
    }
    Ok(())
}

fn check_layers(folder: &str, layers: &[&str]) -> Result<()> {
    let root = Path::new(ROOT).join(folder);
    let modules: BTreeMap<Vec<String>, String> =
        sources(&root)?.into_iter().map(|(path, text)| (module(&root, &path), text)).collect();
    let layer = |module: &[String]| {
        let position = layers.iter().position(|layer| module.first().is_some_and(|top| top == layer));
        position.with_context(|| format!("{module:?} is in no layer of {folder}"))
    };
    for (name, text) in modules.iter().filter(|(name, _)| !name.is_empty()) {
        let own = layer(name)?;
        for imported in imports(name, text, &modules) {
            ensure!(layer(&imported)? >= own, "in {folder}, {name:?} imports {imported:?}, which is above it");
        }
        let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        let above = |line: &str| layers[..own].iter().find(|layer| line.contains(&format!("crate::{layer}::")));
        if let Some(above) = code.filter_map(above).next() {
            anyhow::bail!("in {folder}, {name:?} uses {above}, which is above it");
        }
    }
    Ok(())
}

/// `["director", "core"]`
fn module(folder: &Path, path: &Path) -> Vec<String> {
    let path = path.strip_prefix(folder).unwrap_or(path).with_extension("");
    let mut parts: Vec<String> = path.iter().map(|it| it.to_string_lossy().into_owned()).collect();
    parts.pop_if(|it| ["mod", "lib", "main"].contains(&it.as_str()));
    parts
}

/// The other modules from which a module's `use` lines take something. What is handed on (`pub use`) is not taken.
fn imports(of: &[String], text: &str, modules: &BTreeMap<Vec<String>, String>) -> Vec<Vec<String>> {
    let statements = text.split("\nuse ").skip(1).filter_map(|it| it.split(';').next());
    let ours = statements.filter(|it| it.starts_with("crate::") || it.starts_with("super::"));
    let paths = ours.flat_map(|statement| {
        let (from, items) = statement.split_once('{').unwrap_or((statement, ""));
        items.split(',').map(move |item| format!("{from}{}", item.trim().trim_end_matches('}')))
    });
    let found = paths.filter_map(|path| {
        let mut place = of.to_vec();
        for part in path.split("::") {
            match part {
                "crate" => place.clear(),
                "super" => _ = place.pop(),
                part => place.push(part.to_owned()),
            }
        }
        while !modules.contains_key(&place) {
            let item = place.pop()?;
            if let Some(origin) = modules.get(&place).and_then(|text| reexported_from(text, &item)) {
                place.extend(origin.split("::").filter(|it| *it != "self").map(str::to_owned));
                if modules.contains_key(&place) {
                    place.push(item);
                }
            }
        }
        (place != of).then_some(place)
    });
    found.collect()
}

/// The path from which a module takes an item that it re-exports.
fn reexported_from<'a>(text: &'a str, item: &str) -> Option<&'a str> {
    let statements = text.split("\npub").filter_map(|it| it.split_once(';')?.0.split_once(" use "));
    statements.filter(|(visibility, _)| !visibility.contains(char::is_whitespace)).find_map(|(_, statement)| {
        let (path, items) = statement.split_once("::{").or_else(|| statement.rsplit_once("::"))?;
        items.split([',', '}']).any(|it| it.trim() == item).then_some(path)
    })
}

/// A line of code (not of comment) that opens unsafe code.
fn is_unsafe(line: &str) -> bool {
    let code = line.trim_start();
    let code = code.split("//").next().unwrap_or_default();
    ["unsafe {", "unsafe fn", "unsafe impl", "unsafe extern", "unsafe trait"].iter().any(|it| code.contains(it))
        && !code.contains('"')
}

fn all_sources() -> Result<Vec<(PathBuf, String)>> {
    let mut all = Vec::new();
    for package in &metadata()?.packages {
        let folder = package.manifest_path.parent().context("a package without a folder")?;
        for part in ["src", "tests", "examples", "benches"] {
            all.extend(sources(&folder.join(part))?);
        }
    }
    ensure!(all.len() > 50, "only {} source files found", all.len());
    Ok(all)
}

fn sources(folder: &Path) -> Result<Vec<(PathBuf, String)>> {
    files(folder, &["rs"])
}

/// The files below a directory that have one of these extensions, with their text. Skips hidden files and build output.
fn files(folder: &Path, extensions: &[&str]) -> Result<Vec<(PathBuf, String)>> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop().filter(|it| it.is_dir()) {
        for entry in std::fs::read_dir(&folder).with_context(|| format!("could not list {}", folder.display()))? {
            let path = entry?.path();
            let is_build_output = path.ends_with("target") && folder.join("Cargo.toml").exists()
                || path.ends_with("node_modules")
                || path.ends_with("web/src/gen");
            if is_build_output || path.file_name().is_some_and(|it| it.to_string_lossy().starts_with('.')) {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if extensions.iter().any(|it| path.extension().unwrap_or_default() == *it) {
                let bytes = std::fs::read(&path).with_context(|| format!("could not read {}", path.display()))?;
                found.push((path, String::from_utf8_lossy(&bytes).into_owned()));
            }
        }
    }
    Ok(found)
}
