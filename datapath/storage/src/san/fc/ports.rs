//! All NPIV ports of one director.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};

use twinrail_datapath::{Nanos, monotonic_ns};
use twinrail_proto::domain::Wwn;

use super::choice::Departure;
use super::guard::Guard;
use super::hba::Hba;
use super::leases::{Leases, Message, PortLease};
use super::problem::{Problem, failed};
use super::vport::{PortName, Vport};
use crate::lock;
use crate::san::LoginStatus;

/// The time that another director's guard has to act after the end of the lease.
const GUARD_MARGIN: Duration = Duration::from_millis(500);
const RETRY_DELETION: Duration = Duration::from_secs(1);

pub struct NpivPorts {
    directory: PathBuf,
    guard_command: Box<dyn Fn() -> Command + Send + Sync>,
    guard: Mutex<Guarded>,
    state: Mutex<State>,
}

#[derive(Default)]
struct Guarded {
    /// It starts with the first port.
    guard: Option<Guard>,
    leases: Leases,
}

impl Guarded {
    fn send(&mut self, message: Message) {
        if let Some(Err(error)) = self.guard.as_ref().map(|guard| guard.send(message)) {
            tracing::warn!(%error, "the NPIV guard process has failed; restarting it");
            self.guard = None;
        }
    }
}

#[derive(Default)]
struct State {
    node_names: BTreeMap<Wwn, Wwn>,
    stopped_after: Option<Duration>,
    claims: BTreeMap<Wwn, Option<LoginStatus>>,
    departures: BTreeMap<Wwn, Departure>,
}

/// The exclusive use of a WWPN at this director. Dropping it blocks until the port is deleted.
pub(super) struct Claim {
    ports: Arc<NpivPorts>,
    pub wwpn: Wwn,
    created: Option<PortName>,
}

impl NpivPorts {
    /// Starts to delete the ports that an earlier process recorded in `directory`. `guard_command` must call
    /// [`super::run_guard`] with the directory, which is appended to its arguments.
    pub fn new(
        directory: PathBuf,
        guard_command: impl Fn() -> Command + Send + Sync + 'static,
    ) -> io::Result<Arc<Self>> {
        let (guard, state) = Default::default();
        let ports = Arc::new(Self { directory, guard_command: Box::new(guard_command), guard, state });
        for port in PortName::recorded(&ports.directory) {
            let Some(mut claim) = ports.claim(port.wwpn) else { continue };
            claim.created = Some(port);
            std::thread::Builder::new().name("fc-port".into()).spawn(move || drop(claim))?;
        }
        Ok(ports)
    }

    pub fn extend_lease(&self, until: Nanos) {
        let mut guarded = lock(&self.guard);
        guarded.leases.quorum_end = until.max(guarded.leases.quorum_end);
        let message = guarded.leases.quorum_message();
        guarded.send(message);
    }

    pub fn extend_server_lease(&self, wwpn: Wwn, until: Nanos) {
        self.change_lease(wwpn, |lease| lease.server_end = until.max(lease.server_end));
    }

    /// Sets the WWPNs that only a server lease covers.
    pub fn set_stand_ins(&self, stand_ins: &BTreeSet<Wwn>) {
        let before: BTreeSet<Wwn> = {
            let ports = &mut lock(&self.guard).leases.ports;
            ports.retain(|_, lease| lease.is_stand_in || monotonic_ns() < lease.server_end);
            ports.iter().filter(|(_, lease)| lease.is_stand_in).map(|(wwpn, _)| *wwpn).collect()
        };
        for wwpn in before.symmetric_difference(stand_ins) {
            self.change_lease(*wwpn, |lease| lease.is_stand_in = stand_ins.contains(wwpn));
        }
    }

    /// The guard learns only of the WWPNs that have a port here.
    fn change_lease(&self, wwpn: Wwn, change: impl FnOnce(&mut PortLease)) {
        let mut guarded = lock(&self.guard);
        change(guarded.leases.ports.entry(wwpn).or_default());
        if lock(&self.state).claims.contains_key(&wwpn) {
            let message = guarded.leases.port_message(wwpn);
            guarded.send(message);
        }
    }

