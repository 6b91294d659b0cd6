//! A part of `make bench-failover`: how long traffic pauses during a rail cut or a planned change. The target is 50 ms.

use anyhow::{Context, Result, ensure};
use twinrail_proto::domain::Rail;

use super::table::{median, table};
use crate::measure::clock::{self, milliseconds};
use crate::planned::move_profile;
use crate::probes::Window;
use crate::scenario::{AFTERMATH, RETURNS_WITHIN, Scenario};
use crate::{Lab, Layout};

const AIM: f64 = 50.0;
/// Of everything but a profile's move, for which a whole lab is made each time.
const TIMES: usize = 20;
const PROFILE_MOVES: usize = 5;

/// Each time, what the vNICs saw.
type Seen = Vec<Vec<Window>>;

pub fn run() -> Result<()> {
    println!("Longest gap during planned changes and minor faults, probed every 1 ms; target: {AIM} ms");
    let (moves, drains, (kills, pauses)) = Scenario::watched(Layout::default(), &["s1", "s2"])?
        .check(|scenario| Ok((vnic_moves(scenario)?, drains(scenario)?, processes(scenario)?)))?;
    let profiles = (0..PROFILE_MOVES).map(|_| move_profile().map(|it| vec![it])).collect::<Result<Vec<_>>>()?;
    print([
        ("a home's process is killed", kills),
        ("a home's process is stopped", pauses),
        ("a vNIC moves to another director", moves),
        ("a director is drained", drains),
        ("a profile moves to another server", profiles),
    ]);
    Ok(())
}

/// The idle row shows the gaps that the machine causes by itself.
pub fn rails() -> Result<()> {
    println!("Longest gap when a rail is cut under TCP load, probed every 1 ms");
    let mut rows = ["a rail is cut", "the rail is restored", "idle for the same time"].map(|name| (name, Seen::new()));
    Scenario::watched(Layout::default(), &["s1", "s2"])?.check(|scenario| {
        for rail in Rail::ALL.into_iter().cycle().take(TIMES) {
            rows[0].1.push(observe(scenario, |lab| lab.cut_rail(rail).map(drop))?);
            rows[1].1.push(observe(scenario, |lab| lab.restore_rail(rail))?);
            rows[2].1.push(observe(scenario, |_| Ok(()))?);
        }
        Ok(())
    })?;
    print(rows);
    Ok(())
}

fn observe(scenario: &mut Scenario, event: impl FnOnce(&Lab) -> Result<()>) -> Result<Vec<Window>> {
    let (homes, at) = (scenario.homes()?, clock::now());
    event(&scenario.lab)?;
    std::thread::sleep(AFTERMATH);
    scenario.wait_for_answers()?;
    let (windows, after) = (scenario.windows(at)?, scenario.homes()?);
    ensure!(after == homes, "homes changed from {homes:?} to {after:?}");
    Ok(windows)
}

fn print(rows: impl IntoIterator<Item = (&'static str, Seen)>) {
    let mut out = table(&["", "times", "median ms", "longest ms", "within 50 ms", "max probes lost"]);
    for (name, seen) in rows {
        let gaps: Vec<f64> = seen.iter().map(|it| longest(it)).collect();
        let lost = seen.iter().flatten().map(|it| it.lost).max().unwrap_or_default();
        let (middle, longest) = (median(gaps.iter().copied()), gaps.iter().copied().fold(0.0, f64::max));
        let within = gaps.iter().filter(|it| **it <= AIM).count();
        out.add_row([
            name.to_owned(),
            gaps.len().to_string(),
            format!("{middle:.0}"),
            format!("{longest:.0}"),
            within.to_string(),
            lost.to_string(),
        ]);
    }
    println!("{out}");
}

fn longest(windows: &[Window]) -> f64 {
    milliseconds(windows.iter().map(|it| it.longest_gap).max().unwrap_or_default())
}

fn vnic_moves(scenario: &mut Scenario) -> Result<Vec<Vec<Window>>> {
    let vnic = scenario.watched.first().context("no vNIC is being probed")?.card.short_name();
    let one = |number: usize| {
        let home = scenario.first_home()?;
        let others = scenario.lab.layout.other_directors(&home);
        let to = &others[number % others.len()];
        scenario.plan(&format!("vnic move {vnic} --to {to}"), |homes, _| Ok(homes[0] == *to))
    };
    (0..TIMES).map(one).collect()
}

/// What the first vNIC saw when its home's process was killed, and when it was stopped. The machine lives.
fn processes(scenario: &mut Scenario) -> Result<(Seen, Seen)> {
    let mut one = |kill: bool| {
        let (home, at) = (scenario.first_home()?, clock::now());
        if kill { scenario.lab.kill(&home) } else { scenario.lab.pause(&home) }?;
        std::thread::sleep(AFTERMATH);
        let seen = scenario.windows(at)?[..1].to_vec();
        if kill { scenario.lab.start(&home) } else { scenario.lab.resume(&home) }?;
        scenario.cli()?.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&home))?;
        std::thread::sleep(2 * AFTERMATH);
        Ok(seen)
    };
    let mut times = |kill| (0..TIMES / 2).map(|_| one(kill)).collect::<Result<_>>();
    Ok((times(true)?, times(false)?))
}

/// Each time the home of the first vNIC, which comes back to work before the next.
fn drains(scenario: &mut Scenario) -> Result<Vec<Vec<Window>>> {
    let one = |_| {
        let home = scenario.first_home()?;
        let seen = scenario.plan(&format!("director drain {home}"), |homes, _| Ok(!homes.contains(&home)))?;
        scenario.cli()?.run(&format!("director resume {home}"))?;
        Ok(seen)
    };
    (0..TIMES).map(one).collect()
}
