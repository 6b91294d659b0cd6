//! Adds each step of the traffic's history to the profiles' history, together with what the agents report.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use futures::future::join_all;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;
use twinrail_proto::domain::{AdapterId, AdapterKind, Name, UnixMillis};
use twinrail_proto::grpc::internal::v1::{ApplicationUsage, Inspection};
use twinrail_status::latency::{LatencyWatch, Load};

use super::events::NewEvents;
use crate::cluster::core::Core;
use crate::reports::history_table::{Span, Totals};
use crate::reports::timeline::Timeline;
use crate::reports::timeline::archive::{Interval, TIERS};
use crate::reports::timeline::journal::Event;
use crate::reports::timeline::sample::Value;

/// An agent reads a few files of the kernel.
const AGENTS_ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// From this usage of the disk, in percent, the rest is left to the store.
const DISK_IS_FULL: u32 = 90;
/// Events from this long before the last quorum are recorded again after a start, because they may have been lost.
const UNSURE_FOR: UnixMillis = 60_000;

pub struct Recorder {
    latency: LatencyWatch,
    events: NewEvents,
    /// The version of the list of problems that was recorded last.
    problems: u64,
    previous_step: Option<u32>,
    /// The minutes that have ended, and wait for the disk.
    ended: Vec<(u32, Interval)>,
    /// The ten minutes in which the files were last tidied.
    tidied: u32,
    writer: Option<JoinHandle<io::Result<()>>>,
    has_warned: bool,
}

/// What one run of the writer stores.
struct Work {
    minutes: Vec<(u32, Interval)>,
    tidy_before: Option<u32>,
    events: Vec<Event>,
    has_quorum: bool,
    now: UnixMillis,
}

impl Recorder {
    pub fn new(core: &Core) -> Self {
        let since = core.reports.timeline.last_quorum().unwrap_or(0).saturating_sub(UNSURE_FOR);
        Self {
            latency: LatencyWatch::default(),
            events: NewEvents::since(since),
            problems: 0,
            previous_step: None,
            ended: Vec::new(),
            tidied: 0,
            writer: None,
            has_warned: false,
        }
    }

    /// `step` has just ended, and has this traffic.
    pub async fn record(&mut self, core: &Core, step: u32, traffic: &BTreeMap<AdapterId, Totals>) {
        let usages = ask_agents(core).await;
        let minute = TIERS[0].index(Span::Hour.start(step));
        self.begin_minute(&core.reports.timeline, minute);
        self.measure(core, step, traffic, usages);
        self.begin_minute(&core.reports.timeline, TIERS[0].index(Span::Hour.start(step + 1)));
        self.store(core).await;
    }

    fn begin_minute(&mut self, timeline: &Timeline, minute: u32) {
        let mut unwritten = timeline.unwritten.lock();
        if unwritten.0 != minute {
            let ended = std::mem::replace(&mut *unwritten, (minute, Interval::new()));
            // A disk that hangs must not fill the memory.
            self.ended.extend(Some(ended).filter(|(_, interval)| !interval.is_empty() && self.ended.len() < 10));
        }
    }

    /// The state is locked for one server at a time, so that a large cluster does not delay a failover.
    fn measure(&mut self, core: &Core, step: u32, traffic: &BTreeMap<AdapterId, Totals>, mut reports: Reports) {
        let timeline = &core.reports.timeline;
        let steps = self.previous_step.replace(step).map_or(0, |previous| step.saturating_sub(previous));
        let elapsed_ms = u64::from(steps) * Span::Hour.step().as_millis() as u64;
        let (mut loads, mut usages) = (Vec::new(), BTreeMap::new());
        let servers: Vec<Name> = core.state.read().servers().keys().cloned().collect();
        for server in &servers {
            let state = core.state.read();
            let (mut unwritten, previous) = (timeline.unwritten.lock(), timeline.usages.lock());
            for profile in state.profiles_on(server) {
                let sample = unwritten.1.entry(server.clone()).or_default().entry(profile.name.clone()).or_default();
                sample.add(Value::Seconds, Span::Hour.step().as_secs());
                for adapter in profile.adapters() {
                    let totals = traffic.get(&adapter.id).copied();
                    totals.inspect(|totals| sample.add_traffic(adapter.kind, *totals));
                    loads.extend(
                        (adapter.kind == AdapterKind::Vhba).then(|| (adapter.id, load(totals.unwrap_or_default()))),
                    );
                }
                if let Some(usage) = reports.remove(&(server.clone(), profile.name_there().to_string())) {
                    let before = previous.get(&profile.name).filter(|(former, _)| former == server);
                    sample.add_usage(&usage, before.map(|(_, usage)| usage), elapsed_ms);
                    usages.insert(profile.name.clone(), (server.clone(), usage));
                }
            }
        }
        *timeline.usages.lock() = usages;
        *core.reports.monitor.slow_disks.lock() = self.latency.update(loads.into_iter());
    }

