//! The nemesis's lab, and helpers that faults share: they find the leader, the homes and absent directors, and bring a
//! director back.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::sync::RwLock;
use twinrail_lab::array::{Array, ArrayControl};
use twinrail_lab::interrupt;
use twinrail_lab::scenario::eventually;
use twinrail_lab::sick::SickMachine;
use twinrail_lab::storage::VHBA;
use twinrail_lab::{Cli, Lab};

use super::schedule::{Step, Target, pick};

/// The director whose data folder is a small disk of its own, and its size: several times what it needs.
pub const SMALL_DISK: (&str, u64) = ("d3", 512 << 20);
/// A server that has no profile.
pub const SPARE_SERVER: &str = "s4";
/// What an operator asks for is done within this, or is tried again until then.
pub const OBEYS_WITHIN: Duration = Duration::from_secs(20);
/// How often a wait looks whether the run shall end.
const LOOK: Duration = Duration::from_millis(20);

pub struct World {
    pub lab: Lab,
    /// Runs as long as the lab.
    pub array: Array,
    /// Set while a fault holds the array's commands.
    pub array_control: Option<ArrayControl>,
    pub sick: BTreeMap<String, SickMachine>,
    /// An older build of the program, for the fault that needs one.
    pub old_program: Option<PathBuf>,
    pub has_grace: bool,
    /// vNICs, as `web-1/eth0`.
    pub vnics: Vec<String>,
    /// API clients share it while they change something; whoever holds it alone is not disturbed.
    pub changes: Arc<RwLock<()>>,
    /// Directors that a fault has taken away: asked by nobody.
    away: BTreeSet<String>,
    next_id: u8,
}

impl World {
    pub fn new(lab: Lab, array: Array, sick: BTreeMap<String, SickMachine>, vnics: Vec<String>) -> Self {
        let next_id = lab.layout.directors.len() as u8 + 1;
        Self {
            lab,
            array,
            array_control: None,
            sick,
            old_program: None,
            has_grace: false,
            vnics,
            changes: Arc::default(),
            away: BTreeSet::new(),
            next_id,
        }
    }

    pub fn directors(&self) -> Vec<String> {
        self.lab.layout.director_names()
    }

    /// An id that no director ever had.
    pub fn fresh_id(&mut self) -> Result<u8> {
        let id = self.next_id;
        self.next_id = id.checked_add(1).context("no director IDs are left")?;
        Ok(id)
    }

    pub fn set_away(&mut self, directors: &[String]) {
        self.away.extend(directors.iter().cloned());
    }

    pub fn set_back(&mut self) {
        self.away.clear();
    }

    /// The command line on a director that is not away.
    pub fn cli(&self) -> Result<Cli> {
        let names = self.directors();
        self.lab.cli(names.iter().find(|name| !self.away.contains(*name)).context("no director is available")?)
    }

    /// The name of the step's target.
    pub fn target(&self, step: &Step) -> Result<String> {
        let names = self.directors();
        let draw = |from: &[String]| pick(from, step.draw).cloned();
        match step.target {
            Target::Any => draw(&names),
            Target::Leader => self.leader(),
            Target::Follower => {
                let leader = self.leader()?;
                draw(&names.into_iter().filter(|name| *name != leader).collect::<Vec<_>>())
            }
            Target::Home => draw(&self.homes()?),
        }
    }

    pub fn leader(&self) -> Result<String> {
        self.cli()?.leader()
    }

    /// The homes of all adapters, in the order of their names.
    pub fn homes(&self) -> Result<Vec<String>> {
        let cli = self.cli()?;
        let vnics = cli.vnics()?;
        let homes = vnics.iter().map(|it| it.home().to_owned()).chain([cli.vhba(VHBA)?.home().to_owned()]);
        Ok(homes.filter(|home| !home.is_empty()).collect())
    }

    /// The others, in the order of their names.
    pub fn others(&self, director: &str) -> Vec<String> {
        self.directors().into_iter().filter(|name| name != director).collect()
    }

    /// An operator who asks again until it is done: after a fault the cluster may refuse for a moment.
    pub fn obey(&self, line: &str) -> Result<()> {
        let mut last = None;
        let done = eventually(OBEYS_WITHIN, line, || {
            let answer = self.cli()?.run(line);
            let done = answer.is_ok();
            last = answer.err();
            ensure!(!interrupt::was_told(), "interrupted");
            Ok(done.then_some(()))
        });
        done.with_context(|| format!("last response: {last:?}"))
    }

    /// Starts a director again if it has ended by itself. Whether it had.
    pub fn revive(&mut self, director: &str) -> Result<bool> {
        let ended = !self.lab.is_running(director)?;
        if ended {
            self.lab.start(director)?;
        }
        Ok(ended)
    }

    /// For the end of a disk fault: a director whose last write has just failed takes a moment to exit.
    pub fn revive_if_stopping(&mut self, director: &str) -> Result<()> {
        const EXITS_WITHIN: Duration = Duration::from_secs(2);
        if self.lab.is_running(director)? {
            wait(EXITS_WITHIN);
        }
        self.revive(director).map(drop)
    }

    pub fn sick(&self, director: &str) -> Result<&SickMachine> {
        self.sick.get(director).with_context(|| format!("{director} does not support disk or clock faults"))
    }
}

/// Waits; an interrupt ends it early.
pub fn wait(time: Duration) {
    let end = Instant::now() + time;
    while !interrupt::was_told() && Instant::now() < end {
        std::thread::sleep(LOOK.min(end.saturating_duration_since(Instant::now())));
    }
}

/// Names as the lab's faults take them.
pub fn borrowed(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}
