//! Keeps a loop device's number from being reused while a link leads to it.
//!
//! The kernel postpones a detach (`losetup -d`, `umount -d`) until the device's last close. So a small shell process,
//! `twinrail-pin`, keeps the device open. When its standard input ends, because the device node is removed or because
//! the device daemon was killed, it first removes the links and then exits.
//!
//! The daemon cannot hold the descriptor itself: it could not remove links after SIGKILL, and its last close would wait
//! forever for writes that only it can serve.

use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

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
"#;

/// Dropping it removes the links and closes the device.
pub struct Pin(Child);

impl Pin {
    /// Fails unless `device` is attached to `file`.
    pub fn new(device: &Path, file: &Path, link: &Path) -> io::Result<Self> {
        let mut command = Command::new("sh");
        command.arg0(lasting_name("sh"));
        command.args(["-c", SCRIPT, "twinrail-pin"]).arg(device).arg(std::path::absolute(link)?);
        let mut pin = Self(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?);
        let is_open = pin.0.stdout.take().is_some_and(|mut it| it.read_exact(&mut [0]).is_ok());
        if is_open && loops::is_attached(device, file) {
            return Ok(pin);
        }
        Err(io::Error::other("it cannot be opened, or another program has detached it"))
    }

    /// False: the process was killed.
    pub fn holds(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        // This closes its standard input first.
        _ = self.0.wait();
    }
}
