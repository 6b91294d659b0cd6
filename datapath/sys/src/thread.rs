use std::io;

use crate::check;

/// Sets the niceness of the calling thread alone. Values below 0 need CAP_SYS_NICE.
pub fn set_nice(nice: i32) -> io::Result<()> {
    // SAFETY: no pointers are passed. On Linux, 0 means the calling thread, not the process.
    check(unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) }).map(drop)
}

/// Lets the calling thread run before all ordinary ones (SCHED_FIFO, at its lowest priority). It needs CAP_SYS_NICE.
pub fn set_realtime() -> io::Result<()> {
    let lowest = libc::sched_param { sched_priority: 1 };
    // SAFETY: `lowest` outlives the call. On Linux, 0 means the calling thread, not the process.
    check(unsafe { libc::sched_setscheduler(0, libc::SCHED_FIFO, &raw const lowest) }).map(drop)
}
