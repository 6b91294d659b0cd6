//! The drop-in file that puts a unit into its profile's own network, or steers its connections on the server's.
//!
//! It is in /run, and stays until the profile leaves, so it also applies when systemd or an operator starts the unit.

#![expect(clippy::disallowed_methods, reason = "systemd's directory in /run")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::process::Command;
use twinrail_datapath::namespace_id;
use twinrail_proto::domain::Name;

use super::command::tool;
use super::surroundings::Surroundings;
use super::systemctl::Properties;

const DIRECTORY: &str = "/run/systemd/system";
const NAME: &str = "twinrail.conf";
/// As long as systemctl itself waits.
const RELOADS_WITHIN: Duration = Duration::from_secs(180);

pub async fn install(
    unit: &str,
    surroundings: &Surroundings<'_>,
    memory_limit: Option<u64>,
    records: &Path,
) -> Result<(), String> {
    // The name may be an alias, or lack its suffix.
    let unit = Properties::of(unit, "Id").await?.get("Id").to_owned();
    if !unit.ends_with(".service") {
        let refusal = || Err(format!("{unit} is not a service unit, so it cannot have its own network"));
        return if surroundings.network.is_own() { refusal() } else { Ok(()) };
    }
    let file = Path::new(DIRECTORY).join(format!("{unit}.d")).join(NAME);
    let text = format!(
        "{}[Service]\n{}\n",
        header(records, surroundings.profile),
        settings(surroundings, memory_limit, records)?.join("\n")
    );
    write(&file, &text).map_err(|error| format!("cannot write {}: {error}", file.display()))?;
    // A reload takes long, and a unit that was not loaded needs none.
    let loaded = Properties::of(&unit, "DropInPaths,NeedDaemonReload").await?;
    if loaded.get("NeedDaemonReload") != "no" || !is_loaded(&loaded) {
        tool(Command::new("systemctl").arg("daemon-reload"), "", RELOADS_WITHIN).await?;
    }
    Ok(())
}

/// Removes the files that were written for the profile. Another profile may have replaced one with its own.
pub fn remove(records: &Path, profile: &Name) {
    for directory in std::fs::read_dir(DIRECTORY).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let file = directory.join(NAME);
        if std::fs::read_to_string(&file).is_ok_and(|text| text.starts_with(&header(records, profile))) {
            _ = std::fs::remove_file(file).and_then(|()| std::fs::remove_dir(directory));
        }
    }
}

/// Whether a unit runs on the server's network because the file was removed, as `systemctl revert` does.
pub fn was_left_out(unit: &Properties) -> bool {
    let network_of = |process: &str| namespace_id(format!("/proc/{process}/ns/net").as_ref());
    !is_loaded(unit) && network_of(unit.get("MainPID")).is_some_and(|id| Some(id) == network_of("thread-self"))
}

fn is_loaded(unit: &Properties) -> bool {
    unit.get("DropInPaths").split(' ').any(|path| is_ours(path.as_ref()))
}

pub fn is_ours(path: &Path) -> bool {
    path.starts_with(DIRECTORY) && path.ends_with(NAME)
}

fn write(file: &Path, text: &str) -> std::io::Result<()> {
    if std::fs::read_to_string(file).is_ok_and(|present| present == text) {
        return Ok(());
    }
    file.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::write(file, text)
}

fn header(records: &Path, profile: &Name) -> String {
    format!("# Written by Twinrail for the profile {profile} in {records:?}.\n")
}

fn settings(surroundings: &Surroundings<'_>, memory_limit: Option<u64>, records: &Path) -> Result<Vec<String>, String> {
    let Some(network) = surroundings.network.file() else {
        // It runs before the unit's own commands. The prefixes: ignore a failure, run as root, expand no variables.
        let command = quoted(format!("-+:{}", program()?.display()));
        return Ok(vec![format!("ExecCondition={command} server steer {} {}", quoted(records), surroundings.profile)]);
    };
    let mut lines = vec![
        format!("NetworkNamespacePath={}", network.display().to_string().replace('%', "%%")),
        format!("TemporaryFileSystem={}", quoted(format!("{}:ro", surroundings.mount_dir.display()))),
    ];
    let bind = |[from, to]: [PathBuf; 2]| format!("BindPaths={}:{}:rbind", quoted(from), quoted(to));
    lines.extend(surroundings.binds()?.into_iter().map(bind));
    lines.extend(memory_limit.map(|bytes| format!("MemoryMax={bytes}")));
    Ok(lines)
}

/// After an upgrade, this is the path of the new program.
fn program() -> Result<PathBuf, String> {
    let path = std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    Ok(path.to_string_lossy().trim_end_matches(" (deleted)").into())
}

fn quoted(word: impl AsRef<Path>) -> String {
    format!("\"{}\"", word.as_ref().to_string_lossy().replace('\\', r"\\").replace('"', "\\\"").replace('%', "%%"))
}
