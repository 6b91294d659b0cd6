//! The names and owners of labs, and the complete removal of a lab.
//!
//! A lab writes its owner (pid and start time of the process) into its run folder *before* its first namespace is made,
//! and the file goes *after* the last one. So a namespace without such a file is not a lab's, and is left alone; and a
//! lab whose owner is gone is an orphan, and is removed by whoever starts the next lab.

use std::fmt;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use super::watchdog::Watchdog;
use super::{namespace, requirements, rootless, setting, shell};

/// Folders of logs, and of owner files, of all labs that root runs on this machine.
const BASE: &str = "/tmp/twinrail-lab";
const MOUNTS: &str = "/proc/self/mounts";
const BLOCK_DEVICES: &str = "/sys/block";
const OWNER_FILE: &str = "owner";
const TURN_FILE: &str = "turn.lock";
const PREFIX: &str = "twr-";
/// Hex digits of a lab's name: 16 million names, few labs. A name taken already is refused by the folder's creation.
const DIGITS: usize = 6;
/// How long killed processes may take to be gone from a namespace.
const GONE_WITHIN: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabId(String);

impl LabId {
    pub fn random() -> Self {
        Self(uuid::Uuid::new_v4().simple().to_string()[..DIGITS].to_owned())
    }

    pub fn parse(text: &str) -> Result<Self> {
        let hex = text.len() == DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        if hex { Ok(Self(text.to_owned())) } else { bail!("invalid lab name '{text}': expected {DIGITS} hex digits") }
    }

    pub fn namespace(&self, machine: &str) -> String {
        format!("{PREFIX}{}-{machine}", self.0)
    }

    pub fn run_dir(&self) -> PathBuf {
        base().join(&self.0)
    }
}

impl fmt::Display for LabId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn base() -> PathBuf {
    rootless::directory().unwrap_or_else(|| BASE.into())
}

/// Makes the run folder and notes this process as the owner.
pub fn claim(id: &LabId) -> Result<PathBuf> {
    let folder = id.run_dir();
    fs::create_dir_all(base()).with_context(|| format!("could not create {}", base().display()))?;
    fs::create_dir(&folder).with_context(|| format!("could not create {}", folder.display()))?;
    let owner = folder.join(OWNER_FILE);
    let pid = std::process::id();
    let start = start_time(pid).with_context(|| format!("could not read the start time of pid {pid}"))?;
    // Whole as soon as it is there: others look for labs without an owner.
    let new = folder.join("owner.new");
    let written = fs::write(&new, format!("{pid} {start}\n")).and_then(|()| fs::rename(&new, &owner));
    written.with_context(|| format!("could not write {}", owner.display()))?;
    Ok(folder)
}

/// A claim on the machine, for the duration of a test.
pub struct Place {
    _lock: File,
    _watchdog: Option<Watchdog>,
}

/// Held by whoever wants the machine for one lab alone: benchmarks, and what removes the labs of others. They wait for each other, and for tests.
/// Fails where no lab can run.
pub fn turn() -> Result<Place> {
    let file = turn_file()?;
    file.lock().context("could not acquire the lock shared by labs")?;
    Ok(Place { _lock: file, _watchdog: Watchdog::start() })
}

/// Held by tests, whose labs run side by side: they wait most of the time. RDMA devices and emulated machines are for one lab at a time.
pub fn place() -> Result<Place> {
    let setting = setting::setting();
    if setting.emulated || !setting.verbs.is_empty() {
        return turn();
    }
    let file = turn_file()?;
    file.lock_shared().context("could not acquire the lock shared by labs")?;
    setting::share();
    Ok(Place { _lock: file, _watchdog: Watchdog::start() })
}

fn turn_file() -> Result<File> {
    requirements::check()?;
    fs::create_dir_all(base()).with_context(|| format!("could not create {}", base().display()))?;
    let path = base().join(TURN_FILE);
    File::create(&path).with_context(|| format!("could not create {}", path.display()))
}

/// Removes every lab whose owner is gone.
pub fn reap_orphans() -> Result<()> {
    let entries = match fs::read_dir(base()) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("could not list {}", base().display())),
    };
    for entry in entries {
        let name = entry.with_context(|| format!("could not list {}", base().display()))?.file_name();
        if let Some(id) = name.to_str().and_then(|name| LabId::parse(name).ok())
            && is_orphan(&id)
        {
            remove(&id)?;
        }
    }
    Ok(())
}

