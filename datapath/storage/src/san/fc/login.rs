//! The steps from a WWPN to a usable target, and the check that the login still holds. They run on the worker thread.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use twinrail_datapath::{Nanos, monotonic_ns};
use twinrail_proto::domain::{LoginPolicy, Wwn};

use super::FcSan;
use super::choice::Choice;
use super::hba::Hba;
use super::name_server::look_up;
use super::observed::Observed;
use super::ports::Claim;
use super::problem::{Problem, Warning};
use super::target_port::TargetPort;
use super::vport::Vport;
use super::worker::Job;
use crate::lock;
use crate::san::{LoginStatus, STILL_RUNNING};
use crate::scsi::Lun;

const RETRY: Duration = Duration::from_millis(200);
/// After this time in one step, the login starts again with a new port. Some arrays apply new LUN masking only at a
/// login.
const STEP_WITHIN: Duration = Duration::from_secs(15);
/// The times that successive ports get for their fabric login. qla2xxx does not repeat a login that was rejected.
const LOGIN_WITHIN: [Duration; 3] = [Duration::from_secs(3), Duration::from_secs(6), STEP_WITHIN];
/// The interval between looks for a device handler, which reads an attribute of each LUN.
const HANDLER_INTERVAL: Duration = Duration::from_secs(10);

pub struct Login<'a> {
    san: &'a FcSan,
    jobs: &'a Receiver<Job>,
    observed: &'a Mutex<Observed>,
    /// It has open devices, so it is dropped before the port.
    choice: Choice,
    claim: Claim,
    /// The fabric is assumed to reject a WWPN that is logged in, so the name server need not confirm the logout.
    trusts_login: bool,
    warnings: BTreeSet<Warning>,
    handler_check_at: Instant,
}

/// A port that is logged in to a target.
pub struct Nexus {
    vport: Vport,
    address: u32,
    pub target: TargetPort,
    /// A LUN that has answered.
    pub first_lun: Lun,
}

impl<'a> Login<'a> {
    /// Waits until the port of this director's previous session is deleted.
    pub fn new(
        san: &'a FcSan,
        wwpn: Wwn,
        jobs: &'a Receiver<Job>,
        observed: &'a Mutex<Observed>,
    ) -> Result<Self, Problem> {
        let claim = loop {
            match san.ports.claim(wwpn) {
                Some(claim) => break claim,
                None => pause(jobs)?,
            }
        };
        Ok(Self {
            san,
            jobs,
            observed,
            choice: Choice::new(wwpn, san.ports.departure(wwpn)),
            claim,
            trusts_login: san.port.policy == Some(LoginPolicy::FirstWins),
            warnings: BTreeSet::new(),
            handler_check_at: Instant::now(),
        })
    }

    /// `since` is when this director became the home.
    pub fn establish(&mut self, since: Nanos) -> Result<Nexus, Problem> {
        let (FcSan { port, ports }, wwpn) = (self.san, self.claim.wwpn);
        let hba = self.retry(None, || Hba::with_room(port.hba))?;
        let (vport, address) = self.log_in(hba, since)?;
        // "Not listed" was a proof of the logout only if the name server shows this WWPN to the HBA.
        let is_listed = || look_up(hba, wwpn)?.filter(|listed| *listed == address).ok_or(Problem::NotZoned);
        if !self.trusts_login {
            self.retry(Some(&vport), is_listed)?;
        } else if since == STILL_RUNNING {
            let logged_in_at = monotonic_ns();
            self.retry(Some(&vport), || ports.check_previous_lease(logged_in_at))?;
        }
        let targets = self.discover(&vport)?;
        let target = self.choice.choose(&targets).ok_or(Problem::NoLuns)?;
        let first_lun = self.choice.responsive_lun(&target).ok_or(Problem::NoLuns)?;
        target.fail_fast()?;
        if !target.open::<()>(first_lun)?.ok_or(Problem::NoLuns)?.may_reset() {
            self.retry(Some(&vport), || Err::<(), _>(Problem::Capabilities))?;
        }
        if self.trusts_login && port.policy.is_none() && is_listed().is_err() {
            self.warnings.insert(Warning::NotZoned);
        }
        let nexus = Nexus { vport, address, target, first_lun };
        self.check(&nexus).map(|_| nexus)
    }

    /// Checks that the login still holds, and updates its status. Returns the reachable targets.
    pub fn check(&mut self, nexus: &Nexus) -> Result<Vec<TargetPort>, Problem> {
        let wwpn = self.claim.wwpn;
        self.san.ports.ensure_guard(wwpn)?;
        nexus.vport.address().ok().filter(|address| *address == nexus.address).ok_or(Problem::LoginLost)?;
        let targets = nexus.vport.targets();
        if !targets.contains(&nexus.target) {
            return Err(Problem::TargetLost(nexus.target.wwpn));
        }
        if Instant::now() >= self.handler_check_at {
            self.handler_check_at = Instant::now() + HANDLER_INTERVAL;
            self.look_for_handler(&nexus.target);
        }
        let hidden = lock(self.observed).hidden.clone().into_iter().map(|lun| Warning::LunOutOfRange { wwpn, lun });
        let warnings = self.warnings.iter().cloned().chain(hidden).map(|warning| warning.to_string()).collect();
        let description = self.describe(Some(nexus.address), &targets, Some(&nexus.target));
        self.claim.show(Some(LoginStatus { description, problem: None, warnings }));
        Ok(targets)
    }

