//! `make bench-cpu`: what idle processes cost, and how a busy director uses its threads.

use std::time::Duration;

use anyhow::Result;
use twinrail_proto::domain::DirectorRole;

use super::table::table;
use crate::flow::{CHUNK, Flow, GREEDY};
use crate::links::Direction;
use crate::measure::usage::{CpuUse, Usage};
use crate::scenario::Scenario;
use crate::storage::{SAN, TARGET, add_array};
use crate::{Lab, Layout};

/// Longer than the announcements after a deployment.
const SETTLES_WITHIN: Duration = Duration::from_secs(4);
const MEASURED: Duration = Duration::from_secs(1);
const ROUNDS: usize = 5;

pub fn idle() -> Result<()> {
    idle_with("the default timing", &toml::Table::new())?;
    let slow = toml::toml! { timing = { hello_interval_ms = 40, director_lost_after_ms = 320, lease_ms = 6000 } };
    idle_with("four times the default timing", &slow)
}

fn idle_with(name: &str, timing: &toml::Table) -> Result<()> {
    println!("An idle cluster with two servers of two vNICs each, and {name}");
    let (director_extra, server_extra) = (timing.clone(), timing.clone());
    let layout = Layout { flight_recorder: false, director_extra, server_extra, ..Layout::with_servers(2) };
    let (scenario, _) = Scenario::deployed(layout, &["s1", "s2"])?;
    std::thread::sleep(SETTLES_WITHIN);
    let mut out = table(&["", "% of a core", "resident MB", "busiest threads, %"]);
    for machine in scenario.lab.layout.directors_and_servers() {
        let pid = scenario.lab.pid(&machine)?;
        let cpu = CpuUse::measure(pid, 3 * MEASURED)?;
        out.add_row([
            machine,
            format!("{:.1}", 100.0 * cpu.cores()),
            format!("{:.0}", Usage::of(pid)?.resident_mb()),
            cpu.busiest(),
        ]);
    }
    println!("{out}");
    Ok(())
}

pub fn threads() -> Result<()> {
    println!("One director with the user-space datapath, median of {ROUNDS} rounds; disk requests have {CHUNK} bytes");
    let mut labs = [build(1)?, build(2)?];
    let loads = labs.iter_mut().map(Load::start).collect::<Result<Vec<_>>>()?;
    let mut out = table(&["", "adapters", "threads", "Gb/s", "CPU ms/Gbit", "CPU ms/1,000 IOPS", "busiest threads, %"]);
    for (kind, name) in ["vNICs to LAN", "LAN to vNICs", "disk writes", "disk reads"].into_iter().enumerate() {
        for adapters in [1, 2] {
            let mut rounds = [Vec::new(), Vec::new()];
            for turn in (0..2).cycle().take(2 * ROUNDS) {
                rounds[turn].push(measure(labs[turn].pid("d1")?, &loads[turn].flows[2 * kind..][..adapters])?);
            }
            for (threads, mut rounds) in (1..).zip(rounds) {
                rounds.sort_by(|a, b| a.0.total_cmp(&b.0));
                let (gbps, cpu) = &rounds[ROUNDS / 2];
                let cost = 1e3 * cpu.cores() / gbps;
                let requests =
                    if name.starts_with("disk") { format!("{:.0}", cost * 8e-6 * CHUNK as f64) } else { "-".into() };
                out.add_row([
                    name.into(),
                    adapters.to_string(),
                    threads.to_string(),
                    format!("{gbps:.2}"),
                    format!("{cost:.0}"),
                    requests,
                    cpu.busiest(),
                ]);
            }
        }
    }
    println!("{out}");
    Ok(())
}

fn build(threads: i64) -> Result<Lab> {
    let mut layout = Layout::of(&[("d1", DirectorRole::Active)], 2).calm().in_user_space();
    layout.director_extra.insert("threads".into(), threads.into());
    // Polling would count as work.
    layout.director_extra.extend(toml::toml! { [vhba] poll = false });
    Lab::build(Layout { san: true, flight_recorder: false, ..layout })
}

struct Load {
    /// One for each server, for each kind of load.
    flows: Vec<Flow>,
    _array: crate::array::Array,
}

impl Load {
    fn start(lab: &mut Lab) -> Result<Self> {
        let (cards, cli) = (Scenario::deploy_in(lab, &["s1", "s2"])?, lab.cli("d1")?);
        let mut array = add_array(lab, &cli, None, &[(1, 16), (2, 16)])?;
        cli.run(&format!("profile create db-2 --vhba hba0,san={SAN},wwn-pool=wwns"))?;
        array.admit(TARGET, &cli.vhba("db-2/hba0")?.wwpn)?;
        cli.run_all([1, 2].map(|it| format!("profile deploy db-{it} --server s{it}")))?;
        // The MACs of these two vNICs belong to different lanes.
        let vnics = Direction::ALL.map(|way| [1, 2].map(|it| Flow::tcp(lab, &cards[it], way, 1)));
        let disks = Direction::ALL
            .map(|way| [1, 2].map(|it| Flow::disk(&lab.export_of(&cli, &format!("db-{it}/hba0"), it)?, way)));
        Ok(Self { flows: vnics.into_iter().chain(disks).flatten().collect::<Result<_>>()?, _array: array })
    }
}

/// Returns the throughput in Gb/s, and the director's CPU use.
fn measure(director: u32, flows: &[Flow]) -> Result<(f64, CpuUse)> {
    let bytes = || flows.iter().map(|it| it.meter().bytes()).sum::<Result<u64>>();
    flows.iter().for_each(|it| it.offer(GREEDY));
    std::thread::sleep(MEASURED / 5);
    let (before, cpu, after) = (bytes()?, CpuUse::measure(director, MEASURED)?, bytes()?);
    flows.iter().for_each(|it| it.offer(0));
    Ok(((after - before) as f64 * 8e-9 / MEASURED.as_secs_f64(), cpu))
}