/// Agents make their mount points immutable, which would keep the lab's directory from being deleted.
fn unlock_mount_points(id: &LabId) -> Result<()> {
    let machines = fs::read_dir(id.run_dir()).into_iter().flatten().flatten();
    let directories = machines.flat_map(|machine| ["mnt", "root/mnt"].map(|name| machine.path().join(name)));
    for directory in directories.filter(|directory| directory.is_dir()) {
        // `chattr -R` fails on the link to a raw disk.
        shell::run(Command::new("find").arg(directory).args(["-type", "d", "-exec", "chattr", "-i", "{}", "+"]))?;
    }
    Ok(())
}

/// An agent creates the control group of a script's service below its own, with the machine ID in the name.
fn remove_control_groups(id: &LabId) {
    let marks = loop_marks(id);
    let memberships = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let Some(own) = memberships.lines().find_map(|line| line.strip_prefix("0::/")) else { return };
    for root in ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"] {
        for group in fs::read_dir(Path::new(root).join(own)).into_iter().flatten().flatten() {
            if marks.iter().any(|mark| group.file_name().to_string_lossy().contains(mark)) {
                _ = fs::remove_dir(group.path());
            }
        }
    }
}

/// Kills every process in the lab's namespaces, removes these, and then the note of its owner. Logs stay.
///
/// Namespaces that the owner makes meanwhile are removed, too: it may have been told to end while it was setting up.
pub fn remove(id: &LabId) -> Result<()> {
    let owner = id.run_dir().join(OWNER_FILE);
    // Its janitor and everybody who starts a lab may remove it at the same time: one does, and then nothing is left for the others.
    let file = File::open(&owner).ok();
    file.as_ref().map_or(Ok(()), File::lock).with_context(|| format!("could not lock {}", owner.display()))?;
    let mut namespaces = namespaces(id)?;
    namespaces.iter().try_for_each(|name| kill_all(name))?;
    for folder in mounts(id)? {
        shell::run(Command::new("umount").arg(folder))?;
    }
    let loops = loop_devices(id)?;
    for device in &loops {
        shell::run(Command::new("losetup").arg("--detach").arg(device))?;
    }
    while !namespaces.is_empty() {
        for name in &namespaces {
            kill_all(name)?;
            shell::run(Command::new("ip").args(["netns", "delete", name]))?;
        }
        namespaces = self::namespaces(id)?;
    }
    unlock_mount_points(id)?;
    remove_control_groups(id);
    match fs::remove_file(&owner) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(error).with_context(|| format!("could not remove {}", owner.display()))
        }
        _ => Ok(()),
    }
}

/// The lab's namespaces that exist now.
pub fn namespaces(id: &LabId) -> Result<Vec<String>> {
    let prefix = id.namespace("");
    let entries = match fs::read_dir(namespace::FOLDER) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error).with_context(|| format!("could not list {}", namespace::FOLDER)),
    };
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    Ok(names.filter(|name| name.starts_with(&prefix)).collect())
}

/// Where something is mounted in the lab's folder.
fn mounts(id: &LabId) -> Result<Vec<PathBuf>> {
    let folder = id.run_dir();
    let table = fs::read_to_string(MOUNTS).with_context(|| format!("could not read {MOUNTS}"))?;
    let places = table.lines().filter_map(|line| line.split(' ').nth(1)).map(PathBuf::from);
    Ok(places.filter(|it| it.starts_with(&folder)).collect())
}

/// The loop devices whose files are in the lab's folder: the one thing of a server that is not in a namespace.
fn loop_devices(id: &LabId) -> Result<Vec<PathBuf>> {
    let marks = loop_marks(id);
    let mut found = Vec::new();
    for entry in fs::read_dir(BLOCK_DEVICES).with_context(|| format!("could not list {BLOCK_DEVICES}"))? {
        let entry = entry.with_context(|| format!("could not list {BLOCK_DEVICES}"))?;
        // Only a loop device with a backing file has this entry.
        let file = fs::read_to_string(entry.path().join("loop/backing_file")).unwrap_or_default();
        if marks.iter().any(|mark| file.contains(mark)) {
            found.push(Path::new("/dev").join(entry.file_name()));
        }
    }
    Ok(found)
}

/// What the path of such a file has in it: the lab's folder, or, where the file is in a mount of a server's own, that server's
/// machine id, which agents give their files' names.
fn loop_marks(id: &LabId) -> Vec<String> {
    let folder = id.run_dir();
    // A lab that ends before its servers have started has no ids, or no folder any more.
    let machines = fs::read_dir(&folder).into_iter().flatten().flatten();
    let ids = machines.filter_map(|it| fs::read_to_string(it.path().join("machine-id")).ok());
    let ids = ids.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
    ids.chain([folder.display().to_string()]).collect()
}

