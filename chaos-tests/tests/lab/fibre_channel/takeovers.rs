//! A disk at a slow array stays consistent through takeovers, under both switch policies.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use twinrail_lab::Lab;
use twinrail_lab::array::{FcArray, Slowness};
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::consistency::verdict::Verdict;
use twinrail_lab::consistency::without_quorum;
use twinrail_lab::fibre_channel::Fabric;
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::setting::load_rest;
use twinrail_lab::storage::VHBA;

use super::{WITHIN, deploy, layout, reports, wait_for_ports};

const TAKEOVERS: usize = 20;
/// Commands between two takeovers, so that some slow writes are under way.
const COMMANDS: u64 = 300;
/// The slow writes outlast the wait for the lease, so only the LUN RESET protects against them.
const SLOWNESS: Slowness =
    Slowness { seed: 1, per_100_000: 1_000, shortest: Duration::from_secs(13), longest: Duration::from_secs(19) };

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    ProcessKilled,
    ProcessFrozen,
    /// The director still reaches the fabric.
    RailsCut,
    PowerCut,
    /// The guard is frozen too, so the port stays logged in until its switch port is disabled.
    MachineFrozen,
}

const FAULTS: [Fault; 5] =
    [Fault::ProcessKilled, Fault::ProcessFrozen, Fault::RailsCut, Fault::PowerCut, Fault::MachineFrozen];

#[test]
#[ignore = "runs in the guest"]
fn short_series() -> Result<()> {
    ensure!(run(false, false, 2)?.is_clean());
    Ok(())
}

#[test]
#[ignore = "runs in the guest"]
fn first_login_wins() -> Result<()> {
    ensure!(run(false, false, TAKEOVERS)?.is_clean());
    Ok(())
}

#[test]
#[ignore = "runs in the guest"]
fn second_login_wins() -> Result<()> {
    ensure!(run(true, false, TAKEOVERS)?.is_clean());
    Ok(())
}

#[test]
#[ignore = "runs in the guest"]
fn without_the_reset_the_check_finds_late_writes() -> Result<()> {
    let verdict = run(false, true, TAKEOVERS)?;
    ensure!(verdict.stale + verdict.lost > 0, "the check proves nothing");
    Ok(())
}

#[test]
#[ignore = "runs in the guest"]
fn a_stand_in_logs_in_without_a_quorum() -> Result<()> {
    let mut array = FcArray::start()?;
    array.fabric.switch().second_login_wins = true;
    Lab::with(layout(1, "")?, |lab| {
        let cli = deploy(lab, &mut array, "", Some(SLOWNESS))?;
        let load = RunningLoad::start_paced(&lab.export(&cli, 1)?, 1, load_rest())?;
        without_quorum::begin(lab, &cli)?;
        let home = cli.stale().vhba(VHBA)?.home().to_owned();
        let other = lab.cli(&lab.layout.another_director(&home)?)?.stale();
        let serves = |is_at_home: bool| {
            other.wait_for_vhba(VHBA, WITHIN, |vhba| (vhba.director_in_use() == home) == is_at_home)?;
            let answers = load.progress()?;
            wait_until(WITHIN, "the load to continue", || Ok(load.progress()? > answers + COMMANDS))
        };
        serves(true).context("the home must keep its port")?;
        // Only the guard can delete the frozen home's port.
        lab.pause(&home)?;
        serves(false).context("at the stand-in")?;
        lab.resume(&home)?;
        serves(true).context("after the return")?;
        let verdict = Verdict::new(&load.finish()?, Vec::new());
        ensure!(verdict.is_clean() && array.fabric.switch().evictions == 0, "{verdict}");
        lab.layout.director_names().iter().try_for_each(|director| lab.kill(director))?;
        wait_for_ports(0)
    })
}

/// The policy is declared only where the first login wins: the other one must be safe without a declaration.
fn run(second_login_wins: bool, skip_fence: bool, takeovers: usize) -> Result<Verdict> {
    let mut array = FcArray::start()?;
    array.fabric.switch().second_login_wins = second_login_wins;
    Lab::with(layout(1, &format!("trial.skip_fence = {skip_fence}"))?, |lab| {
        let cli = deploy(lab, &mut array, if second_login_wins { "" } else { ",first-login-wins" }, Some(SLOWNESS))?;
        let load = RunningLoad::start_paced(&lab.export(&cli, 1)?, 1, load_rest())?;
        let (mut spans, mut answers) = (Vec::new(), 0);
        for &fault in FAULTS.iter().cycle().take(takeovers).take_while(|_| load.shared.violations() == 0) {
            // Without the reset, the late writes land after the takeover, and the load needs time to meet them.
            let commands = if skip_fence { 4 * COMMANDS } else { COMMANDS };
            wait_until(WITHIN, "the load to continue", || Ok(load.progress()? > answers + commands))?;
            let from = clock::now();
            answers = take_over(lab, &array.fabric, &load, fault).with_context(|| format!("{fault:?}"))?;
            spans.push((from, clock::now()));
        }
        let tally = load.finish()?;
        let verdict = Verdict::new(&tally, spans.iter().map(|it| tally.gaps.longest(it.0, it.1)).collect());
        println!("{verdict}");
        ensure!(array.fabric.switch().evictions == 0, "a home logged in beside the previous home's port");
        lab.layout.director_names().iter().try_for_each(|it| lab.kill(it))?;
        wait_for_ports(0).map(|()| verdict)
    })
}

/// Injects the fault at the home, waits for the next home, and repairs the fault. Returns the load's progress at the
/// takeover.
fn take_over(lab: &mut Lab, fabric: &Fabric, load: &RunningLoad, fault: Fault) -> Result<u64> {
    let before = lab.any_cli()?.wait_for_vhba(VHBA, WITHIN, |it| it.is_admitted())?;
    let (home, link) = (before.home(), before.home()[1..].parse()?);
    let cli = lab.cli(&lab.layout.another_director(home)?)?;
    match fault {
        Fault::ProcessKilled => lab.kill(home)?,
        Fault::ProcessFrozen => lab.pause(home)?,
        Fault::RailsCut => _ = lab.cut_off(home)?,
        Fault::PowerCut => {
            lab.signal_all(home, Signal::KILL)?;
            lab.power_cut(home)?;
            fabric.disconnect(link)?;
        }
        Fault::MachineFrozen => {
            lab.signal_all(home, Signal::STOP)?;
            cli.wait_for_vhba(VHBA, WITHIN, |it| reports(it, "disable its switch port"))?;
            fabric.disconnect(link)?;
        }
    }
    let after = cli.wait_for_vhba(VHBA, WITHIN, |it| it.home() != home && it.is_admitted())?;
    let answers = load.progress()?;
    load.shared.set_epoch(after.epoch()?);
    println!("  {fault:?} at {home} (fence, ms: {}); {} violations so far", after.fence(), load.shared.violations());
    match fault {
        Fault::ProcessKilled | Fault::PowerCut => lab.power_on(home)?,
        Fault::ProcessFrozen | Fault::MachineFrozen => lab.signal_all(home, Signal::CONT)?,
        Fault::RailsCut => lab.reconnect(home)?,
    }
    // The lab's kernel survives a power cut, so the restarted director has a port to delete.
    wait_for_ports(1)?;
    fabric.connect(link)?;
    let names = lab.layout.director_names();
    cli.wait_for_cluster(WITHIN, |cluster| names.iter().all(|it| cluster.is_alive(it)))?;
    Ok(answers)
}
