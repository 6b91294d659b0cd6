//! The steps from a WWPN to a usable target, and the check that the login still holds. They run on the worker thread.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use twinrail_datapath::{Nanos, monotonic_ns};
use twinrail_proto::domain::Wwn;

use super::FcSan;
use super::hba::Hba;
use super::ports::Claim;
use super::problem::Problem;
use super::vport::{TargetPort, Vport};
use super::worker::Job;
use crate::san::{LoginStatus, STILL_RUNNING};
use crate::scsi::Lun;

const RETRY: Duration = Duration::from_millis(200);
/// After this time in one step, the login starts again with a new port. Drivers stop retrying a rejected login, and some
/// arrays apply new LUN masking only at a login.
const STEP_WITHIN: Duration = Duration::from_secs(15);

pub struct Login<'a> {
    san: &'a FcSan,
    jobs: &'a Receiver<Job>,
    claim: Claim,
}

/// A port that is logged in to a target.
pub struct Nexus {
    vport: Vport,
    address: u32,
    pub target: TargetPort,
    pub first_lun: Lun,
}

impl<'a> Login<'a> {
    /// Waits until the port of this director's previous session is deleted.
    pub fn new(san: &'a FcSan, wwpn: Wwn, jobs: &'a Receiver<Job>) -> Result<Self, Problem> {
        loop {
            match san.ports.claim(wwpn) {
                Some(claim) => return Ok(Self { san, jobs, claim }),
                None => pause(jobs)?,
            }
        }
    }

    /// `since` is when this director became the home.
    pub fn establish(&mut self, since: Nanos) -> Result<Nexus, Problem> {
        let (FcSan { port, ports }, wwpn) = (self.san, self.claim.wwpn);
        let hba = self.retry(None, || Hba::with_room(port.hba))?;
        if port.second_login_wins {
            if since == STILL_RUNNING {
                return Err(Problem::NeedsQuorum);
            }
            self.retry(None, || ports.check_previous_lease(since))?;
            self.retry(None, || hba.look_up(wwpn)?.map_or(Ok(()), |it| Err(Problem::LoggedInElsewhere(it))))?;
        }
        let vport = self.claim.create(hba)?;
        let since = match since {
            STILL_RUNNING => self.retry(Some(&vport), || vport.address()).map(|_| monotonic_ns())?,
            since => since,
        };
        self.retry(Some(&vport), || ports.check_previous_lease(since))?;
        let address = self.retry(Some(&vport), || vport.address())?;
        if port.second_login_wins {
            // "Not logged in" was a proof only if the name server shows this WWPN to the HBA.
            self.retry(Some(&vport), || hba.look_up(wwpn)?.filter(|it| *it == address).ok_or(Problem::NotZoned))?;
        }
        let (target, first_lun) = self.choose_target(&vport)?;
        target.fail_fast()?;
        if !target.open::<()>(first_lun)?.ok_or(Problem::NoLuns)?.may_reset() {
            self.retry(Some(&vport), || Err::<(), _>(Problem::Capabilities))?;
        }
        let nexus = Nexus { vport, address, target, first_lun };
        self.check(&nexus).map(|()| nexus)
    }

    /// Checks that the login still holds, and updates its status.
    pub fn check(&self, nexus: &Nexus) -> Result<(), Problem> {
        self.san.ports.ensure_guard(self.claim.wwpn)?;
        nexus.vport.address().ok().filter(|it| *it == nexus.address).ok_or(Problem::LoginLost)?;
        let targets = nexus.vport.targets();
        if !targets.contains(&nexus.target) {
            return Err(Problem::TargetLost(nexus.target.wwpn));
        }
        let description = self.describe(Some(nexus.address), &targets, Some(&nexus.target));
        self.claim.show(Some(LoginStatus { description, problem: None }));
        Ok(())
    }

    /// Every home chooses the lowest WWPN that has a LUN, because reservations belong to a pair of ports. Discovery
    /// counts as complete when two looks agree.
    fn choose_target(&self, vport: &Vport) -> Result<(TargetPort, Lun), Problem> {
        let (allowed, mut previous) = (&self.san.port.targets, Vec::new());
        self.retry(Some(vport), || {
            let targets = vport.targets().into_iter().filter(|it| allowed.is_empty() || allowed.contains(&it.wwpn));
            let found: Vec<_> = targets.map(|it| (it.first_lun(), it)).collect();
            let settled = std::mem::replace(&mut previous, found.clone()) == found;
            found.into_iter().find_map(|(lun, target)| Some((target, lun?))).filter(|_| settled).ok_or(Problem::NoLuns)
        })
    }

    /// Repeats a step until it succeeds, and shows its problem meanwhile.
    fn retry<T>(&self, vport: Option<&Vport>, mut step: impl FnMut() -> Result<T, Problem>) -> Result<T, Problem> {
        let began = Instant::now();
        loop {
            let problem = match step() {
                Err(problem) if began.elapsed() < STEP_WITHIN && vport.is_none_or(Vport::exists) => problem,
                result => return result,
            };
            let targets = vport.map(Vport::targets).unwrap_or_default();
            let description = self.describe(vport.and_then(|it| it.address().ok()), &targets, None);
            self.claim.show(Some(LoginStatus { description, problem: Some(problem.to_string()) }));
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
