//! Disks outlive the device daemon, whether it crashes, hangs or is upgraded.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use twinrail_lab::files::FileWriter;
use twinrail_lab::fio::Fio;
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::postgresql::PROGRAMS;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{PROFILE, Storage, VHBA};
use twinrail_lab::{Lab, Layout, Process, remnants};

const WITHIN: Duration = Duration::from_secs(30);
const PGBENCH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/vhba_crashes/pgbench.sh");

#[test]
fn disks_survive_their_daemon_but_not_a_move() -> Result<()> {
    with_disks(&[(1, 512), (2, 32)], |storage| {
        under_load(storage, |lab, load| {
            hang_without_an_agent(lab, load)?;
            upgrade(lab, load)?;
            crash(lab, load)?;
            kill_process(replace_the_keeper(lab)?, Signal::STOP)?;
            crash(lab, load)?;
            crash_with_the_home(lab, load)?;
            let hung = daemon(lab)?;
            kill_process(hung, Signal::STOP)?;
            load.wait_for_successor(lab, hung)?;
            crash(lab, load)?;
            wait_for_problem(lab, "ends repeatedly")?;
            let is_ready = |profile: &serde_json::Value| profile["status"]["state"] == "PROFILE_STATE_READY";
            lab.any_cli()?.wait_until(&format!("profile show {PROFILE}"), WITHIN, is_ready)?;
            wait_for_problem(lab, "ends repeatedly")
        })?;
        an_nbd_client_keeps_its_daemon(storage)?;
        a_waiting_write_does_not_follow_a_move(storage)
    })
}

/// Part of a long test.
pub fn disks_survive_200_crashes_and_20_upgrades() -> Result<()> {
    with_disks(&[(1, 512), (2, 32), (3, 512)], |storage| {
        let (device, directory) =
            (storage.lab.block_device(&storage.cli()?, 3)?, storage.lab.run_dir().join("database"));
        let arguments = [&device.to_string_lossy(), &*directory.to_string_lossy(), PROGRAMS];
        let mut pgbench = storage.lab.spawn("s1", "pgbench", Path::new(PGBENCH), &arguments)?;
        wait_until(WITHIN, "the database", || Ok(storage.lab.log("pgbench")?.contains("pgbench begins")))?;
        under_load(storage, |lab, load| {
            (0..20).try_for_each(|_| upgrade(lab, load))?;
            (0..199).try_for_each(|_| crash(lab, load))?;
            crash_with_the_home(lab, load)
        })?;
        std::fs::write(directory.with_extension("stop"), "")?;
        let (status, log) = (pgbench.wait(WITHIN)?, storage.lab.log("pgbench")?);
        ensure!(status.success(), "{log}");
        println!("{}", log.lines().last().unwrap_or_default());
        Ok(())
    })
}

fn with_disks(luns: &[(u16, u64)], test: impl FnOnce(&mut Storage) -> Result<()>) -> Result<()> {
    let _place = remnants::place()?;
    let layout = Layout::with_servers(2).short_timeouts().with_loop_devices();
    Storage::deployed(layout, None, luns)?.check(test)
}

/// A file system on LUN 1, and verified direct I/O on LUN 2.
struct Load {
    files: FileWriter,
    blocks: Fio,
}

impl Load {
    fn wait_for_successor(&mut self, lab: &Lab, former: Pid) -> Result<()> {
        wait_until(WITHIN, "the next daemon", || Ok(lab.device_daemon("s1")?.is_some_and(|pid| pid != former)))?;
        self.files.wait_for_files(4)?;
        self.blocks.check()
    }
}

fn under_load(storage: &mut Storage, faults: impl FnOnce(&mut Lab, &mut Load) -> Result<()>) -> Result<()> {
    let lab = &mut storage.lab;
    let before = devices(lab)?;
    let mut load = Load { files: FileWriter::start(lab, "s1", &before[0])?, blocks: Fio::busy(lab, "s1", &before[1])? };
    load.files.wait_for_files(4)?;
    faults(lab, &mut load)?;
    ensure!(devices(lab)? == before, "the devices were {before:?}");
    println!("the longest request took {:?}", load.blocks.finish()?);
    load.files.finish().map(drop)
}

fn devices(lab: &Lab) -> Result<[PathBuf; 2]> {
    let cli = lab.any_cli()?;
    let device = |lun| Ok::<_, anyhow::Error>(lab.block_device(&cli, lun)?.canonicalize()?);
    Ok([device(1)?, device(2)?])
}

fn daemon(lab: &Lab) -> Result<Pid> {
    lab.device_daemon("s1")?.context("no device daemon runs")
}

fn crash(lab: &Lab, load: &mut Load) -> Result<()> {
    let former = daemon(lab)?;
    lab.kill_device_daemon("s1")?;
    load.wait_for_successor(lab, former)
}

