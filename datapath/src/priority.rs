//! Thread priorities. Ordinary programs must not delay the threads that carry frames and commands, or the threads that
//! decide their routes: failovers and planned moves wait for those.

use twinrail_datapath_sys::{set_nice, set_realtime};

/// How a thread stands to ordinary programs, which have the niceness 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// It does little, and must do that on time.
    Beacons,
    /// Frames and commands pass through it.
    Serving,
    /// It decides what is carried, and tells others.
    Deciding,
}

impl Priority {
    fn niceness(self) -> i32 {
        match self {
            Self::Beacons => -20,
            Self::Serving => -10,
            Self::Deciding => -5,
        }
    }

    /// For the calling thread, and those that it starts. Without the right to that (CAP_SYS_NICE) it runs as ordinary programs do.
    pub fn take(self) {
        if self == Self::Beacons && set_realtime().is_ok() {
            return;
        }
        if let Err(error) = set_nice(self.niceness()) {
            tracing::info!(%error, ?self, "cannot raise a thread's priority; this needs CAP_SYS_NICE");
        }
    }
}
