//! `twinrail profile exec`: this process becomes a command in a profile's own network.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use twinrail_common::config::{self, ServerConfig};

/// Returns only if the command cannot be run.
pub fn run(options: &twinrail_cli::Options, profile: &str, file: Option<PathBuf>, words: &[OsString]) -> Result<()> {
    ensure!(!options.dry_run(), "`profile exec` does not support --dry-run");
    ensure!(rustix::process::geteuid().is_root(), "`profile exec` must run as root on the profile's server");
    let file = file.unwrap_or_else(|| config::SERVER_FILE.into());
    let config: ServerConfig = config::load(&file).context("`profile exec` must run on the profile's server")?;
    let shell = std::env::var_os("SHELL").unwrap_or_else(|| "/bin/sh".into());
    let (program, arguments) = words.split_first().unwrap_or((&shell, &[]));
    let profile = profile.trim_start_matches("profiles/").parse()?;
    let mut command = twinrail_agent::command_in(&config, &profile, program).map_err(anyhow::Error::msg)?;
    Err(command.args(arguments).exec()).context("cannot run nsenter")
}
