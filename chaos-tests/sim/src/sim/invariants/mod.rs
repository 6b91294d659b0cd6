//! The invariants of every world, one per file. Each receives all observations and reports violations.

mod acknowledged_blocks;
mod acknowledged_calls;
mod announcements;
mod candidates;
mod committed_log;
mod convergence;
mod epochs;
mod isolation;
mod lan_follows;
mod lan_order;
mod lease;
mod linearizable;
mod live_move;
mod moves_end;
mod needless_replacement;
mod one_home;
mod one_server;
mod one_service;
mod san_admission;
mod san_order;
mod server_order;
mod unique_identity;
mod watch;

use twinrail_harness as harness;

use super::observation::Observation;
use super::queue::Nanos;

/// That everything serves again after faults have ended, and that a failover ends in time: asked by the run, not observed.
pub const SERVES: &str = "serves";
pub const FAILOVER_BOUND: &str = "failover-bound";
pub const REPLACEMENT_BOUND: &str = "replacement-bound";
pub const RECOVERY_BOUND: &str = "recovery-bound";
pub const GRACE_BOUND: &str = "grace-bound";
pub const ONE_MACHINE: &str = "one-machine";
pub const WORKING_PATH: &str = "uses-working-path";

pub trait Invariant {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String>;

    /// The run is over: what can only be said then.
    fn finish(&mut self) -> Result<(), String> {
        Ok(())
    }

    /// How often it saw what its file says to be tolerated.
    fn tolerated(&self) -> u64 {
        0
    }

    /// The number of pending or recorded moves that it saw end.
    fn moves(&self) -> usize {
        0
    }

    /// The number of live moves after which it saw I/O of the target.
    fn live_moves(&self) -> usize {
        0
    }
}

type Make = fn() -> Box<dyn Invariant>;

pub const ALL: [(&str, Make); 23] = [
    ("unique-identity", boxed::<unique_identity::UniqueIdentity>),
    ("live-move", boxed::<live_move::LiveMove>),
    ("one-home", boxed::<one_home::OneHome>),
    ("candidates", boxed::<candidates::Candidates>),
    ("epochs", boxed::<epochs::Epochs>),
    ("lan-order", boxed::<lan_order::LanOrder>),
    ("lan-follows", boxed::<lan_follows::LanFollows>),
    ("server-order", boxed::<server_order::ServerOrder>),
    ("announcements", boxed::<announcements::Announcements>),
    ("san-order", boxed::<san_order::SanOrder>),
    ("san-admission", boxed::<san_admission::SanAdmission>),
    ("acknowledged-calls", boxed::<acknowledged_calls::AcknowledgedCalls>),
    ("linearizable", boxed::<linearizable::Linearizable>),
    ("acknowledged-blocks", boxed::<acknowledged_blocks::AcknowledgedBlocks>),
    ("isolation", boxed::<isolation::Isolation>),
    ("lease", boxed::<lease::Lease>),
    ("committed-log", boxed::<committed_log::CommittedLog>),
    ("convergence", boxed::<convergence::Convergence>),
    ("watch", boxed::<watch::Watch>),
    ("one-server", boxed::<one_server::OneServer>),
    ("one-service", boxed::<one_service::OneService>),
    ("moves-end", boxed::<moves_end::MovesEnd>),
    ("needless-replacement", boxed::<needless_replacement::NeedlessReplacement>),
];

fn boxed<T: Invariant + Default + 'static>() -> Box<dyn Invariant> {
    Box::<T>::default()
}

pub fn named(name: &str) -> anyhow::Result<&'static str> {
    let names: Vec<&'static str> = ALL
        .iter()
        .map(|it| it.0)
        .chain([SERVES, FAILOVER_BOUND, REPLACEMENT_BOUND, RECOVERY_BOUND, GRACE_BOUND, ONE_MACHINE, WORKING_PATH])
        .collect();
    harness::find("invariant", name, &names, |it| it)
}
