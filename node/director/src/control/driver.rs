//! The loop that drives the control core. It shows which part of a director talks to which.
//!
//! ```text
//!   Raft: leadership, members ──┐                ┌──▶ publish ──▶ datapath, vHBAs ──┐
//!   state machine: applied ─────┤                ├──▶ lease ────▶ the leader ───────┤
//!   datapath: paths ────────────┼──▶ Control ────┼──▶ jobs, moves ──▶ Raft ─────────┤
//!   vHBAs: adopted, admitted ───┤                ├──▶ agents: assignments           │
//!   inbox ──────────────────────┘                └──▶ datapath, vHBAs: lease, timing│
//!     ▲  agents, ports, other directors' requests for leases                        │
//!     └──────────────────────────────── answers ────────────────────────────────────┘
//! ```
//!
//! The loop never waits for an effect: what takes time runs in a task, and answers through the inbox.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use twinrail_common::clock;
use twinrail_common::link::PathTable;
use twinrail_common::process::systemd::Watchdog;
use twinrail_control::{Effect, Event, Leadership, Member, Store};
use twinrail_failover::{Moment, detector};
use twinrail_proto::domain::{Name, Revision, Timing};
use twinrail_raft_store::store::{RevisionEvents, Subscription};

use super::inspection::run_move_task;
use super::jobs;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::calls::{convert, lease};
use crate::cluster::core::{Core, SharedCore};
use crate::machine::control::{INBOX, Input, LeaseAnswer};
use crate::raft::peers::Vote;
use crate::serving::grace::{ask_servers, extend_lease, extend_server_leases};
use crate::serving::publish;
use crate::serving::servers::spares;
use crate::serving::timing::use_timing;
use crate::serving::uplinks::ports;

/// Runs until the state machine, Raft or the datapath ends. `tables` gets the number of each table to publish.
pub(crate) async fn drive(core: SharedCore, mut inbox: mpsc::Receiver<Input>, tables: watch::Sender<u64>) {
    let (mut raft, mut paths) = (core.consensus.raft.server_metrics(), core.links.paths().clone());
    let (mut applied, mut notices) = (core.state.applied(), core.state.subscribe());
    let (mut adopted, mut admitted) = (core.vhbas.shared.adopted(), core.vhbas.shared.changed());
    let mut driver = Driver::new(core.clone(), tables);
    let (mut inputs, mut watchdog) = (Vec::new(), Watchdog::from_environment());
    loop {
        let (path_table, table) = (paths.borrow_and_update().clone(), *adopted.borrow_and_update());
        let facts = driver.known.update(&core, path_table, table);
        // The notices of a revision are there before it counts as applied.
        let revision = *applied.borrow_and_update();
        let deadline = driver.step(facts, revision, drain(&mut notices), &mut inputs);
        let event = tokio::select! {
            _ = inbox.recv_many(&mut inputs, INBOX) => continue,
            changed = raft.changed() => if changed.is_ok() { continue } else { return },
            changed = applied.changed() => if changed.is_ok() { continue } else { return },
            changed = paths.changed() => if changed.is_ok() { continue } else { return },
            () = watchdog.feed() => continue,
            Ok(()) = adopted.changed() => continue,
            Ok(()) = admitted.changed() => Event::Admitted(convert::admitted(core.vhbas.shared.admitted())),
            () = core.vhbas.shared.hurried() => Event::RenewNow,
            () = core.control.republish.notified() => Event::Republish,
            () = clock::sleep_until(Some(deadline)) => Event::Tick,
        };
        inputs.push((event, None));
    }
}

struct Driver {
    core: SharedCore,
    known: Known,
    applied: Option<Revision>,
    timing: Timing,
    tables: watch::Sender<u64>,
    answers: BTreeMap<u64, LeaseAnswer>,
    tasks: JoinSet<()>,
}

impl Driver {
    fn new(core: SharedCore, tables: watch::Sender<u64>) -> Self {
        let (known, applied, answers, tasks) = Default::default();
        Self { timing: core.control.timing(), core, known, applied, tables, answers, tasks }
    }

    /// Gives the core what has changed, then the inputs, and performs its effects. Returns the next deadline.
    fn step(
        &mut self,
        facts: Vec<Event<'static>>,
        revision: Revision,
        changed: Option<Vec<Arc<RevisionEvents>>>,
        inputs: &mut Vec<Input>,
    ) -> Moment {
        let before = self.applied.replace(revision);
        let changes = before.and(changed.as_ref()).map(|it| it.iter().flat_map(|it| &it.events).collect::<Vec<_>>());
        let is_news = before != Some(revision) || changes.as_ref().is_none_or(|it| !it.is_empty());
        let applied = is_news.then_some(Event::Applied { revision, changes });
        let inputs = inputs.drain(..).map(|(event, answer)| {
            if let (Event::LeaseRequested { ticket, .. }, Some(answer)) = (&event, answer) {
                self.answers.insert(*ticket, answer);
            }
            event
        });
        let (effects, deadline) = {
            let (state, mut control) = (self.core.state.read(), self.core.control.core.lock());
            let events = facts.into_iter().chain(applied).chain(inputs);
            (control.on_events(events, &state, clock::both()), control.next_deadline())
        };
        effects.into_iter().for_each(|it| self.perform(it));
        while let Some(ended) = self.tasks.try_join_next() {
            ended.expect("a task of the control core failed");
        }
        deadline
    }