    /// Nothing waits for the disk. While a write is in progress, the next one is postponed.
    async fn store(&mut self, core: &Core) {
        if let Some(writer) = self.writer.take_if(|writer| writer.is_finished()) {
            let error = writer.await.ok().and_then(Result::err);
            if let Some(error) = error.filter(|_| !std::mem::replace(&mut self.has_warned, true)) {
                tracing::warn!(%error, "cannot write the history of profiles; further failures are not logged");
            }
        }
        if self.writer.is_none() && core.consensus.founded() {
            let (work, reports) = (self.take_work(core), core.reports.clone());
            self.writer = Some(spawn_blocking(move || work.store(&reports.timeline)));
        }
    }

    fn take_work(&mut self, core: &Core) -> Work {
        let (snapshot, minute) = (core.reports.monitor.snapshot(), core.reports.timeline.unwritten.lock().0);
        let now = core.consensus.cluster_time();
        let mut events = self.events.of_state(&core.state.read());
        if std::mem::replace(&mut self.problems, snapshot.version) != snapshot.version {
            events.extend(self.events.of_problems(&snapshot.problems, now));
        }
        let mut minutes = std::mem::take(&mut self.ended);
        if core.reports.directors.own().disk_used >= DISK_IS_FULL {
            minutes.clear();
            events.clear();
        }
        Work {
            minutes,
            tidy_before: (std::mem::replace(&mut self.tidied, minute / 10) != minute / 10).then_some(minute),
            events,
            has_quorum: core.control.lease_left().is_some(),
            now,
        }
    }
}

impl Work {
    /// Each part is tried, even if another fails.
    fn store(self, timeline: &Timeline) -> io::Result<()> {
        let archive = timeline.archive();
        let written =
            self.minutes.into_iter().try_for_each(|(minute, interval)| archive.write_minute(minute, interval));
        let tidied = self.tidy_before.map_or(Ok(()), |minute| archive.tidy(minute));
        let appended = timeline.journal().append(&self.events, self.now);
        let marked = if self.has_quorum { timeline.mark_quorum(self.now) } else { Ok(()) };
        written.and(tidied).and(appended).and(marked)
    }
}

/// By server, and by the profile's name there.
type Reports = BTreeMap<(Name, String), ApplicationUsage>;

/// Asks only the servers that have a service or a mount.
async fn ask_agents(core: &Core) -> Reports {
    let mut servers = core.reports.agents.servers();
    servers.retain(|server| core.state.read().profiles_on(server).any(|profile| profile.application.needs_stop()));
    let ask = async |server: &Name| {
        let question = core.reports.agents.inspect(server, Inspection { usage: true, ..Inspection::default() });
        let usages = timeout(AGENTS_ANSWER_WITHIN, question).await.ok()?.ok()?.usages;
        Some(usages.into_iter().map(|usage| ((server.clone(), usage.profile.clone()), usage)).collect::<Vec<_>>())
    };
    join_all(servers.iter().map(ask)).await.into_iter().flatten().flatten().collect()
}

fn load(Totals { sent, received, commands, latency_us, stall_ms: _ }: Totals) -> Load {
    Load { commands, bytes: sent + received, latency_ms: latency_us / commands.max(1.0) / 1000.0 }
}