/// Returns the new keeper, once it has the FUSE connection and both pins.
fn replace_the_keeper(lab: &Lab) -> Result<Pid> {
    let descriptors = |pid: Pid| std::fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count);
    let former = lab.keeper("s1")?.context("no keeper runs")?;
    let count = descriptors(former);
    kill_process(former, Signal::KILL)?;
    let is_complete = |pid| pid != former && descriptors(pid) >= count;
    wait_until(WITHIN, "another keeper", || Ok(lab.keeper("s1")?.is_some_and(is_complete)))?;
    lab.keeper("s1")?.context("no keeper runs")
}

fn hang_without_an_agent(lab: &mut Lab, load: &mut Load) -> Result<()> {
    let hung = daemon(lab)?;
    lab.kill("s1")?;
    kill_process(hung, Signal::STOP)?;
    lab.start("s1")?;
    load.wait_for_successor(lab, hung)
}

fn crash_with_the_home(lab: &mut Lab, load: &mut Load) -> Result<()> {
    let home = lab.any_cli()?.vhba(VHBA)?.home().to_owned();
    lab.power_cut(&home)?;
    crash(lab, load)
}

fn upgrade(lab: &mut Lab, load: &mut Load) -> Result<()> {
    let former = daemon(lab)?;
    install_again(lab)?;
    load.wait_for_successor(lab, former)
}

/// Upgrades s1, and waits until its agent has replaced the daemon.
pub fn upgrade_daemon(lab: &mut Lab) -> Result<()> {
    let former = daemon(lab)?;
    install_again(lab)?;
    wait_until(WITHIN, "the next daemon", || Ok(lab.device_daemon("s1")?.is_some_and(|pid| pid != former)))
}

/// Replaces the program's file and restarts the agent, as a package does.
fn install_again(lab: &mut Lab) -> Result<()> {
    let installed = lab.run_dir().join("installed");
    _ = std::fs::remove_file(&installed);
    std::fs::copy(lab.programs.twinrail()?, &installed)?;
    lab.launch("s1")?.program = Some(installed);
    lab.stop("s1")?;
    lab.start("s1")
}

fn wait_for_problem(lab: &Lab, words: &str) -> Result<()> {
    lab.any_cli()?.wait_until("server show s1", WITHIN, |server| server.to_string().contains(words)).map(drop)
}

/// Starts qemu-io, and waits until it has opened the disk.
fn client(lab: &Lab, name: &str, disk: &str, commands: &[&str]) -> Result<Process> {
    let commands = commands.iter().flat_map(|command| ["-c", command]);
    let arguments = ["-oL", "qemu-io", "-f", "raw", "-t", "none", "-c", "length", disk].into_iter().chain(commands);
    let client = lab.spawn("s1", name, Path::new("stdbuf"), &arguments.collect::<Vec<_>>())?;
    wait_until(WITHIN, "the open disk", || Ok(lab.log(name)?.contains("32 MiB")))?;
    Ok(client)
}

fn an_nbd_client_keeps_its_daemon(Storage { lab, .. }: &mut Storage) -> Result<()> {
    let former = daemon(lab)?;
    let connected = client(lab, "connected", &nbd(&lab.export(&lab.any_cli()?, 2)?), &["sleep 600000"])?;
    install_again(lab)?;
    wait_for_problem(lab, "lun2.sock lacks")?;
    kill_process(former, Signal::STOP)?;
    wait_for_problem(lab, "does not answer")?;
    ensure!(daemon(lab)? == former, "the client has lost its connection");
    drop(connected);
    kill_process(former, Signal::CONT)?;
    wait_until(WITHIN, "the next daemon", || Ok(lab.device_daemon("s1")?.is_some_and(|pid| pid != former)))
}

/// The profile leaves and returns while the server has neither an agent nor a daemon.
fn a_waiting_write_does_not_follow_a_move(Storage { lab, .. }: &mut Storage) -> Result<()> {
    let cli = lab.any_cli()?;
    let (device, socket) = (lab.block_device(&cli, 2)?, lab.export(&cli, 2)?);
    let mut late = client(lab, "late", &device.to_string_lossy(), &["sleep 2000", "write -P 0xee 0 64k"])?;
    lab.kill("s1")?;
    lab.kill_device_daemon("s1")?;
    cli.run(&format!("profile move {PROFILE} --server s2 --force"))?;
    wait_until(WITHIN, "the disk on s2", || Ok(lab.export(&cli, 2)? != socket))?;
    qemu_io(lab.namespace("s2")?, &nbd(&lab.export(&cli, 2)?), &["write -P 0x5a 0 64k", "flush"])?;
    cli.run(&format!("profile move {PROFILE} --server s1 --no-wait --force"))?;
    cli.wait_until(&format!("profile show {PROFILE}"), WITHIN, |profile| profile["binding"]["server"] == "servers/s1")?;
    ensure!(late.is_running()?, "the write did not wait for a daemon");
    lab.start("s1")?;
    ensure!(!late.wait(WITHIN)?.success(), "the write has overwritten a newer one");
    let read = || qemu_io(lab.namespace("s1")?, &nbd(&socket), &["read -P 0x5a 0 64k"]);
    wait_until(WITHIN, "the newer data on s1", || Ok(read().is_ok()))
}
