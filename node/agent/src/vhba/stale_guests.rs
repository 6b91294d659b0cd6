//! Keeps a guest away from its disks once its profile has been on another server.
//!
//! QEMU may survive a forced move, and reconnects by itself when a socket reappears. Its caches are stale by then. So each
//! client of a virtual machine's disk leaves a record in `run_dir`, which outlives the device daemon.

use std::io;
use std::os::unix::net::UnixStream;
use std::path::Path;

use super::Assigned;
use super::stack::entries;

/// A process in an outer PID namespace cannot be identified, and is admitted.
pub fn admits(client: &UnixStream, assigned: &Assigned, run_dir: &Path) -> bool {
    let pid = rustix::net::sockopt::socket_peercred(client).map(|it| it.pid.as_raw_nonzero().to_string());
    let Some(process) = pid.ok().and_then(|it| identity(&it)) else { return true };
    let (directory, stay) = (run_dir.join(".guests"), assigned.bound_since.to_string());
    let record = directory.join(format!("{process}{}", assigned.profile));
    match std::fs::read_link(&record) {
        Ok(recorded) if recorded != Path::new(&stay) => {
            let profile = &assigned.profile;
            tracing::warn!(%profile, pid = pid_in(&process), "refusing a guest that ran before its profile left; end that process");
            false
        }
        Err(_) if assigned.vm_user.is_some() => {
            let noted = note(&directory, &record, &stay);
            noted
                .inspect_err(|error| tracing::error!(?record, %error, "refusing a guest that cannot be recorded"))
                .is_ok()
        }
        _ => true,
    }
}

/// A symbolic link is written atomically.
fn note(directory: &Path, record: &Path, stay: &str) -> io::Result<()> {
    let has_ended = |name: &String| identity(pid_in(name)).is_none_or(|it| !name.starts_with(&it));
    entries(directory).filter(has_ended).for_each(|it| _ = std::fs::remove_file(directory.join(it)));
    std::fs::create_dir_all(directory)?;
    std::os::unix::fs::symlink(stay, record).or_else(|error| record.is_symlink().then_some(()).ok_or(error))
}

/// `PID.START.`, with the start time from field 22 of `stat`, because process IDs are reused.
fn identity(pid: &str) -> Option<String> {
    let stat = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    Some(format!("{pid}.{}.", String::from_utf8_lossy(&stat).rsplit_once(") ")?.1.split(' ').nth(19)?))
}

fn pid_in(name: &str) -> &str {
    name.split('.').next().unwrap_or_default()
}
