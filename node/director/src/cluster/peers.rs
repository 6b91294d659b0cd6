//! The task that requests the other directors' reports and acts on them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use twinrail_common::clock;
use twinrail_failover::Health;
use twinrail_raft_store::store::disk_used;

use super::core::{Core, SharedCore};
use super::recovery::look_around::{is_left_alone, was_removed};
use super::upgrade::raise_old_level;
use crate::machine::restart;
use crate::raft::clocks::look_at_clocks;
use crate::raft::leadership::step_aside_if_nobody_calls;
use crate::raft::stores::{ask_for_store, find_held};

const ASK_EVERY: Duration = Duration::from_secs(1);
/// The usage of the store's file system, in percent, from which a warning is logged.
const NEARLY_FULL: u32 = 90;
/// The base-2 logarithm of the most rounds that a director in another cluster waits before restarting.
const MOST_PATIENCE: u32 = 9;

/// Rounds without a leader before one is looked for at the others' addresses: they say no hello to a director that was removed.
const LOOKED_FOR_EVERY: u32 = 5;

/// Also queries at once when a director's health changes, so that a rolled-back store finds out before it votes.
pub(crate) async fn ask_for_stores(core: SharedCore) {
    let mut every = clock::every(ASK_EVERY);
    let (mut healths, mut correction, mut ahead_since, mut full) = (Vec::new(), 0, None, false);
    let (mut elsewhere_for, mut unled_for, mut looked_at) = (0, 0, 0);
    let mut verdicts = core.control.verdicts();
    loop {
        tokio::select! {
            _ = every.tick() => {}
            _ = verdicts.changed() => {
                let now = healths_of(&core);
                if std::mem::replace(&mut healths, now.clone()) == now {
                    continue;
                }
            }
        }
        let members = core.members.all();
        let is_listed = |id| members.values().any(|member| member.id == id);
        core.consensus.peers.retain(is_listed);
        core.reports.directors.retain(is_listed);
        let used_percent = disk_used(&core.config.data_dir).unwrap_or(0);
        core.reports.directors.update_own(|report| report.disk_used = used_percent);
        let others =
            members.iter().filter(|(name, _)| **name != core.own && core.control.health(name) != Health::Failed);
        join_all(others.map(|(name, member)| ask_for_store(&core.consensus, name, member.id))).await;
        find_held(&core.consensus).await;
        let heard = 1 + core.consensus.peers.heard(&core.consensus.voter_ids(), clock::now());
        core.consensus.peers.history.hears.store(heard as u32, Ordering::Relaxed);
        if core.consensus.leads() && core.consensus.read_index().await.is_ok() {
            core.consensus.peers.settled.note(clock::now());
            // A failure is reported to the next client that asks for a change.
            _ = raise_old_level(&core).await;
        }
        elsewhere_for = if core.belongs_elsewhere() { elsewhere_for + 1 } else { 0 };
        if core.gives_way() || elsewhere_for > 1 << restart::times().min(MOST_PATIENCE) {
            core.consensus.peers.other_branch.notify_one();
        }
        unled_for = if core.consensus.peers.settled.is_led(clock::now()) { 0 } else { unled_for + 1 };
        let alone = members.keys().all(|name| *name == core.own || core.control.health(name) == Health::Failed);
        let due = unled_for % LOOKED_FOR_EVERY == LOOKED_FOR_EVERY - 1;
        looked_at = (looked_at + 1) % LOOKED_FOR_EVERY;
        if looked_at == 0 && is_left_alone(&core).await {
            core.consensus.peers.other_branch.notify_one();
        }
        if (due || alone && members.len() > 1) && was_removed(&core).await {
            core.consensus.peers.other_branch.notify_one();
        }
        core.outrun_other_branch().await;
        step_aside_if_nobody_calls(&core.consensus).await;
        look_at_clocks(&core.consensus, &mut correction, &mut ahead_since).await;
        if std::mem::replace(&mut full, used_percent >= NEARLY_FULL) != full {
            let what = if full { "is nearly full" } else { "has free space again" };
            tracing::warn!(used_percent, "the store's disk {what}");
        }
    }
}

fn healths_of(core: &Core) -> Vec<Health> {
    core.members.all().keys().map(|name| core.control.health(name)).collect()
}