    fn perform(&mut self, effect: Effect) {
        let core = &self.core;
        match effect {
            Effect::Timing { own, of_others } => {
                use_timing(core, own, of_others);
                let timing = core.control.timing();
                if std::mem::replace(&mut self.timing, timing) != timing {
                    tracing::info!(%timing, "the cluster's timing changed");
                }
            }
            Effect::Verdicts(verdicts) => {
                core.control.announce_verdict();
                verdicts.iter().for_each(log_verdict);
            }
            Effect::Port(change) => ports::log(&core.state, &core.own, &change),
            Effect::Publish(table) => _ = self.tables.send_replace(table),
            Effect::Settled => core.vhbas.close_given_up(),
            Effect::NotifyAgents(servers) => core.reports.agents.notify(servers.as_ref()),
            Effect::Serving(carrying) => publish::trace(&core.own, &carrying),
            Effect::CountTraffic => _ = self.tasks.spawn(spares::count_traffic(core.clone())),
            Effect::RenewLease(renewal) => _ = self.tasks.spawn(lease::renew(core.clone(), renewal)),
            Effect::ExtendLease(lease) => extend_lease(core, lease),
            Effect::AskServers(requests) => ask_servers(core, requests),
            Effect::ExtendServerLeases(leases) => extend_server_leases(core, leases),
            Effect::AnswerLease { ticket, answer } => _ = self.answers.remove(&ticket).map(|it| it.send(answer)),
            Effect::Job(job) => _ = self.tasks.spawn(jobs::run(core.clone(), *job)),
            Effect::Move(task) => _ = self.tasks.spawn(run_move_task(Cluster::new(core.clone()), *task)),
        }
    }
}

/// The facts that the core has.
#[derive(Default)]
struct Known {
    leadership: Leadership,
    members: BTreeMap<Name, Member>,
    paths: Arc<PathTable>,
    adopted: u64,
}

impl Known {
    /// Returns an event for each fact that has changed.
    fn update(&mut self, core: &Core, paths: Arc<PathTable>, adopted: u64) -> Vec<Event<'static>> {
        let new_paths = !Arc::ptr_eq(&self.paths, &paths);
        self.paths = paths;
        let events = [
            renewed(&mut self.members, members(core)).map(Event::Members),
            new_paths.then(|| Event::Paths(convert::paths(&self.paths))),
            renewed(&mut self.leadership, leadership(core)).map(Event::Leadership),
            renewed(&mut self.adopted, adopted).map(Event::Adopted),
        ];
        events.into_iter().flatten().collect()
    }
}

fn renewed<T: Clone + PartialEq>(known: &mut T, present: T) -> Option<T> {
    (*known != present).then(|| known.clone_from(&present)).map(|()| present)
}

fn leadership(core: &Core) -> Leadership {
    let metrics = core.consensus.raft.server_metrics();
    let metrics = metrics.borrow_watched();
    let leader = metrics.current_leader.and_then(|id| core.members.name_of(id));
    Leadership { term: metrics.vote.leader_id.term, leader, leads: metrics.state.is_leader() }
}

fn members(core: &Core) -> BTreeMap<Name, Member> {
    let voters = core.consensus.voter_ids();
    let store = |name: &Name, id: u64| match (id != core.own_id).then(|| core.consensus.vote_of(name, id)) {
        None | Some(Vote::Counts | Vote::Unreached) => Store::Current,
        Some(Vote::CatchingUp) => Store::CatchingUp,
        Some(Vote::Refused(_)) => Store::Refused,
    };
    let member = |name: &Name, id| Member { votes: voters.contains(&id), store: store(name, id) };
    core.members.all().iter().map(|(name, it)| (name.clone(), member(name, it.id))).collect()
}

/// The changes that wait in the queue. Returns nothing if some were missed.
fn drain(notices: &mut Subscription) -> Option<Vec<Arc<RevisionEvents>>> {
    let mut changes = Some(Vec::new());
    loop {
        match notices.try_next() {
            Ok(Some(changed)) => changes.iter_mut().for_each(|it| it.push(changed.clone())),
            Ok(None) => return changes,
            Err(_) => changes = None,
        }
    }
}

fn log_verdict(verdict: &detector::Event) {
    match verdict {
        detector::Event::Lost { director, last_seen } => {
            let silent_ms = clock::now().since(*last_seen).as_millis();
            tracing::warn!(%director, silent_ms, "a director is lost");
        }
        detector::Event::Returned { director } => tracing::info!(%director, "director reachable again"),
        detector::Event::PathsLost { server, director, .. } => {
            tracing::warn!(%server, %director, "a server has lost all its paths to a running director");
        }
    }
}
