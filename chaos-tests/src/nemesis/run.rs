//! One run: it sets the stage up, executes the steps in order, clears the stage, judges, and writes the report.

use std::io::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use twinrail_lab::measure::clock::{self, milliseconds};
use twinrail_lab::{interrupt, setting};

use super::database::Database;
use super::evidence::{Evidence, Round};
use super::faults::Struck;
use super::invariants::{Finding, Invariant, STOPS_WITHIN, Verdict, honest_status};
use super::options::{Length, Plan};
use super::problems::ProblemPollers;
use super::quiet::Service;
use super::schedule::{self, Step};
use super::stage::{Stage, layout};
use super::workload::Workload;
use super::world::wait;
use super::{report, resources};

/// Clients are left alone for so long after everything serves again.
const QUIET: Duration = Duration::from_millis(500);
/// How often a wait for directors that must stop looks at them.
const LOOK: Duration = Duration::from_millis(20);
/// Before the first fault.
const WARM_UP: Duration = Duration::from_secs(1);
/// Violations that are printed for each invariant; the report has all.
const PRINTED: usize = 5;

/// What a run came to.
pub struct Outcome {
    pub evidence: Evidence,
    pub findings: Vec<(Invariant, Finding)>,
    pub interrupted: bool,
}

impl Outcome {
    /// No invariant is broken, and nothing broke the run off.
    pub fn is_clean(&self) -> bool {
        self.evidence.broken_off.is_none() && self.findings.iter().all(|it| it.1.verdict() != Verdict::Broken)
    }
}

pub fn run(plan: &Plan) -> Result<Outcome> {
    interrupt::ask_first();
    println!(
        "seed {}, {} kinds of faults, {}; starting the lab",
        plan.seed,
        plan.faults.len(),
        layout(plan).describe_rails()
    );
    if plan.postgresql { run_on(Database::set(layout(plan))?, plan) } else { run_on(Stage::set(plan)?, plan) }
}

fn run_on(mut stage: impl Workload, plan: &Plan) -> Result<Outcome> {
    let mut evidence =
        Evidence { has_grace: plan.grace, has_webhook: plan.old_program.is_none(), ..Evidence::default() };
    let pollers = ProblemPollers::start(&stage.world().lab, plan.seed)?;
    let performed = perform(plan, &mut stage, &mut evidence);
    let polled = pollers.finish().map(|listings| evidence.listings = listings);
    let broken_off = performed.and(polled).err();
    println!("all faults injected; reading back data and checking invariants");
    let cleared = stage.clear(&mut evidence);
    let errors = broken_off.iter().chain(cleared.as_ref().err()).map(|it| format!("{it:#}")).collect::<Vec<_>>();
    evidence.broken_off = Some(errors.join("; ")).filter(|it| !it.is_empty() && !interrupt::was_told());
    let findings = plan.invariants.iter().map(|it| (*it, (it.judge)(&evidence))).collect();
    let outcome = Outcome { evidence, findings, interrupted: interrupt::was_told() };
    report::write(plan, &outcome)?;
    if let (Ok(mut world), false) = (cleared, outcome.is_clean()) {
        world.lab.keep_logs();
    }
    print(plan, &outcome);
    Ok(outcome)
}

/// All steps.
fn perform(plan: &Plan, stage: &mut impl Workload, evidence: &mut Evidence) -> Result<()> {
    stage.wait_for_clients()?;
    evidence.from = clock::now();
    wait(WARM_UP);
    let end = match plan.length {
        Length::Time(time) => Some(Instant::now() + time),
        Length::Rounds(_) => None,
    };
    let most = if let Length::Rounds(rounds) = plan.length { rounds } else { usize::MAX };
    for (number, step) in (1..).zip(steps(plan).take(most)) {
        if interrupt::was_told() || end.is_some_and(|end| Instant::now() >= end) {
            break;
        }
        let round = perform_one(stage, evidence, number, step);
        let round = round.with_context(|| format!("round {number}: {step}"))?;
        let served = round.served.is_some();
        tell(&round);
        evidence.rounds.push(round);
        if !served {
            break;
        }
        stage.observe(evidence)?;
        wait(QUIET);
        resources::sample(&stage.world().lab, &mut evidence.resources);
    }
    if plan.invariants.iter().any(|invariant| invariant.name == honest_status::INVARIANT.name)
        && let Some(end) = evidence.rounds.last().and_then(honest_status::observe_until)
    {
        println!("waiting for the problems to clear");
        wait(Duration::from_nanos(end.saturating_sub(clock::now())));
    }
    Ok(())
}

