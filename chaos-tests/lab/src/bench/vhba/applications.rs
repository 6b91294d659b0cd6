//! What applications do on ext4. A baseline needs the kernel's iSCSI initiator, so it is in [`super::guest`].

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;

use super::{LATENCY, LUN, cells, deploy, in_turns};
use crate::Lab;
use crate::array::ArrayControl;
use crate::bench::table::table;
use crate::memory_limit::MemoryLimit;
use crate::postgresql::PROGRAMS;

const ROUNDS: usize = 3;
/// pgbench's tables take 300 MiB.
const DATABASE_MEMORY_MIB: u64 = 128;

/// A job of fio, and the field of its report that counts.
pub(super) struct FileJob {
    pub name: &'static str,
    options: &'static str,
    field: &'static str,
}

pub(super) const FILE_JOBS: [FileJob; 3] = [
    FileJob {
        name: "buffered writes, KiB/s",
        options: "--name=large --rw=write --bs=1m --end_fsync=1",
        field: "/write/bw",
    },
    FileJob { name: "buffered reads, KiB/s", options: "--name=large --rw=read --bs=1m", field: "/read/bw" },
    FileJob {
        name: "16 writers, fsync/s",
        options: "--name=small --rw=write --bs=4k --size=128k --fsync=1 --numjobs=16 --thread --unlink=1",
        field: "/write/iops",
    },
];

impl FileJob {
    pub fn run(&self, lab: &Lab, device: &str, mebibytes: u32) -> Result<f64> {
        let fio = format!("fio --output-format=json --group_reporting --size={mebibytes}m {}", self.options);
        let report: Value = serde_json::from_str(&run_mounted(lab, device, &fio)?)?;
        report["jobs"][0].pointer(self.field).and_then(Value::as_f64).context("fio reported no rate")
    }
}

pub fn run() -> Result<()> {
    println!("Applications on ext4 on a loop device, by the array's latency; median of {ROUNDS} rounds");
    deploy(2048)?.check(|storage| {
        let lab = &storage.lab;
        let device = lab.block_device(&storage.cli()?, LUN)?.display().to_string();
        let array = ArrayControl::open(lab)?;
        format(lab, &device)?;
        let mut out = table(&["", "0 ms", "2 ms"]);
        let mut add_row = |name: &str, measure: &dyn Fn() -> Result<f64>| {
            let rates = in_turns(ROUNDS, &[Duration::ZERO, LATENCY], |latency| {
                array.set_latency(*latency).and_then(|()| measure())
            })?;
            out.add_row([name.to_owned()].into_iter().chain(cells(&rates)));
            array.set_latency(Duration::ZERO)
        };
        for job in FILE_JOBS {
            add_row(job.name, &|| job.run(lab, &device, 128))?;
        }
        let create = format!("install -d -o postgres main; runuser -u postgres -- {PROGRAMS}/initdb --no-sync main");
        run_mounted(lab, &device, &create)?;
        pgbench(lab, &device, "--initialize --scale=20 --quiet")?;
        add_row("pgbench, 16 clients, transactions/s", &|| {
            let output = pgbench(lab, &device, "--client=16 --time=4 --no-vacuum")?;
            let rate = output.split_once("tps = ").and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
            rate.with_context(|| format!("pgbench printed no rate: {output}"))
        })?;
        println!("{out}");
        Ok(())
    })
}

pub(super) fn format(lab: &Lab, device: &str) -> Result<()> {
    lab.script("s1", &format!("mkfs.ext4 -qF -b 4096 -E lazy_itable_init=0 {device}")).map(drop)
}

/// Runs a script in the root directory of a new mount, whose cache is empty.
fn run_mounted(lab: &Lab, device: &str, script: &str) -> Result<String> {
    let directory = lab.run_dir().join("mounted").display().to_string();
    lab.script("s1", &format!("mount --mkdir {device} {directory}; (cd {directory}; {script}); umount {directory}"))
}

fn pgbench(lab: &Lab, device: &str, options: &str) -> Result<String> {
    let limit = MemoryLimit::new(lab, DATABASE_MEMORY_MIB)?;
    let control = format!("runuser -u postgres -- {PROGRAMS}/pg_ctl --pgdata=main --log=main/log");
    let settings = "-c shared_buffers=16MB -c maintenance_work_mem=16MB -c unix_socket_directories=";
    let script = format!(
        "({}; {control} start --options='{settings}')
         {PROGRAMS}/pgbench --host=127.0.0.1 --username=postgres {options} postgres
         {control} stop",
        limit.join_command()
    );
    run_mounted(lab, device, &script)
}
