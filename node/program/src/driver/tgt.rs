//! tgt with files: `NAME.img` is a volume, `NAME.snapshot` a snapshot, and `NAME.map` a mapping.
//!
//! tgt derives a LUN's identity from the numbers of its target and itself.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use twinrail_proto::domain::Memory;

use super::array::{Array, Mapping, Volume, full, run};

const IMAGE: &str = "img";
const SNAPSHOT: &str = "snapshot";
const MAPPING: &str = "map";
/// A file that is being written.
const PART: &str = "part";
/// tgt removes a LUN only at a moment at which it has no command.
const IDLE_WITHIN: Duration = Duration::from_secs(20);

pub struct Tgt {
    directory: PathBuf,
    name: String,
    new_tid: u32,
}

/// A target as `tgtadm` shows it.
#[derive(Debug, Default, PartialEq)]
struct Target {
    tid: u32,
    /// The file of each LUN.
    luns: BTreeMap<u16, PathBuf>,
    initiators: Vec<String>,
}

impl Tgt {
    pub fn new(directory: &Path, name: &str, new_tid: u32) -> Result<Self> {
        let directory = directory.canonicalize().with_context(|| format!("cannot use {}", directory.display()))?;
        Ok(Self { directory, name: name.to_owned(), new_tid })
    }

    fn path(&self, name: &str, kind: &str) -> PathBuf {
        self.directory.join(format!("{name}.{kind}"))
    }

    /// The file gets its name when it is whole and on the disk.
    fn make(&self, name: &str, kind: &str, fill: impl FnOnce(&File, &Path) -> Result<()>) -> Result<()> {
        let part = self.path(name, PART);
        // The `cp` of an interrupted call may still be writing to the old one.
        remove(&part)?;
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&part)?;
        let filled = fill(&file, &part).and_then(|()| Ok(file.sync_all()?));
        filled.inspect_err(|_| _ = remove(&part))?;
        fs::rename(part, self.path(name, kind))?;
        self.sync()
    }

    fn sync(&self) -> Result<()> {
        Ok(File::open(&self.directory)?.sync_all()?)
    }

    fn target(&self) -> Result<Option<Target>> {
        Ok(parse_target(&run(&mut tgtadm("show", "target"))?, &self.name))
    }
}

impl Array for Tgt {
    const SHOWS_TO_ALL: bool = true;
    /// The directors hide these numbers from the other vHBAs even before they have learned of the mapping.
    const FIRST_LUN: u16 = 256;

    fn lock_directory(&self) -> PathBuf {
        self.directory.join(".locks")
    }

