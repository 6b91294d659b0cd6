//! The backups that each director makes of its own state, with or without a quorum.
//!
//! ```text
//!   DIRECTORY/20270108T160442Z/twinrail.backup, twinrail.backup.ca, director.toml
//! ```
//!
//! The directory is the only record of them, so a backup that was deleted is made again.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use twinrail_security::passphrase;

use super::backup::write_private;
use super::ca_file::Passphrase;
use crate::cluster::core::{Core, SharedCore};

const INTERVAL: Duration = Duration::from_secs(3_600);
/// These are kept besides the last one of each day, so that a mistake does not cost the day's earlier changes.
const RECENT: usize = 24;
/// Also the time from a start to the first check, in which a director catches up.
const CHECK_EVERY: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// A network file system may never answer.
const TIMEOUT: Duration = Duration::from_secs(240);

const STATE_FILE: &str = "twinrail.backup";
const UNFINISHED: &str = ".unfinished";

pub(crate) async fn keep_backing_up(core: SharedCore) {
    let directory = core.config.backup.directory(&core.config.data_dir);
    let report = |result: io::Result<()>| {
        let describe = |error| format!("director {} cannot back up to {}: {error}", core.own, directory.display());
        let error = result.err().map(describe);
        if error != core.reports.monitor.set_backup_error(error.clone()) {
            error.inspect(|error| tracing::warn!("{error}"));
        }
    };
    loop {
        sleep(CHECK_EVERY).await;
        if core.state.read().cluster().is_none() {
            continue;
        }
        let mut attempt = spawn_blocking({
            let core = core.clone();
            let directory = directory.clone();
            move || {
                let settings = &core.config.backup;
                let passphrase =
                    Passphrase::read(settings.passphrase_file(&core.config.path)).map_err(io::Error::other)?;
                let policy = Policy { keep_days: settings.keep_days, encrypts: passphrase.is_given() };
                back_up_if_due(&directory, policy, SystemTime::now(), || files(&core, &passphrase))
            }
        });
        let result = loop {
            match timeout(TIMEOUT, &mut attempt).await {
                Ok(ended) => break ended.map_err(io::Error::other).flatten(),
                Err(_) => report(Err(io::Error::other("the file system does not answer"))),
            }
        };
        let has_failed = result.is_err();
        report(result);
        if has_failed {
            sleep(RETRY_AFTER).await;
        }
    }
}

/// The name and the contents of each file of a backup.
type Files = Vec<(&'static str, Vec<u8>)>;

#[derive(Clone, Copy)]
struct Policy {
    keep_days: usize,
    encrypts: bool,
}

fn files(core: &Core, passphrase: &Passphrase) -> io::Result<Files> {
    let config = &core.config;
    let mut files = vec![(STATE_FILE, passphrase.encrypt(core.state.backup().map_err(io::Error::other)?))];
    if let Some(keys) = &core.security.keys {
        files.push(("twinrail.backup.ca", passphrase.encrypt(keys.authorities().backup())));
    }
    if config.path.is_file() {
        files.push(("director.toml", fs::read(&config.path)?));
    }
    Ok(files)
}

fn back_up_if_due(
    directory: &Path,
    Policy { keep_days, encrypts }: Policy,
    now: SystemTime,
    files: impl FnOnce() -> io::Result<Files>,
) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let mut present = list(directory)?;
    let new = name_at(now);
    if let Some(last) = present.range(..=new.clone()).next_back() {
        let was_encrypted = is_encrypted(&directory.join(last).join(STATE_FILE))?;
        // A job may copy the directory to a place that must not get the CA's key.
        if was_encrypted && !encrypts {
            return Err(io::Error::other(
                "the last backup is encrypted, but the passphrase file is gone; restore it, or move the backups away",
            ));
        }
        if was_encrypted == encrypts && *last >= name_at(now - INTERVAL) {
            return Ok(());
        }
    }
    let unfinished = directory.join(UNFINISHED);
    _ = fs::remove_dir_all(&unfinished);
    DirBuilder::new().mode(0o700).create(&unfinished)?;
    for (name, contents) in files()? {
        write_private(&unfinished.join(name), &contents)?;
    }
    fs::rename(&unfinished, directory.join(&new))?;
    File::open(directory)?.sync_all()?;
    tracing::info!(directory = %directory.join(&new).display(), "backed up the cluster");
    present.insert(new.clone());
    // The new one stays even if the clock was set back.
    for name in expired(&present, keep_days).into_iter().filter(|name| **name != new) {
        fs::remove_dir_all(directory.join(name))?;
    }
    Ok(())
}

