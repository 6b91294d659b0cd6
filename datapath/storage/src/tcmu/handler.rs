//! The thread that passes a TCMU device's commands on.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use twinrail_datapath::Priority;
use twinrail_datapath_sys::{Epoll, EventFd, Events, SharedMemory};

use super::ring::{Entry, Ring};
use crate::disks::{Completion, ScsiDevice};
use crate::lock;
use crate::scsi::{Cdb, Command, Lun, Opcode, Response, Sense, SenseCode, SenseKey, Transfer};

const COMMANDS: u64 = 0;
const STOP: u64 = 1;
const UNBLOCKED: u64 = 2;
/// TPGS, 3PC and PROTECT in byte 5 of the standard INQUIRY data. The home chooses the array's port, and neither
/// EXTENDED COPY nor protection information passes.
const HIDDEN_FEATURES: u8 = 0x39;
/// Every takeover would release these reservations without notice, because it resets the LUN.
const OLD_RESERVATIONS: [Opcode; 4] = [Opcode::RESERVE_6, Opcode::RELEASE_6, Opcode::RESERVE_10, Opcode::RELEASE_10];
/// The largest buffer that replaces an application's smaller one.
const LONGEST_REPORT: u64 = 64 << 10;

/// Dropping it ends the thread.
pub struct Handler {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    uio: File,
    ring: Mutex<Ring>,
    stop: EventFd,
    unblocked: EventFd,
    block_length: u32,
}

impl Handler {
    /// `size`: of the UIO device's memory.
    pub fn start(uio: File, size: usize, block_length: u32, device: ScsiDevice) -> io::Result<Self> {
        let ring = Mutex::new(Ring::new(SharedMemory::map(uio.as_fd(), size)?));
        let shared = Arc::new(Shared { uio, ring, stop: EventFd::new()?, unblocked: EventFd::new()?, block_length });
        let epoll = Epoll::new()?;
        epoll.add(&shared.unblocked, UNBLOCKED)?;
        epoll.add(&shared.uio, COMMANDS)?;
        epoll.add(&shared.stop, STOP)?;
        let own = Arc::clone(&shared);
        let run = move || {
            own.run(&epoll, &device).unwrap_or_else(|error| tracing::error!(%error, "cannot serve a SCSI disk"))
        };
        Ok(Self { shared, thread: Some(std::thread::Builder::new().name("vhba-tcmu".into()).spawn(run)?) })
    }
}

/// Gives the kernel the last responses of a predecessor, and ends its command that must not be repeated.
pub fn finish_predecessor(mut uio: &File, size: usize) -> io::Result<()> {
    Ring::new(SharedMemory::map(uio.as_fd(), size)?).end_unrepeatable();
    uio.write_all(&[0; 4])
}

impl Drop for Handler {
    fn drop(&mut self) {
        self.shared.stop.wake();
        _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Shared {
    fn run(self: &Arc<Self>, epoll: &Epoll, device: &ScsiDevice) -> io::Result<()> {
        Priority::Disks.take();
        let mut events = Events::with_room_for(3);
        loop {
            std::iter::from_fn(|| lock(&self.ring).take()).for_each(|entry| self.submit(entry, device));
            epoll.wait(&mut events, None)?;
            for event in events.iter() {
                match event.token {
                    STOP => return Ok(()),
                    UNBLOCKED => self.unblocked.clear(),
                    _ => (&self.uio).read_exact(&mut [0; 4])?,
                }
            }
        }
    }

    fn submit(self: &Arc<Self>, entry: Entry, device: &ScsiDevice) {
        let command = match command(entry.cdb, entry.length(), self.block_length, || lock(&self.ring).data(&entry)) {
            Ok(command) => command,
            Err(code) => return self.complete(&entry, &Response::check_condition(Sense::illegal_request(code))),
        };
        let (shared, sent) = (Arc::clone(self), command.clone());
        let complete = move |response| {
            let mut response = adapt(&sent, response);
            response.data_in.truncate(entry.length());
            shared.complete(&entry, &response);
        };
        device(command, Completion::new(complete));
    }

    fn complete(&self, entry: &Entry, response: &Response) {
        let mut ring = lock(&self.ring);
        ring.complete(entry, response);
        if ring.is_blocked() {
            self.unblocked.wake();
        }
        drop(ring);
        // This fails only when the device has been deleted.
        _ = (&self.uio).write(&[0; 4]);
    }
}

/// Builds the command for a buffer of `length` bytes. The ring does not state the direction of the data, so a command
/// with data must be a known one.
///
/// The array must never want more data than the buffer holds, because Fibre Channel drivers report such an overrun as a
/// transport error.
fn command(
    cdb: Option<Cdb>,
    length: usize,
    block_length: u32,
    data_out: impl FnOnce() -> Vec<u8>,
) -> Result<Command, SenseCode> {
    let cdb = cdb.filter(|cdb| !OLD_RESERVATIONS.contains(&cdb.opcode())).ok_or(SenseCode::INVALID_OPCODE)?;
    let length = u32::try_from(length).map_err(|_| SenseCode::INVALID_FIELD_IN_UNIT)?;
    let transfer = cdb.transfer(block_length).or((length == 0).then_some(Transfer::None));
    let moves_blocks = cdb.transfer_length().is_some();
    match transfer.ok_or(SenseCode::INVALID_OPCODE)? {
        // Programs often ask for more than they have room for.
        Transfer::In(bytes @ ..=LONGEST_REPORT) if !moves_blocks => {
            Ok(Command::reading(Lun::ZERO, cdb, length.max(bytes as u32)))
        }
        Transfer::In(bytes) | Transfer::Out(bytes) if bytes > length.into() => Err(SenseCode::INVALID_FIELD_IN_UNIT),
        Transfer::Out(_) => Ok(Command::sending(Lun::ZERO, cdb, data_out())),
        Transfer::In(_) | Transfer::None => Ok(Command::reading(Lun::ZERO, cdb, length)),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_command_reaches_the_array_with_too_small_a_buffer() {
        let refused = Err(SenseCode::INVALID_FIELD_IN_UNIT);
        for (cdb, length, expected) in [
            (Cdb::read_16(0, 2), 8192, Ok(8192)),
            (Cdb::read_16(0, 2), 1024, refused),
            (Cdb::read_16(0, 2), 0, refused),
            (Cdb::write_16(0, 2, false), 8192, Ok(8192)),
            (Cdb::write_16(0, 2, false), 4096, refused),
            (Cdb::compare_and_write(0, 1), 4096, refused),
            (Cdb::persistent_reserve_out(0, 0, 24), 8, refused),
            (Cdb::inquiry(255), 36, Ok(255)),
            (Cdb::inquiry(36), 255, Ok(255)),
            (Cdb::read_capacity_10(), 0, Ok(8)),
            (Cdb::report_target_port_groups(u32::MAX), 36, refused),
            (Cdb::test_unit_ready(), 0, Ok(0)),
        ] {
            let command = command(Some(cdb), length, 4096, || vec![0; length]);
            let buffer = command.map(|command| command.data_in_length as usize + command.data_out.len());
            assert_eq!(buffer, expected, "{cdb} with {length} bytes");
        }
    }
}
