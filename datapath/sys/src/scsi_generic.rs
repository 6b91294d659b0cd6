//! The SCSI generic driver (`/dev/sgN`), through its asynchronous version 3 interface.

use std::collections::BTreeMap;
use std::ffi::c_int;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use crate::check;

const MAJOR: u32 = 21;
/// `SG_MAX_QUEUE`: the driver's limit for each open file.
const QUEUE: usize = 16;
const SENSE_BYTES: u8 = 96;
const DXFER_NONE: c_int = -1;
const DXFER_TO_DEV: c_int = -2;
/// A read whose kernel buffer starts as a copy of ours. Some drivers report no residual, and a short transfer would
/// otherwise end with an earlier command's data.
const DXFER_TO_FROM_DEV: c_int = -4;
const FLAG_Q_AT_TAIL: u32 = 0x10;
const SG_SCSI_RESET: libc::Ioctl = 0x2284;
const RESET_NOTHING: c_int = 0;
const RESET_DEVICE: c_int = 1;
const RESET_NO_ESCALATE: c_int = 0x100;

/// `struct sg_io_hdr`.
#[repr(C)]
#[derive(Default)]
struct Header {
    interface_id: c_int,
    dxfer_direction: c_int,
    cmd_len: u8,
    mx_sb_len: u8,
    iovec_count: u16,
    dxfer_len: u32,
    dxferp: usize,
    cmdp: usize,
    sbp: usize,
    timeout: u32,
    flags: u32,
    pack_id: c_int,
    usr_ptr: usize,
    status: u8,
    masked_status: u8,
    msg_status: u8,
    sb_len_wr: u8,
    host_status: u16,
    driver_status: u16,
    resid: c_int,
    duration: u32,
    info: u32,
}

/// An open device, readable when a command has completed. Each command has a context `T`.
pub struct ScsiGeneric<T> {
    file: File,
    /// The kernel has the addresses of these buffers, and fills them during `read`.
    pending: BTreeMap<usize, ScsiCompletion<T>>,
    submitted: usize,
}

pub struct ScsiCompletion<T> {
    pub context: T,
    pub status: u8,
    /// One of the kernel's `DID_*` codes.
    pub host_status: u16,
    pub sense: Vec<u8>,
    pub data_in: Vec<u8>,
    pub residual: u32,
}

impl<T> ScsiGeneric<T> {
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open(path)?;
        let metadata = file.metadata()?;
        if !metadata.file_type().is_char_device() || rustix::fs::major(metadata.rdev()) != MAJOR {
            return Err(io::Error::other("not a SCSI generic device"));
        }
        Ok(Self { file, pending: BTreeMap::new(), submitted: 0 })
    }

    pub fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    pub fn has_room(&self) -> bool {
        self.pending.len() < QUEUE
    }

    /// Queues a command. It can transfer data in only one direction.
    pub fn submit(
        &mut self,
        context: T,
        cdb: &[u8],
        data_out: &[u8],
        length_in: u32,
        timeout_ms: u32,
    ) -> io::Result<()> {
        let (mut data_in, mut sense) = (vec![0u8; length_in as usize], vec![0u8; SENSE_BYTES.into()]);
        let (dxfer_direction, dxferp, dxfer_len) = match (u32::try_from(data_out.len()), length_in) {
            (Ok(0), 0) => (DXFER_NONE, 0, 0),
            (Ok(0), length) => (DXFER_TO_FROM_DEV, data_in.as_mut_ptr() as usize, length),
            (Ok(length), 0) => (DXFER_TO_DEV, data_out.as_ptr() as usize, length),
            _ => return Err(io::ErrorKind::InvalidInput.into()),
        };
        self.submitted += 1;
        let header = Header {
            interface_id: b'S'.into(),
            dxfer_direction,
            cmd_len: cdb.len().try_into().map_err(|_| io::ErrorKind::InvalidInput)?,
            mx_sb_len: SENSE_BYTES,
            dxfer_len,
            dxferp,
            cmdp: cdb.as_ptr() as usize,
            sbp: sense.as_mut_ptr() as usize,
            timeout: timeout_ms,
            flags: FLAG_Q_AT_TAIL,
            usr_ptr: self.submitted,
            ..Header::default()
        };
        // SAFETY: each address in the header is valid for its length. Without SG_FLAG_DIRECT_IO the driver copies `cdb`
        // and `data_out` during this call. It writes the other two buffers only in `complete`; `pending` keeps them.
        check(unsafe { libc::write(self.file.as_raw_fd(), (&raw const header).cast(), size_of::<Header>()) } as c_int)?;
        let pending = ScsiCompletion { context, status: 0, host_status: 0, sense, data_in, residual: 0 };
        self.pending.insert(self.submitted, pending);
        Ok(())
    }

    /// Takes a completed command, if there is one.
    pub fn complete(&mut self) -> io::Result<Option<ScsiCompletion<T>>> {
        let mut header = Header::default();
        // SAFETY: the driver writes to `header`, and to the buffers of one entry of `pending`, which are not borrowed.
        let read = unsafe { libc::read(self.file.as_raw_fd(), (&raw mut header).cast(), size_of::<Header>()) };
        if let Err(error) = check(read as c_int) {
            return if error.kind() == io::ErrorKind::WouldBlock { Ok(None) } else { Err(error) };
        }
        let mut done = self.pending.remove(&header.usr_ptr).ok_or(io::ErrorKind::InvalidData)?;
        let residual = u32::try_from(header.resid).unwrap_or(0).min(header.dxfer_len);
        done.sense.truncate(header.sb_len_wr.into());
        done.data_in.truncate((header.dxfer_len - residual) as usize);
        Ok(Some(ScsiCompletion { status: header.status, host_status: header.host_status, residual, ..done }))
    }

    /// Sends LUN RESET and blocks until it is answered. A failure does not escalate to the target or the HBA.
    pub fn reset_lun(&self) -> io::Result<()> {
        self.reset(RESET_DEVICE | RESET_NO_ESCALATE)
    }

    /// Whether this process has the capabilities for [`Self::reset_lun`].
    pub fn may_reset(&self) -> bool {
        !self.reset(RESET_NOTHING).is_err_and(|it| it.kind() == io::ErrorKind::PermissionDenied)
    }

    fn reset(&self, kind: c_int) -> io::Result<()> {
        // SAFETY: the request reads one int.
        check(unsafe { libc::ioctl(self.file.as_raw_fd(), SG_SCSI_RESET, &raw const kind) }).map(drop)
    }
}

impl<T> AsFd for ScsiGeneric<T> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}
