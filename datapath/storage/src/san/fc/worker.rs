//! The thread that does everything for one NPIV port that may block. It deletes the port when the session ends.

use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TryRecvError, sync_channel};
use std::time::Duration;

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::EventFd;
use twinrail_proto::domain::Wwn;

use super::FcSan;
use super::login::Login;
use super::problem::Problem;
use super::session::MAX_TASKS;
use super::unit::{Device, FILES_PER_LUN};
use super::vport::TargetPort;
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
    Reset(Lun, Tag, TaskAnswer),
}

pub struct Worker {
    jobs: SyncSender<Job>,
    results: Receiver<Result<Done, Problem>>,
    wake: Arc<EventFd>,
}

impl Worker {
    pub fn start(san: FcSan, wwpn: Wwn, since: Nanos) -> io::Result<Self> {
        let ((jobs, their_jobs), (sender, results)) = (sync_channel(MAX_TASKS), sync_channel(MAX_TASKS));
        let wake = Arc::new(EventFd::new()?);
        let worker = Self { jobs, results, wake: Arc::clone(&wake) };
        let report = move |result| sender.send(result).map(|()| wake.wake()).map_err(|_| Problem::Closed);
        std::thread::Builder::new().name("fc-port".into()).spawn(move || {
            if let Ok(mut login) = Login::new(&san, wwpn, &their_jobs)
                && let Err(problem) = serve(&mut login, since, &their_jobs, |done| report(Ok(done)))
            {
                report(Err(problem)).ok();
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

    /// Readable when there is a result.
    pub fn fd(&self) -> &impl AsFd {
        &self.wake
    }
}

fn serve(
    login: &mut Login<'_>,
    since: Nanos,
    jobs: &Receiver<Job>,
    report: impl Fn(Done) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let nexus = login.establish(since)?;
    report(Done::LoggedIn { target: nexus.target.wwpn, first_lun: nexus.first_lun })?;
    loop {
        let done = match jobs.recv_timeout(CHECK_EVERY) {
            Ok(job) => Some(execute(job, &nexus.target)?),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        };
        // Before the report: the LUNs of a lost target must not appear to have been removed.
        login.check(&nexus)?;
        done.map_or(Ok(()), &report)?;
    }
}

fn execute(job: Job, target: &TargetPort) -> Result<Done, Problem> {
    match job {
        Job::Open(lun) => {
            let devices = (0..FILES_PER_LUN).map_while(|_| target.open(lun).transpose());
            Ok(Done::Opened(lun, devices.collect::<Result<_, _>>()?))
        }
        Job::Reset(lun, tag) => {
            let answer = match target.open::<()>(lun)?.map(|it| it.reset_lun()) {
                Some(Ok(())) => TaskAnswer::Complete,
                Some(Err(_)) => TaskAnswer::Rejected,
                None => TaskAnswer::NoSuchLun,
            };
            Ok(Done::Reset(lun, tag, answer))
        }
    }
}
