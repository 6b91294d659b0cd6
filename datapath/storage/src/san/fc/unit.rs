//! The queue of one LUN.
//!
//! The sg driver cannot abort a command, and a reset does not reach commands that are still queued in the kernel. So a
//! task management function waits for the commands before it. If they do not complete, the session ends, and the next
//! session's fence aborts them.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::sync::Mutex;

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::{ScsiCompletion, ScsiGeneric};

use super::observed::Observed;
use super::problem::{Problem, failed};
use super::recheck::{Clearance, Recheck};
use super::worker::Job;
use crate::lock;
use crate::san::{Report, Tag};
use crate::scsi::{
    Cdb, Command, Lun, Residual, Response, Sense, SenseCode, SenseKey, Status, TaskAnswer, TaskFunction,
};

/// Each open file takes 16 commands. Two give the usual queue depth of a Fibre Channel LUN.
pub const FILES_PER_LUN: usize = 2;
/// Longer than Twinrail's own timeouts: the kernel's error handler may reset the HBA, and with it other vHBAs.
const KERNEL_TIMEOUT_MS: u32 = 2 * 86_400_000;
const DID_ERROR: u16 = 0x07;
/// The tag of the unit's own INQUIRY. A home's tags count up from 1.
const RECHECK: Tag = Tag(u64::MAX);

pub type Device = ScsiGeneric<(Tag, Cdb)>;

pub enum Task {
    Command(Command, Clearance),
    Function { function: TaskFunction, start_by: Nanos },
}

#[derive(Default)]
pub struct Unit {
    pub devices: Vec<Device>,
    pub queue: VecDeque<(Tag, Task)>,
    /// The worker has a job for this LUN, and the queue waits for it.
    pub at_worker: bool,
    recheck: Recheck,
}

impl Unit {
    /// Starts queued tasks in order. Returns a job for the worker, if the next task needs one.
    pub fn advance(&mut self, lun: Lun, has_handler: bool, reports: &mut Vec<Report>) -> Result<Option<Job>, Problem> {
        while let Some(&(tag, ref task)) = self.queue.front().filter(|_| !self.at_worker) {
            match task {
                _ if self.devices.is_empty() => return Ok(Some(Job::Open(lun))),
                Task::Command(_, Clearance::Asked) => break,
                Task::Command(_, Clearance::Refused) => Report::completed(tag, Recheck::refusal(), reports),
                Task::Command(command, clearance) => {
                    let Some(device) = self.devices.iter_mut().find(|it| it.has_room()) else { break };
                    if has_handler && *clearance == Clearance::Unchecked {
                        let rejection = submit(device, RECHECK, &Recheck::inquiry(lun))?;
                        self.on_asked(rejection);
                        continue;
                    }
                    self.recheck.skip();
                    reports.extend(submit(device, tag, command)?.map(|response| Report::Completed { tag, response }));
                }
                Task::Function { .. } if !self.devices.iter().all(Device::is_idle) => break,
                Task::Function { function, .. } => {
                    let answer = match function {
                        TaskFunction::LunReset => return Ok(self.queue.pop_front().map(|_| Job::Reset(lun, tag))),
                        TaskFunction::AbortTask { .. } => TaskAnswer::NoSuchTask,
                        TaskFunction::AbortTaskSet => TaskAnswer::Complete,
                        TaskFunction::ClearTaskSet | TaskFunction::ClearAca => TaskAnswer::NotSupported,
                    };
                    reports.push(Report::Managed { tag, answer });
                }
            }
            self.queue.pop_front();
        }
        Ok(None)
    }

    /// The INQUIRY covers all commands that have arrived so far. `rejection`: the kernel did not accept it.
    fn on_asked(&mut self, rejection: Option<Response>) {
        commands(&mut self.queue).for_each(|(_, clearance)| *clearance = Clearance::Asked);
        if let Some(answer) = rejection {
            self.recheck.on_answer(answer, commands(&mut self.queue));
        }
    }

    pub fn collect(&mut self, lun: Lun, observed: &Mutex<Observed>, reports: &mut Vec<Report>) -> Result<(), Problem> {
        for device in &mut self.devices {
            while let Some(done) = device.complete().map_err(failed("read from an sg device"))? {
                let (tag, cdb) = done.context;
                let mut response = response(done)?;
                if tag == RECHECK {
                    self.recheck.on_answer(response, commands(&mut self.queue));
                    continue;
                }
                lock(observed).on_response(lun, &cdb, &mut response);
                Report::completed(tag, response, reports);
            }
        }
        Ok(())
    }