    fn volumes(&self) -> Result<Vec<Volume>> {
        let mut volumes = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            let file_name = entry.file_name();
            let Some((name, kind @ (IMAGE | SNAPSHOT))) = file_name.to_str().and_then(|it| it.split_once('.')) else {
                continue;
            };
            let Some(metadata) = unless_absent(entry.metadata())? else { continue };
            let mapping = unless_absent(fs::read(self.path(name, MAPPING)))?;
            let mapping = mapping.map(|bytes| serde_json::from_slice(&bytes)).transpose();
            let mapping = mapping.with_context(|| format!("{name}.{MAPPING} is damaged"))?;
            volumes.push(Volume {
                name: name.to_owned(),
                bytes: metadata.len(),
                is_snapshot: kind == SNAPSHOT,
                mapping,
            });
        }
        Ok(volumes)
    }

    /// A snapshot counts in full, because its volume needs new blocks for all that it overwrites.
    fn check_room(&self, bytes: u64, _is_snapshot: bool) -> Result<()> {
        let space = statvfs(&self.directory)?;
        let promised: u64 = self.volumes()?.iter().map(|volume| volume.bytes).sum();
        let left = (space.f_bavail * space.f_frsize).min((space.f_blocks * space.f_frsize).saturating_sub(promised));
        if bytes <= left {
            return Ok(());
        }
        let (left, bytes) = (Memory::roughly(left), Memory::roughly(bytes));
        Err(full(format!("{} is full: it has room for {left}, and this needs {bytes}", self.directory.display())))
    }

    fn create(&self, name: &str, bytes: u64) -> Result<()> {
        self.make(name, IMAGE, |file, _| allocate(file, bytes))
    }

    fn copy(&self, name: &str, source: &Volume, is_snapshot: bool) -> Result<()> {
        let kind = |is_snapshot| if is_snapshot { SNAPSHOT } else { IMAGE };
        self.make(name, kind(is_snapshot), |file, part| {
            let from = self.path(&source.name, kind(source.is_snapshot));
            run(Command::new("cp").args(["--reflink=auto", "--sparse=always"]).arg(from).arg(part))?;
            if is_snapshot { Ok(()) } else { allocate(file, source.bytes) }
        })
    }

    fn extend(&self, volume: &Volume, bytes: u64) -> Result<()> {
        let file = OpenOptions::new().write(true).open(self.path(&volume.name, IMAGE))?;
        allocate(&file, bytes)?;
        Ok(file.sync_all()?)
    }

    fn delete(&self, name: &str) -> Result<()> {
        [PART, SNAPSHOT, IMAGE].into_iter().try_for_each(|kind| remove(&self.path(name, kind)))?;
        self.sync()
    }

    fn record(&self, volume: &Volume, mapping: Option<&Mapping>) -> Result<()> {
        match mapping {
            Some(mapping) => {
                self.make(&volume.name, MAPPING, |mut file, _| Ok(file.write_all(&serde_json::to_vec(mapping)?)?))
            }
            None => remove(&self.path(&volume.name, MAPPING)).and_then(|()| self.sync()),
        }
    }

    fn ensure_target(&self) -> Result<()> {
        if self.target()?.is_none() {
            run(tgtadm("new", "target").arg(format!("--tid={}", self.new_tid)).args(["--targetname", &self.name]))?;
        }
        Ok(())
    }

    fn luns(&self) -> Result<BTreeSet<u16>> {
        Ok(self.target()?.unwrap_or_default().luns.into_keys().collect())
    }

    fn export(&self, volume: &Volume, Mapping { initiator, lun }: &Mapping) -> Result<()> {
        let target = self.target()?.with_context(|| format!("tgt has no target {}", self.name))?;
        let path = self.path(&volume.name, IMAGE);
        match target.luns.get(lun) {
            Some(shown) => ensure!(*shown == path, "LUN {lun} is taken by {}", shown.display()),
            None => _ = run(target.unit("new", *lun).arg("--backing-store").arg(path))?,
        }
        if !target.initiators.contains(initiator) {
            run(tgtadm("bind", "target").arg(format!("--tid={}", target.tid)).args(["--initiator-name", initiator]))?;
        }
        Ok(())
    }

    /// The initiator stays admitted, because its vHBA remains logged in.
    fn withdraw(&self, volume: &Volume, Mapping { lun, .. }: &Mapping) -> Result<()> {
        let path = self.path(&volume.name, IMAGE);
        let Some(target) = self.target()?.filter(|target| target.luns.get(lun) == Some(&path)) else { return Ok(()) };
        let start = Instant::now();
        loop {
            match run(&mut target.unit("delete", *lun)) {
                Err(error) if error.to_string().contains("still active") && start.elapsed() < IDLE_WITHIN => {}
                result => return result.map(drop),
            }
        }
    }

    /// tgt reads a file's size only when it opens it. The directors hold the commands that find the LUN absent.
    fn announce_size(&self, volume: &Volume, mapping: &Mapping) -> Result<()> {
        self.withdraw(volume, mapping)?;
        self.export(volume, mapping)
    }
}

impl Target {
    fn unit(&self, operation: &str, lun: u16) -> Command {
        let mut command = tgtadm(operation, "logicalunit");
        command.args([format!("--tid={}", self.tid), format!("--lun={lun}")]);
        command
    }
}

fn tgtadm(operation: &str, mode: &str) -> Command {
    let mut command = Command::new("tgtadm");
    command.args(["--lld", "iscsi", "--op", operation, "--mode", mode]);
    command
}

