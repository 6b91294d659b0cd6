//! The calls to a watchdog's driver.

#![expect(clippy::disallowed_methods, reason = "/dev and /sys")]

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{major, minor};
use twinrail_datapath::WatchdogDevice;

/// The device number of `/dev/watchdog`, which is the first watchdog, or IPMI's if sysfs has no first one.
const LEGACY_DEVICE: (u32, u32) = (10, 130);

pub trait Device {
    /// Whether the driver has `nowayout`. This does not start the timer.
    fn cannot_stop(&self) -> bool;
    /// Starts the timer, and returns the driver's name.
    fn open(&mut self) -> io::Result<String>;
    /// Restarts the timer, and returns the timeout that the driver chose. A refused timeout does not restart it.
    fn set_timeout(&mut self, seconds: u16) -> io::Result<u32>;
    /// Stops the timer, if the device is open.
    fn close(&mut self) -> io::Result<()>;
}

pub struct Hardware {
    path: PathBuf,
    open: Option<WatchdogDevice>,
}

impl Hardware {
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned(), open: None }
    }
}

impl Device for Hardware {
    fn cannot_stop(&self) -> bool {
        let Ok(number) = self.path.metadata().map(|metadata| metadata.rdev()) else { return false };
        let read = |directory: &str| std::fs::read_to_string(format!("{directory}/nowayout"));
        let nowayout = match (major(number), minor(number)) {
            LEGACY_DEVICE => {
                read("/sys/class/watchdog/watchdog0").or_else(|_| read("/sys/module/ipmi_watchdog/parameters"))
            }
            (major, minor) => read(&format!("/sys/dev/char/{major}:{minor}")),
        };
        nowayout.is_ok_and(|value| matches!(value.trim(), "1" | "Y"))
    }

    fn open(&mut self) -> io::Result<String> {
        let device = WatchdogDevice::open(&self.path)?;
        // Another kind of file must not get the character that stops a watchdog.
        let identity =
            device.identity().map_err(|error| io::Error::other(format!("it is not a watchdog ({error})")))?;
        self.open = Some(device);
        Ok(identity)
    }

    fn set_timeout(&mut self, seconds: u16) -> io::Result<u32> {
        self.open.as_ref().ok_or(io::ErrorKind::NotConnected)?.reset_after(seconds)
    }

    fn close(&mut self) -> io::Result<()> {
        self.open.take().map_or(Ok(()), WatchdogDevice::disarm)
    }
}
