//! The load on a vHBA's disk in the lab, takeover after takeover, and the verdict.

use std::any::Any;

use anyhow::{Context, Result};

use super::faults::{Takeover, kill_daemon, series, take_over};
use super::load::Tally;
use super::running::RunningLoad;
use super::verdict::Verdict;
use super::without_quorum;
use crate::array::{Make, Slowness, address};
use crate::layout::ARRAY;
use crate::measure::clock::{MILLISECOND, milliseconds};
use crate::scenario::RETURNS_WITHIN;
use crate::setting::load_rest;
use crate::storage::{Interface, PROFILE, VHBA, plan_disk, port};
use crate::{Cli, Lab, Layout};

pub const LUN: u16 = 1;
/// Violations that are printed one by one.
const PRINTED: usize = 10;

/// One run.
#[derive(Clone, Debug)]
pub struct CheckOptions {
    /// What the load and the faults are drawn from.
    pub seed: u64,
    pub interface: Interface,
    pub takeovers: usize,
    /// Spread over the takeovers, each of which begins right after a kill. It needs a block device.
    pub daemon_kills: usize,
    pub array: Make,
    pub slowness: Slowness,
    /// Directors do not fence: the check must then find stale reads, or it proves nothing.
    pub skip_fence: bool,
    /// The directors are cut off from each other, and serve during a quorum grace.
    pub no_quorum: bool,
    /// No takeover after the first violation.
    pub until_violation: bool,
}

/// The load and the takeovers, in a lab of their own.
pub fn run(options: &CheckOptions) -> Result<Verdict> {
    let mut layout = Layout { flight_recorder: false, san: true, ..Layout::with_servers(1).short_timeouts() };
    if options.skip_fence {
        let trial = toml::Table::from_iter([("skip_fence".to_owned(), true.into())]);
        layout.director_extra.insert("trial".to_owned(), trial.into());
    }
    let interface = options.interface;
    Lab::with(interface.enable(layout), |lab| {
        let cli = lab.start_cluster()?;
        let _array = start_array(lab, &cli, options)?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let load = RunningLoad::start_paced(&interface.path(lab, &cli, LUN)?, options.seed, load_rest())?;
        load.shared.set_epoch(cli.vhba(VHBA)?.epoch()?);
        if options.no_quorum {
            without_quorum::begin(lab, &cli)?;
        }
        let takeovers = take_over_each(lab, &load, options);
        // Where the load has failed, that is why the takeovers have.
        let tally = load.finish()?;
        let takeovers = takeovers?;
        print_violations(&tally, &takeovers);
        let gaps = takeovers.iter().map(|it| tally.gaps.longest(it.from, it.to)).collect();
        let verdict = Verdict::new(&tally, gaps);
        if !verdict.is_clean() {
            lab.keep_logs();
        }
        Ok(verdict)
    })
}

/// The array runs until the value is dropped.
fn start_array(lab: &Lab, cli: &Cli, options: &CheckOptions) -> Result<Box<dyn Any>> {
    let ports = match options.array {
        Make::Tgt | Make::Istgt => format!("--port {}", port(&[ARRAY])),
        // Each director has a portal group of its own, so no login ends a former home's session.
        Make::Lio => [1, 2, 3].map(|it| format!("--uplink d{it}={}", port(&[address(it)]))).join(" "),
    };
    options.array.start(lab, &plan_disk(cli, &ports, Some(options.slowness))?)
}

fn take_over_each(lab: &mut Lab, load: &RunningLoad, options: &CheckOptions) -> Result<Vec<Takeover>> {
    let (mut takeovers, mut kills) = (Vec::<Takeover>::new(), 0);
    let is_over = || options.until_violation && load.shared.violations() > 0;
    for plan in series(options.seed).filter(|plan| !options.no_quorum || without_quorum::is_possible(plan.fault)) {
        let number = takeovers.len() + 1;
        let kills_due = options.daemon_kills.min(options.daemon_kills * number / options.takeovers.max(1));
        while kills < kills_due && !is_over() {
            kills += 1;
            kill_daemon(lab, || load.progress()).with_context(|| format!("kill {kills} of the device daemon"))?;
        }
        if is_over() || takeovers.len() == options.takeovers {
            break;
        }
        let done = match options.no_quorum {
            true => without_quorum::take_over(lab, plan, || load.progress()).map(Some),
            false => take_over(lab, plan, || load.progress()),
        };
        let done = done.with_context(|| format!("takeover {number}"))?;
        let fault = plan.fault;
        let Some(done) = done else {
            println!("       {fault:?}: the home resumed before a takeover");
            continue;
        };
        load.shared.set_epoch(done.epoch);
        let (took, violations) = (milliseconds(done.to - done.from), load.shared.violations());
        let cli = if options.no_quorum { lab.any_cli()?.stale() } else { lab.any_cli()? };
        let fence = cli.wait_for_vhba(VHBA, RETURNS_WITHIN, |_| true)?.fence();
        println!(
            "  {number:>3}  {fault:?}: recovered in {took} ms (fence, ms: {fence}); {violations} violations so far"
        );
        takeovers.push(done);
    }
    Ok(takeovers)
}

fn print_violations(tally: &Tally, takeovers: &[Takeover]) {
    for (at, violation) in tally.violations.iter().take(PRINTED) {
        let takeover = takeovers.iter().rposition(|it| it.from <= *at);
        let since = takeover.map_or(0, |it| (at - takeovers[it].from) / MILLISECOND);
        let number = takeover.map_or(0, |it| it + 1);
        println!("  {violation:?}, {since} ms after takeover {number} began");
    }
}
