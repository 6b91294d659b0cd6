//! The part of a supervisor's record that outlives a reboot: see [`Record::after_boot`]. It is a file in `state_dir`.

#![expect(clippy::disallowed_methods, reason = "the agent's state directory")]

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use twinrail_failover::application::Record;
use twinrail_proto::domain::Name;

use super::foreign;

pub struct BootRecord {
    file: PathBuf,
    pub stored: Record,
}

impl BootRecord {
    pub fn load(state_dir: &Path, profile: &Name) -> Self {
        let file = state_dir.join(format!("applications/{profile}.json"));
        let stored = std::fs::read(&file).ok().and_then(|text| serde_json::from_slice(&text).ok());
        Self { file, stored: stored.unwrap_or_default() }
    }

    /// The sync may take long, so it runs in the background. A failure must not hold up the application.
    pub fn keep(&mut self, record: Record) {
        let record = record.after_boot();
        if std::mem::replace(&mut self.stored, record) == record {
            return;
        }
        let file = self.file.clone();
        tokio::spawn(foreign::run(file.display().to_string(), move || {
            write(&file, record).unwrap_or_else(|error| tracing::warn!(?file, %error, "cannot save a record"));
        }));
    }
}

fn write(file: &Path, record: Record) -> std::io::Result<()> {
    if record == Record::default() {
        return std::fs::remove_file(file);
    }
    let (directory, new) = (file.parent().expect("the file is in a directory"), file.with_extension("new"));
    std::fs::create_dir_all(directory)?;
    let mut output = File::create(&new)?;
    output.write_all(&serde_json::to_vec(&record)?)?;
    output.sync_all()?;
    std::fs::rename(new, file)?;
    File::open(directory)?.sync_all()
}