    pub fn look_for_handler(&self, target: &TargetPort) {
        if target.has_device_handler() {
            lock(self.observed).has_handler = true;
        }
    }

    /// Fails if the session should move to another of these targets.
    pub fn reconsider(&mut self, nexus: &Nexus, targets: &[TargetPort]) -> Result<(), Problem> {
        let mut observed = lock(self.observed);
        if std::mem::take(&mut observed.may_have_changed) {
            self.choice.hurry();
        }
        let targets = self.allowed(targets);
        if targets.len() < 2 || !self.choice.is_due() {
            return Ok(());
        }
        let usage = observed.usage.clone();
        observed.usage.blocked.clear();
        drop(observed);
        let result = self.choice.reconsider(&targets, &nexus.target, usage);
        result.inspect_err(|_| self.san.ports.set_departure(self.claim.wwpn, self.choice.departure.clone()))
    }

    /// Creates the port once the previous home's port is gone. Returns it with its FC ID.
    fn log_in(&mut self, hba: Hba, since: Nanos) -> Result<(Vport, u32), Problem> {
        let mut problem = Problem::Closed;
        for timeout in LOGIN_WITHIN {
            self.claim.delete();
            self.wait_for_logout(hba, since)?;
            let vport = self.claim.create(hba, self.san.ports.node_name(self.claim.wwpn)?)?;
            match self.retry_within(timeout, Some(&vport), || vport.address()) {
                Ok(address) => return Ok((vport, address)),
                Err(Problem::Closed) => return Err(Problem::Closed),
                Err(latest) => problem = latest,
            }
        }
        Err(problem)
    }

    fn wait_for_logout(&self, hba: Hba, since: Nanos) -> Result<(), Problem> {
        let ports = &self.san.ports;
        let is_unlisted = || match look_up(hba, self.claim.wwpn) {
            Ok(Some(address)) => Err(Problem::LoggedInElsewhere(address)),
            Err(problem) if !self.trusts_login => Err(problem),
            Ok(None) | Err(_) => Ok(()),
        };
        if since != STILL_RUNNING {
            self.retry(None, || ports.check_previous_lease(since))?;
        }
        if since != STILL_RUNNING || self.trusts_login {
            return self.retry(None, is_unlisted);
        }
        let mut unlisted_since = None;
        self.retry(None, || {
            is_unlisted().inspect_err(|_| unlisted_since = None)?;
            ports.check_previous_lease(*unlisted_since.get_or_insert_with(monotonic_ns))
        })
    }

    /// Waits until a target has a LUN. Discovery counts as complete when two looks agree.
    fn discover(&self, vport: &Vport) -> Result<Vec<TargetPort>, Problem> {
        let mut previous = Vec::new();
        self.retry(Some(vport), || {
            let targets = self.allowed(&vport.targets());
            let found: Vec<_> = targets.iter().map(|target| (target.wwpn, target.luns())).collect();
            let has_lun = found.iter().any(|(_, luns)| !luns.is_empty());
            let is_settled = std::mem::replace(&mut previous, found.clone()) == found;
            if has_lun && is_settled { Ok(targets) } else { Err(Problem::NoLuns) }
        })
    }

    fn allowed(&self, targets: &[TargetPort]) -> Vec<TargetPort> {
        let named = &self.san.port.targets;
        targets.iter().filter(|target| named.is_empty() || named.contains(&target.wwpn)).cloned().collect()
    }

    fn retry<T>(&self, vport: Option<&Vport>, step: impl FnMut() -> Result<T, Problem>) -> Result<T, Problem> {
        self.retry_within(STEP_WITHIN, vport, step)
    }

    /// Repeats a step until it succeeds, and shows its problem meanwhile. A lease is waited for, however long it is.
    fn retry_within<T>(
        &self,
        timeout: Duration,
        vport: Option<&Vport>,
        mut step: impl FnMut() -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let began = Instant::now();
        let has_time = |problem: &Problem| began.elapsed() < timeout || matches!(problem, Problem::PreviousLease);
        loop {
            let problem = match step() {
                Err(problem) if has_time(&problem) && vport.is_none_or(Vport::exists) => problem,
                result => return result,
            };
            let targets = vport.map(Vport::targets).unwrap_or_default();
            let description = self.describe(vport.and_then(|vport| vport.address().ok()), &targets, None);
            self.claim.show(Some(LoginStatus {
                description,
                problem: Some(problem.to_string()),
                warnings: Vec::new(),
            }));
            pause(self.jobs)?;
            self.san.ports.ensure_guard(self.claim.wwpn)?;
        }
    }

    fn describe(&self, address: Option<u32>, targets: &[TargetPort], used: Option<&TargetPort>) -> String {
        let login = address.map_or("not logged in".to_owned(), |it| format!("FC ID {it:06x}"));
        let target =
            |it: &TargetPort| format!(", target {}{}", it.wwpn, if used == Some(it) { " (in use)" } else { "" });
        format!("fc:{}, {login}{}", self.san.port.hba, targets.iter().map(target).collect::<String>())
    }
}

/// Fails when the session is dropped. A session sends no jobs before its login.
fn pause(jobs: &Receiver<Job>) -> Result<(), Problem> {
    if matches!(jobs.recv_timeout(RETRY), Err(RecvTimeoutError::Timeout)) { Ok(()) } else { Err(Problem::Closed) }
}
