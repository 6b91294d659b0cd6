//! The settings reference, from the sample files, which must show every key.

use anyhow::{Result, ensure};
use serde::de::DeserializeOwned;
use twinrail_common::config::{DirectorConfig, ServerConfig};

use super::page;

const INTRODUCTION: &str = "# Settings\n\n\
    Each director and each server's agent reads one TOML file at startup. The samples below show every key. An unknown key\n\
    or an invalid value is an error, and `~` in paths is not expanded. `[verbs.b]` takes the same keys as `[verbs.a]`.\n\n";

#[test]
fn the_page_is_current_and_has_every_key() -> Result<()> {
    let (mut text, mut missing) = (INTRODUCTION.to_owned(), Vec::new());
    let files =
        [("director.toml", accepted_keys::<DirectorConfig>("")), ("server.toml", accepted_keys::<ServerConfig>(""))];
    for (file, accepted) in files {
        ensure!(accepted.iter().any(|it| it == "directors.rail_a"), "the search for keys is broken: {accepted:?}");
        let sample = std::fs::read_to_string(format!("samples/{file}"))?;
        let shown = shown_keys(&sample);
        let absent = accepted.iter().filter(|it| !shown.contains(&it.replace("verbs.b.", "verbs.a.")));
        missing.extend(absent.map(|key| format!("{file}: {key}")));
        text += &format!("## {file}\n\n[Sample file](../../node/samples/{file})\n\n```toml\n{sample}```\n\n");
    }
    ensure!(missing.is_empty(), "add these keys to node/samples: {missing:#?}");
    page::check("settings.md", &text)
}

/// The dotted keys at or below `path`. When serde rejects an unknown key, it lists the keys that the table accepts.
fn accepted_keys<T: DeserializeOwned>(path: &str) -> Vec<String> {
    let headers = if path.is_empty() { vec![String::new()] } else { vec![format!("[{path}]"), format!("[[{path}]]")] };
    let mut errors = headers.iter().filter_map(|header| toml::from_str::<T>(&format!("{header}\nprobe = 0")).err());
    let expected = errors.find_map(|it| it.message().strip_prefix("unknown field `probe`").map(str::to_owned));
    let Some(expected) = expected else { return vec![path.to_owned()] };
    expected.split('`').skip(1).step_by(2).flat_map(|key| accepted_keys::<T>(&dotted(path, key))).collect()
}

/// The dotted keys in a sample, including those that are commented out.
fn shown_keys(sample: &str) -> Vec<String> {
    let (mut table, mut keys) = ("", Vec::new());
    for line in sample.lines().filter_map(|it| it.trim_start_matches('#').split('#').next()).map(str::trim) {
        if line.starts_with('[') && line.ends_with(']') {
            table = line.trim_matches(['[', ']']);
        } else if let Some((key, _)) = line.split_once(" = ") {
            keys.push(dotted(table, key));
        }
    }
    keys
}

fn dotted(table: &str, key: &str) -> String {
    if table.is_empty() { key.to_owned() } else { format!("{table}.{key}") }
}
