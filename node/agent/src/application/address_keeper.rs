//! Restores the addresses, routes and rules that another program removes from a profile's vNICs.
//!
//! It has a task of its own, because the supervisor may wait minutes for a disk or a service.

use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use twinrail_common::status::reason::problem;
use twinrail_datapath::Notifications;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::addresses;
use super::plan::Nic;

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// `linux/rtnetlink.h`: RTNLGRP_LINK, and the groups for the addresses, routes and rules of IPv4 and IPv6.
const GROUPS: [u32; 7] = [1, 5, 7, 8, 9, 11, 19];

#[derive(Debug)]
pub struct AddressKeeper {
    problem: watch::Receiver<Option<Problem>>,
    task: JoinSet<()>,
}

impl AddressKeeper {
    /// `nics`: the configured vNICs, each with the index of its device.
    pub fn start(nics: Vec<(Nic, i32)>) -> Self {
        let (sender, problem) = watch::channel(None);
        let mut task = JoinSet::new();
        task.spawn(keep(nics, sender));
        Self { problem, task }
    }

    /// What it could not restore.
    pub fn problem(&self) -> Option<Problem> {
        self.problem.borrow().clone()
    }

    /// Nothing is restored after this returns.
    pub async fn stop(mut self) {
        self.task.shutdown().await;
    }
}

/// Reading the configuration takes several processes, so it is read only after the kernel has announced a change.
async fn keep(nics: Vec<(Nic, i32)>, reported: watch::Sender<Option<Problem>>) {
    let network = nics.first().map(|(nic, _)| nic.network.clone()).unwrap_or_default();
    let notifications = network.enter(|| Notifications::subscribe(&GROUPS)).ok();
    let mut is_due = true;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        is_due |= notifications.as_ref().is_none_or(Notifications::drain);
        let mut failure = addresses::restrict_servers_arp(&network).err();
        // The kernel announces no change of these settings.
        for (nic, _) in nics.iter().filter(|(nic, index)| is_present(nic, *index)) {
            _ = addresses::restrict_arp(&network, nic.device.as_str());
        }
        if is_due {
            for (nic, index) in &nics {
                failure = failure.or(restore(nic, *index).await.err());
            }
        }
        is_due = failure.is_some();
        reported.send_replace(failure.map(|text| problem(Reason::AddressFailed, text)));
    }
}

/// A device that has moved to a container is left alone, and one that was recreated is the supervisor's work.
async fn restore(nic: &Nic, index: i32) -> Result<(), String> {
    let device = &nic.device;
    if !is_present(nic, index) {
        return Ok(());
    }
    match addresses::restore(nic).await {
        Ok(restored) if !restored.is_empty() => {
            tracing::warn!(%device, "restored what was removed from a vNIC: {}", restored.join(", "));
            Ok(())
        }
        Err(cause) if is_present(nic, index) => Err(format!("cannot restore the addresses of {device}: {cause}")),
        _ => Ok(()),
    }
}

fn is_present(nic: &Nic, index: i32) -> bool {
    nic.index().is_ok_and(|present| present == index)
}
