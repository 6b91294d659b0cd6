//! fio on a server: it writes a disk over NBD or as a block device, and verifies it, until it is stopped.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{Lab, Process};

/// fio's status after SIGTERM; an error of verification or of the disk is 1.
const TERMINATED: i32 = 128;
const ENDS_WITHIN: Duration = Duration::from_secs(60);
const JOB: &str = "--name=verify --rw=randwrite --bs=4k --iodepth=32 --size=32m --rate_iops=1000 --loops=1000 \
                   --verify=crc32c --verify_backlog=256 --verify_fatal=1 --verify_state_save=0 --output-format=json";

pub struct Fio(Process);

impl Fio {
    /// The disk must have 32 MiB.
    pub fn start(lab: &Lab, server: &str, socket: &Path) -> Result<Self> {
        Self::with(lab, server, &format!("--ioengine=nbd --uri=nbd+unix:///?socket={}", socket.display()))
    }

    /// A light load on the first 4 MiB, for an emulated machine.
    pub fn on_device(lab: &Lab, server: &str, device: &Path) -> Result<Self> {
        let options = "--ioengine=libaio --direct=1 --size=4m --rate_iops=25 --iodepth=8 --verify_backlog=64";
        Self::with(lab, server, &format!("{options} --filename={}", device.display()))
    }

    /// Requests of mixed sizes on a block device of 32 MiB.
    pub fn busy(lab: &Lab, server: &str, device: &Path) -> Result<Self> {
        let options =
            "--ioengine=libaio --direct=1 --bsrange=4k-256k --rate_iops=2000 --verify_backlog=32 --loops=1000000";
        Self::with(lab, server, &format!("{options} --filename={}", device.display()))
    }

    fn with(lab: &Lab, server: &str, options: &str) -> Result<Self> {
        let folder = format!("--aux-path={}", lab.run_dir().display());
        let arguments: Vec<&str> = [JOB, options, &folder].into_iter().flat_map(str::split_whitespace).collect();
        lab.spawn(server, "fio", Path::new("fio"), &arguments).map(Self)
    }

    pub fn check(&mut self) -> Result<()> {
        ensure!(self.0.is_running()?, "fio exited: see {}", self.0.log().display());
        Ok(())
    }

    /// Fails unless it has written and verified without an error. Returns the longest time that a request took.
    pub fn finish(mut self) -> Result<Duration> {
        self.check()?;
        let status = self.0.terminate(ENDS_WITHIN)?;
        let said = std::fs::read_to_string(self.0.log()).context("fio has no log")?;
        let report = serde_json::Deserializer::from_str(&said[said.find('{').unwrap_or(0)..]).into_iter().next();
        let report: Value = report.and_then(Result::ok).with_context(|| format!("fio: {status}: {said}"))?;
        let job = &report["jobs"][0];
        let longest = ["read", "write"].map(|it| job[it]["lat_ns"]["max"].as_u64().unwrap_or(0));
        let ended = status.success() || status.code() == Some(TERMINATED);
        ensure!(ended && job["error"] == 0 && !longest.contains(&0), "fio: {status}: {said}");
        Ok(Duration::from_nanos(longest[0].max(longest[1])))
    }
}
