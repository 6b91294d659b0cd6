//! The definition of a SAN's driver. Only a file on the director says what runs.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use twinrail_proto::domain::Name;

use super::{Check, ConfigError, Problem, load, problem_if};

const DIRECTORY: &str = "drivers.d";

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DriverConfig {
    /// The program and its arguments.
    pub command: Vec<String>,
    pub timeout_s: u64,
    /// For `clone`, and for the snapshot of an undeployed profile.
    pub copy_timeout_s: u64,
    /// The longest time for which a snapshot holds an application's writes.
    pub freeze_s: u64,
}

impl Default for DriverConfig {
    fn default() -> Self {
        Self { command: Vec::new(), timeout_s: 60, copy_timeout_s: 3600, freeze_s: 10 }
    }
}

impl DriverConfig {
    /// The definitions are beside the director's configuration file.
    pub fn path(director_file: &Path, name: &Name) -> PathBuf {
        director_file.with_file_name(DIRECTORY).join(format!("{name}.toml"))
    }

    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        load(path)
    }
}

impl Check for DriverConfig {
    fn problems(&self) -> Vec<Problem> {
        let problems = [
            problem_if(self.command.is_empty(), "command", "must list a program and its arguments"),
            problem_if(!(1..=3600).contains(&self.timeout_s), "timeout_s", "must be 1 to 3600"),
            problem_if(!(1..=86_400).contains(&self.copy_timeout_s), "copy_timeout_s", "must be 1 to 86400"),
            problem_if(!(1..=300).contains(&self.freeze_s), "freeze_s", "must be 1 to 300"),
        ];
        problems.into_iter().flatten().collect()
    }
}
