//! What `doctor` reads from the local director. It runs this program's own commands, as `support-bundle` does.

use std::collections::BTreeMap;
use std::ffi::OsString;

use serde_json::Value;
use twinrail_common::config::DirectorConfig;
use twinrail_proto::domain::{Name, RailAddresses};

use super::machine::run;

/// The JSON output of a command. A quorum is not needed.
pub fn ask(director: &DirectorConfig, command: &str) -> Result<Value, String> {
    let program = std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    let endpoint = endpoint(director);
    let words = command.split(' ').chain(["--stale", "--output=json", "--endpoint", &endpoint]);
    let output = run(std::iter::once(program.into_os_string()).chain(words.map(OsString::from)))?;
    serde_json::from_str(&output).map_err(|error| format!("cannot read the output of `{command}`: {error}"))
}

fn endpoint(director: &DirectorConfig) -> String {
    if let Some(socket) = director.socket() {
        return format!("unix://{}", socket.display());
    }
    let mut api = director.listen.api;
    if api.ip().is_unspecified() {
        api.set_ip(director.rails.a);
    }
    format!("http://{api}")
}

/// The other directors: those of the running cluster, or else those in the configuration, which may be outdated.
pub fn other_directors(director: &DirectorConfig) -> BTreeMap<Name, RailAddresses> {
    let listed = ask(director, "director list").unwrap_or_default();
    let mut directors: BTreeMap<Name, RailAddresses> = items(&listed).iter().filter_map(read_director).collect();
    if directors.is_empty() {
        directors.extend(director.directors.iter().map(|entry| (entry.name.clone(), entry.rails())));
    }
    directors.retain(|_, rails| *rails != director.rails.addresses());
    directors
}

fn read_director(director: &Value) -> Option<(Name, RailAddresses)> {
    let address = |rail: &str| director["rails"][rail].as_str()?.parse().ok();
    Some((Name::new(short_name(director)).ok()?, RailAddresses { a: address("a")?, b: address("b")? }))
}

/// The elements of an array. JSON output omits empty arrays.
pub fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// A resource's name without its collection.
pub fn short_name(resource: &Value) -> &str {
    resource["name"].as_str().and_then(|name| name.rsplit('/').next()).unwrap_or_default()
}
