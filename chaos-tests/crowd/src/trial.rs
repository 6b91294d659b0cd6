//! The steps of `make scale`. It measures a cluster of four servers, lets it grow, and measures it again.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use twinrail_lab::Lab;
use twinrail_lab::card::Card;
use twinrail_lab::measure::clock::{self, milliseconds};
use twinrail_lab::measure::usage::Usage;
use twinrail_proto::domain::Rail;

use crate::real::{self, Seen};
use crate::report::{Figures, Report, Restart};
use crate::site::{Priority, Site, Size};
use crate::{check, clients, network, web};

const SMALL: usize = 4;
/// Each fault is watched for this time, in which the crowd reacts.
const AFTERMATH: Duration = Duration::from_secs(2);
/// The reports and measurements that follow a change end within this time.
const SETTLES_WITHIN: Duration = Duration::from_secs(12);

#[derive(Clone, Copy, Debug, Args)]
pub struct Rounds {
    /// Number of power cuts, and of rail cuts, at each size.
    #[arg(long, default_value_t = 5)]
    pub cuts: usize,
    /// Seconds to measure the large cluster while it is idle. The small one is measured for at most 20.
    #[arg(long, default_value_t = 60)]
    pub quiet_s: u64,
}

/// `program`: the one that this is a part of, to be started on machines of the lab.
pub fn run(program: &Path, size: Size, rounds: Rounds) -> Result<Report> {
    Lab::with(size.layout(), |lab| {
        let mut site = Site::start(lab, program, size)?;
        let cards = real::deploy(site.lab)?;
        let mut figures = Vec::new();
        for (servers, quiet_s) in [(SMALL, rounds.quiet_s.min(20)), (size.servers.max(SMALL), rounds.quiet_s)] {
            site.grow(servers - real::SERVERS.len())?;
            let before = site.wait_until_ready()?;
            let mut measured = Figures { servers, adapters: before.len(), ..Figures::default() };
            measure_idle(&site, Duration::from_secs(quiet_s), &mut measured)?;
            measure_faults(&mut site, &cards, rounds.cuts, &mut measured)?;
            check::same_identities(&before, &site.wait_until_ready()?)?;
            figures.push(measured);
        }
        let restart = restart_together(&mut site)?;
        Ok(Report { figures, restart })
    })
}

pub fn run_web(program: &Path, size: Size) -> Result<String> {
    Lab::with(size.layout(), |lab| {
        let mut site = Site::start(lab, program, size)?;
        site.grow(size.servers)?;
        web::measure_frames(site.lab, size.servers)
    })
}

fn measure_idle(site: &Site, time: Duration, figures: &mut Figures) -> Result<()> {
    std::thread::sleep(SETTLES_WITHIN.min(time));
    site.say("measuring the idle cluster");
    let machines = site.running_directors().into_iter().chain([real::SERVERS[1].to_owned()]);
    let pids = machines.map(|name| site.lab.pid(&name)).collect::<Result<Vec<_>>>()?;
    let usages = || pids.iter().map(|pid| Usage::of(*pid)).collect::<Result<Vec<_>>>();
    let failovers = count_failovers(site)?;
    let before = usages()?;
    std::thread::sleep(time);
    let after = usages()?;
    let mut cores: Vec<f64> = after.iter().zip(&before).map(|(after, before)| after.cores_since(before)).collect();
    figures.agent_cores = cores.pop().context("the agent was not measured")?;
    figures.director_cores = cores.iter().sum::<f64>() / cores.len() as f64;
    figures.director_mebibytes = after.iter().map(|usage| usage.mebibytes).max().unwrap_or(0);
    figures.idle_failovers = count_failovers(site)? - failovers;
    let Figures { director_cores, agent_cores, idle_failovers, .. } = figures;
    site.say(&format!(
        "a director used {director_cores:.3} cores, an agent {agent_cores:.3}; {idle_failovers} failovers"
    ));
    Ok(())
}

