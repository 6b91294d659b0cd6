//! With a quorum grace, a disk leaves a home that has lost power before the commit, and stays at one that has not.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{Storage, VHBA};
use twinrail_lab::{Lab, Layout, remnants};

const WITHIN: Duration = Duration::from_secs(20);

/// Successors offer to stand in after 1.4 s of silence, and the home is lost after 4.4 s.
const TIMING: &str =
    "timing = { hello_interval_ms = 100, missed_hellos = 4, director_lost_after_ms = 4000, lease_ms = 40000 }";
const FALSE_ALARM: Duration = Duration::from_millis(2_200);

#[test]
fn a_disk_switches_ahead_of_the_commit_only_if_its_home_is_off() -> Result<()> {
    let _place = remnants::place()?;
    let layout = Layout {
        director_extra: TIMING.parse()?,
        server_extra: TIMING.parse()?,
        ..Layout::with_servers(1).short_timeouts()
    };
    Storage::deployed(layout, None, &[(1, 16)])?.check(|storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        cli.run("cluster update --quorum-grace 7d")?;
        lab.wait_for_grace(1)?;
        let load = RunningLoad::start_paced(&lab.export(&cli, 1)?, 1, Duration::from_millis(50))?;
        let before = cli.wait_for_vhba(VHBA, WITHIN, |vhba| vhba.is_admitted())?;
        let (home, epoch) = (before.home(), before.epoch()?);
        let responds = || {
            let then = load.progress()?;
            wait_until(WITHIN, "the disk to respond", || Ok(load.progress()? != then))
        };

        lab.pause(home)?;
        std::thread::sleep(FALSE_ALARM);
        lab.resume(home)?;
        responds()?;
        lab.partition(&["s1"], &[home])?;
        std::thread::sleep(FALSE_ALARM);
        lab.heal()?;
        responds()?;
        ensure!(!has_stood_in(lab, home, epoch)? && cli.vhba(VHBA)?.epoch()? == epoch, "a false alarm moved the disk");

        lab.power_cut(home)?;
        let cli = lab.any_cli()?;
        cli.wait_for_vhba(VHBA, WITHIN, |vhba| vhba.home() != home && vhba.is_admitted())?;
        ensure!(has_stood_in(lab, home, epoch)?, "the disk waited for the commit");
        responds()?;
        let tally = load.finish()?;
        ensure!(tally.errors == 0 && tally.violations.is_empty(), "{} errors, {:?}", tally.errors, tally.violations);
        Ok(())
    })
}

/// Whether another director has accepted commands in the home's epoch.
fn has_stood_in(lab: &Lab, home: &str, epoch: u64) -> Result<bool> {
    let logs = lab.layout.other_directors(home).iter().map(|director| lab.log(director)).collect::<Result<String>>()?;
    Ok(logs.lines().any(|line| line.contains("the vHBA accepts commands") && line.contains(&format!("epoch={epoch} "))))
}