fn is_encrypted(file: &Path) -> io::Result<bool> {
    let mut start = Vec::new();
    File::open(file)?.take(64).read_to_end(&mut start)?;
    Ok(passphrase::is_encrypted(&start))
}

/// The names sort by time.
fn name_at(time: SystemTime) -> String {
    humantime::format_rfc3339_seconds(time).to_string().replace([':', '-'], "")
}

fn day_of(name: &str) -> Option<&str> {
    let (day, time) = name.strip_suffix('Z')?.split_once('T')?;
    let is_number = |text: &str, digits| text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_number(day, 8) && is_number(time, 6)).then_some(day)
}

/// Anything else in the directory is left alone.
fn list(directory: &Path) -> io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if day_of(&name).is_some() && entry.path().join(STATE_FILE).metadata().is_ok_and(|file| file.len() > 0) {
            names.insert(name);
        }
    }
    Ok(names)
}

fn expired(names: &BTreeSet<String>, keep_days: usize) -> Vec<&String> {
    let mut days = BTreeSet::new();
    let mut expired = Vec::new();
    for (newer, name) in names.iter().rev().enumerate() {
        let is_last_of_day = days.insert(day_of(name));
        if days.len() > keep_days || !is_last_of_day && newer >= RECENT {
            expired.push(name);
        }
    }
    expired
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn try_at(directory: &Path, minute: u32, encrypts: bool) -> io::Result<()> {
        let now = humantime::parse_rfc3339("2027-01-01T00:00:00Z").unwrap() + minute * MINUTE;
        let state = if encrypts { "age-encryption.org/v1" } else { "state" };
        back_up_if_due(directory, Policy { keep_days: 3, encrypts }, now, || Ok(vec![(STATE_FILE, state.into())]))
    }

    fn check(directory: &Path, minute: u32) {
        try_at(directory, minute, false).unwrap();
    }

    #[test]
    fn a_new_passphrase_is_used_at_once_and_a_lost_one_is_a_failure() {
        let directory = tempfile::tempdir().unwrap();
        let after = |(minute, encrypts)| {
            let is_ok = try_at(directory.path(), minute, encrypts).is_ok();
            (is_ok, list(directory.path()).unwrap().len())
        };
        let steps = [(0, false), (1, true), (2, true), (3, false), (90, false), (91, true)];
        assert_eq!(steps.map(after), [(true, 1), (true, 2), (true, 2), (false, 2), (false, 2), (true, 3)]);
    }

    #[test]
    fn the_recent_backups_and_the_last_of_each_day_are_kept() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("before-upgrade")).unwrap();
        (0..=4 * 24).for_each(|hour| check(directory.path(), hour * 61));
        let kept = Vec::from_iter(list(directory.path()).unwrap());
        assert_eq!(kept.len(), RECENT + 1);
        assert_eq!([&kept[0], &kept[1], &kept[RECENT]], ["20270103T231000Z", "20270104T021300Z", "20270105T013600Z"]);
        assert!(directory.path().join("before-upgrade").exists());
    }

    #[test]
    fn a_backup_is_due_after_an_hour_a_deletion_or_a_change_of_the_clock() {
        let directory = tempfile::tempdir().unwrap();
        let after = |minute| {
            check(directory.path(), minute);
            list(directory.path()).unwrap().len()
        };
        assert_eq!([600, 659, 661, 0].map(after), [1, 1, 2, 3]);
        fs::write(directory.path().join("20270101T000000Z").join(STATE_FILE), "").unwrap();
        assert_eq!(after(1), 3);
    }

    #[test]
    fn a_failure_leaves_no_backup_and_deletes_none() {
        let directory = tempfile::tempdir().unwrap();
        check(directory.path(), 0);
        let failed = back_up_if_due(
            directory.path(),
            Policy { keep_days: 1, encrypts: false },
            SystemTime::now() + INTERVAL,
            || Err(io::Error::other("full")),
        );
        assert!(failed.is_err());
        assert_eq!(list(directory.path()).unwrap().len(), 1);
    }
}
