//! The vHBA service of a home director. Each vHBA that the applied state assigns to it is served by one of its threads.
//!
//! ```text
//!   applied state ─▶ table ─┐                                  ┌─▶ carrying, phases ─▶ agents, receipts
//!   granted lease ──────────┼─▶ shared ─▶ thread: Worker ──▶ shared ─▶ facts ─▶ HomeService, metrics
//!   Rescan ─────────────────┘           Home (one for each vHBA) ─▶ a lease is asked for at once
//!   sans: the objects of the SANs in use
//! ```
//!
//! That lease request is the confirmation step of the safety rule "Storage fence".

mod convert;
mod duplicate_login;
mod home;
mod homes;
mod leases;
mod login_queue;
mod npiv;
mod phases;
mod sans;
mod shared_status;
mod spread;
mod table;
mod thread;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_common::telemetry::error_text;
use twinrail_control::StandIns;
use twinrail_datapath::auth::Keyring;
use twinrail_datapath::{Bell, Clock, Grant, LeaseGate, Nanos, Priority, Waiter};
use twinrail_failover::lease::grantor_wait;
use twinrail_proto::domain::{AdapterId, Epoch, IscsiPort, Name, RailAddresses, San};
use twinrail_proto::rail::ClusterTag;
use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_raft_store::state::State;
use twinrail_raft_store::store::StateView;
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::tcp::{Listening, Refusals, TcpTargets};
use twinrail_storage::polling::{PollPermit, Polling};
use twinrail_storage::san::iscsi::{Portals, Ungated};

use home::Place;
use sans::Sans;
use spread::Spread;
use table::{Own, node_names, sans_in_use, vhba_table};
use thread::Worker;

pub use home::Facts;
pub use npiv::guard_ports;
pub use phases::{milliseconds, phase_times};
pub use sans::Renew;
pub use sans::for_test as iscsi_for_test;
pub use shared_status::{Admitted, SharedStatus};

/// The handle of the vHBA threads. Dropping it stops them and cuts their sessions.
pub struct Vhbas {
    own: Name,
    pub(crate) shared: Arc<SharedStatus>,
    pub(crate) refusals: Arc<Refusals>,
    sans: Sans,
    /// Empty in a simulation.
    threads: Vec<JoinHandle<()>>,
    spread: Mutex<Spread>,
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
    pub threads: usize,
    pub poll: bool,
    pub skip_fence: bool,
}

impl Vhbas {
    /// Carries none, and adopts every table as it comes: for a simulation, which has no SANs.
    pub fn idle(own: Name) -> io::Result<Self> {
        let shared = Arc::new(SharedStatus::new(vec![Bell::unheard()?]));
        Ok(Self {
            own,
            shared,
            refusals: Arc::default(),
            sans: Sans::default(),
            threads: Vec::new(),
            spread: Mutex::default(),
        })
    }

    pub fn start(setting: Setting) -> io::Result<Self> {
        let Setting { own, cluster, rails, data, keyring, longest_pause, threads, poll, skip_fence } = setting;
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
        let sans = Sans::new(npiv::npiv_ports(rails)?, load_lease_gate(rails), skip_fence);
        let refusals = targets.refusals();
        let targets = targets.split(threads)?;
        let waiters = targets.iter().map(|it| Waiter::new(&it.fd())).collect::<io::Result<Vec<_>>>()?;
        let shared = Arc::new(SharedStatus::new(waiters.iter().map(Waiter::bell).collect()));
        let mut vhbas = Self { own, shared, refusals, sans, threads: Vec::new(), spread: Mutex::default() };
        let permit = PollPermit::default();
        permit.allow(poll);
        for (targets, waiter) in targets.into_iter().zip(waiters) {
            let director = vhbas.own.clone();
            let place = Place { targets, clock: Clock::Monotonic, director, cluster, longest_pause, skip_fence };
            vhbas.spawn(place, waiter, Polling::new(permit.clone()))?;
        }
        Ok(vhbas)
    }