fn measure_faults(site: &mut Site, cards: &[Card], cuts: usize, figures: &mut Figures) -> Result<()> {
    for _ in 0..cuts {
        cut_power(site, cards, figures)?;
    }
    Rail::ALL.into_iter().cycle().take(cuts).try_for_each(|rail| cut_rail(site, cards, rail, figures))
}

/// Cuts the power of the mounted disk's home. The director then returns, and gets its share again.
fn cut_power(site: &mut Site, cards: &[Card], figures: &mut Figures) -> Result<()> {
    let adapters = site.wait_until_ready()?;
    let home = adapters.get(real::VHBA).context("the mounted disk is gone")?.home.clone();
    let card = cards.first().context("no vNIC is deployed")?;
    if adapters[&card.vnic.name].home != home {
        site.lab.any_cli()?.run(&format!("vnic move {} --to {home}", card.short_name()))?;
    }
    let mut start = 0;
    let seen = real::watch(site.lab, &[card], |lab| {
        start = lab.power_cut(&home)?;
        std::thread::sleep(AFTERMATH);
        Ok(start)
    })?;
    site.wait_for_homes()?;
    let all_ready = milliseconds(clock::now() - start) / 1e3;
    let Seen { vnics, disk } = seen;
    site.say(&format!("power cut of {home}: gap {vnics:.0?} ms, disk {disk:.0} ms, all ready within {all_ready:.1} s"));
    figures.all_ready.push(all_ready);
    figures.vnic_after_power_cut.extend(vnics);
    figures.disk_after_power_cut.push(disk);

    site.lab.power_on(&home)?;
    network::route(site.lab, &home)?;
    std::thread::sleep(AFTERMATH);
    let share = adapters.len() / 4;
    site.wait("the director to get adapters again", async |channel| {
        clients::rebalance(channel.clone()).await?;
        Ok(clients::adapters(channel).await?.values().filter(|adapter| adapter.home == home).count() >= share)
    })?;
    site.wait_for_homes()?;
    std::thread::sleep(AFTERMATH);
    Ok(())
}

/// The longest gap of a server's vNICs counts, because each flow uses only one rail.
fn cut_rail(site: &mut Site, cards: &[Card], rail: Rail, figures: &mut Figures) -> Result<()> {
    let cards: Vec<&Card> = cards.iter().filter(|card| card.server == real::SERVERS[0]).collect();
    let Seen { vnics, disk } = real::watch(site.lab, &cards, |lab| {
        let start = lab.cut_rail(rail)?;
        std::thread::sleep(AFTERMATH);
        Ok(start)
    })?;
    site.lab.restore_rail(rail)?;
    site.say(&format!("cut of rail {rail}: gaps {vnics:.0?} ms, disk {disk:.0} ms"));
    figures.vnic_after_rail_cut.push(vnics.into_iter().fold(0.0, f64::max));
    figures.disk_after_rail_cut.push(disk);
    site.wait_until_ready()?;
    std::thread::sleep(2 * AFTERMATH);
    Ok(())
}

fn restart_together(site: &mut Site) -> Result<Restart> {
    site.say("restarting all servers of the crowd");
    let lapses = |site: &Site| -> Result<u64> {
        let of_director = |name: String| check::lease_lapses(&site.lab.metrics(&name)?);
        site.running_directors().into_iter().map(of_director).sum()
    };
    let (lapses_before, failovers_before) = (lapses(site)?, count_failovers(site)?);
    let ready_after = site.restart_crowd(Priority::Normal)?;
    std::thread::sleep(2 * AFTERMATH);
    let failovers = count_failovers(site)? - failovers_before;
    Ok(Restart { ready_after, lease_lapses: lapses(site)? - lapses_before, failovers })
}

/// The failovers that the first director has counted since its start.
fn count_failovers(site: &Site) -> Result<u64> {
    Ok(check::failovers(&site.lab.metrics(site.running_directors().first().context("no director is running")?)?))
}
