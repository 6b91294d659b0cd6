use std::io;

use crate::check;

/// Sets the niceness of the calling thread alone. Values below 0 need CAP_SYS_NICE.
pub fn set_nice(nice: i32) -> io::Result<()> {
    // On Linux, `None` selects the calling thread, not the process.
    Ok(rustix::process::setpriority_process(None, nice)?)
}

/// Lets the calling thread run before all ordinary ones (SCHED_FIFO, at its lowest priority). It needs CAP_SYS_NICE.
pub fn set_realtime() -> io::Result<()> {
    let lowest = libc::sched_param { sched_priority: 1 };
    // SAFETY: `lowest` outlives the call. On Linux, 0 means the calling thread, not the process.
    check(unsafe { libc::sched_setscheduler(0, libc::SCHED_FIFO, &raw const lowest) }).map(drop)
}

/// Switches SCHED_BATCH on or off for the calling thread; a batch thread does not preempt others when it wakes up.
/// The niceness, and any other policy that an operator has set, are left unchanged.
pub fn set_batching(batching: bool) -> io::Result<()> {
    let (from, to) =
        if batching { (libc::SCHED_OTHER, libc::SCHED_BATCH) } else { (libc::SCHED_BATCH, libc::SCHED_OTHER) };
    // SAFETY: no pointers are passed.
    if check(unsafe { libc::sched_getscheduler(0) })? != from {
        return Ok(());
    }
    let none = libc::sched_param { sched_priority: 0 };
    // SAFETY: `none` outlives the call.
    check(unsafe { libc::sched_setscheduler(0, to, &raw const none) }).map(drop)
}
