//! Keeps a guest away from its disks once its profile has been on another server, or a LUN has become another volume.
//!
//! QEMU may survive a forced move, and reconnects by itself when a socket reappears. Its caches are stale by then. So each
//! client of a virtual machine's disk leaves a record in `run_dir`, which outlives the device daemon.

use std::io;
use std::os::unix::net::UnixStream;
use std::path::Path;

use twinrail_storage::disks::Unit;

use super::Assigned;
use super::stack::entries;

/// A process in an outer PID namespace cannot be identified, and is admitted.
pub fn admits(client: &UnixStream, assigned: &Assigned, unit: &Unit, run_dir: &Path) -> bool {
    let pid = rustix::net::sockopt::socket_peercred(client).map(|it| it.pid.as_raw_nonzero().to_string());
    let Some(process) = pid.ok().and_then(|it| identity(&it)) else { return true };
    let Assigned { profile, name, .. } = assigned;
    let directory = run_dir.join(".guests");
    let is_unchanged = |subject: String, value: String, change: &str| {
        let record = directory.join(format!("{process}{subject}"));
        match std::fs::read_link(&record) {
            Ok(recorded) if recorded != Path::new(&value) => {
                tracing::warn!(%profile, pid = pid_in(&process), "refusing a guest that ran before {change}; end that process");
                false
            }
            Err(_) if assigned.vm_user.is_some() => note(&directory, &record, &value)
                .inspect_err(|error| tracing::error!(?record, %error, "refusing a guest that cannot be recorded"))
                .is_ok(),
            _ => true,
        }
    };
    let lun = format!("{profile}.{name}.{}", unit.facts.lun);
    let names = [("identity", &unit.identity), ("fingerprint", &unit.fingerprint)];
    is_unchanged(profile.to_string(), assigned.bound_since.to_string(), "its profile left")
        && names
            .into_iter()
            .filter(|(_, name)| !name.is_empty())
            .all(|(kind, name)| is_unchanged(format!("{lun}.{kind}"), name.clone(), "its LUN became another volume"))
}

/// A symbolic link is written atomically.
fn note(directory: &Path, record: &Path, value: &str) -> io::Result<()> {
    let has_ended = |name: &String| identity(pid_in(name)).is_none_or(|it| !name.starts_with(&it));
    entries(directory).filter(has_ended).for_each(|it| _ = std::fs::remove_file(directory.join(it)));
    std::fs::create_dir_all(directory)?;
    std::os::unix::fs::symlink(value, record).or_else(|error| record.is_symlink().then_some(()).ok_or(error))
}

/// `PID.START.`, with the start time from field 22 of `stat`, because process IDs are reused.
fn identity(pid: &str) -> Option<String> {
    let stat = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    Some(format!("{pid}.{}.", String::from_utf8_lossy(&stat).rsplit_once(") ")?.1.split(' ').nth(19)?))
}

fn pid_in(name: &str) -> &str {
    name.split('.').next().unwrap_or_default()
}
