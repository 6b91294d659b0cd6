//! The values that adapters had. An array may still give a WWN access to the disks of its former owner, so a pool never
//! allocates it again, until an operator releases it. MACs and IP addresses only linger in caches, leases and firewall
//! rules, so they are reused, but as late as possible.

use std::collections::VecDeque;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{MacAddress, Wwn};

use super::Runs;
use crate::state::Shared;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::state) struct History {
    /// These may also be quarantined, or in use again because they were requested explicitly.
    pub retired_wwns: Runs,
    /// The longest unused first. An entry stays while its value is in use again.
    pub macs: Shared<VecDeque<MacAddress>>,
    /// The same as a set.
    pub mac_runs: Runs,
    pub addresses: Shared<VecDeque<IpAddr>>,
}

/// What a pool of one kind does with the values that adapters had.
#[derive(Debug)]
pub(in crate::state) struct Past<'a, I> {
    pub used_before: &'a Runs,
    /// The order in which they are allocated when no unused value is left. `None`: they never are.
    pub reusable: Option<&'a VecDeque<I>>,
}

impl History {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn of_macs(&self) -> Past<'_, MacAddress> {
        Past { used_before: &self.mac_runs, reusable: Some(&self.macs) }
    }

    pub fn of_wwns(&self) -> Past<'_, Wwn> {
        Past { used_before: &self.retired_wwns, reusable: None }
    }
}

impl<I> Past<'_, I> {
    pub fn is_retired(&self, number: u64) -> bool {
        self.reusable.is_none() && self.used_before.run_of(number).is_some()
    }
}
