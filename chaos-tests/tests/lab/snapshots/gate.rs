//! Holds the tgt driver before or after its work: see `gate.sh`.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Pid;
use twinrail_lab::Lab;
use twinrail_lab::array::Array;
use twinrail_lab::scenario::eventually;

const REACHED_WITHIN: Duration = Duration::from_secs(60);

pub struct Gate(PathBuf);

impl Gate {
    pub fn define(lab: &Lab, array: &Array) -> Result<Self> {
        let gate = Self(lab.run_dir().join("gate"));
        let script = gate.0.join("gate.sh");
        fs::create_dir(&gate.0)?;
        fs::write(&script, include_str!("gate.sh"))?;
        array.define_driver(lab, &["sh", &script.display().to_string()])?;
        Ok(gate)
    }

    /// `place` is such as `after-map`.
    pub fn close(&self, place: &str) -> Result<()> {
        Ok(fs::write(self.0.join(place), "")?)
    }

    pub fn wait_for_call(&self) -> Result<Pid> {
        let waiting = self.0.join("waiting");
        let pid = eventually(REACHED_WITHIN, "a call of the driver", || Ok(fs::read_to_string(&waiting).ok()))?;
        Pid::from_raw(pid.trim().parse()?).context("the process ID is 0")
    }

    pub fn open(&self, place: &str) -> Result<()> {
        // A call that has timed out may not have come as far as the gate.
        _ = fs::remove_file(self.0.join("waiting"));
        Ok(fs::remove_file(self.0.join(place))?)
    }

    pub fn last_snapshot_ms(&self) -> Result<u64> {
        let times = fs::read_to_string(self.0.join("times"))?;
        Ok(times.lines().rev().find_map(|line| line.strip_prefix("snapshot ")).context("no snapshot")?.parse()?)
    }
}
