//! The vHBA service of a home director. One thread serves all vHBAs that the applied state assigns to it.
//!
//! ```text
//!   applied state ─▶ table ─┐                                  ┌─▶ carrying, phases ─▶ agents, receipts
//!   granted lease ──────────┼─▶ shared ─▶ thread: Carrier ─▶ shared ─▶ facts ─▶ HomeService, metrics
//!   Rescan ─────────────────┘           Home (one for each vHBA) ─▶ a lease is asked for at once (confirmation of rule 6)
//!   sans: the objects of the SANs in use
//! ```

mod convert;
mod home;
mod homes;
mod npiv;
mod sans;
mod service;
mod shared_status;
mod table;
mod thread;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use twinrail_datapath::seal::Keyring;
use twinrail_datapath::{Bell, Clock, Grant, Nanos, Priority, Waiter};
use twinrail_failover::lease::grantor_wait;
use twinrail_proto::domain::{AdapterId, Name, RailAddresses, San};
use twinrail_proto::rail::ClusterTag;
use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_raft_store::store::StateView;
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::tcp::{Listening, Refusals, TcpTargets};
use twinrail_storage::polling::{PollPermit, Polling};

pub use home::Facts;
pub use npiv::guard_ports;
pub use sans::Renew;
pub use service::{HomeEndpoint, phase_times};
pub use shared_status::{Admitted, SharedStatus};

use home::Place;
use sans::Sans;
use table::{node_names, sans_in_use, vhba_table};
use thread::Carrier;

/// The thread of the vHBAs, as the rest of the director has it. Dropping it stops the thread: its sessions are cut.
pub struct Vhbas {
    own: Name,
    pub(crate) shared: Arc<SharedStatus>,
    pub(crate) refusals: Arc<Refusals>,
    sans: Sans,
    /// `None` if no thread serves vHBAs.
    thread: Option<JoinHandle<()>>,
}

/// Where the thread runs.
pub struct Setting {
    pub own: Name,
    pub cluster: ClusterTag,
    pub rails: RailAddresses,
    /// The ports for command data on RDMA rails.
    pub data: DataPorts,
    pub keyring: Keyring,
    /// See [`Tempo::longest_pause`](twinrail_datapath::Tempo::longest_pause).
    pub longest_pause: Duration,
    pub poll: bool,
    pub skip_fence: bool,
}

impl Vhbas {
    /// Carries none, and adopts every table as it comes: for a simulation, which has no SANs.
    pub fn idle(own: Name) -> io::Result<Self> {
        let shared = Arc::new(SharedStatus::new(Bell::unheard()?));
        Ok(Self { own, shared, refusals: Arc::default(), sans: Sans::default(), thread: None })
    }

    pub fn start(setting: Setting) -> io::Result<Self> {
        let Setting { own, cluster, rails, data, keyring, longest_pause, poll, skip_fence } = setting;
        let longest_pause = longest_pause.as_nanos() as Nanos;
        if skip_fence {
            tracing::error!(
                director = %own,
                "trial.skip_fence is set: LUNs are not reset when a vHBA is taken over. DATA WILL BE LOST. Use this \
                 setting only in tests"
            );
        }
        let servers = BTreeMap::new();
        let targets = TcpTargets::listen(Listening { addresses: rails, port: COMMAND_PORT, data, servers, keyring })?;
        // Only after the listener is bound: a second director process must not delete the ports of the first.
        let sans = Sans::new(npiv::npiv_ports(rails)?, skip_fence);
        let refusals = targets.refusals();
        let waiter = Waiter::new(&targets.fd())?;
        let shared = Arc::new(SharedStatus::new(waiter.bell()));
        let place =
            Place { targets, clock: Clock::Monotonic, director: own.clone(), cluster, longest_pause, skip_fence };
        let carrier = Carrier::new(place, Arc::clone(&shared));
        let ended = EndMark(Arc::clone(&shared));
        let permit = PollPermit::default();
        permit.allow(poll);
        let run = move || {
            let _ended = ended;
            Priority::Carrying.take();
            if let Err(error) = carrier.run(waiter, Polling::new(permit)) {
                tracing::error!(%error, "the vHBA thread failed");
            }
        };
        let thread = Some(std::thread::Builder::new().name("vhbas".into()).spawn(run)?);
        Ok(Self { own, shared, refusals, sans, thread })
    }

    /// Gives the thread what the state says. The numbers of the tables must grow.
    pub fn publish(&self, number: u64, state: &StateView, renew: &Renew, priority: impl Fn(AdapterId) -> u32) {
        let mut table = {
            let state = state.read();
            let names = sans_in_use(&state, &self.own);
            let sans: Vec<&San> = names.iter().filter_map(|it| Some(&state.sans().get(it)?.value)).collect();
            let ports = self.sans.ports(&sans, &self.own, renew);
            self.sans.npiv.iter().for_each(|it| it.set_node_names(node_names(&state, &self.own)));
            vhba_table(&state, &ports, &self.own)
        };
        table.priorities = table.vhbas.keys().map(|&it| (it, priority(it))).collect();
        self.shared.publish(number, table);
        if self.thread.is_none() {
            self.shared.adopt(number);
        }
    }

    pub fn extend_lease(&self, grant: Grant) {
        self.sans.npiv.iter().for_each(|it| it.extend_lease(grant.until));
        self.shared.grant(grant);
    }

    /// Closes retired SANs in the background, once no current or future table refers to them.
    pub fn close_given_up(&self) {
        self.sans.close();
    }

    /// Sets how long a previous home may keep serving after this director replaced it.
    pub fn set_others_lease(&self, lease: Duration) {
        self.sans.set_stopped_after(grantor_wait(lease));
    }
}

impl Drop for Vhbas {
    fn drop(&mut self) {
        self.shared.stop();
        if self.thread.take().is_some_and(|it| it.join().is_err()) {
            tracing::error!("the vHBA thread panicked");
        }
    }
}

/// Says that the thread has ended, in whatever way.
struct EndMark(Arc<SharedStatus>);

impl Drop for EndMark {
    fn drop(&mut self) {
        self.0.end();
    }
}

#[cfg(test)]
mod tests;
