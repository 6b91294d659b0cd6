//! Keeps a loop device's number from being reused while a link leads to it.
//!
//! The kernel postpones a detach (`losetup -d`, `umount -d`) until the device's last close. So a small shell process,
//! `twinrail-pin`, keeps the device open. When its standard input ends, because the device node is removed or because
//! both the device daemon and the keeper were killed, it first removes the links and then exits.
//!
//! Neither of those can hold the device itself: it could not remove links after SIGKILL, and its last close would wait
//! forever for writes that nobody serves.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use rustix::io::Errno;
use rustix::net::{RecvFlags, Shutdown, recv, shutdown};
use twinrail_common::process::systemd::lasting_name;

use super::loops;

/// Arguments: the device, and its link. udev removes its own links too, but only after the number is free.
const SCRIPT: &str = r#"
trap '' HUP INT TERM
printf twinrail-pin > /proc/self/comm
exec 3< "$1"
echo
read -r _
find "$2" /dev/disk/by-id/twinrail-* -maxdepth 0 \( -lname "*/${1##*/}" -o -lname "*/${1##*/}p*" \) -delete
exec 3<&-
"#;

/// Dropping it removes the links and closes the device.
pub struct Pin {
    /// One socket, whose other end is the process's standard input.
    pub socket: Arc<[File]>,
    /// None: a previous daemon started it.
    child: Option<Child>,
}

impl Pin {
    /// Fails unless `device` is attached to `file`.
    pub fn new(device: &Path, file: &Path, link: &Path) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        let mut child = Command::new("sh")
            .arg0(lasting_name("sh"))
            .args(["-c", SCRIPT, "twinrail-pin"])
            .args([device, &std::path::absolute(link)?])
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let is_open = child.stdout.take().is_some_and(|mut output| output.read_exact(&mut [0]).is_ok());
        let pin = Self { socket: Arc::new([OwnedFd::from(ours).into()]), child: Some(child) };
        if is_open && loops::is_attached(device, file) {
            return Ok(pin);
        }
        Err(io::Error::other("it cannot be opened, or another program has detached it"))
    }

    pub fn adopt(socket: Arc<[File]>) -> Self {
        Self { socket, child: None }
    }

    /// False: the process was killed.
    pub fn holds(&self) -> bool {
        let is_silent = |socket| recv(socket, &mut [0], RecvFlags::DONTWAIT).is_err_and(|errno| errno == Errno::AGAIN);
        self.socket.first().is_some_and(is_silent)
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        if let Some(mut socket) = self.socket.first() {
            _ = shutdown(socket, Shutdown::Write);
            // It ends with the process.
            _ = socket.read_to_end(&mut Vec::new());
        }
        _ = self.child.as_mut().map(Child::wait);
    }
}
