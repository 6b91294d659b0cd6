//! Asks a profile's writable file systems whether they work: their errors, their free space, and whether they take
//! writes. Child processes do what can block.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::{Child, Command};
use tokio::time::{Instant, timeout};
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::application_usage::FileSystem;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::{Ending, after, run_tool};
use super::mounts::{self, Mounted, await_disks, probe_disks};
use super::space::{self, Space};

/// The space and the gate are checked in turn.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// A backup may freeze a file system for a few seconds, and a busy one can take as long for a commit.
const WRITES_WITHIN: Duration = Duration::from_secs(10);
/// A check of the gate that takes longer continues in the background.
const GATE_OPENS_WITHIN: Duration = Duration::from_millis(500);
/// Changes only the access time of the top directory, and waits for the commit.
const WRITE: &str = r#"touch -a -c -- "$0" && exec sync -- "$0""#;
/// ext4's codes for a wrong checksum and for a damaged structure. The others follow from an outage of the disk.
const DAMAGE_CODES: [&str; 2] = ["4", "5"];

/// The periodic checks, which write nothing.
#[derive(Default)]
pub struct FileSystems {
    by_mount: BTreeMap<Name, Findings>,
    checked: Option<Instant>,
    is_gates_turn: bool,
}

#[derive(Default)]
struct Findings {
    space: Option<Space>,
    damage: Option<Problem>,
    /// A check of the gate that has not ended, with its start and the problem that it becomes. It cannot be killed.
    waiting: Option<(Child, Instant, Problem)>,
}

impl FileSystems {
    /// A file system that does not answer keeps its last results.
    pub async fn check(&mut self, mounts: &BTreeMap<Name, Mounted>) {
        self.by_mount.retain(|name, _| mounts.contains_key(name));
        for findings in self.by_mount.values_mut() {
            findings.waiting.take_if(|(child, ..)| !matches!(child.try_wait(), Ok(None)));
        }
        if self.checked.is_some_and(|at| at.elapsed() < CHECK_EVERY) {
            return;
        }
        for (name, mounted) in mounts.iter().filter(|(_, mounted)| mounted.is_writable_file_system()) {
            let findings = self.by_mount.entry(name.clone()).or_default();
            findings.damage = damage(mounted);
            if !self.is_gates_turn || findings.space.is_none() {
                findings.space = space::check(&mounted.path).await.ok().or(findings.space.take());
            } else if findings.waiting.is_none() {
                findings.waiting = check_gate(&mounted.path).await;
            }
        }
        self.is_gates_turn = !self.is_gates_turn;
        self.checked = Some(Instant::now());
    }

    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.by_mount.values().flat_map(|Findings { space, damage, waiting }| {
            let blocked = waiting.as_ref().filter(|(_, since, _)| since.elapsed() >= WRITES_WITHIN);
            let lack = space.as_ref().and_then(|space| space.lack.clone());
            [lack, damage.clone(), blocked.map(|(.., problem)| problem.clone())].into_iter().flatten()
        })
    }

    pub fn sizes(&self) -> impl Iterator<Item = (String, FileSystem)> {
        self.by_mount.iter().filter_map(|(name, findings)| Some((name.to_string(), findings.space.as_ref()?.size)))
    }
}

/// Every change passes a gate, which a freeze closes. `rmdir` does so before it finds that there is nothing to remove.
async fn check_gate(mount_point: &Path) -> Option<(Child, Instant, Problem)> {
    let mut rmdir = Command::new("rmdir");
    rmdir.arg(mount_point.join(".twinrail-probe")).stdin(Stdio::null()).stderr(Stdio::null());
    let (since, mut child) = (Instant::now(), rmdir.spawn().ok()?);
    timeout(GATE_OPENS_WITHIN, child.wait()).await.err()?;
    Some((child, since, blocked(mount_point)))
}

fn blocked(mount_point: &Path) -> Problem {
    problem(Reason::FileSystemBlocked, format!("the file system on {} completes no write", mount_point.display()))
}

/// ext4 keeps running after such an error, and counts it in its superblock until a repair. XFS usually shuts down.
#[expect(clippy::disallowed_methods, reason = "/dev and /sys")]
fn damage(mounted: &Mounted) -> Option<Problem> {
    let directory = Path::new("/sys/fs/ext4").join(mounted.device().canonicalize().ok()?.file_name()?);
    let read = |name| std::fs::read_to_string(directory.join(name)).unwrap_or_default();
    let is_damage = |name| DAMAGE_CODES.contains(&read(name).trim());
    let text = format!("the file system on {} is damaged; see the kernel's log", mounted.path.display());
    (read("errors_count").trim() != "0" && (is_damage("first_error_errcode") || is_damage("last_error_errcode")))
        .then(|| problem(Reason::FileSystemDamaged, text))
}

/// Fails if the disks or file systems can explain a failure of the service. One that is dead is left to its repair.
pub async fn probe(mounts: &[Mounted]) -> Result<(), Problem> {
    probe_disks(&devices(mounts)).await?;
    for mounted in mounts {
        if mounted.fault().await.is_some() {
            return Ok(());
        }
    }
    for mounted in mounts.iter().filter(|mounted| mounted.is_writable_file_system()) {
        let lack = space::check(&mounted.path).await.ok().and_then(|space| space.lack);
        lack.filter(|lack| lack.reason() == Reason::FileSystemFull).map_or(Ok(()), Err)?;
        write(&mounted.path, WRITES_WITHIN).await?;
    }
    Ok(())
}

/// Waits for the disks and file systems to answer. A probe that timed out stays blocked, so probes must not be
/// repeated meanwhile.
pub async fn await_answers(mounts: &[Mounted]) {
    await_disks(&devices(mounts)).await;
    for mounted in mounts.iter().filter(|mounted| mounted.is_writable_file_system()) {
        _ = write(&mounted.path, mounts::TIMEOUT).await;
    }
}

/// A write that fails is no error here: the file system is then dead.
async fn write(mount_point: &Path, limit: Duration) -> Result<(), Problem> {
    match run_tool(Command::new("sh").args(["-c", WRITE]).arg(mount_point), "", after(limit)).await {
        Err(failure) if failure.ending == Ending::TimedOut => Err(blocked(mount_point)),
        _ => Ok(()),
    }
}

pub fn devices(mounts: &[Mounted]) -> Vec<PathBuf> {
    mounts.iter().map(|mounted| mounted.node.clone()).collect()
}
