//! `[backup]`: the backups that a director makes by itself.

use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::{Problem, check_path, problem_if};

pub const DEFAULT_DATA_DIR: &str = "/var/lib/twinrail";
const USUAL_DIRECTORY: &str = "/var/backups/twinrail";
const MAX_DAYS: usize = 3_650;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackupSettings {
    dir: Option<PathBuf>,
    /// 0: the director makes no backups.
    pub keep_days: usize,
    passphrase_file: Option<PathBuf>,
}

impl Default for BackupSettings {
    fn default() -> Self {
        Self { dir: None, keep_days: 14, passphrase_file: None }
    }
}

impl BackupSettings {
    /// It is outside `data_dir`, so it outlasts the removal of a store. No two directors of one machine share it.
    pub fn directory(&self, data_dir: &Path) -> PathBuf {
        match (&self.dir, data_dir.file_name()) {
            (Some(directory), _) => directory.clone(),
            (None, Some(name)) if data_dir != Path::new(DEFAULT_DATA_DIR) => {
                data_dir.with_file_name(format!("{}-backups", name.display()))
            }
            (None, _) => USUAL_DIRECTORY.into(),
        }
    }

    /// The configured file, or else `passphrase` beside the configuration if that exists.
    pub fn passphrase_file(&self, config: &Path) -> Option<PathBuf> {
        let beside = || Some(config.with_file_name("passphrase")).filter(|file| file.symlink_metadata().is_ok());
        self.passphrase_file.clone().or_else(beside)
    }

    pub(super) fn problems(&self) -> [Option<Problem>; 3] {
        [
            check_path("backup.dir", self.dir.as_deref()).err(),
            check_path("backup.passphrase_file", self.passphrase_file.as_deref()).err(),
            problem_if(self.keep_days > MAX_DAYS, "backup.keep_days", format!("must be 0 to {MAX_DAYS}")),
        ]
    }
}