fn steps(plan: &Plan) -> Box<dyn Iterator<Item = Step> + '_> {
    match plan.steps.clone() {
        Some(steps) => Box::new(steps.into_iter()),
        None => Box::new(schedule::series(plan.seed, &plan.faults)),
    }
}

/// Rest, inflict, hold, heal, and wait until everything serves again.
fn perform_one(stage: &mut impl Workload, evidence: &mut Evidence, number: usize, step: Step) -> Result<Round> {
    wait(step.rest);
    let from = clock::now();
    let mut struck = stage.inflict(&step).context("could not inject the fault")?;
    let inflicted = clock::now();
    stage.world().set_away(&struck.away);
    stage.hold(&step, &mut struck)?;
    let still_running = still_running(stage, &struck)?;
    stage.observe(evidence)?;
    let healing = clock::now();
    if struck.away.len() == stage.world().directors().len() {
        // Somebody must be asked by whoever heals.
        stage.world().set_back();
    }
    (step.fault.heal)(stage.world(), &step, &struck).context("could not end the fault")?;
    let healed = clock::now();
    stage.world().set_back();
    let (served, missing) = match stage.serves_again(healed)? {
        Service::Again(at) => (Some(at), String::new()),
        Service::Missing(what) => (None, what),
        Service::Interrupted => (None, String::new()),
    };
    Ok(Round { number, step, struck, from, inflicted, healing, healed, served, still_running, missing })
}

/// Waits for directors that must stop by themselves; those that have not in time. Whoever heals starts them again, and must not find
/// one that is about to end.
fn still_running(stage: &mut impl Workload, struck: &Struck) -> Result<Vec<String>> {
    let end = Instant::now() + setting::pace(STOPS_WITHIN);
    loop {
        let mut running = Vec::new();
        for name in &struck.must_stop {
            if stage.world().lab.is_running(name)? {
                running.push(name.clone());
            }
        }
        if running.is_empty() || interrupt::was_told() || Instant::now() >= end {
            return Ok(running);
        }
        wait(LOOK);
    }
}

fn tell(round: &Round) {
    let Round { number, step, struck, from, healed, served, missing, .. } = round;
    let (name, subject, lasted) = (step.fault.name, &struck.subject, milliseconds(healed - from));
    match served {
        Some(at) => println!(
            "{number:>4}  {name:<20} {subject:<26} {lasted:>7} ms, recovered after {} ms",
            milliseconds(at - healed)
        ),
        None if missing.is_empty() => println!("{number:>4}  {name:<20} {subject}: interrupted"),
        None => println!("{number:>4}  {name:<20} {subject}: DID NOT RECOVER: {missing}"),
    }
    // Whoever reads along through a pipe sees it now.
    std::io::stdout().flush().ok();
}

fn print(plan: &Plan, outcome: &Outcome) {
    println!();
    for (invariant, finding) in &outcome.findings {
        println!("{:<10} {:<20} {}", finding.verdict().to_string(), invariant.name, finding.looked_at);
        for violation in finding.violations.iter().take(PRINTED) {
            let at = violation.at.map_or(String::new(), |at| format!("at {:.3} s: ", outcome.evidence.seconds(at)));
            println!("             {at}{}", violation.what);
        }
        if finding.violations.len() > PRINTED {
            println!("             and {} more: see the report", finding.violations.len() - PRINTED);
        }
    }
    if let Some(why) = &outcome.evidence.broken_off {
        println!("ABORTED    {why}");
    }
    println!("\nreport     {}", plan.report.display());
    println!("reproduce  {}", report::reproduction(plan, outcome.evidence.rounds.len()));
}