fn is_orphan(id: &LabId) -> bool {
    let Ok(owner) = fs::read_to_string(id.run_dir().join(OWNER_FILE)) else { return false };
    let mut words = owner.split_whitespace();
    let pid = words.next().and_then(|word| word.parse().ok());
    match (pid, words.next()) {
        (Some(pid), Some(start)) => start_time(pid).as_deref() != Some(start),
        // A claim that was cut short by a crash: its owner cannot have gone on.
        _ => true,
    }
}

/// Field 22 of /proc/pid/stat: with the pid, it names one process for as long as the machine is up. The second
/// field may hold spaces and brackets, so fields are counted from the last bracket.
fn start_time(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, after_name) = stat.rsplit_once(')')?;
    after_name.split_whitespace().nth(19).map(str::to_owned)
}

pub(super) fn processes(namespace: &str) -> Result<Vec<Pid>> {
    let listed = shell::run(Command::new("ip").args(["netns", "pids", namespace]))?;
    Ok(listed.lines().filter_map(|line| Pid::from_raw(line.trim().parse().ok()?)).collect())
}

/// Whether it is the process that serves a server's disks.
pub(super) fn is_device_daemon(pid: &Pid) -> bool {
    is_called(pid, "twinrail-disks")
}

/// Whether it is the process that holds a device daemon's descriptors.
pub(super) fn is_keeper(pid: &Pid) -> bool {
    is_called(pid, "twinrail-keeper")
}

fn is_called(pid: &Pid, name: &str) -> bool {
    fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|comm| comm.trim_end() == name)
}

/// Kills a device daemon and its keeper, so that the I/O of its disks fails. Returns whether either ran.
pub(super) fn kill_disk_processes(pids: &[Pid]) -> bool {
    let daemons: Vec<Pid> = pids.iter().copied().filter(is_device_daemon).collect();
    let keepers: Vec<Pid> = pids.iter().copied().filter(is_keeper).collect();
    // A running daemon would start another keeper.
    daemons.iter().for_each(|pid| _ = kill_process(*pid, Signal::STOP));
    keepers.iter().chain(&daemons).copied().for_each(kill_with_threads);
    !daemons.is_empty() || !keepers.is_empty()
}

/// A process leaves the list of its namespace with its first thread, while the others may still hold the mounts.
fn kill_with_threads(pid: Pid) {
    kill_process(pid, Signal::KILL).ok();
    let runs =
        |thread: fs::DirEntry| fs::read_to_string(thread.path().join("stat")).is_ok_and(|it| !it.contains(") Z "));
    let remains = || fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten().any(runs);
    let end = Instant::now() + GONE_WITHIN;
    while remains() && Instant::now() < end {
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// The device daemon goes first. As the last process of a mount namespace, it would wait for itself to write out the mounts.
pub(super) fn kill_all(namespace: &str) -> Result<()> {
    let end = Instant::now() + setting::patience(GONE_WITHIN);
    loop {
        let mut pids = processes(namespace)?;
        if pids.is_empty() {
            return Ok(());
        }
        if Instant::now() > end {
            bail!("processes in namespace {namespace} survived SIGKILL: {pids:?}");
        }
        if kill_disk_processes(&pids) {
            // That can take seconds, after which the other IDs may belong to processes outside this lab.
            pids = processes(namespace)?;
        }
        for pid in &pids {
            // One that ended by itself since it was listed is as good as killed.
            kill_process(*pid, Signal::KILL).ok();
        }
        std::thread::sleep(Duration::from_millis(2));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_parsed_strictly() {
        assert!(LabId::parse("0a1b2c").is_ok());
        for bad in ["", "0a1b2", "0a1b2c3", "../../x", "0a1b2g"] {
            assert!(LabId::parse(bad).is_err(), "{bad:?}");
        }
        let random = LabId::random();
        assert_eq!(LabId::parse(&random.to_string()).unwrap(), random);
    }

    #[test]
    fn a_process_is_known_by_its_start_time() {
        let own = start_time(std::process::id()).unwrap();
        assert!(own.parse::<u64>().unwrap() > 0);
        assert_eq!(start_time(std::process::id()).unwrap(), own);
        assert_eq!(start_time(u32::MAX), None);
    }
}
