//! The gap that a disk under load sees when its array's portal falls silent, and the director has a second one.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;

use super::table::median;
use crate::array::{Make, address, set_address};
use crate::consistency::running::RunningLoad;
use crate::consistency::verdict::Verdict;
use crate::measure::clock::{self, milliseconds};
use crate::scenario::wait_until;
use crate::storage::{PROFILE, plan_disk, port};
use crate::{Lab, Layout};

const CUTS: usize = 6;
const REST: Duration = Duration::from_secs(2);
/// Answers that were under way have come by then.
const SILENT_AFTER: Duration = Duration::from_millis(100);
const GOES_ON_WITHIN: Duration = Duration::from_secs(60);

pub fn run() -> Result<()> {
    Lab::with(Layout { flight_recorder: false, san: true, ..Layout::with_servers(1) }, |lab| {
        let (cli, portals) = (lab.start_cluster()?, [2, 3].map(address));
        portals.iter().try_for_each(|it| set_address(lab, *it, true))?;
        let disk = plan_disk(&cli, &format!("--port {}", port(&portals)), None)?;
        let _array = Make::Tgt.start(lab, &disk)?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let load = RunningLoad::start(&lab.export(&cli, disk.lun)?, 1)?;
        // The session goes from one to the other, so each cut hits it.
        let cuts: Result<Vec<_>> = portals.iter().cycle().take(CUTS).map(|it| cut(lab, *it, &load)).collect();
        let tally = load.finish()?;
        let gaps: Vec<f64> = cuts?.iter().map(|(from, to)| milliseconds(tally.gaps.longest(*from, *to))).collect();
        let (longest, is_clean) =
            (gaps.iter().copied().fold(0.0, f64::max), Verdict::new(&tally, Vec::new()).is_clean());
        println!(
            "Portal failure: gap of {:.0} ms (median of {CUTS}), {longest:.0} ms (longest); the disk is {}",
            median(gaps),
            if is_clean { "consistent" } else { "NOT consistent" }
        );
        Ok(())
    })
}

/// Returns when it began, and when the disk had answered again.
fn cut(lab: &Lab, portal: Ipv4Addr, load: &RunningLoad) -> Result<(clock::Nanos, clock::Nanos)> {
    std::thread::sleep(REST);
    let from = clock::now();
    set_address(lab, portal, false)?;
    std::thread::sleep(SILENT_AFTER);
    let before = load.progress()?;
    wait_until(GOES_ON_WITHIN, "responses through the other portal", || Ok(load.progress()? > before))?;
    set_address(lab, portal, true)?;
    Ok((from, clock::now()))
}
