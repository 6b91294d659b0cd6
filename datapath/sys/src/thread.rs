use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

use rustix::fs::{Mode, OFlags};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::check;

/// The usual soft limit of open files. `select` cannot handle more.
const SELECTABLE_FILES: u64 = libc::FD_SETSIZE as u64;

/// Sets the niceness of the calling thread alone. Values below 0 need CAP_SYS_NICE.
pub fn set_nice(nice: i32) -> io::Result<()> {
    // On Linux, `None` selects the calling thread, not the process.
    Ok(rustix::process::setpriority_process(None, nice)?)
}

/// Lets the calling thread run before all ordinary ones (SCHED_RR). The lowest priority is 1. It needs CAP_SYS_NICE.
pub fn set_realtime(priority: i32) -> io::Result<()> {
    let parameters = libc::sched_param { sched_priority: priority };
    // SAFETY: `parameters` outlives the call. On Linux, 0 means the calling thread, not the process.
    check(unsafe { libc::sched_setscheduler(0, libc::SCHED_RR, &raw const parameters) }).map(drop)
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

/// Keeps a child from inheriting what this process needs to serve disks: its priority, its exemptions from the OOM
/// killer and from the limits on dirty pages, its allocator's refusal of transparent huge pages, and its limit of open
/// files.
pub fn reset_inherited_settings(command: &mut Command) {
    command.env_remove("RDMAV_ALLOW_DISASSOC_DESTROY");
    let reset = || {
        // Each call fails only without the capability that the parent needed for the opposite change.
        _ = set_nice(0);
        _ = set_batching(false);
        _ = rustix::process::configure_io_flusher_behavior(false);
        _ = rustix::thread::disable_transparent_huge_pages(false);
        let files = getrlimit(Resource::Nofile);
        _ = setrlimit(
            Resource::Nofile,
            Rlimit { current: files.current.map(|limit| limit.min(SELECTABLE_FILES)), ..files },
        );
        let adjustment = rustix::fs::open(c"/proc/self/oom_score_adj", OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty());
        _ = adjustment.and_then(|file| rustix::io::write(file, b"0"));
        Ok(())
    };
    // SAFETY: the closure only makes system calls. It does not allocate or lock.
    unsafe { command.pre_exec(reset) };
}
