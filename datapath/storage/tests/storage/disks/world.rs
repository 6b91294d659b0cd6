//! One vHBA, its directors and its SAN, and a socket for each of its LUNs.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tempfile::TempDir;
use twinrail_storage::commands::initiator::{InitiatorConfig, Timeouts};
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::disks::{DiskState, Unit, Vhba, VhbaConfig};
use twinrail_storage::nbd::{Offer, Server};
use twinrail_storage::san::file::FileSan;

use super::directors::{Directors, san, until};
use crate::nbd::support::{attach, config, error_of, request};
use crate::streams::world::agent_addresses;
use crate::support::agent_config;

pub struct World {
    test: u8,
    pub san: Arc<FileSan>,
    pub directors: Directors,
    /// Of the newest home.
    pub epoch: u64,
    pub folder: TempDir,
    pub io_timeout: Duration,
    pub scsi_disks: bool,
}

impl World {
    pub fn new(test: u8, luns: &[(u16, &str, u64)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let san = Arc::new(san(folder.path(), luns));
        let directors = Directors::start(test);
        Self { test, san, directors, epoch: 0, folder, io_timeout: Duration::from_secs(60), scsi_disks: false }
    }

    pub fn vhba(&self, mask: &[u16], remembered: BTreeMap<u16, Unit>) -> Arc<Vhba> {
        static AGENTS: AtomicU64 = AtomicU64::new(1);
        let timeouts = Timeouts { director: self.io_timeout.as_nanos() as u64, array: 0 };
        let initiator = InitiatorConfig { timeouts, ..agent_config(AGENTS.fetch_add(1, Ordering::Relaxed)) };
        let addresses = agent_addresses(self.test, DataPorts::default());
        let mask: BTreeSet<u16> = mask.iter().copied().collect();
        let config = VhbaConfig {
            initiator,
            addresses,
            mask,
            remembered,
            labels: <_>::default(),
            poll_permit: <_>::default(),
            scsi_disks: self.scsi_disks,
        };
        config.poll_permit.allow(true);
        Arc::new(Vhba::start(config, Box::new(|| {})).expect("a vHBA"))
    }

    /// A vHBA that has no mask and remembers nothing, with this director as its home.
    pub fn vhba_at(&mut self, director: u64) -> Arc<Vhba> {
        let vhba = self.vhba(&[], BTreeMap::new());
        self.move_home(director, &vhba);
        vhba
    }

    pub fn move_home(&mut self, director: u64, vhba: &Vhba) {
        let home = self.directors.move_home(director, &self.san);
        self.epoch = home.epoch.0;
        vhba.set_home(Some(home));
    }

    pub fn serve(&self, vhba: &Vhba, lun: u16) -> Served {
        let state = until("a disk", || vhba.disks().get(&lun).filter(|it| it.unit.is_some()).cloned());
        let DiskState { generation, unit, .. } = state;
        let unit = unit.expect("a unit");
        let path = self.folder.path().join(format!("{lun}-{generation}.sock"));
        let offer = Offer { export: unit.facts.export("disk"), device: vhba.disk(lun, generation) };
        Served { server: Some(Server::start(&config(&path), vec![offer]).expect("a server")), path }
    }
}

pub struct Served {
    pub server: Option<Server>,
    path: PathBuf,
}

impl Served {
    pub fn uri(&self) -> String {
        format!("nbd+unix:///disk?socket={}", self.path.display())
    }

    /// What qemu-io says to these commands, and whether it is content.
    pub fn io(&self, commands: &[&str]) -> (bool, String) {
        let mut command = Command::new("timeout");
        command.args(["60", "qemu-io", "-f", "raw"]);
        commands.iter().for_each(|it| _ = command.args(["-c", it]));
        let output = command.arg(self.uri()).output().expect("qemu-io; `make deps` installs it");
        let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        (output.status.success() && !text.contains("failed"), text)
    }

    /// Sends so many reads in one go, and returns the error of each reply; 0: success.
    pub fn errors_of_reads(&self, count: u64) -> Vec<u32> {
        errors_of_reads(&mut self.connect(), 0, count)
    }

    /// A client that has chosen the export.
    pub fn connect(&self) -> UnixStream {
        attach(&self.path, "")
    }

    #[track_caller]
    pub fn succeeds(&self, commands: &[&str]) {
        let (good, text) = self.io(commands);
        assert!(good, "{commands:?}: {text}");
    }
}

/// Of reads of so many blocks, one each, from there on.
pub fn errors_of_reads(stream: &mut UnixStream, from: u64, count: u64) -> Vec<u32> {
    for cookie in 0..count {
        stream.write_all(&request(0, 0, cookie, from + 512 * cookie, 512)).expect("sent");
    }
    let mut reply = [0; 16];
    let mut next = || {
        stream.read_exact(&mut reply).expect("a reply");
        let error = error_of(&reply);
        stream.read_exact(&mut [0; 512][..if error == 0 { 512 } else { 0 }]).expect("its data");
        error
    };
    (0..count).map(|_| next()).collect()
}
