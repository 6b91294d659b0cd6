//! Requests per second, and what they cost the director.

use std::time::Duration;

use anyhow::Result;

use super::client::{BLOCK_DEVICE, Client, Job};
use super::{LATENCY, cells, deploy, in_turns};
use crate::array::ArrayControl;
use crate::bench::Sides;
use crate::bench::table::{median, table};
use crate::measure::usage::Usage;

const ROUNDS: usize = 5;
const JOBS: [Job; 7] = [
    Job::reads(4, 16, 3_000, LATENCY),
    Job::reads(4, 1, 100, LATENCY),
    Job::reads(4, 32, 8_000, Duration::ZERO),
    Job::reads(4, 1, 1_500, Duration::ZERO),
    Job::reads(32, 32, 3_000, Duration::ZERO),
    Job::reads(128, 8, 1_000, Duration::ZERO),
    Job::reads(256, 16, 700, Duration::ZERO),
];

pub fn run(sides: Sides) -> Result<()> {
    println!("Requests per second, by the array's latency; median of {ROUNDS} rounds");
    deploy(64)?.check(|storage| {
        let clients = Client::all(storage, sides)?;
        let lab = &storage.lab;
        let array = ArrayControl::open(lab)?;
        let director = lab.pid("d1")?;
        let names = clients.iter().map(|client| client.name);
        let mut out = table(&Vec::from_iter([""].into_iter().chain(names).chain(["director's CPU s/Gbit"])));
        for job in JOBS.into_iter().flat_map(Job::in_both_directions) {
            array.set_latency(job.latency)?;
            let results = in_turns(ROUNDS, &clients, |client| {
                let before = Usage::of(director)?.processor;
                let rate = client.run(lab, job, "")?;
                Ok((rate, (Usage::of(director)?.processor - before).as_secs_f64() / job.gigabits()))
            })?;
            let (rates, costs): (Vec<Vec<f64>>, Vec<Vec<f64>>) =
                results.into_iter().map(|rounds| rounds.into_iter().unzip()).unzip();
            let of_device = clients.iter().zip(costs).find(|(client, _)| client.name == BLOCK_DEVICE);
            let cost = of_device.map(|(_, costs)| format!("{:.2}", median(costs)));
            out.add_row([job.to_string()].into_iter().chain(cells(&rates)).chain(cost));
        }
        println!("{out}\nIn brackets: median ratio to the first column. The CPU time is for the block device.");
        Ok(())
    })
}
