//! The files that take the output of scripts and commands. They are in memory, so their size is bounded.

#![expect(clippy::disallowed_methods, reason = "the agent's records")]

use std::convert::Infallible;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::{MemfdFlags, OFlags, fcntl_setfl, memfd_create};
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_proto::domain::Name;

/// A longer file is cut down to its last [`KEPT_BYTES`].
const MAX_BYTES: u64 = 1 << 20;
const KEPT_BYTES: usize = 64 << 10;
/// A file can exceed its limit by what is written in this time.
const TRIM_EVERY: Duration = Duration::from_millis(250);
/// The interval after a file has exceeded the limit several times over. It doubles again with each quiet round.
const TRIM_FLOOD_EVERY: Duration = Duration::from_millis(2);
const FLOOD_BYTES: u64 = 4 * MAX_BYTES;

/// The file for the output of a script's `start` or `stop`.
pub fn path(directory: &Path, profile: &Name, verb: &str) -> PathBuf {
    directory.join(format!("{profile}.{verb}.log"))
}

/// Opens an empty log. It is the same file as before, because a daemon that still writes to an unlinked file could not
/// be limited.
pub fn open(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path)?;
    file.set_len(0)?;
    Ok(file)
}

/// A log without a name.
pub fn temporary() -> io::Result<File> {
    let file = memfd_create("output", MemfdFlags::CLOEXEC)?;
    fcntl_setfl(&file, OFlags::APPEND)?;
    Ok(file.into())
}

pub async fn keep_trimming(file: &File) -> Infallible {
    let mut pause = TRIM_EVERY;
    loop {
        tokio::time::sleep(pause).await;
        pause = next_pause(pause, trim(file).unwrap_or(0));
    }
}

/// Limits the logs in the directory, which daemons inherit from their scripts.
pub async fn keep_trimming_all(directory: PathBuf) {
    let throttle = LogThrottle::default();
    let mut pause = TRIM_EVERY;
    loop {
        let mut longest = 0;
        for entry in std::fs::read_dir(&directory).into_iter().flatten().flatten() {
            let path = entry.path();
            let is_log = path.extension().is_some_and(|extension| extension == "log");
            if is_log && entry.metadata().is_ok_and(|metadata| metadata.len() > MAX_BYTES) {
                let trimmed = OpenOptions::new().read(true).append(true).open(&path).and_then(|file| trim(&file));
                longest = longest.max(trimmed.unwrap_or(0));
                if throttle.due(&path.to_string_lossy(), Instant::now()) {
                    tracing::warn!(?path, "discarding the output of a service; give the service its own log");
                }
            }
        }
        pause = next_pause(pause, longest);
        tokio::time::sleep(pause).await;
    }
}

/// `length`: of the longest file in this round.
fn next_pause(pause: Duration, length: u64) -> Duration {
    match length {
        FLOOD_BYTES.. => TRIM_FLOOD_EVERY,
        MAX_BYTES.. => pause,
        _ => (2 * pause).min(TRIM_EVERY),
    }
}

/// Returns the former length. What is written between the read and the truncation is lost.
fn trim(mut file: &File) -> io::Result<u64> {
    let length = file.metadata()?.len();
    if length > MAX_BYTES {
        let mut end = vec![0; KEPT_BYTES];
        file.read_exact_at(&mut end, length - KEPT_BYTES as u64)?;
        file.set_len(0)?;
        file.write_all(&end)?;
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_trimmed_often_until_it_ends() {
        let mut pause = TRIM_EVERY;
        let pauses = [2, 80, 2, 0, 0].map(|mebibytes| {
            pause = next_pause(pause, mebibytes << 20);
            pause.as_millis()
        });
        assert_eq!(pauses, [250, 2, 2, 4, 8]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_log_keeps_its_end_and_its_writers() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("shop.start.log");
        let mut first_daemon = open(&path).unwrap();
        open(&path).unwrap();
        first_daemon.write_all(&vec![b'x'; 3 << 20]).unwrap();
        first_daemon.write_all(b"last").unwrap();
        _ = tokio::time::timeout(2 * TRIM_EVERY, keep_trimming_all(directory.path().to_owned())).await;
        first_daemon.write_all(b" words").unwrap();
        let text = std::fs::read_to_string(path).unwrap();
        assert!(text.len() == KEPT_BYTES + 6 && text.ends_with("xlast words"), "{} bytes", text.len());
    }
}
