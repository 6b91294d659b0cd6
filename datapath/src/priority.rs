//! Thread priorities. Ordinary programs must not delay the threads that carry frames and commands, or the threads that
//! decide their routes: failovers and planned moves wait for those.

use twinrail_datapath_sys::{set_nice, set_realtime};

/// How a thread stands to ordinary programs, which have the niceness 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// It does little, and must do that on time.
    Beacons,
    /// A server's disk requests pass through it. Niceness is not enough for that: it counts only within a control
    /// group, and a thread that wakes up may still wait for a whole time slice.
    Disks,
    /// A director's elections and leases wait for it. It must get its turn when all servers attach at once.
    Consensus,
    /// Frames and commands pass through it.
    Serving,
    /// It decides what is carried, and tells others.
    Deciding,
}

impl Priority {
    fn niceness(self) -> i32 {
        match self {
            Self::Beacons => -20,
            Self::Disks | Self::Consensus | Self::Serving => -10,
            Self::Deciding => -5,
        }
    }

    fn realtime(self) -> Option<i32> {
        match self {
            Self::Beacons => Some(2),
            Self::Disks => Some(1),
            Self::Consensus | Self::Serving | Self::Deciding => None,
        }
    }

    /// Applies to the calling thread, and those that it starts. Returns whether it is now a real-time thread. Where that
    /// is not allowed it only gets its niceness, and without CAP_SYS_NICE it runs as ordinary programs do.
    pub fn take(self) -> bool {
        match self.realtime().map(set_realtime) {
            Some(Ok(())) => return true,
            Some(Err(error)) if self == Self::Beacons => tracing::warn!(
                %error,
                "cannot send beacons with real-time priority, so load on this machine may cause needless failovers"
            ),
            _ => {}
        }
        if let Err(error) = set_nice(self.niceness()) {
            tracing::info!(%error, ?self, "cannot raise a thread's priority; this needs CAP_SYS_NICE");
        }
        false
    }
}
