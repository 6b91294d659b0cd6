//! The thread that does everything for one NPIV port that may block. It deletes the port when the session ends.

use std::io;
use std::os::fd::AsFd;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TryRecvError, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::EventFd;
use twinrail_proto::domain::Wwn;

use super::FcSan;
use super::login::Login;
use super::observed::Observed;
use super::problem::{Problem, failed};
use super::session::MAX_TASKS;
use super::target_port::TargetPort;
use super::unit::{Device, FILES_PER_LUN};
use crate::san::Tag;
use crate::scsi::{Lun, TaskAnswer};

const CHECK_EVERY: Duration = Duration::from_millis(250);

pub enum Job {
    Open(Lun),
    Reset(Lun, Tag),
}

pub enum Done {
    LoggedIn {
        target: Wwn,
        first_lun: Lun,
    },
    /// Without devices if the LUN does not exist.
    Opened(Lun, Vec<Device>),
    /// The HBA's driver cannot address the LUN.
    OutOfRange(Lun),
    Reset(Lun, Tag, TaskAnswer),
}

pub struct Worker {
    jobs: SyncSender<Job>,
    results: Receiver<Result<Done, Problem>>,
    wake: Arc<EventFd>,
}

impl Worker {
    pub fn start(san: FcSan, wwpn: Wwn, since: Nanos, observed: Arc<Mutex<Observed>>) -> io::Result<Self> {
        let ((jobs, their_jobs), (sender, results)) = (sync_channel(MAX_TASKS), sync_channel(MAX_TASKS));
        let wake = Arc::new(EventFd::new()?);
        let worker = Self { jobs, results, wake: Arc::clone(&wake) };
        let reporter = Reporter { results: sender, wake };
        std::thread::Builder::new().name("fc-port".into()).spawn(move || {
            if let Ok(mut login) = Login::new(&san, wwpn, &their_jobs, &observed)
                && let Err(problem) = serve(&mut login, since, &their_jobs, &reporter)
            {
                reporter.send(Err(problem)).ok();
            }
        })?;
        Ok(worker)
    }

    /// Each job belongs to a task, so there is room. A worker that has ended reports why.
    pub fn send(&self, job: Job) {
        self.jobs.try_send(job).ok();
    }

    pub fn take(&self) -> Result<Option<Done>, Problem> {
        self.wake.clear();
        match self.results.try_recv() {
            Ok(result) => result.map(Some),
            Err(TryRecvError::Empty) => Ok(None),
            Err(TryRecvError::Disconnected) => Err(Problem::Closed),
        }
    }

    /// The problem that has ended the worker, if any. The results before it are discarded.
    pub fn take_problem(&self) -> Option<Problem> {
        self.results.try_iter().find_map(Result::err)
    }

    /// Readable when there is a result.
    pub fn fd(&self) -> &impl AsFd {
        &self.wake
    }
}

/// Passes results to the session.
#[derive(Clone)]
struct Reporter {
    results: SyncSender<Result<Done, Problem>>,
    wake: Arc<EventFd>,
}

impl Reporter {
    fn send(&self, result: Result<Done, Problem>) -> Result<(), Problem> {
        self.results.send(result).map(|()| self.wake.wake()).map_err(|_| Problem::Closed)
    }
}

fn serve(login: &mut Login<'_>, since: Nanos, jobs: &Receiver<Job>, reporter: &Reporter) -> Result<(), Problem> {
    let nexus = login.establish(since)?;
    reporter.send(Ok(Done::LoggedIn { target: nexus.target.wwpn, first_lun: nexus.first_lun }))?;
    loop {
        let done = match jobs.recv_timeout(CHECK_EVERY) {
            Ok(Job::Open(lun)) => open(login, &nexus.target, lun, reporter)?,
            Ok(Job::Reset(lun, tag)) => Some(Done::Reset(lun, tag, reset(&nexus.target, lun)?)),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        };
        // Before the report: the LUNs of a lost target must not appear to have been removed.
        let targets = login.check(&nexus)?;
        done.map_or(Ok(()), |done| reporter.send(Ok(done)))?;
        login.reconsider(&nexus, &targets)?;
    }
}

/// Returns a result only if there is no such LUN. Otherwise another thread reports it, because the disk driver of a busy
/// LUN may take minutes to unbind.
fn open(login: &Login<'_>, target: &TargetPort, lun: Lun, reporter: &Reporter) -> Result<Option<Done>, Problem> {
    match target.scan(lun) {
        Err(Problem::LunOutOfRange) => return Ok(Some(Done::OutOfRange(lun))),
        scanned => scanned?,
    }
    let devices = (0..FILES_PER_LUN).map_while(|_| target.open(lun).transpose()).collect::<Result<Vec<_>, _>>()?;
    if devices.is_empty() {
        return Ok(Some(Done::Opened(lun, devices)));
    }
    login.look_for_handler(target);
    let (target, reporter) = (target.clone(), reporter.clone());
    let unbind = move || {
        target.unbind_disk(lun);
        reporter.send(Ok(Done::Opened(lun, devices))).ok();
    };
    std::thread::Builder::new().name("fc-unbind".into()).spawn(unbind).map_err(failed("start a thread"))?;
    Ok(None)
}

fn reset(target: &TargetPort, lun: Lun) -> Result<TaskAnswer, Problem> {
    Ok(match target.open::<()>(lun)?.map(|device| device.reset_lun()) {
        Some(Ok(())) => TaskAnswer::Complete,
        Some(Err(_)) => TaskAnswer::Rejected,
        None => TaskAnswer::NoSuchLun,
    })
}
