//! The schedule: a run's steps in order, drawn from a seed or read from a file. Pure.
//!
//! ```text
//!   # fault          on what          after            lasts            what else is drawn
//!   power-cut        target=leader    rest=812ms       hold=1930ms      draw=81239
//! ```
//!
//! A step gives its target as a role, which becomes a name when the step runs. The leader at that time depends on real
//! clocks, so a seed always gives the same schedule, but only nearly the same run.

use std::fmt;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use twinrail_harness::{self as harness, Named};

use super::faults::{self, Fault};

/// Clients are left alone for so long before a step, in ms.
const REST_MS: std::ops::Range<u64> = 300..1_200;
/// A fault lasts so long, in ms: from less than a failover takes to longer than two leases.
const HOLD_MS: std::ops::Range<u64> = 200..4_000;
/// Longer ones in a schedule that was written by hand are a slip of the pen.
const LONGEST: Duration = Duration::from_secs(600);
/// Decimal digits of a draw are enough for every choice that a fault makes.
const DRAWS: u64 = 1_000_000;

twinrail_harness::named! { Target "target" {
    Leader "leader" "the leader",
    Home "home" "the home of a random adapter",
    Follower "follower" "a follower",
    Any "any" "any director",
} }

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Step {
    pub fault: Fault,
    pub target: Target,
    pub rest: Duration,
    pub hold: Duration,
    /// For whatever else the fault has to choose.
    pub draw: u64,
}

/// The series of a seed: each of these faults as often as the others, in a random order. It does not end.
pub fn series(seed: u64, faults: &[Fault]) -> impl Iterator<Item = Step> {
    let mut random = SmallRng::seed_from_u64(seed);
    let faults = faults.to_vec();
    std::iter::repeat_with(move || {
        let mut round = faults.clone();
        round.shuffle(&mut random);
        round.into_iter().map(|fault| draw(&mut random, fault)).collect::<Vec<_>>()
    })
    .flatten()
}

fn draw(random: &mut SmallRng, fault: Fault) -> Step {
    let target = Target::ALL.choose(random).copied().unwrap_or(Target::Any);
    let mut time = |range| Duration::from_millis(random.random_range(range));
    let (rest, hold) = (time(REST_MS), time(HOLD_MS));
    let hold = hold + faults::minimum_hold(fault);
    Step { fault, target, rest, hold, draw: random.random_range(0..DRAWS) }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { fault, target, rest, hold, draw } = self;
        let (rest, hold) = (rest.as_millis(), hold.as_millis());
        write!(f, "{:<20} target={target:<8} rest={rest}ms hold={hold}ms draw={draw}", fault.name)
    }
}

/// The one that a step's number chooses.
pub fn pick<T>(from: &[T], draw: u64) -> Result<&T> {
    from.get(draw as usize % from.len().max(1)).context("no director matches the target")
}

pub fn parse(text: &str) -> Result<Vec<Step>> {
    let steps = harness::read_lines(text, parse_step)?;
    ensure!(!steps.is_empty(), "the schedule has no steps");
    Ok(steps)
}

fn parse_step(line: &str) -> Result<Step> {
    let mut words = line.split_whitespace();
    let fault = faults::named(words.next().unwrap_or_default())?;
    let ms = Duration::from_millis;
    let mut step = Step { fault, target: Target::Any, rest: ms(REST_MS.start), hold: ms(1_000), draw: 0 };
    for word in words {
        let (key, value) = word.split_once('=').with_context(|| format!("'{word}' is not KEY=VALUE"))?;
        match key {
            "target" => step.target = value.parse()?,
            "rest" => step.rest = parse_time(value)?,
            "hold" => step.hold = parse_time(value)?,
            "draw" => step.draw = value.parse().with_context(|| format!("draw '{value}' is not a whole number"))?,
            _ => bail!("'{key}' is not one of target, rest, hold, draw"),
        }
    }
    Ok(step)
}

fn parse_time(text: &str) -> Result<Duration> {
    let number = text.strip_suffix("ms").with_context(|| format!("'{text}' is not a time like 250ms"))?;
    let time =
        number.parse().map(Duration::from_millis).with_context(|| format!("'{text}' is not a time like 250ms"))?;
    ensure!(time <= LONGEST, "'{text}' is more than {} s", LONGEST.as_secs());
    Ok(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_gives_one_series_with_every_fault_in_it() {
        let all = faults::ALL;
        let first = |seed| series(seed, &all).take(2 * all.len()).collect::<Vec<_>>();
        assert_eq!(first(1), first(1));
        assert_ne!(first(1), first(2));
        for fault in &all {
            assert_eq!(first(3).iter().filter(|it| it.fault == *fault).count(), 2, "{}", fault.name);
        }
    }

    #[test]
    fn what_is_printed_is_read_again() {
        let steps: Vec<Step> = series(7, &faults::ALL).take(40).collect();
        let text: Vec<String> = steps.iter().map(Step::to_string).collect();
        assert_eq!(parse(&text.join("\n")).unwrap(), steps);
        let short = parse("# by hand\n\n  pause  # the rest is usual\n").unwrap();
        assert_eq!((short.len(), short[0].target), (1, Target::Any));
    }

    #[test]
    fn a_slip_of_the_pen_is_named_with_its_line() {
        for (text, words) in [
            ("pause\npower-cutt", "line 2: `power-cutt`: there is no fault 'power-cutt'; did you mean 'power-cut'?"),
            ("pause hold=2s", "'2s' is not a time like 250ms"),
            ("pause hold=x9ms", "'x9ms' is not a time like 250ms"),
            ("pause hold=9999999ms", "more than 600 s"),
            ("pause targt=leader", "'targt' is not one of target, rest, hold, draw"),
            ("pause target=boss", "there is no target 'boss'; there are: leader, home, follower, any"),
            ("pause draw=-1", "draw '-1' is not a whole number"),
            ("pause leader", "'leader' is not KEY=VALUE"),
            ("# nothing", "has no steps"),
        ] {
            let error = format!("{:#}", parse(text).unwrap_err());
            assert!(error.contains(words), "{text:?}: {error}");
        }
    }
}
