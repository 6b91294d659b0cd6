//! A power cut of the whole site, for `--postgresql`. The switches and the client keep running.

use std::time::Duration;

use anyhow::Result;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use twinrail_lab::layout::ARRAY_NAME;

use super::{Fault, Struck};
use crate::nemesis::schedule::Step;
use crate::nemesis::world::{World, wait};

/// Longer than the 10 s after which a server counts as lost, so that a spare replaces some of the late servers.
const LONGEST_DELAY: Duration = Duration::from_secs(15);

pub const SITE_POWER_CUT: Fault = Fault {
    name: "site-power-cut",
    means: "all directors, all servers and the array lose power, and return in a random order, up to 15 s apart",
    inflict: cut_power,
    heal: |world, step, _| restore_power(world, step),
};

fn cut_power(world: &mut World, step: &Step) -> Result<Struck> {
    let returns = returns(world, step);
    // Killing a machine's processes takes time, in which the other machines must not react.
    for (machine, _) in &returns {
        world.lab.cut_off(machine)?;
    }
    world.array.power_cut()?;
    for machine in world.lab.layout.directors_and_servers() {
        world.lab.power_cut(&machine)?;
    }
    let order: Vec<_> = returns.iter().map(|(machine, delay)| format!("{machine} +{} s", delay.as_secs())).collect();
    Ok(Struck { subject: format!("returns: {}", order.join(", ")), ..Struck::all(world.directors()) })
}

fn restore_power(world: &mut World, step: &Step) -> Result<()> {
    for (machine, delay) in returns(world, step) {
        wait(delay);
        if machine == ARRAY_NAME {
            world.array.power_on()?;
            world.lab.reconnect(ARRAY_NAME)?;
        } else {
            world.lab.power_on(&machine)?;
        }
    }
    Ok(())
}

/// The machines in the order of their return, each with its delay after the previous machine.
fn returns(world: &World, step: &Step) -> Vec<(String, Duration)> {
    let mut random = SmallRng::seed_from_u64(step.draw);
    let mut machines = world.lab.layout.directors_and_servers();
    machines.push(ARRAY_NAME.to_owned());
    machines.shuffle(&mut random);
    // Squaring favours short delays, with which the starts of several machines overlap.
    machines.into_iter().map(|machine| (machine, LONGEST_DELAY.mul_f64(random.random::<f64>().powi(2)))).collect()
}
