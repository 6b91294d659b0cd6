//! Loop devices and SCSI disks beside open-iscsi. This needs the guest's kernel.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::applications::{FILE_JOBS, format};
use super::client::{Client, Job};
use super::{DIRECT, LUN, cells, in_turns};
use crate::array::{Array, ArrayControl, Slowness, initiator};
use crate::bench::table::table;
use crate::layout::ARRAY_NAME;
use crate::scenario::wait_until;
use crate::setting::setting;
use crate::storage::{Storage, TARGET};
use crate::{Layout, shell};

const ROUNDS: usize = 3;
/// Emulation makes the CPUs about 25 times slower, so the array is slowed in proportion.
const LATENCY: Duration = Duration::from_millis(50);
const JOB: Job = Job::reads(4, 16, 400, LATENCY);

/// The kernel's initiator works only in the first network namespace, so that gets a cable to the array.
const LOG_IN: &str = r#"
ip link add direct type veth peer name direct netns "$0"
ip address add 10.99.0.1/24 dev direct
ip link set direct up
ip -n "$0" address add 10.99.0.2/24 dev direct
ip -n "$0" link set direct up
iscsistart --initiatorname "$1" --targetname "$2" --tgpt 1 --address 10.99.0.2 --param 'node.conn[0].timeo.noop_out_interval=0'
"#;

pub fn run() -> Result<()> {
    ensure!(setting().emulated, "this benchmark needs the guest; run `make bench-vhba-guest`");
    shell::run(Command::new("modprobe").args(["-a", "iscsi_tcp", "target_core_user", "tcm_loop", "sd_mod", "ext4"]))?;
    let layout = Layout { flight_recorder: false, ..Layout::one_director(2).with_loop_devices() };
    Storage::deployed(layout, Some(Slowness::NONE), &[(LUN, 64)])?.check(|storage| {
        let clients = [
            Client::of_device("open-iscsi", &log_in(storage)?),
            Client::of_device("loop device", &storage.lab.block_device(&storage.cli()?, LUN)?),
            Client::of_device("SCSI disk", &add_scsi_disk(storage)?),
        ];
        let lab = &storage.lab;
        let array = ArrayControl::open(lab)?;
        array.set_latency(LATENCY)?;
        println!("Block devices on an array with a latency of {LATENCY:?}; median of {ROUNDS} rounds");
        let mut out = table(&["", clients[0].name, clients[1].name, clients[2].name]);
        for job in JOB.in_both_directions() {
            println!("measuring {job}");
            let rates = in_turns(ROUNDS, &clients, |client| client.run(lab, job, ""))?;
            out.add_row([job.to_string()].into_iter().chain(cells(&rates)));
        }
        // tgt zeroes a range block by block, and each block would get the latency.
        array.set_latency(Duration::ZERO)?;
        format(lab, &clients[0].disk)?;
        array.set_latency(LATENCY)?;
        for job in FILE_JOBS {
            println!("measuring {}", job.name);
            let rates = in_turns(ROUNDS, &clients, |client| {
                // The three devices are the same LUN.
                lab.script("s1", &format!("blockdev --flushbufs {}", client.disk))?;
                job.run(lab, &client.disk, 8)
            })?;
            out.add_row([job.name.to_owned()].into_iter().chain(cells(&rates)));
        }
        println!("{out}\nIn brackets: median ratio to open-iscsi.");
        Ok(())
    })
}

fn log_in(storage: &mut Storage) -> Result<PathBuf> {
    storage.array.admit(TARGET, DIRECT)?;
    let array = storage.lab.namespace(ARRAY_NAME)?.name();
    shell::run(Command::new("sh").args(["-euc", LOG_IN, array, &initiator(DIRECT), &Array::target_name(TARGET)]))?;
    // The guest has no other SCSI disk yet.
    appeared(Path::new("/dev/sda"))
}

fn add_scsi_disk(Storage { lab, array }: &mut Storage) -> Result<PathBuf> {
    lab.stop("s2")?;
    lab.start_with("s2", |file| {
        file["vhba"].as_table_mut().into_iter().for_each(|vhba| vhba.extend(toml::toml! { scsi_disks = true }))
    })?;
    let cli = lab.any_cli()?;
    cli.run("profile create db-2 --vhba hba0,san=disks,wwn-pool=wwns")?;
    array.admit(TARGET, &cli.vhba("db-2/hba0")?.wwpn)?;
    cli.run("profile deploy db-2 --server s2")?;
    appeared(&lab.export_of(&cli, "db-2/hba0", LUN)?.with_extension(""))
}

fn appeared(device: &Path) -> Result<PathBuf> {
    wait_until(Duration::from_secs(10), "a SCSI disk", || Ok(device.exists()))?;
    Ok(device.to_owned())
}
