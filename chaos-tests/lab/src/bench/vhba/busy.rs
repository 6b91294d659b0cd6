//! The latency of a disk while busy processes share the CPU of the device daemon.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};

use super::client::{Client, Job};
use super::{cells, deploy, in_turns};
use crate::bench::Sides;
use crate::bench::table::table;
use crate::layout::ARRAY_NAME;

const ROUNDS: usize = 3;
const BUSY_PROCESSES: [usize; 3] = [0, 4, 32];
const JOBS: [Job; 2] = [Job::reads(4, 1, 2_000, Duration::ZERO), Job::reads(4, 32, 8_000, Duration::ZERO)];

pub fn run() -> Result<()> {
    println!(
        "Mean latency in µs, by the number of busy processes on the device daemon's CPU; median of {ROUNDS} rounds"
    );
    deploy(64)?.check(|storage| {
        let clients = Client::all(storage, Sides { twinrail: true, others: false })?;
        let lab = &storage.lab;
        // The client is with the director and the array, so that its own wait for the CPU is not measured.
        for machine in ["d1", ARRAY_NAME] {
            let namespace = lab.namespace(machine)?.name();
            lab.script("s1", &format!("ip netns pids {namespace} | xargs -n 1 taskset -a -p -c 0"))?;
        }
        let daemon = lab.device_daemon("s1")?.context("no device daemon runs")?;
        lab.script("s1", &format!("taskset -a -p -c 1 {daemon}"))?;
        let spin = || lab.spawn("s1", "busy", Path::new("taskset"), &["-c", "1", "sh", "-c", "while :; do :; done"]);
        let mut out = table(&["", "0", "4", "32"]);
        for (client, job) in clients.iter().flat_map(|client| JOBS.map(|job| (client, job))) {
            let latencies = in_turns(ROUNDS, &BUSY_PROCESSES, |count| {
                let _busy = (0..*count).map(|_| spin()).collect::<Result<Vec<_>>>()?;
                Ok(1e6 * f64::from(job.depth) / client.run(lab, job, "taskset -c 0")?)
            })?;
            out.add_row([format!("{}: {job}", client.name)].into_iter().chain(cells(&latencies)));
        }
        println!("{out}\nIn brackets: median ratio to the idle server.");
        Ok(())
    })
}
