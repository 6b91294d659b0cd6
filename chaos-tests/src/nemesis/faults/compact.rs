//! The faults of `--compact`, in which each machine is a director and a server.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;
use twinrail_lab::Cli;
use twinrail_lab::postgresql::{self, SERVERS};

use super::database::{self, SERVER_POWER_CUT};
use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::{Step, pick};
use crate::nemesis::world::World;

/// For the machines of the previous fault to rejoin.
const WHOLE_WITHIN: Duration = Duration::from_secs(60);
/// How often a round of faults cuts a machine's power.
const POWER_CUTS: usize = 5;

/// The server of each profile, by resource names.
pub type Placement = BTreeMap<String, String>;

#[derive(Clone, Debug, Default)]
pub struct Prediction {
    pub predicted: Placement,
    /// At the end of the fault.
    pub observed: Placement,
}

pub const MACHINE_POWER_CUT: Fault = Fault {
    name: "machine-power-cut",
    means: "with --compact, a director and its server lose power for 45 s, after `cluster what-if` was asked",
    inflict: cut_power,
    heal: |world, _, struck| struck.away.iter().chain(&struck.server).try_for_each(|name| world.lab.power_on(name)),
};

/// A server cannot lose power alone.
pub fn all() -> Vec<Fault> {
    let others = database::ALL.into_iter().filter(|fault| *fault != SERVER_POWER_CUT);
    others.chain([MACHINE_POWER_CUT; POWER_CUTS]).collect()
}

pub fn placement(cli: &Cli) -> Result<Placement> {
    let profiles = cli.json("profile list")?;
    let bound = profiles.as_array().into_iter().flatten().filter(|profile| profile["binding"].is_object());
    Ok(bound.map(|profile| (text(&profile["name"]), text(&profile["binding"]["server"]))).collect())
}

fn cut_power(world: &mut World, step: &Step) -> Result<Struck> {
    let cli = world.cli()?;
    let is_whole =
        |cluster: &Value| cluster["lossesTolerated"] == 1 && cluster["spareCoverage"]["sharedSpares"] == SERVERS.len();
    cli.wait_until("cluster show", WHOLE_WITHIN, is_whole)?;
    // Half of the cuts aim at the database.
    let server = match step.draw.is_multiple_of(2) {
        true => postgresql::server(&cli)?,
        false => pick(&SERVERS, step.draw / 2)?.to_string(),
    };
    let director = world.lab.layout.director_beside(&server).context("the lab is not compact")?.to_owned();
    let answer = cli.json(&format!("cluster what-if --server {server}"))?;
    let forecasts = answer["profiles"].as_array().into_iter().flatten();
    let end_of = |forecast: &Value| {
        text(&forecast[if forecast["result"] == "FORECAST_RESULT_MOVES" { "target" } else { "server" }])
    };
    let predicted = forecasts.map(|forecast| (text(&forecast["profile"]), end_of(forecast))).collect();
    world.lab.power_cut(&director)?;
    world.lab.power_cut(&server)?;
    let seen = Struck::seen(format!("{server} and {director}"), Interruption::Outage);
    let prediction = Some(Prediction { predicted, observed: Placement::new() });
    Ok(Struck { server: Some(server), away: vec![director], prediction, ..seen })
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
