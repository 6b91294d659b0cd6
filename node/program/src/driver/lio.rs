//! LIO with thin LVM. A logical volume's tags say that it is the driver's, and record its mapping.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use twinrail_proto::domain::Memory;

use super::array::{Array, Mapping, Volume, full, run};

const CONFIGURATION: &str = "/sys/kernel/config/target";
/// LIO groups its devices in numbered adapters.
const DEVICES: &str = "core/iblock_7405";
const PORTAL: &str = "0.0.0.0:3260";
const LOCKS: &str = "/run/twinrail-driver";
const OWN: &str = "twinrail";
const SNAPSHOT: &str = "snapshot";
/// Followed by `LUN:INITIATOR`.
const MAPPED: &str = "mapped=";
/// The rest of the pool is left to the writes of existing volumes.
const FULL_PERCENT: f64 = 90.0;

pub struct Lio {
    group: String,
    pool: String,
    /// The directory of the target's first portal group.
    portals: PathBuf,
}

#[derive(Deserialize)]
struct Report {
    report: [Rows; 1],
}

#[derive(Deserialize)]
struct Rows {
    lv: Vec<Row>,
}

#[derive(Deserialize)]
struct Row {
    lv_name: String,
    lv_uuid: String,
    lv_size: String,
    lv_tags: String,
    pool_lv: String,
    data_percent: String,
    metadata_percent: String,
}

impl Lio {
    pub fn new(pool: &str, target: &str) -> Result<Self> {
        let (group, pool) = pool.split_once('/').context("name the thin pool as GROUP/POOL")?;
        let portals = Path::new(CONFIGURATION).join("iscsi").join(target).join("tpgt_1");
        Ok(Self { group: group.to_owned(), pool: pool.to_owned(), portals })
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.group)
    }

    /// Of a volume group, or of one logical volume.
    fn rows(&self, of: &str) -> Result<Vec<Row>> {
        let columns = "lv_name,lv_uuid,lv_size,lv_tags,pool_lv,data_percent,metadata_percent";
        let text = run(lvm("lvs").args(["--reportformat=json", "--units=b", "--nosuffix", "--options", columns, of]))?;
        let Report { report: [Rows { lv }] } = serde_json::from_str(&text)?;
        Ok(lv)
    }

    fn row(&self, name: &str) -> Result<Row> {
        self.rows(&self.path(name))?.pop().with_context(|| format!("there is no logical volume {name}"))
    }

    fn new_volume(name: &str) -> Command {
        let mut command = lvm("lvcreate");
        command.args(["--name", name, "--addtag", OWN]);
        command
    }

    fn device(name: &str) -> PathBuf {
        Path::new(CONFIGURATION).join(DEVICES).join(name)
    }

    /// The LUN in the target, and in the initiator's view of it.
    fn lun_directories(&self, Mapping { initiator, lun }: &Mapping) -> [PathBuf; 2] {
        [self.portals.join("lun"), self.portals.join("acls").join(initiator)].map(|it| it.join(format!("lun_{lun}")))
    }

    fn ensure_device(&self, name: &str) -> Result<PathBuf> {
        let device = Self::device(name);
        make_directory(&device)?;
        if fs::read_to_string(device.join("enable"))?.trim() != "1" {
            run(lvm("lvchange").args(["--activate=y", &self.path(name)]))?;
            set(&device, "control", &format!("udev_path=/dev/{}", self.path(name)))?;
            // LIO builds the identifier from the serial number's hexadecimal digits.
            let uuid = self.row(name)?.lv_uuid.replace('-', "");
            let serial: String = uuid.bytes().take(16).map(|byte| format!("{byte:02x}")).collect();
            set(&device, "wwn/vpd_unit_serial", &serial)?;
            set(&device, "enable", "1")?;
        }
        // Discarded blocks return to the pool. LIO refuses this for a pool that ignores discards.
        _ = set(&device, "attrib/emulate_tpu", "1");
        Ok(device)
    }
}

impl Array for Lio {
    const SHOWS_TO_ALL: bool = false;
    const FIRST_LUN: u16 = 1;

    fn lock_directory(&self) -> PathBuf {
        Path::new(LOCKS).join(&self.group)
    }

    fn volumes(&self) -> Result<Vec<Volume>> {
        let rows = self.rows(&self.group)?;
        ensure!(rows.iter().any(|row| row.lv_name == self.pool), "there is no thin pool {}", self.path(&self.pool));
        let own = rows.iter().filter(|row| row.pool_lv == self.pool && row.tags().any(|tag| tag == OWN));
        own.map(Row::volume).collect()
    }

    /// Snapshots share their blocks, so only the writable volumes must fit into the pool in full.
    fn check_room(&self, bytes: u64, is_snapshot: bool) -> Result<()> {
        let (rows, name) = (self.rows(&self.group)?, self.path(&self.pool));
        let pool = rows.iter().find(|row| row.lv_name == self.pool).context("the thin pool has gone")?;
        // An inactive pool reports no usage.
        let used = [&pool.data_percent, &pool.metadata_percent].map(|it| it.parse().unwrap_or(0.0_f64));
        if used.iter().any(|percent| *percent >= FULL_PERCENT) {
            return Err(full(format!(
                "{name} is full: it uses {} % of its data and {} % of its metadata",
                used[0], used[1]
            )));
        }
        let mut left: u64 = pool.lv_size.parse()?;
        for row in rows.iter().filter(|row| row.pool_lv == self.pool && !row.tags().any(|tag| tag == SNAPSHOT)) {
            left = left.saturating_sub(row.lv_size.parse()?);
        }
        if is_snapshot || bytes <= left {
            return Ok(());
        }
        let (left, bytes) = (Memory::roughly(left), Memory::roughly(bytes));
        Err(full(format!("{name} is full: it has room for {left}, and this needs {bytes}")))
    }

