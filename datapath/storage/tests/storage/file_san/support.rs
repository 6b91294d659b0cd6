use std::time::{Duration, Instant};

use tempfile::TempDir;
use twinrail_storage::san::file::{DiskConfig, FileSanError, LogicalUnit, Outcome};
use twinrail_storage::scsi::{Cdb, Command, Lun, Response, SenseCode};

use crate::support::{cdb, disk, initiator};

/// Opens what was closed a moment ago. A program that another test starts just now has a copy of all descriptors until it runs, and so keeps the
/// file in use.
pub fn once_free<T>(open: impl Fn() -> Result<T, FileSanError>) -> Result<T, FileSanError> {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        match open() {
            Err(FileSanError::InUse(_)) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(1)),
            result => return result,
        }
    }
}

/// A logical unit in a folder of its own.
pub struct Unit {
    pub unit: LogicalUnit,
    pub config: DiskConfig,
    _folder: TempDir,
}

impl Unit {
    /// With these initiators logged in, who have taken their unit attentions.
    pub fn new(initiators: &[u64]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let config = disk(folder.path(), "disk");
        let unit = LogicalUnit::open(&config).expect("a unit");
        let mut unit = Self { unit, config, _folder: folder };
        unit.log_in(initiators);
        unit
    }

    pub fn log_in(&mut self, initiators: &[u64]) {
        for &it in initiators {
            self.unit.arrive(initiator(it));
            assert_eq!(self.reads(it, "00 00 00 00 00 00").sense_code(), Some(SenseCode::POWER_ON_OR_RESET));
        }
    }

    /// As after a power cut: nothing is left but the file.
    pub fn reopen(self) -> Self {
        let Self { unit, config, _folder } = self;
        drop(unit);
        Self { unit: once_free(|| LogicalUnit::open(&config)).expect("a unit"), config, _folder }
    }

    pub fn execute(&mut self, by: u64, cdb: Cdb, data_out: Vec<u8>) -> Outcome {
        let command = Command { data_in_length: 1 << 20, ..Command::sending(Lun::ZERO, cdb, data_out) };
        let outcome = self.unit.execute(initiator(by), &command);
        if outcome.durable {
            self.unit.sync().expect("synced");
        }
        outcome
    }

    pub fn reads(&mut self, by: u64, hex: &str) -> Response {
        self.execute(by, cdb(hex), Vec::new()).response
    }

    pub fn writes(&mut self, by: u64, hex: &str, data: impl Into<Vec<u8>>) -> Response {
        self.execute(by, cdb(hex), data.into()).response
    }

    pub fn content(&self) -> Vec<u8> {
        std::fs::read(&self.config.path).expect("the disk's file")
    }
}
