use std::ffi::{c_int, c_uint};
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;

use crate::check;
use crate::interface::request_for;

/// A TAP device of ours. Each read gives and each write takes one frame with an offload header of 10 bytes before it.
/// The device goes away with the last descriptor of it.
#[derive(Debug)]
pub struct Tap {
    file: File,
}

/// What we take from the kernel undone: checksums, and segments of TCP and UDP.
const OFFLOADS: c_uint =
    libc::TUN_F_CSUM | libc::TUN_F_TSO4 | libc::TUN_F_TSO6 | libc::TUN_F_TSO_ECN | libc::TUN_F_USO4 | libc::TUN_F_USO6;

/// The same for kernels before 6.2, which do not know segments of UDP.
const OLDER_OFFLOADS: c_uint = libc::TUN_F_CSUM | libc::TUN_F_TSO4 | libc::TUN_F_TSO6 | libc::TUN_F_TSO_ECN;

impl Tap {
    /// Makes the device; fails when any device has this name. `InvalidInput`: the name is empty or longer than 15
    /// bytes.
    pub fn create(name: &str) -> io::Result<Self> {
        let tap = Self { file: open_device(name, libc::IFF_TAP | libc::IFF_VNET_HDR | libc::IFF_TUN_EXCL)? };
        tap.set_header()?;
        tap.set_offloads()?;
        Ok(tap)
    }

    /// Its present name, in whichever namespace it is. Fails when somebody has removed it.
    pub fn name(&self) -> io::Result<String> {
        let mut request = request_for(b"").ok_or(io::ErrorKind::InvalidInput)?;
        // SAFETY: TUNGETIFF writes an ifreq, and `request` is one.
        check(unsafe { libc::ioctl(self.file.as_raw_fd(), libc::TUNGETIFF, &raw mut request) })?;
        let name: Vec<u8> = request.ifr_name.iter().map(|it| it.to_ne_bytes()[0]).take_while(|it| *it != 0).collect();
        Ok(String::from_utf8_lossy(&name).into_owned())
    }

    /// Closes the device but keeps it, so that this user can open it by its name.
    pub fn hand_to(self, user: u32) -> io::Result<()> {
        for (what, value) in [(libc::TUNSETOFFLOAD, 0), (libc::TUNSETOWNER, user), (libc::TUNSETPERSIST, 1)] {
            // SAFETY: these calls take their value in place of a pointer.
            check(unsafe { libc::ioctl(self.file.as_raw_fd(), what, libc::c_ulong::from(value)) })?;
        }
        Ok(())
    }

    fn set_header(&self) -> io::Result<()> {
        for (what, value) in [(libc::TUNSETVNETHDRSZ, 10 as c_int), (libc::TUNSETVNETLE, 1)] {
            // SAFETY: both calls read an int, and `value` is one.
            check(unsafe { libc::ioctl(self.file.as_raw_fd(), what, &raw const value) })?;
        }
        Ok(())
    }

    fn set_offloads(&self) -> io::Result<()> {
        let set = |offloads: c_uint| {
            // SAFETY: TUNSETOFFLOAD takes its value in place of a pointer.
            check(unsafe { libc::ioctl(self.file.as_raw_fd(), libc::TUNSETOFFLOAD, libc::c_ulong::from(offloads)) })
        };
        set(OFFLOADS).or_else(|_| set(OLDER_OFFLOADS)).map(drop)
    }

    /// One frame; `WouldBlock`: no frame is waiting. A frame that is longer than the buffer is cut.
    pub fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        (&self.file).read(buffer)
    }

    pub fn write(&self, frame: &[u8]) -> io::Result<usize> {
        (&self.file).write(frame)
    }
}

/// Creates a TUN device with InfiniBand's link type, which stands in for IPoIB in tests. The file reads and writes IP
/// packets, and does not block.
pub fn create_infiniband_tun(name: &str) -> io::Result<File> {
    let file = open_device(name, libc::IFF_TUN | libc::IFF_TUN_EXCL)?;
    // SAFETY: TUNSETLINK takes its value in place of a pointer.
    check(unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETLINK, libc::c_ulong::from(libc::ARPHRD_INFINIBAND)) })?;
    Ok(file)
}

/// Opens a persistent TAP device as QEMU does, for tests. Frames have an offload header, and the file does not block.
pub fn open_tap(name: &str) -> io::Result<File> {
    open_device(name, libc::IFF_TAP | libc::IFF_VNET_HDR)
}

fn open_device(name: &str, flags: c_int) -> io::Result<File> {
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NONBLOCK | libc::O_CLOEXEC)
        .open("/dev/net/tun")?;
    let Some(mut request) = request_for(name.as_bytes()).filter(|_| !name.is_empty()) else {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "a device name must have 1 to 15 bytes"));
    };
    request.ifr_ifru.ifru_flags = (flags | libc::IFF_NO_PI) as i16;
    // SAFETY: TUNSETIFF reads and writes an ifreq, and `request` is one.
    check(unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETIFF, &raw mut request) })?;
    Ok(file)
}

/// Of a device that another process has made.
impl From<OwnedFd> for Tap {
    fn from(fd: OwnedFd) -> Self {
        Self { file: fd.into() }
    }
}

impl AsFd for Tap {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}
