//! The pause of a block device when its home loses power.

use std::time::Duration;

use anyhow::Result;

use super::LUN;
use crate::Layout;
use crate::bench::receipts::print_steps;
use crate::bench::table::median;
use crate::consistency::faults::{Fault, Plan, take_over};
use crate::consistency::running::RunningLoad;
use crate::measure::clock::milliseconds;
use crate::storage::Storage;

const POWER_CUTS: usize = 10;

pub fn run() -> Result<()> {
    let layout = Layout { flight_recorder: false, ..Layout::with_servers(1).with_loop_devices() };
    Storage::deployed(layout, None, &[(LUN, 16)])?.check(gaps)
}

/// The gap that 48 commands in flight see when the home of their disk loses its power.
fn gaps(storage: &mut Storage) -> Result<()> {
    let load = RunningLoad::start(&storage.lab.block_device(&storage.cli()?, LUN)?, 1)?;
    let plan = Plan { rest: Duration::from_millis(200), fault: Fault::PowerCut };
    let mut cut = |has_grace| {
        if has_grace {
            storage.cli()?.run("cluster update --quorum-grace 1h")?;
            storage.lab.wait_for_grace(1)?;
        }
        take_over(&mut storage.lab, plan, || load.progress())
    };
    let takeovers = [false, true].map(|has_grace| (0..POWER_CUTS).map(|_| cut(has_grace)).collect::<Result<Vec<_>>>());
    let tally = load.finish()?;
    println!(
        "Power cuts of the disk's home, 48 commands in flight: {} errors, {} wrong reads",
        tally.errors,
        tally.violations.len()
    );
    for (name, takeovers) in ["without", "with"].into_iter().zip(takeovers) {
        let gaps: Vec<f64> =
            takeovers?.iter().flatten().map(|it| milliseconds(tally.gaps.longest(it.from, it.to))).collect();
        let longest = gaps.iter().copied().fold(0.0, f64::max);
        println!(
            "  {name} a quorum grace: gap of {:.0} ms (median of {POWER_CUTS}), {longest:.0} ms (longest)",
            median(gaps)
        );
    }
    print_steps(&storage.cli()?)
}
