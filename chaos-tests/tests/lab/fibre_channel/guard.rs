//! The guard and the fence without a cluster. Each home is a process that fails while writes wait in the array.

use std::process::Command as Program;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use twinrail_datapath::monotonic_ns;
use twinrail_lab::array::{Disk, FcArray, Slowness};
use twinrail_lab::scenario::eventually;
use twinrail_lab::{Lab, Process};
use twinrail_storage::san::{Report, Tag};
use twinrail_storage::scsi::{Cdb, Command, Lun};

use super::session::{Port, WWPNS};
use super::{WITHIN, layout, wait_for_ports};

const HOME_VARIABLE: &str = "TWINRAIL_TEST_FC_HOME";
const LEASE: Duration = Duration::from_millis(1_500);
/// Half of all writes take this long, which is longer than a login.
const SLOW: Duration = Duration::from_secs(8);
/// A file whose age is that of the last home's writes.
const WRITTEN: &str = "written";
const FAST: Duration = Duration::from_millis(500);
const WRITES: u64 = 10;

#[test]
#[ignore = "runs in the guest"]
fn late_writes_are_fenced_under_both_policies() -> Result<()> {
    let mut array = FcArray::start()?;
    Lab::with(layout(1, "")?, |lab| {
        let slowness = Some(Slowness { seed: 1, per_100_000: 50_000, shortest: SLOW, longest: SLOW });
        array.add(lab, &Disk { target: "fc", lun: 1, bytes: 1 << 20, wwpns: vec![WWPNS[0].into()], slowness })?;
        ensure!(stale_blocks(lab, &array, "unfenced", 1)? > 0, "the check proves nothing");
        ensure!(stale_blocks(lab, &array, "first", 20)? == 0);
        array.fabric.switch().second_login_wins = true;
        ensure!(stale_blocks(lab, &array, "second", 20)? == 0 && array.fabric.switch().evictions == 0);
        Ok(())
    })
}

/// The homes are killed, frozen and cut off in turn.
fn stale_blocks(lab: &Lab, array: &FcArray, mode: &str, takeovers: usize) -> Result<usize> {
    let (mut home, mut stale) = start_home(lab, array, mode, 0)?;
    for number in 0..takeovers {
        match number % 3 {
            0 => home.kill()?,
            1 => home.signal(Signal::STOP)?,
            _ => array.fabric.disconnect(link(number))?,
        }
        let (next, found) = start_home(lab, array, mode, number + 1)?;
        (home, stale) = (next, stale + found);
    }
    drop(home);
    wait_for_ports(0).map(|()| stale)
}

fn link(home: usize) -> usize {
    1 + home % 3
}

/// Returns the process, and the number of stale blocks that it read.
fn start_home(lab: &Lab, array: &FcArray, mode: &str, number: usize) -> Result<(Process, usize)> {
    let mut command = Program::new(std::env::current_exe()?);
    command.args(["--ignored", "--nocapture", "--exact", "fibre_channel::guard::home"]);
    command.env(HOME_VARIABLE, format!("{mode} {number}")).current_dir(lab.run_dir());
    let mut process = Process::spawn(&format!("{mode}-{number}"), command, lab.run_dir())?;
    // The next home's link, which may have been cut.
    array.fabric.connect(link(number + 1))?;
    let result = eventually(WITHIN, "a home's result", || {
        let log = std::fs::read_to_string(process.log())?;
        ensure!(process.is_running()?, "the home failed: {log}");
        Ok(log.split_once("stale blocks: ").and_then(|it| it.1.split_once('\n')).map(|it| it.0.to_owned()))
    })?;
    println!("  {mode} {number}: stale blocks: {result}");
    Ok((process, result.split(' ').next().unwrap_or_default().parse()?))
}

#[test]
#[ignore = "a process of the test above"]
fn home() -> Result<()> {
    let Ok(setting) = std::env::var(HOME_VARIABLE) else { return Ok(()) };
    let (mode, number) = setting.split_once(' ').context("no number")?;
    let (number, began, lun) = (number.parse()?, Instant::now(), Lun::new(1)?);
    let options = if mode == "second" { ",second-login-wins" } else { "" };
    let mut port = Port::with_lease(link(number), options, 0, Some(LEASE))?;
    let ports = Arc::clone(&port.san.ports);
    let renewals = std::thread::spawn(move || {
        loop {
            ports.extend_lease(monotonic_ns() + LEASE.as_nanos() as u64);
            std::thread::sleep(LEASE / 15);
        }
    });
    ensure!(port.next()? == Report::LoggedIn);
    let login = began.elapsed();
    let age = std::fs::metadata(WRITTEN).and_then(|it| it.modified()).map_or(Ok(SLOW), |it| it.elapsed())?;
    ensure!(number == 0 || age < SLOW, "the login took too long to meet the previous home's writes");
    if mode != "unfenced" {
        port.reset(lun)?;
    }
    let (reset, block) = (began.elapsed() - login, vec![number as u8 + 1; 512]);
    let acknowledged = write(&mut port, lun, &block)?;
    // Until the previous home's writes have reached the medium.
    std::thread::sleep((login + SLOW + FAST).saturating_sub(age + began.elapsed()));
    let disk = port.execute(&Command::reading(lun, Cdb::read_16(0, 16 * WRITES as u32), 8192 * WRITES as u32))?.data_in;
    let stale = acknowledged.iter().filter(|lba| disk[**lba as usize * 512..][..512] != block).count();
    println!("stale blocks: {stale} of {} (login {login:.1?}, reset {reset:.1?})", acknowledged.len());
    renewals.join().ok().context("the renewals failed")
}

/// Returns the addresses of the writes that were not slow. They are far enough apart not to be merged.
fn write(port: &mut Port, lun: Lun, block: &[u8]) -> Result<Vec<u64>> {
    port.execute(&Command::without_data(lun, Cdb::test_unit_ready()))?;
    for lba in (0..WRITES).map(|it| 16 * it + 1) {
        let command = Command::sending(lun, Cdb::write_16(lba, 1, false), block.to_vec());
        port.session.submit(Tag(lba), command, 0).map_err(|it| it.why)?;
    }
    std::fs::write(WRITTEN, block)?;
    std::thread::sleep(FAST);
    let mut reports = Vec::new();
    port.session.poll(0, &mut reports);
    let acknowledged = reports.into_iter().map(|report| match report {
        Report::Completed { tag, response } if response.is_good() => Ok(tag.0),
        other => anyhow::bail!("a write failed: {other:?}"),
    });
    acknowledged.collect()
}