fn parse_target(shown: &str, name: &str) -> Option<Target> {
    let tid_of = |line: &str| line.strip_prefix("Target ")?.strip_suffix(name)?.strip_suffix(": ")?.parse().ok();
    let mut lines = shown.lines();
    let mut target = Target { tid: lines.find_map(tid_of)?, ..Default::default() };
    let mut lines = lines.take_while(|line| line.starts_with(' ')).map(str::trim);
    let mut lun = 0;
    for line in lines.by_ref().take_while(|line| *line != "ACL information:") {
        match line.split_once(": ") {
            Some(("LUN", number)) => lun = number.parse().ok()?,
            Some(("Backing store path", path)) => _ = target.luns.insert(lun, path.into()),
            _ => {}
        }
    }
    target.initiators = lines.map(str::to_owned).collect();
    Some(target)
}

fn allocate(file: &File, bytes: u64) -> Result<()> {
    fallocate(file, FallocateFlags::empty(), 0, bytes).map_err(io::Error::from).context("cannot reserve the space")
}

fn remove(path: &Path) -> Result<()> {
    unless_absent(fs::remove_file(path)).map(drop)
}

fn unless_absent<T>(result: io::Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => Ok(Some(result?)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::{refusal, verbs};
    use super::*;

    #[test]
    fn only_the_named_target_is_read() {
        let target = |tid, name: &str| {
            format!(
                "Target {tid}: {name}\n    LUN information:\n        LUN: {tid}\n            Backing store path: /v/a: {tid}\n    \
                 Account information:\n        anna\n    ACL information:\n        naa.{tid}\n"
            )
        };
        let shown = [target(1, "iqn.a:bc"), target(2, "iqn.a:b"), target(3, "iqn.a")].concat();
        let expected = Target { tid: 2, luns: [(2, "/v/a: 2".into())].into(), initiators: vec!["naa.2".to_owned()] };
        assert_eq!(parse_target(&shown, "iqn.a:b"), Some(expected));
        assert_eq!(parse_target(&shown, "a:b"), None);
    }

    #[test]
    fn a_refused_call_names_its_cause_and_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let array = Tgt::new(directory.path(), "iqn.a", 1).unwrap();
        let call = |call: Value| verbs::answer(&array, serde_json::from_value(call).unwrap());
        assert_eq!(call(json!({"verb": "create", "name": "a", "bytes": 1})).unwrap().bytes, Some(1 << 20));
        // An interrupted call has left this.
        fs::write(array.path("s", PART), "half").unwrap();
        call(json!({"verb": "snapshot", "name": "s", "source": "a"})).unwrap();
        let before = call(json!({"verb": "list"})).unwrap();
        for (request, code) in [
            (json!({"verb": "create", "name": "b", "bytes": 1u64 << 60}), "RESOURCE_EXHAUSTED"),
            (json!({"verb": "grow", "name": "a", "bytes": 1u64 << 60}), "RESOURCE_EXHAUSTED"),
            (json!({"verb": "grow", "name": "a", "bytes": u64::MAX}), "OUT_OF_RANGE"),
            (json!({"verb": "grow", "name": "s", "bytes": 1 << 21}), "FAILED_PRECONDITION"),
            (json!({"verb": "grow", "name": "b", "bytes": 1}), "NOT_FOUND"),
            (json!({"verb": "clone", "name": "s", "source": "a", "bytes": 1}), "ALREADY_EXISTS"),
            (json!({"verb": "clone", "name": "b", "source": "../a", "bytes": 1}), "NOT_FOUND"),
            (json!({"verb": "delete", "name": "../a"}), "INVALID_ARGUMENT"),
            (json!({"verb": "delete", "name": "-a"}), "INVALID_ARGUMENT"),
            (json!({"verb": "map", "name": "a", "initiator": "ALL"}), "INVALID_ARGUMENT"),
        ] {
            assert_eq!(refusal(&call(request.clone()).unwrap_err()).code, code, "{request}");
            assert_eq!(call(json!({"verb": "list"})).unwrap(), before, "{request}");
        }
    }
}
