//! The workload of `--postgresql`: a database that must recover from each fault without an operator.
//!
//! The only change that is requested after the deployment is `profile move`, before or during a fault. It is requested
//! once, and is never forced or cancelled.

mod recorder;
mod seen;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::measure::clock::{self, Nanos};
use twinrail_lab::postgresql::{self, ADDRESS, SERVERS};
use twinrail_lab::storage::PROFILE;
use twinrail_lab::{Lab, Layout, Process, interrupt};

use self::recorder::Recorder;
pub use self::seen::{ANSWERS_WITHIN, Commit, DatabaseSeen, Instance, STABLE_FOR, Table};
use super::evidence::Evidence;
use super::faults::{Struck, compact, half_working};
use super::quiet::Service;
use super::schedule::{Step, pick};
use super::workload::Workload;
use super::world::{World, wait};

/// About the duration of a move, so that a fault can hit each of its steps.
const LONGEST_HEAD_START: Duration = Duration::from_millis(1_500);
const POLL: Duration = Duration::from_millis(500);

pub(super) struct Database {
    recorder: Recorder,
    /// Gives a hung server traffic that its kernel answers.
    _ping: Process,
    /// The commands and their output, for diagnosis.
    log: File,
    /// The profile's server before the current fault.
    server: String,
    world: World,
}

/// The relaxed timing lets several runs share a small machine.
pub(super) fn layout(network: Layout) -> Layout {
    let servers = SERVERS.map(str::to_owned).into();
    Layout { servers, san: true, applications: true, control_groups: true, flight_recorder: false, ..network.calm() }
}

/// When a step requests a move.
enum Move {
    Never,
    BeforeFault(Duration),
    IntoFault(Duration),
}

impl Move {
    fn of(step: &Step) -> Self {
        let fraction = SmallRng::seed_from_u64(step.draw).random();
        match step.draw % 3 {
            // A move would change what was predicted.
            _ if step.fault == compact::MACHINE_POWER_CUT => Self::Never,
            // The question is whether anything notices the fault without an operator.
            _ if half_working::ALL.contains(&step.fault) => Self::Never,
            0 => Self::Never,
            1 => Self::BeforeFault(LONGEST_HEAD_START.mul_f64(fraction)),
            _ => Self::IntoFault(step.hold.mul_f64(fraction)),
        }
    }
}

pub fn requests_move(step: &Step) -> bool {
    !matches!(Move::of(step), Move::Never)
}

impl Database {
    pub fn set(layout: Layout) -> Result<Self> {
        let mut lab = Lab::build(layout)?;
        let array = postgresql::deploy(&mut lab).inspect_err(|_| lab.keep_logs())?;
        Ok(Self {
            _ping: lab.spawn(LAN_HOST_NAME, "ping", Path::new("ping"), &["-D", &ADDRESS.to_string()])?,
            log: File::create(lab.run_dir().join("commands.log"))?,
            recorder: Recorder::start(&lab).inspect_err(|_| lab.keep_logs())?,
            server: SERVERS[0].to_owned(),
            world: World::new(lab, array, BTreeMap::new(), Vec::new()),
        })
    }

    /// Returns whether the command succeeded. During a fault it need not.
    fn run_logged(&self, line: &str) -> Result<bool> {
        let output = self.world.cli().and_then(|cli| cli.run(&format!("{line} --timeout 3s")));
        let succeeded = output.is_ok();
        self.note(&format!("{line}\n{}", output.unwrap_or_else(|error| format!("{error:#}"))))?;
        Ok(succeeded)
    }

    fn note(&self, text: &str) -> Result<()> {
        let now = prost_types::Timestamp::from(std::time::SystemTime::now());
        Ok(writeln!(&self.log, "{now} {text}")?)
    }

    fn log_status(&self) -> Result<()> {
        self.run_logged(&format!("profile show {PROFILE}")).map(drop)
    }

    /// Returns a description for the report.
    fn request_move(&self, step: &Step) -> Result<String> {
        let others: Vec<_> = SERVERS.into_iter().filter(|server| *server != self.server).collect();
        // The remainders by 2 and 3 select the fault's variant and the time of the move.
        let target = pick(&others, step.draw / 6)?;
        let accepted = self.run_logged(&format!("profile move {PROFILE} --server {target} --no-wait"))?;
        Ok(format!("{} to {target}", if accepted { "move" } else { "refused move" }))
    }
}

impl Workload for Database {
    fn world(&mut self) -> &mut World {
        &mut self.world
    }

    fn wait_for_clients(&mut self) -> Result<()> {
        match self.serves_again(clock::now())? {
            Service::Missing(what) => bail!("before the first fault: {what}"),
            Service::Again(_) | Service::Interrupted => Ok(()),
        }
    }

    fn inflict(&mut self, step: &Step) -> Result<Struck> {
        self.server = postgresql::server(&self.world.cli()?)?;
        let mut remark = String::new();
        if let Move::BeforeFault(head_start) = Move::of(step) {
            remark = format!("; {} {} ms before", self.request_move(step)?, head_start.as_millis());
            wait(head_start);
        }
        let mut struck = (step.fault.inflict)(&mut self.world, step)?;
        struck.subject += &remark;
        self.note(&format!("{step}: {}", struck.subject))?;
        Ok(struck)
    }

    fn hold(&mut self, step: &Step, struck: &mut Struck) -> Result<()> {
        let end = Instant::now() + step.hold;
        if let Move::IntoFault(delay) = Move::of(step) {
            wait(delay);
            struck.subject += &format!("; {} after {} s", self.request_move(step)?, delay.as_secs());
        }
        wait(end.saturating_duration_since(Instant::now()));
        if let Some(prediction) = &mut struck.prediction {
            prediction.observed = compact::placement(&self.world.cli()?)?;
        }
        Ok(())
    }

    fn observe(&mut self, _: &mut Evidence) -> Result<()> {
        self.log_status()
    }

    /// Waits beyond the limit, so that the run can continue after a recovery that is only late.
    fn serves_again(&mut self, healed: Nanos) -> Result<Service> {
        while !interrupt::was_told() {
            let recovery = self.recorder.seen().recovery_after(healed);
            let missing = match recovery.map(|at| self.recorder.read_table().map(|()| at)) {
                Some(Ok(at)) => return Ok(Service::Again(at)),
                Some(Err(error)) => format!("cannot read the table: {error:#}"),
                None => "commits keep failing".to_owned(),
            };
            if clock::now() > healed + 3 * ANSWERS_WITHIN {
                self.log_status()?;
                return Ok(Service::Missing(missing));
            }
            wait(POLL);
        }
        Ok(Service::Interrupted)
    }

    fn clear(self, evidence: &mut Evidence) -> Result<World> {
        evidence.to = clock::now();
        evidence.directors = self.world.directors();
        self.run_logged("failover list")?;
        evidence.database = self.recorder.finish()?;
        Ok(self.world)
    }
}