    fn spawn(&mut self, place: Place, waiter: Waiter, polling: Polling) -> io::Result<()> {
        let number = self.threads.len();
        let (worker, ended) = (Worker::new(number, place, Arc::clone(&self.shared)), EndMark(Arc::clone(&self.shared)));
        let run = move || {
            let _ended = ended;
            Priority::Serving.take();
            if let Err(error) = worker.run(waiter, polling) {
                tracing::error!(%error, "a vHBA thread failed");
            }
        };
        self.threads.push(std::thread::Builder::new().name(format!("vhbas-{number}")).spawn(run)?);
        Ok(())
    }

    /// Gives the thread what the state says. The numbers of the tables must grow.
    pub fn publish(
        &self,
        number: u64,
        state: &StateView,
        stand_ins: &StandIns,
        renew: &Renew,
        priority: impl Fn(AdapterId) -> u32,
    ) {
        let mut table = {
            let state = state.read();
            let own = Own { name: &self.own, stand_ins };
            let names = sans_in_use(&state, own);
            let sans: Vec<&San> = names.iter().filter_map(|it| Some(&state.sans().get(it)?.value)).collect();
            let ports = self.sans.ports(&sans, &self.own, renew);
            if let Some(npiv) = &self.sans.npiv {
                npiv.set_node_names(node_names(&state, own));
            }
            self.spread.lock().forget_deleted(|it| state.adapter(it).is_some());
            vhba_table(&state, &ports, own)
        };
        let stand_ins = table.vhbas.values().filter(|vhba| vhba.is_stand_in).map(|vhba| vhba.wwpn).collect();
        self.sans.npiv.iter().for_each(|npiv| npiv.set_stand_ins(&stand_ins));
        self.sans.gate.iter().for_each(|gate| gate.set_stand_ins(&stand_ins));
        table.priorities = table.vhbas.keys().map(|&it| (it, priority(it))).collect();
        table.threads = self.spread.lock().assign(table.vhbas.keys().copied(), self.threads.len().max(1));
        self.shared.publish(number, table);
        if self.threads.is_empty() {
            self.shared.adopt(0, number);
        }
    }

    pub fn extend_lease(&self, grant: Grant) {
        self.sans.npiv.iter().for_each(|it| it.extend_lease(grant.until));
        self.sans.gate.iter().for_each(|gate| gate.extend_quorum_lease(grant.until));
        self.shared.grant(grant);
    }

    pub fn extend_server_lease(&self, grant: Grant, vhbas: &[(AdapterId, Epoch)], state: &State) {
        for &(adapter, epoch) in vhbas {
            let vhba = state.adapter(adapter).and_then(|(profile, found)| profile.vhbas.get(found.name));
            if let Some(vhba) = vhba {
                self.sans.npiv.iter().for_each(|npiv| npiv.extend_server_lease(vhba.wwpn, grant.until));
                self.sans.gate.iter().for_each(|gate| gate.extend_server_lease(vhba.wwpn, grant.until));
            }
            self.shared.grant_server_lease(adapter, epoch, grant);
        }
    }

    /// Closes retired SANs in the background, once no current or future table refers to them.
    pub fn close_given_up(&self) {
        self.sans.close();
    }

    /// What this director knows of a SAN's portals, whether or not it has a session there.
    pub fn portals(&self, san: &Name, port: &IscsiPort) -> Portals {
        self.sans.portals(san, port)
    }

    pub fn lease_gate(&self) -> Option<Arc<LeaseGate>> {
        self.sans.gate.clone()
    }

    /// The other directors that have no lease gate.
    pub fn set_ungated(&self, directors: Vec<Ungated>) {
        self.sans.set_ungated(directors);
    }

    /// Sets how long a previous home may keep serving after this director replaced it.
    pub fn set_others_lease(&self, lease: Duration) {
        self.sans.set_stopped_after(grantor_wait(lease));
    }
}

impl Drop for Vhbas {
    fn drop(&mut self) {
        self.shared.stop();
        for _panic in self.threads.drain(..).filter_map(|it| it.join().err()) {
            tracing::error!("a vHBA thread panicked");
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

fn load_lease_gate(rails: RailAddresses) -> Option<Arc<LeaseGate>> {
    let warn = |error: &std::io::Error| tracing::warn!(error = error_text(error), "cannot load the lease gate");
    LeaseGate::load(rails.a).inspect_err(warn).ok().map(Arc::new)
}

#[cfg(test)]
mod tests;