    fn create(&self, name: &str, bytes: u64) -> Result<()> {
        let size = format!("--virtualsize={bytes}b");
        run(Self::new_volume(name).args([&size, "--thinpool", &self.path(&self.pool)])).map(drop)
    }

    fn copy(&self, name: &str, source: &Volume, is_snapshot: bool) -> Result<()> {
        let kind = if is_snapshot { ["--addtag", SNAPSHOT] } else { ["--setactivationskip", "n"] };
        run(Self::new_volume(name).args(kind).args(["--snapshot", &self.path(&source.name)])).map(drop)
    }

    fn extend(&self, volume: &Volume, bytes: u64) -> Result<()> {
        run(lvm("lvextend").args([format!("--size={bytes}b"), self.path(&volume.name)])).map(drop)
    }

    fn delete(&self, name: &str) -> Result<()> {
        if self.volumes()?.iter().any(|volume| volume.name == name) {
            run(lvm("lvremove").args(["--yes", &self.path(name)]))?;
        }
        Ok(())
    }

    fn record(&self, volume: &Volume, mapping: Option<&Mapping>) -> Result<()> {
        let tag = |Mapping { initiator, lun }: &Mapping| format!("{MAPPED}{lun}:{initiator}");
        let mut command = lvm("lvchange");
        command.args(volume.mapping.iter().map(|old| format!("--deltag={}", tag(old))));
        command.args(mapping.map(|new| format!("--addtag={}", tag(new))));
        run(command.arg(self.path(&volume.name))).map(drop)
    }

    fn ensure_target(&self) -> Result<()> {
        if !Path::new(CONFIGURATION).exists() {
            run(Command::new("modprobe").args(["--all", "target_core_iblock", "iscsi_target_mod"]))?;
        }
        make_directory(&self.portals)?;
        if fs::read_dir(self.portals.join("np"))?.next().is_none() {
            set(&self.portals, "attrib/authentication", "0")?;
            set(&self.portals, "enable", "1")?;
            make_directory(&self.portals.join("np").join(PORTAL))?;
        }
        Ok(())
    }

    fn luns(&self) -> Result<BTreeSet<u16>> {
        let number = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_prefix("lun_")?.parse().ok();
        Ok(fs::read_dir(self.portals.join("lun"))?.flatten().filter_map(number).collect())
    }

    fn export(&self, volume: &Volume, mapping: &Mapping) -> Result<()> {
        let device = self.ensure_device(&volume.name)?;
        let [lun, view] = self.lun_directories(mapping);
        for (directory, destination) in [(&lun, &device), (&view, &lun)] {
            make_directory(directory)?;
            if link_to(destination, directory)?.is_none() {
                let linked = symlink(destination, directory.join(OWN));
                linked.with_context(|| format!("cannot use {}", directory.display()))?;
            }
        }
        Ok(())
    }

    /// The initiator stays admitted, because its vHBA remains logged in.
    fn withdraw(&self, volume: &Volume, mapping: &Mapping) -> Result<()> {
        let device = Self::device(&volume.name);
        let [lun, view] = self.lun_directories(mapping);
        // After a restart of the array, another program may have taken the LUN.
        if lun.exists() && link_to(&device, &lun)?.is_some() {
            for (directory, destination) in [(&view, &lun), (&lun, &device)].into_iter().filter(|(it, _)| it.exists()) {
                link_to(destination, directory)?.map(fs::remove_file).transpose()?;
                fs::remove_dir(directory)?;
            }
        }
        if device.exists() {
            fs::remove_dir(device)?;
        }
        Ok(())
    }

    /// LIO asks the device for its size at each command.
    fn announce_size(&self, _volume: &Volume, _mapping: &Mapping) -> Result<()> {
        Ok(())
    }
}

impl Row {
    fn tags(&self) -> impl Iterator<Item = &str> {
        self.lv_tags.split(',')
    }

    fn volume(&self) -> Result<Volume> {
        let mapping = match self.tags().find_map(|tag| tag.strip_prefix(MAPPED)?.split_once(':')) {
            Some((lun, initiator)) => Some(Mapping { initiator: initiator.to_owned(), lun: lun.parse()? }),
            None => None,
        };
        let is_snapshot = self.tags().any(|tag| tag == SNAPSHOT);
        Ok(Volume { name: self.lv_name.clone(), bytes: self.lv_size.parse()?, is_snapshot, mapping })
    }
}

fn lvm(verb: &str) -> Command {
    let mut command = Command::new("lvm");
    command.arg(verb);
    command
}

fn make_directory(path: &Path) -> Result<()> {
    fs::create_dir_all(path).with_context(|| format!("cannot create {}", path.display()))
}

fn set(directory: &Path, attribute: &str, value: &str) -> Result<()> {
    let path = directory.join(attribute);
    fs::write(&path, value).with_context(|| format!("cannot set {}", path.display()))
}

/// targetcli gives a link another name when it restores a saved configuration.
fn link_to(destination: &Path, directory: &Path) -> Result<Option<PathBuf>> {
    let mut paths = fs::read_dir(directory)?.flatten().map(|entry| entry.path());
    Ok(paths.find(|path| path.is_symlink() && path.canonicalize().is_ok_and(|it| it == destination)))
}