    /// Answers the tasks of a LUN that does not exist.
    pub fn reject(self, reports: &mut Vec<Report>) {
        reports.extend(self.queue.into_iter().map(|(tag, task)| match task {
            Task::Command(..) => Report::Completed { tag, response: illegal(SenseCode::LUN_NOT_SUPPORTED) },
            Task::Function { .. } => Report::Managed { tag, answer: TaskAnswer::NoSuchLun },
        }));
    }

    /// When the first waiting function must have started.
    pub fn deadline(&self) -> Option<Nanos> {
        self.queue.iter().filter(|_| !self.at_worker).find_map(|(_, task)| match task {
            Task::Function { start_by, .. } => Some(*start_by),
            Task::Command(..) => None,
        })
    }
}

fn commands(queue: &mut VecDeque<(Tag, Task)>) -> impl Iterator<Item = (&Cdb, &mut Clearance)> {
    queue.iter_mut().filter_map(|(_, task)| match task {
        Task::Command(command, clearance) => Some((&command.cdb, clearance)),
        Task::Function { .. } => None,
    })
}

/// Returns a response if the kernel did not accept the command.
pub fn submit(device: &mut Device, tag: Tag, command: &Command) -> Result<Option<Response>, Problem> {
    let Command { cdb, data_out, data_in_length, .. } = command;
    match device.submit((tag, *cdb), cdb.bytes(), data_out, *data_in_length, KERNEL_TIMEOUT_MS) {
        Ok(()) => Ok(None),
        Err(error) => match error.kind() {
            // Bidirectional, or too large for the HBA.
            ErrorKind::InvalidInput => Ok(Some(illegal(SenseCode::INVALID_FIELD_IN_CDB))),
            ErrorKind::OutOfMemory | ErrorKind::WouldBlock => Ok(Some(Response::with_status(Status::Busy))),
            _ => Err(failed("write to an sg device")(error)),
        },
    }
}

fn illegal(code: SenseCode) -> Response {
    Response::check_condition(Sense::illegal_request(code))
}

pub fn response(done: ScsiCompletion<(Tag, Cdb)>) -> Result<Response, Problem> {
    let ScsiCompletion { context: (_, cdb), status, host_status, sense, mut data_in, residual } = done;
    let status = Status::try_from(status).map_err(|_| Problem::Status(status))?;
    let sense = Sense::parse(&sense).ok().filter(|_| status == Status::CheckCondition);
    let is_failure =
        |sense: Sense| !matches!(sense.key, SenseKey::NoSense | SenseKey::RecoveredError | SenseKey::Completed);
    match (host_status, status) {
        // Some drivers, and Linux before 6.1, add a host status to these responses of the target.
        (0, _) | (_, Status::ReservationConflict) | (0x10..=0x13, Status::CheckCondition) => {}
        // lpfc and qla2xxx suspect dropped frames if a failed read has no residual. A failure has no data to lose.
        (DID_ERROR, _) if sense.is_some_and(is_failure) => {}
        _ => return Err(Problem::Transport(host_status)),
    }
    let has_data = status == Status::Good || sense.as_ref().is_some_and(|it| it.key == SenseKey::RecoveredError);
    let received = data_in.len();
    data_in.truncate(match (cdb.bytes(), data_in.as_slice()) {
        _ if !has_data => 0,
        // libfc reports no residual. A VPD page identifies the disk, so it must not depend on the driver.
        ([0x12, 1, ..], [_, _, high, low, ..]) => 4 + usize::from(u16::from_be_bytes([*high, *low])),
        _ => received,
    });
    let residual = Residual::between(data_in.len(), received + residual as usize);
    Ok(Response { status, sense, data_in: data_in.into(), residual })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As `lpfc_handle_fcp_err` and `qla2x00_status_entry` in Linux 6.1 complete a read that has fewer data than the
    /// array's residual implies.
    fn incomplete_read(key: Option<SenseKey>) -> Result<Response, Problem> {
        response(ScsiCompletion {
            context: (Tag(1), Cdb::read_16(0, 1)),
            status: key.map_or(Status::Good, |_| Status::CheckCondition).to_u8(),
            host_status: DID_ERROR,
            sense: key.map(|key| Sense::new(key, SenseCode::NONE).to_fixed().to_vec()).unwrap_or_default(),
            data_in: Vec::new(),
            residual: 512,
        })
    }

    #[test]
    fn an_error_of_the_array_passes_with_a_driver_error_but_a_success_does_not() {
        for key in [SenseKey::UnitAttention, SenseKey::NotReady, SenseKey::IllegalRequest, SenseKey::MediumError] {
            assert_eq!(incomplete_read(Some(key)).unwrap().sense.unwrap().key, key);
        }
        for key in [None, Some(SenseKey::NoSense), Some(SenseKey::RecoveredError)] {
            assert!(matches!(incomplete_read(key), Err(Problem::Transport(DID_ERROR))), "{key:?}");
        }
    }
}
