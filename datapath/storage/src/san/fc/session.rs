//! The session of one vHBA. It passes commands to the kernel, and everything that blocks to its worker.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::{Epoll, Events};
use twinrail_proto::domain::Wwn;

use super::FcSan;
use super::observed::Observed;
use super::problem::{Problem, failed};
use super::recheck::Clearance;
use super::unit::{Task, Unit};
use super::worker::{Done, Worker};
use crate::lock;
use crate::san::{NotTaken, Refused, Report, Session, SessionEnd, Tag, array_named};
use crate::scsi::{Command, Lun, Opcode, TaskManagement};

/// More than a server's credits and a fence of all LUNs together. Further tasks are refused as [`NotTaken::Full`].
pub const MAX_TASKS: usize = 512;
/// How long a task management function waits for the commands before it.
const DRAIN_WITHIN: Nanos = 5_000_000_000;
/// The epoll token of the worker. The other tokens are LUNs, where this value means "not specified".
const WORKER: u64 = u64::MAX;

pub struct FcSession {
    epoll: Epoll,
    events: Events,
    /// `None` once the session has ended.
    worker: Option<Worker>,
    /// The target and its LUN for REPORT LUNS, while the session is open.
    open: Option<(Wwn, Lun)>,
    units: BTreeMap<Lun, Unit>,
    observed: Arc<Mutex<Observed>>,
    tasks: usize,
    reports: Vec<Report>,
}

impl FcSession {
    pub fn start(san: FcSan, wwpn: Wwn, since: Nanos) -> io::Result<Self> {
        let observed = Arc::default();
        let (epoll, worker) = (Epoll::new()?, Worker::start(san, wwpn, since, Arc::clone(&observed))?);
        epoll.add(worker.fd(), WORKER)?;
        let (events, units) = (Events::with_room_for(64), BTreeMap::new());
        Ok(Self { epoll, events, worker: Some(worker), open: None, units, observed, tasks: 0, reports: Vec::new() })
    }

    /// Returns the LUN for REPORT LUNS, if another task can be taken.
    fn check_room(&self) -> Result<Lun, NotTaken> {
        let (_, first_lun) = self.open.ok_or(NotTaken::NotOpen)?;
        if self.tasks < MAX_TASKS { Ok(first_lun) } else { Err(NotTaken::Full) }
    }

    fn enqueue(&mut self, lun: Lun, tag: Tag, task: Task) {
        self.tasks += 1;
        self.units.entry(lun).or_default().queue.push_back((tag, task));
        if let Err(problem) = self.advance(lun) {
            self.fail(problem);
        }
    }

    fn advance(&mut self, lun: Lun) -> Result<(), Problem> {
        let has_handler = lock(&self.observed).has_handler;
        if let (Some(unit), Some(worker)) = (self.units.get_mut(&lun), &self.worker)
            && let Some(job) = unit.advance(lun, has_handler, &mut self.reports)?
        {
            unit.at_worker = true;
            worker.send(job);
        }
        Ok(())
    }

    fn turn(&mut self, now: Nanos) -> Result<(), Problem> {
        self.epoll.wait(&mut self.events, Some(Duration::ZERO)).map_err(failed("poll the sg devices"))?;
        for token in self.events.iter().map(|it| it.token).collect::<Vec<_>>() {
            let lun = Lun::from_bytes(token.to_be_bytes());
            if token == WORKER {
                while let Some(done) = self.worker.as_ref().map_or(Ok(None), Worker::take)? {
                    self.on_done(done)?;
                }
            } else if let Some(unit) = self.units.get_mut(&lun) {
                unit.collect(lun, &self.observed, &mut self.reports)?;
                self.advance(lun)?;
            }
        }
        if self.drain_deadline().is_some_and(|it| it <= now) { Err(Problem::Stuck) } else { Ok(()) }
    }

    fn on_done(&mut self, done: Done) -> Result<(), Problem> {
        match done {
            Done::LoggedIn { target, first_lun } => {
                self.open = Some((target, first_lun));
                self.reports.push(Report::LoggedIn);
            }
            Done::OutOfRange(lun) => {
                self.units.remove(&lun).unwrap_or_default().reject(&mut self.reports);
                if lock(&self.observed).out_of_range.insert(lun) {
                    self.reports.push(Report::LunsChanged);
                }
            }
            Done::Opened(lun, devices) if devices.is_empty() => {
                self.units.remove(&lun).unwrap_or_default().reject(&mut self.reports);
            }
            Done::Opened(lun, devices) => {
                let token = u64::from_be_bytes(lun.bytes());
                devices.iter().try_for_each(|it| self.epoll.add(it, token)).map_err(failed("poll an sg device"))?;
                self.units.entry(lun).or_default().devices = devices;
                self.resume(lun)?;
            }
            Done::Reset(lun, tag, answer) => {
                self.reports.push(Report::Managed { tag, answer });
                self.resume(lun)?;
            }
        }
        Ok(())
    }

    fn resume(&mut self, lun: Lun) -> Result<(), Problem> {
        self.units.entry(lun).or_default().at_worker = false;
        self.advance(lun)
    }

    fn drain_deadline(&self) -> Option<Nanos> {
        self.units.values().filter_map(Unit::deadline).min()
    }

    /// The worker deletes the port after it has reported a problem. Commands then fail too, but its problem is the cause.
    fn fail(&mut self, problem: Problem) {
        let cause = self.worker.as_ref().and_then(Worker::take_problem);
        self.end(cause.unwrap_or(problem).into());
    }

    fn end(&mut self, end: SessionEnd) {
        let Some(worker) = self.worker.take() else { return };
        self.epoll.remove(worker.fd()).ok();
        self.open = None;
        self.units.clear();
        self.reports.push(Report::Ended(end));
    }
}

impl Session for FcSession {
    fn submit(&mut self, tag: Tag, command: Command, _now: Nanos) -> Result<(), Refused> {
        let lun = match self.check_room() {
            // Any LUN gives the same list, and the kernel may have no device for LUN 0.
            Ok(first_lun) if command.cdb.opcode() == Opcode::REPORT_LUNS => first_lun,
            Ok(_) => command.lun,
            Err(why) => return Err(Refused { command, why }),
        };
        self.enqueue(lun, tag, Task::Command(command, Clearance::Unchecked));
        Ok(())
    }

    fn manage(&mut self, tag: Tag, request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        self.check_room()?;
        self.enqueue(request.lun, tag, Task::Function { function: request.function, start_by: now + DRAIN_WITHIN });
        Ok(())
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        if let Err(problem) = self.turn(now) {
            self.fail(problem);
        }
        let ends_task = |it: &&Report| matches!(it, Report::Completed { .. } | Report::Managed { .. });
        self.tasks -= self.reports.iter().filter(ends_task).count();
        into.append(&mut self.reports);
    }

    /// The port is deleted in the background. The next login waits for that, at any director.
    fn log_out(&mut self, _now: Nanos) {
        self.end(SessionEnd::LoggedOut);
    }

    fn hides_busy(&self) -> bool {
        true
    }

    fn array(&self) -> Option<u32> {
        self.open.map(|(target, _)| array_named(&target.to_u64().to_be_bytes()))
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.epoll.as_fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        if self.reports.is_empty() { self.drain_deadline() } else { Some(0) }
    }
}
