use std::io;

use crate::check;

/// Sets the niceness of the calling thread alone. Values below 0 need CAP_SYS_NICE.
pub fn set_nice(nice: i32) -> io::Result<()> {
    // SAFETY: no pointers are passed. On Linux, 0 means the calling thread, not the process.
    check(unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) }).map(drop)
}
