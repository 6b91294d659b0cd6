//! The lab's SAN works: the array shows its disks to admitted initiators, keeps them through a power cut, is slow when
//! configured so, and leaves nothing behind.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::{Array, Slowness, compile_shim};
use twinrail_lab::peer::SanPeer;
use twinrail_lab::{Lab, Layout, remnants, shell};

use crate::harness::in_lab;

const ADMITTED: &str = "50:01:43:80:00:00:00:01";
const STRANGER: &str = "50:01:43:80:00:00:00:02";
const DISK: u64 = 8 << 20;
/// Of a slow write.
const DELAY: Duration = Duration::from_millis(20);

#[test]
fn the_array_shows_its_disks_to_whom_it_admits_and_keeps_them() -> Result<()> {
    in_lab(Layout { san: true, ..Layout::with_servers(0) }, |lab| {
        let mut array = Array::start(lab, None)?;
        array.add_target("disks", &[(1, DISK)])?;
        array.admit("disks", ADMITTED)?;
        let admitted = SanPeer::new(lab, &array, "disks", 1, ADMITTED)?;
        let stranger = SanPeer::new(lab, &array, "disks", 1, STRANGER)?;
        admitted.io(&["write -P 0x5a 0 1M"])?;
        ensure!(stranger.io(&["read 0 4k"]).is_err(), "a stranger reads");

        array.power_cut()?;
        array.power_on()?;
        admitted.io(&["read -P 0x5a 0 1M", "read -P 0 1M 1M"])?;
        ensure!(stranger.io(&["read 0 4k"]).is_err(), "after the loss of power a stranger reads");
        let (id, folder) = (lab.id().clone(), lab.run_dir().to_owned());
        ensure!(remnants::namespaces(&id)?.len() == 6, "fabric, LAN host, 3 directors, array");
        ensure!(array.medium("disks", 1).starts_with(&folder), "a disk outside of the lab's folder would stay");
        Ok(())
    })
}

#[test]
fn a_slow_array_delays_the_share_of_writes_that_it_was_told() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let shim = compile_shim(folder.path())?;
    let quickest_write = |per_100_000: u32| -> Result<Duration> {
        let slowness = Slowness { seed: 1, per_100_000, shortest: DELAY, longest: DELAY };
        let mut command = Command::new("fio");
        command.args(["--name=w", "--ioengine=psync", "--rw=write", "--bs=4k", "--size=200k", "--output-format=json"]);
        command.arg("--filename").arg(folder.path().join("disk"));
        slowness.apply(&mut command, &shim);
        let report: serde_json::Value = serde_json::from_str(&shell::run(&mut command)?)?;
        let nanoseconds = report["jobs"][0]["write"]["lat_ns"]["min"].as_u64();
        Ok(Duration::from_nanos(nanoseconds.context("fio names no latency")?))
    };
    let (none, all) = (quickest_write(0)?, quickest_write(100_000)?);
    ensure!(all >= DELAY, "the quickest of 50 writes that shall wait took {all:?}");
    ensure!(none < DELAY, "the quickest of 50 writes that shall not wait took {none:?}");
    Ok(())
}

#[test]
fn loop_devices_of_a_lab_go_with_it() -> Result<()> {
    let _place = remnants::place()?;
    let lab = Lab::build(Layout::with_servers(0))?;
    let file = lab.run_dir().join("disk");
    std::fs::File::create(&file)?.set_len(DISK)?;
    let device = shell::run(Command::new("losetup").args(["--find", "--show"]).arg(&file))?;
    let backing = std::path::Path::new("/sys/block").join(device.trim().trim_start_matches("/dev/")).join("loop");
    ensure!(backing.exists(), "{device} has no file");
    drop(lab);
    ensure!(!backing.exists(), "{device} is still there");
    Ok(())
}
