#[cfg(feature = "testing")]
use std::sync::{Arc, atomic::AtomicU64, atomic::Ordering};

use crate::rail::Nanos;

/// The time as the engines see it: the machine's monotonic clock, or one that a simulation sets.
#[derive(Clone, Debug)]
pub enum Clock {
    Monotonic,
    #[cfg(feature = "testing")]
    Virtual(Arc<AtomicU64>),
}

impl Clock {
    pub fn now(&self) -> Nanos {
        match self {
            Self::Monotonic => twinrail_datapath_sys::monotonic_ns(),
            #[cfg(feature = "testing")]
            Self::Virtual(time) => time.load(Ordering::Relaxed),
        }
    }
}