    /// Sets the WWNN for each WWPN.
    pub fn set_node_names(&self, node_names: BTreeMap<Wwn, Wwn>) {
        let state = &mut *lock(&self.state);
        state.departures.retain(|wwpn, _| node_names.contains_key(wwpn));
        state.node_names = node_names;
    }

    pub(super) fn node_name(&self, wwpn: Wwn) -> Result<Wwn, Problem> {
        lock(&self.state).node_names.get(&wwpn).copied().ok_or(Problem::Closed)
    }

    /// The vHBA's last change of its target port.
    pub(super) fn departure(&self, wwpn: Wwn) -> Option<Departure> {
        lock(&self.state).departures.get(&wwpn).cloned()
    }

    pub(super) fn set_departure(&self, wwpn: Wwn, departure: Option<Departure>) {
        lock(&self.state).departures.extend(departure.map(|departure| (wwpn, departure)));
    }

    /// Sets how long a previous home's lease may last after this director replaced it.
    pub fn set_stopped_after(&self, stopped_after: Duration) {
        lock(&self.state).stopped_after = Some(stopped_after);
    }

    /// Succeeds once the guard of a home that was replaced at `since` has acted.
    pub(super) fn check_previous_lease(&self, since: Nanos) -> Result<(), Problem> {
        let waited = Duration::from_nanos(monotonic_ns().saturating_sub(since));
        let ended = lock(&self.state).stopped_after.is_some_and(|it| waited >= it + GUARD_MARGIN);
        if ended { Ok(()) } else { Err(Problem::PreviousLease) }
    }

    /// Succeeds if the port's lease is live and a guard is running.
    pub(super) fn ensure_guard(&self, wwpn: Wwn) -> Result<(), Problem> {
        let Guarded { guard, leases } = &mut *lock(&self.guard);
        if guard.is_none() {
            let mut command = (self.guard_command)();
            command.arg(&self.directory);
            *guard = Some(Guard::spawn(command, leases).map_err(failed("start the guard process"))?);
        }
        if monotonic_ns() < leases.end_of(wwpn) { Ok(()) } else { Err(Problem::Closed) }
    }

    /// `None` while an earlier session's port exists.
    pub(super) fn claim(self: &Arc<Self>, wwpn: Wwn) -> Option<Claim> {
        let claims = &mut lock(&self.state).claims;
        (!claims.contains_key(&wwpn)).then(|| {
            claims.insert(wwpn, None);
            Claim { ports: Arc::clone(self), wwpn, created: None }
        })
    }

    pub(super) fn status(&self, wwpn: Wwn) -> Option<LoginStatus> {
        lock(&self.state).claims.get(&wwpn)?.clone()
    }
}

impl Claim {
    pub fn create(&mut self, hba: Hba, wwnn: Wwn) -> Result<Vport, Problem> {
        let (port, directory) = (PortName { hba, wwpn: self.wwpn, wwnn }, &self.ports.directory);
        if port.find().is_some() {
            return Err(failed("create the port")(io::Error::other("another program uses this WWPN on the HBA")));
        }
        self.ports.ensure_guard(self.wwpn)?;
        // The guard must know this lease before it finds the record.
        self.ports.change_lease(self.wwpn, |_| {});
        let recorded = fs::create_dir_all(directory).and_then(|()| fs::write(port.record(directory), ""));
        recorded.map_err(failed("record the port for the guard process"))?;
        self.created = Some(port);
        port.create().map_err(failed("create the port (see the kernel log)"))
    }

    /// Blocks until the port is deleted.
    pub fn delete(&mut self) {
        let Some(port) = self.created.take() else { return };
        while let Err(error) = port.delete() {
            tracing::warn!(wwpn = %self.wwpn, %error, "cannot delete an NPIV port yet; retrying");
            std::thread::sleep(RETRY_DELETION);
        }
        // A remaining record is removed at the next start.
        fs::remove_file(port.record(&self.ports.directory)).ok();
    }

    pub fn show(&self, status: Option<LoginStatus>) {
        lock(&self.ports.state).claims.insert(self.wwpn, status);
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.show(None);
        self.delete();
        lock(&self.ports.state).claims.remove(&self.wwpn);
    }
}
