//! Takeovers during the quorum grace. All directors run and reach the server, but none reaches another.

use anyhow::Result;

use super::faults::{self, Fault, Plan, TAKEN_OVER_WITHIN, Takeover};
use crate::measure::clock;
use crate::scenario::{RETURNS_WITHIN, wait_until};
use crate::storage::VHBA;
use crate::{Cli, Lab};

pub fn begin(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run("cluster update --quorum-grace 1d")?;
    lab.wait_for_grace(1)?;
    lab.cut_ways(&[(&["d1"], &["d2", "d3"]), (&["d2"], &["d1", "d3"]), (&["d3"], &["d1", "d2"])])?;
    for director in lab.layout.director_names() {
        let has_lost_quorum = |cluster: &serde_json::Value| cluster["graceStatus"]["quorumLost"] == true;
        lab.cli(&director)?.wait_until("cluster show", RETURNS_WITHIN, has_lost_quorum)?;
    }
    Ok(())
}

/// Commands of an operator need a quorum, and so does a director that restarts.
pub fn is_possible(fault: Fault) -> bool {
    matches!(fault, Fault::CutOff(_) | Fault::RailsCut(_) | Fault::Zombie(_))
}

/// Makes the vHBA go to a stand-in and back to its home. The disk answers when `progress` changes.
pub fn take_over(lab: &mut Lab, plan: Plan, mut progress: impl FnMut() -> Result<u64>) -> Result<Takeover> {
    std::thread::sleep(plan.rest);
    let before =
        lab.any_cli()?.stale().wait_for_vhba(VHBA, RETURNS_WITHIN, |vhba| vhba.director_in_use() == vhba.home())?;
    let (home, other) = (before.home(), lab.layout.another_director(before.home())?);
    let cli = lab.cli(&other)?.stale();
    let mut wait_for_disk = |is_at_home: bool| {
        cli.wait_for_vhba(VHBA, TAKEN_OVER_WITHIN, |vhba| (vhba.director_in_use() == home) == is_at_home)?;
        let then = progress()?;
        wait_until(TAKEN_OVER_WITHIN, "the disk to respond without a quorum", || Ok(progress()? != then))
    };
    let from = clock::now();
    if let Fault::Zombie(_) = plan.fault {
        lab.pause(home)?;
        wait_for_disk(false)?;
        lab.resume(home)?;
    } else {
        faults::begin(lab, &cli, home, &other, plan.fault)?;
        wait_for_disk(false)?;
        faults::end(lab, &cli, home, plan.fault, from)?;
    }
    wait_for_disk(true)?;
    Ok(Takeover { from, to: clock::now(), epoch: before.epoch()? })
}
