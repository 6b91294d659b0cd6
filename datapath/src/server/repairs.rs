//! Decides when the devices of the vNICs are examined. That takes several system calls for each device, so an idle
//! server does not do it.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use twinrail_datapath_sys::Notifications;

use super::forwarding::Adapter;
use crate::edge::kernel::is_missing;
use crate::error::{EdgeError, Problem};

/// `linux/rtnetlink.h`: RTNLGRP_LINK, RTNLGRP_TC, and RTNLGRP_IPV6_IFADDR, which shows that IPv6 was enabled.
const GROUPS: [u32; 3] = [1, 4, 9];

pub(super) struct Repairs {
    notifications: Notifications,
    is_due: AtomicBool,
}

impl Repairs {
    pub fn new() -> io::Result<Self> {
        Ok(Self { notifications: Notifications::subscribe(&GROUPS)?, is_due: false.into() })
    }

    /// An adopted device may have been changed while no agent ran.
    pub fn schedule(&self) {
        self.is_due.store(true, Ordering::Relaxed);
    }

    /// Returns the repairs that failed. The next call tries them again.
    pub fn run(&self, adapters: &[Adapter]) -> Vec<Problem> {
        let has_changed = self.notifications.drain();
        if !self.is_due.swap(false, Ordering::Relaxed) && !has_changed {
            return Vec::new();
        }
        let problems: Vec<Problem> = adapters.iter().filter_map(repair).collect();
        if !problems.is_empty() {
            self.schedule();
        }
        problems
    }
}

/// A deleted device is not repaired here: the next table creates it again.
fn repair(adapter: &Adapter) -> Option<Problem> {
    let source = adapter.device.as_ref()?.repair(&adapter.spec).err().filter(|error| !is_missing(error))?;
    Some(Problem::Device { adapter: adapter.id, source: EdgeError::Repair { name: adapter.spec.name.clone(), source } })
}
