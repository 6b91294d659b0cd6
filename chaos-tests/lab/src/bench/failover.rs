//! `make bench-failover`: the longest gap that a 1 ms prober sees when the machine that carries its traffic loses its power:
//! a home director of ours (leader or follower, as it comes) beside the master of a keepalived pair.

use anyhow::{Context, Result};

use super::table::{median, ratio, table};
use super::{Sides, planned};
use crate::baseline::keepalived::{Interval, Pair};
use crate::measure::clock::{self, milliseconds};
use crate::scenario::Scenario;
use crate::{Lab, Layout};

/// Power cuts of each kind. keepalived's default takes seconds each time, and hardly varies.
const OWN_CUTS: usize = 50;
const CUTS: usize = 20;
const CUTS_AT_DEFAULT: usize = 5;
/// A longer gap, in ms, is an outlier: the logs are kept for analysis.
const OUTLIER: f64 = 1_000.0;

pub fn run(sides: Sides) -> Result<()> {
    println!("Longest gap after a power cut, probed every 1 ms");
    let others = |interval, cuts| if sides.others { keepalived(interval, cuts) } else { Ok(Vec::new()) };
    let smallest = others(Interval::Smallest, CUTS)?;
    let default = others(Interval::Default, CUTS_AT_DEFAULT)?;
    let ours = |layout, cuts| if sides.twinrail { twinrail(layout, cuts) } else { Ok(Vec::new()) };
    let plain = ours(Layout { full_size_probes: 1, ..Layout::default().plain() }, CUTS)?;
    let user_space = ours(Layout::default().in_user_space(), CUTS)?;
    let twinrail = ours(Layout::default(), OWN_CUTS)?;
    let own = median(twinrail.iter().copied());
    let mut out = table(&["", "power cuts", "median ms", "second longest", "longest ms", "twinrail's median / this"]);
    for (name, gaps) in [
        ("twinrail", &twinrail),
        ("twinrail, plain rails, full-size probes", &plain),
        ("twinrail, user-space datapath", &user_space),
        ("keepalived, smallest interval", &smallest),
        ("keepalived, default", &default),
    ] {
        let middle = median(gaps.iter().copied());
        let mut sorted = gaps.clone();
        sorted.sort_by(f64::total_cmp);
        let [longest, second] = [(); 2].map(|()| format!("{:.0}", sorted.pop().unwrap_or_default()));
        let share = if gaps.is_empty() { "-".to_owned() } else { ratio(own, middle) };
        out.add_row([name.to_owned(), gaps.len().to_string(), format!("{middle:.0}"), second, longest, share]);
    }
    println!("{out}");
    if sides.twinrail { planned::run() } else { Ok(()) }
}

fn keepalived(interval: Interval, cuts: usize) -> Result<Vec<f64>> {
    Lab::with(Layout::default(), |lab| {
        let mut pair = Pair::start(lab, interval)?;
        (0..cuts).map(|_| Ok(milliseconds(pair.kill_master()?))).collect()
    })
}

/// Cuts the power of the first vNIC's home, again and again; the director comes back each time before the next cut.
fn twinrail(layout: Layout, cuts: usize) -> Result<Vec<f64>> {
    Scenario::watched(layout, &["s1"])?.check(|scenario| (1..=cuts).map(|number| cut(scenario, number)).collect())
}

fn cut(scenario: &mut Scenario, number: usize) -> Result<f64> {
    let homes = scenario.homes()?;
    let home = homes.first().context("no vNIC is being probed")?.clone();
    let leader = scenario.cli()?.leader()?;
    let at = clock::now();
    let windows = scenario.lose_director(&home)?;
    scenario.lab.return_director(&home)?;
    let gaps = windows.iter().zip(&homes).filter(|(_, it)| **it == home).map(|(window, _)| window.longest_gap);
    let gap = milliseconds(gaps.max().unwrap_or(0));
    if gap > OUTLIER {
        println!("  cut {number}: {gap:.0} ms; {home} lost at {at} ns, leader {leader}; logs kept");
        scenario.lab.keep_logs();
    }
    Ok(gap)
}
