//! The thread that passes a TCMU device's commands on.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use twinrail_datapath::Priority;
use twinrail_datapath_sys::{Epoll, EventFd, Events, SharedMemory};

use super::ring::{Entry, Ring};
use crate::disks::{Completion, ScsiDevice};
use crate::lock;
use crate::scsi::{Command, Lun, Opcode, Response, Sense, SenseCode, SenseKey, Transfer};

const COMMANDS: u64 = 0;
const STOP: u64 = 1;
/// TPGS, 3PC and PROTECT in byte 5 of the standard INQUIRY data. The home chooses the array's port, and neither
/// EXTENDED COPY nor protection information passes.
const HIDDEN_FEATURES: u8 = 0x39;
/// Every takeover would release these reservations without notice, because it resets the LUN.
const OLD_RESERVATIONS: [Opcode; 4] = [Opcode::RESERVE_6, Opcode::RELEASE_6, Opcode::RESERVE_10, Opcode::RELEASE_10];

/// Dropping it ends the thread.
pub struct Handler {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    uio: File,
    ring: Mutex<Ring>,
    stop: EventFd,
}

impl Handler {
    /// `size`: of the UIO device's memory.
    pub fn start(uio: &Path, size: usize, device: ScsiDevice) -> io::Result<Self> {
        let uio = File::options().read(true).write(true).open(uio)?;
        let ring = Mutex::new(Ring::new(SharedMemory::map(uio.as_fd(), size)?));
        let (shared, epoll) = (Arc::new(Shared { uio, ring, stop: EventFd::new()? }), Epoll::new()?);
        epoll.add(&shared.uio, COMMANDS)?;
        epoll.add(&shared.stop, STOP)?;
        let own = Arc::clone(&shared);
        let run = move || {
            own.run(&epoll, &device).unwrap_or_else(|error| tracing::error!(%error, "cannot serve a SCSI disk"))
        };
        Ok(Self { shared, thread: Some(std::thread::Builder::new().name("vhba-tcmu".into()).spawn(run)?) })
    }
}

impl Drop for Handler {
    fn drop(&mut self) {
        self.shared.stop.wake();
        _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Shared {
    fn run(self: &Arc<Self>, epoll: &Epoll, device: &ScsiDevice) -> io::Result<()> {
        Priority::Serving.take();
        let mut events = Events::with_room_for(2);
        loop {
            std::iter::from_fn(|| lock(&self.ring).take()).for_each(|entry| self.submit(entry, device));
            epoll.wait(&mut events, None)?;
            for event in events.iter() {
                match event.token {
                    STOP => return Ok(()),
                    _ => (&self.uio).read_exact(&mut [0; 4])?,
                }
            }
        }
    }

    fn submit(self: &Arc<Self>, entry: Entry, device: &ScsiDevice) {
        let Some(command) = self.command(&entry) else {
            return self
                .complete(&entry, &Response::check_condition(Sense::illegal_request(SenseCode::INVALID_OPCODE)));
        };
        let (shared, sent) = (Arc::clone(self), command.clone());
        device(command, Completion::new(move |response| shared.complete(&entry, &adapt(&sent, response))));
    }

    /// The ring does not state the direction of the data, so a command with data must be a known one.
    fn command(&self, entry: &Entry) -> Option<Command> {
        let (cdb, length) = (entry.cdb.filter(|it| !OLD_RESERVATIONS.contains(&it.opcode()))?, entry.length());
        Some(match if length == 0 { Transfer::None } else { cdb.transfer(1)? } {
            Transfer::Out(_) => Command::sending(Lun::ZERO, cdb, lock(&self.ring).data(entry)),
            Transfer::In(_) | Transfer::None => Command::reading(Lun::ZERO, cdb, length.try_into().ok()?),
        })
    }

    fn complete(&self, entry: &Entry, response: &Response) {
        lock(&self.ring).complete(entry, response);
        // This fails only when the device has been deleted.
        _ = (&self.uio).write(&[0; 4]);
    }
}

fn adapt(command: &Command, mut response: Response) -> Response {
    let Command { cdb, data_in_length, .. } = command;
    let is_done = response.is_good() || response.sense.as_ref().is_some_and(|it| it.key == SenseKey::RecoveredError);
    if is_done && *data_in_length > 0 && response.data_in.is_empty() {
        // The kernel takes a length of 0 to mean the whole buffer, which still has the data of an earlier command.
        if cdb.lba().is_some() {
            return Response::check_condition(Sense::new(SenseKey::AbortedCommand, SenseCode::DATA_PHASE_ERROR));
        }
        response.data_in = vec![0].into();
    }
    if cdb.opcode() == Opcode::INQUIRY && cdb.bytes()[1] & 1 == 0 && response.data_in.len() > 5 {
        let mut data = response.data_in.to_vec();
        data[5] &= !HIDDEN_FEATURES;
        response.data_in = data.into();
    }
    response
}
