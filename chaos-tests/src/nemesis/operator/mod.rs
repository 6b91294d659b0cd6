//! The nemesis with `--operator`: a random operator issues documented commands between the faults, on a cluster whose
//! disks have their default settings. The operator never passes `--force`, and confirms only what is true.
//!
//! Each round writes files, issues a command, inflicts a fault, waits until the profiles have settled, and reads all
//! files back. The invariant: a closed file is never lost unless its server lost power, and a synced one never is.

mod site;
pub mod steps;
mod users;

use std::time::Instant;

use anyhow::{Context, Result};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use twinrail_lab::{Lab, Layout, interrupt};

use super::options::Length;
use site::Site;
use steps::Step;

#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub length: Length,
    pub commands: Vec<Step>,
    pub faults: Vec<Step>,
}

/// Returns the number of files that it has verified. An error is a loss, or a cluster that did not recover.
pub fn run(plan: &Plan) -> Result<usize> {
    interrupt::ask_first();
    println!("seed {}; starting the lab", plan.seed);
    let layout =
        Layout { san: true, applications: true, ..Layout::with_servers(2).short_timeouts().with_loop_devices() };
    Lab::with(layout, |lab| {
        let mut site = Site::create(lab, SmallRng::seed_from_u64(plan.seed))?;
        let began = Instant::now();
        let continues = |round: &usize| match plan.length {
            _ if interrupt::was_told() => false,
            Length::Rounds(rounds) => *round <= rounds,
            Length::Time(time) => began.elapsed() < time,
        };
        for round in (1..=usize::MAX).take_while(continues) {
            println!("round {round}");
            play(&mut site, plan).with_context(|| format!("round {round} of seed {}", plan.seed))?;
        }
        Ok(site.users.iter().map(users::User::files).sum())
    })
}

fn play(site: &mut Site<'_>, plan: &Plan) -> Result<()> {
    site.write()?;
    for steps in [&plan.commands, &plan.faults] {
        if let Some(step) = steps.choose(&mut site.rng) {
            (step.perform)(site).context(step.name)?;
        }
    }
    site.settle()?;
    site.verify()
}
