//! This machine's configuration files and system tools.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use clap::Args;
use twinrail_common::config::{DIRECTOR_FILE, SERVER_FILE};

#[derive(Args)]
pub struct Configs {
    /// Configuration file of the local director or agent (repeatable) [default: those in /etc/twinrail]
    #[arg(long, value_name = "FILE")]
    config: Vec<PathBuf>,
}

impl Configs {
    pub(super) fn paths(&self) -> Vec<PathBuf> {
        let usual = [DIRECTOR_FILE, SERVER_FILE].map(PathBuf::from).into_iter().filter(|it| it.exists());
        if self.config.is_empty() { usual.collect() } else { self.config.clone() }
    }
}

/// Runs a program for at most 30 s. Returns its standard output, or all that it printed if it fails.
pub fn run(words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Result<String, String> {
    let path =
        format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", std::env::var("PATH").unwrap_or("/usr/local/bin".to_owned()));
    let mut command = Command::new("timeout");
    command.args(["--verbose", "30"]).args(words).env("LC_ALL", "C").env("PATH", path).stdin(Stdio::null());
    let output = command.output().map_err(|error| format!("cannot run `timeout`: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().trim_start_matches("timeout: ").to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&[output.stdout, output.stderr].concat())) }
}

/// Like [`run`], for arguments without spaces.
pub fn run_line(line: &str) -> Result<String, String> {
    run(line.split(' '))
}

pub fn kernel_setting(name: &str) -> String {
    std::fs::read_to_string(format!("/proc/sys/kernel/{name}")).unwrap_or_default().trim().to_owned()
}
