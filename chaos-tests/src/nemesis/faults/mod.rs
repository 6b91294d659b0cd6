//! The faults, one family per file. A fault is inflicted, lasts for a while, and is healed. Each declares how it may
//! affect clients.
//!
//! ```text
//!   rest ──▶ inflict ──▶ hold ──▶ heal ──▶ everything serves again within a bound ──▶ quiet
//! ```

mod cables;
pub mod compact;
pub mod database;
pub(super) mod half_working;
mod machines;
mod operator;
pub(super) mod outages;
mod partitions;
pub(super) mod paths;
mod processes;
pub(super) mod servers;
pub(super) mod site;
mod stores;

use std::fmt;
use std::time::Duration;

use anyhow::Result;
use twinrail_harness as harness;

pub use self::processes::OLD_VERSION;
pub use self::servers::SERVER_LOSS;
use super::schedule::Step;
use super::world::World;

/// What clients may see of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interruption {
    /// An operator's plan, or a part that there are two of: hardly to be seen.
    Planned,
    /// A home is lost: until another one carries.
    Failover,
    /// There is no quorum: until the fault is healed, and the cluster is together again.
    Outage,
}

/// What was done.
#[derive(Clone, Debug)]
pub struct Struck {
    /// For people: `d2, the leader`.
    pub subject: String,
    /// Directors that are down, or cannot be relied upon to answer.
    pub away: Vec<String>,
    /// Directors that run and are cut off from a quorum: they must lose their leases.
    pub cut_off: Vec<String>,
    /// Directors whose vote nobody can count on: they do not run, hang, are cut off, or have lost their store.
    pub voteless: Vec<String>,
    /// Directors whose disk has failed: they must stop by themselves.
    pub must_stop: Vec<String>,
    /// Directors whose port on the LAN has no link: what they send there goes nowhere.
    pub off_lan: Vec<String>,
    /// The server that a spare must replace.
    pub server: Option<String>,
    pub interruption: Interruption,
    /// Set if the traffic must find another path while the fault lasts.
    pub detour: Option<paths::Detour>,
    /// Set if `cluster what-if` was asked before the fault.
    pub prediction: Option<compact::Prediction>,
}

#[derive(Clone, Copy)]
pub struct Fault {
    pub name: &'static str,
    /// In one sentence, for people who read the report.
    pub means: &'static str,
    pub inflict: fn(&mut World, &Step) -> Result<Struck>,
    pub heal: fn(&mut World, &Step, &Struck) -> Result<()>,
}

impl PartialEq for Fault {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl fmt::Debug for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// The schedule of a seed depends on this order.
pub const ALL: [Fault; 43] = [
    processes::KILL,
    processes::POWER_CUT,
    processes::POWER_CUT_ALL,
    processes::PAUSE,
    processes::RESTART,
    processes::SWIZZLE,
    processes::STOP_ALL,
    cables::RAIL_CUT,
    cables::CABLE_CUT,
    cables::RAILS_CUT,
    cables::CUT_OFF,
    cables::UPLINK_CUT,
    partitions::PATH_CUT,
    partitions::ONE_WAY_CUT,
    partitions::MINORITY,
    partitions::RING,
    partitions::BRIDGE,
    machines::CLOCK_JUMP,
    machines::DISK_FULL,
    machines::FSYNC_ERROR,
    processes::OTHER_TIMING,
    operator::DRAIN,
    operator::DRAIN_AND_LOSS,
    operator::MOVE,
    operator::TRANSFER_LEADERSHIP,
    stores::MEMBERSHIP,
    stores::REINSTALL,
    stores::SET_BACK,
    stores::RECOVER,
    stores::RESTORE,
    machines::COPIED_SERVER,
    machines::AGENT_KILL,
    processes::OLD_VERSION,
    servers::SERVER_LOSS,
    outages::MAJORITY_DOWN,
    outages::ARRAY_DOWN,
    outages::ARRAY_FREEZE,
    outages::TARGET_DELETED,
    outages::LUN_MISSING,
    paths::BAD_RAIL,
    paths::BAD_UPLINK,
    machines::FSYNC_STALL,
    machines::FSYNC_SLOW,
];

/// Added to the random duration of a generated step.
pub fn minimum_hold(fault: Fault) -> Duration {
    if outages::ALL.contains(&fault) {
        outages::MINIMUM_HOLD
    } else if paths::ALL.contains(&fault) {
        paths::MINIMUM_HOLD
    } else if half_working::ALL.contains(&fault) {
        half_working::MINIMUM_HOLD
    } else {
        database::minimum_hold(fault)
    }
}

pub fn named(name: &str) -> Result<Fault> {
    let database_only = database::ALL.into_iter().filter(|fault| !ALL.contains(fault));
    let known: Vec<Fault> = ALL.into_iter().chain(database_only).chain([compact::MACHINE_POWER_CUT]).collect();
    harness::find("fault", name, &known, |fault| fault.name)
}

impl Struck {
    /// A director that is down, or hangs: its adapters go elsewhere.
    pub(super) fn lost(director: &str) -> Self {
        Self { voteless: vec![director.to_owned()], ..Self::unreliable(director) }
    }

    /// One that may go on, and may stop.
    fn unreliable(director: &str) -> Self {
        Self { away: vec![director.to_owned()], ..Self::seen(director, Interruption::Failover) }
    }

    /// One whose disk has failed.
    fn disk_failed(director: &str) -> Self {
        Self { must_stop: vec![director.to_owned()], ..Self::unreliable(director) }
    }

    /// One that runs without a quorum.
    fn cut_off(director: &str) -> Self {
        Self { cut_off: vec![director.to_owned()], ..Self::lost(director) }
    }

    /// All directors are down.
    fn all(away: Vec<String>) -> Self {
        Self { away, ..Self::seen("all directors", Interruption::Outage) }
    }

    /// Nobody is away.
    pub(super) fn seen(subject: impl Into<String>, interruption: Interruption) -> Self {
        Self {
            subject: subject.into(),
            away: Vec::new(),
            cut_off: Vec::new(),
            voteless: Vec::new(),
            must_stop: Vec::new(),
            off_lan: Vec::new(),
            server: None,
            interruption,
            detour: None,
            prediction: None,
        }
    }
}
