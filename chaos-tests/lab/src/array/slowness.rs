//! A slow array: a preloaded library lets some writes of a program wait before they reach the medium.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use crate::preload;

/// How slow the array is: some of its writes take longer, and reach the medium only then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slowness {
    pub seed: u64,
    /// How many of 100,000 writes.
    pub per_100_000: u32,
    pub shortest: Duration,
    pub longest: Duration,
}

impl Slowness {
    /// For an array that is slow only when its [`ArrayControl`](super::ArrayControl) says so.
    pub const NONE: Self = Self { seed: 0, per_100_000: 0, shortest: Duration::ZERO, longest: Duration::ZERO };

    /// Half a percent of the writes takes 150 to 400 ms: an array that is busy, and longer than most takeovers.
    pub fn usual(seed: u64) -> Self {
        Self { seed, per_100_000: 500, shortest: Duration::from_millis(150), longest: Duration::from_millis(400) }
    }

    /// Two percent take 150 to 900 ms: where few writes a second are done, some are still on their way whenever a home is lost.
    pub fn harsh(seed: u64) -> Self {
        Self { seed, per_100_000: 2_000, shortest: Duration::from_millis(150), longest: Duration::from_millis(900) }
    }

    /// One percent takes 4 to 10 s: on an emulated machine a takeover, and then another write to the same block, take seconds.
    pub fn for_the_guest(seed: u64) -> Self {
        Self { seed, per_100_000: 1_000, shortest: Duration::from_secs(4), longest: Duration::from_secs(10) }
    }

    /// Makes the writes of a program slow.
    pub fn apply(&self, command: &mut Command, shim: &Path) {
        let Self { seed, per_100_000, shortest, longest } = self;
        command.env("LD_PRELOAD", shim).env("SLOW_ARRAY_SEED", seed.to_string());
        command.env("SLOW_ARRAY_PER_100000", per_100_000.to_string());
        command.env("SLOW_ARRAY_MIN_MS", shortest.as_millis().to_string());
        command.env("SLOW_ARRAY_MAX_MS", longest.as_millis().to_string());
    }
}

/// What is preloaded into a slow array.
pub fn compile_shim(folder: &Path) -> Result<PathBuf> {
    preload::compile(folder, "slow_pwrite", include_str!("../../../slow-array/slow_pwrite.c"))
}
