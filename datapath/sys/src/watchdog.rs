use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::Path;

use crate::check;

/// `WDIOC_SETTIMEOUT` in `linux/watchdog.h`.
const SET_TIMEOUT: libc::Ioctl = libc::_IOWR::<libc::c_int>(b'W' as u32, 6);
/// `WDIOC_GETSUPPORT`. A `struct watchdog_info` has two words, and then the identity.
const GET_SUPPORT: libc::Ioctl = libc::_IOR::<[u8; 40]>(b'W' as u32, 0);

/// A watchdog device. Opening it starts the timer, which keeps running if this is dropped or the process dies.
#[derive(Debug)]
pub struct WatchdogDevice(File);

impl WatchdogDevice {
    pub fn open(path: &Path) -> io::Result<Self> {
        OpenOptions::new().write(true).open(path).map(Self)
    }

    /// The name that the driver gives itself.
    pub fn identity(&self) -> io::Result<String> {
        let mut info = [0u8; 40];
        // SAFETY: the request writes 40 bytes, and `info` outlives the call.
        check(unsafe { libc::ioctl(self.0.as_raw_fd(), GET_SUPPORT, info.as_mut_ptr()) })?;
        Ok(info[8..].iter().take_while(|byte| **byte != 0).map(|byte| char::from(*byte)).collect())
    }

    /// Restarts the timer with this timeout. Returns the timeout that the driver chose.
    pub fn reset_after(&self, seconds: u16) -> io::Result<u32> {
        let mut timeout = libc::c_int::from(seconds);
        // SAFETY: the request reads and writes one int, and `timeout` outlives the call.
        check(unsafe { libc::ioctl(self.0.as_raw_fd(), SET_TIMEOUT, &raw mut timeout) })?;
        Ok(timeout.unsigned_abs())
    }

    /// Stops the timer with the "magic close" of the kernel's watchdog API.
    pub fn disarm(mut self) -> io::Result<()> {
        self.0.write_all(b"V")
    }
}
