//! Lost servers and their replacement by spares.
//!
//! [`twinrail_failover::spares`] decides. This module collects its inputs, and turns its decisions into operations. If
//! no profile asks for a spare, it only keeps track of the quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::spares::{
    Agents, Decision, Fleet, Offer, Policies, Report, Signs, Watch, agree, is_going, is_protected,
};
use twinrail_failover::{Moment, permit};
use twinrail_proto::domain::{AdapterId, MoveProblem, MoveState, Name, Profile, ProfileMove, Revision};
use twinrail_raft_store::state::{MoveStep, Operation, State};

use crate::{Outline, Path, Peer};

/// The interval at which servers are judged. It adds to the time that a replacement takes.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A director is flapping after this number of failures in a series. It must not postpone every takeover for ever.
const FLAPS_AFTER: u32 = 3;
/// A series ends after this multiple of `server_lost_after` without a failure, which leaves time for a takeover.
const SERIES_ENDS_AFTER: u32 = 3;

#[derive(Debug, Default)]
pub struct Spares {
    pub watch: Watch,
    look_at: Moment,
    /// The state's revision at the last scan for `protected` and `stayed`.
    scanned: Option<Revision>,
    /// The servers with a protected profile.
    protected: BTreeMap<Name, Traffic>,
    /// The protected profiles whose last move record says that they stayed on a lost server.
    stayed: BTreeSet<Name>,
    /// The stay records that refer to an earlier loss, because the server has been reachable since.
    outdated: BTreeMap<Name, ProfileMove>,
    /// The signs of life on paths that are down.
    hellos: BTreeMap<Name, Signs>,
    /// The servers without a path to this director.
    silent: BTreeSet<Name>,
    /// The members that have not failed.
    directors: BTreeSet<Name>,
    /// For each director that has failed recently: the length of its series of failures, and the time of the last one.
    failures: BTreeMap<Name, (u32, Moment)>,
    own: Report,
    /// The other directors' newest reports, with the times of their arrival.
    reports: BTreeMap<Name, (Moment, Report)>,
}

/// What this director has forwarded from one server.
#[derive(Debug, Default)]
struct Traffic {
    observed_since: Moment,
    /// The last reading for each adapter. Empty unless the server is silent.
    counters: BTreeMap<AdapterId, Option<u64>>,
    /// When a counter last grew.
    grew: Option<Moment>,
    /// Each of its protected profiles needs a permit.
    has_only_permits: bool,
}

/// The servers that the cluster has lost, and what else a plan for their profiles needs.
#[derive(Debug, PartialEq)]
pub struct LostServers {
    lost: Report,
    silent: BTreeSet<Name>,
    outdated: BTreeMap<Name, ProfileMove>,
}

pub fn fleet<'a>(state: &'a State, agents: &'a Agents) -> Fleet<'a> {
    Outline::of(state).fleet(agents)
}

/// [`Fleet::refusal`] at the cost of one server. The state checks the rules that involve the others in each commit.
pub fn refusal(state: &State, offer: Offer, profile: &Profile, server: &Name) -> Option<MoveProblem> {
    let (servers, agents) = ([&state.servers().get(server)?.value], Agents::from([(server.clone(), offer)]));
    Fleet::new(servers.into_iter(), state.profiles_on(server), &agents, Policies::default(), |_| None)
        .refusal(profile, server)
}

impl Spares {
    pub fn on_paths(&mut self, paths: &[Path]) {
        self.hellos.clear();
        for path in paths.iter().filter(|it| !it.up) {
            let Peer::Server(server) = &path.peer else { continue };
            let signs = self.hellos.entry(server.clone()).or_default();
            signs.heard = signs.heard.max(Some(path.last_heard).filter(|it| *it != Moment::default()));
            (signs.goodbye, signs.refused) = (signs.goodbye || path.goodbye, signs.refused.max(path.refused));
        }
        self.look_at = Moment::default();
    }

    /// Records a reading of the traffic counters. The first reading of a counter only sets the baseline.
    pub fn on_traffic(&mut self, counters: &BTreeMap<AdapterId, u64>, now: Moment) {
        for traffic in self.protected.values_mut() {
            for (adapter, known) in &mut traffic.counters {
                let count = counters.get(adapter).copied();
                if std::mem::replace(known, count).is_some_and(|before| Some(before) < count) {
                    traffic.grew = Some(now);
                }
            }
        }
    }

    /// `running` lists the members that have not failed, in order.
    pub fn on_directors<'a>(&mut self, running: impl Iterator<Item = &'a Name> + Clone, state: &State, now: Moment) {
        if running.clone().eq(&self.directors) {
            return;
        }
        for director in std::mem::replace(&mut self.directors, running.cloned().collect()) {
            if !self.directors.contains(&director) {
                self.restart_waits(director, state, now);
            }
        }
    }

    /// A director that is lost may have been the only one with signs of a server's life. It need not be a home: a server
    /// without an agent keeps sending through the successor that it chose last, and the homes may already have changed.
    fn restart_waits(&mut self, director: Name, state: &State, now: Moment) {
        self.failures.retain(|_, (_, last)| now.since(*last) < SERIES_ENDS_AFTER * state.server_lost_after());
        let earlier = self.failures.get(&director).map_or(0, |(count, _)| *count);
        for (server, traffic) in &mut self.protected {
            let mut adapters = state.profiles_on(server).flat_map(Profile::adapters);
            if earlier < FLAPS_AFTER || adapters.any(|adapter| adapter.home.director.as_ref() == Some(&director)) {
                traffic.observed_since = now;
                self.own.remove(server);
            }
        }
        self.failures.insert(director, (earlier + 1, now));
    }

    /// Stores another director's report. Returns whether its verdicts have changed.
    pub fn hear(&mut self, director: &Name, report: Report, now: Moment) -> bool {
        let before = self.reports.remove(director).unwrap_or_default().1;
        let is_news = differ(&before, &report);
        self.reports.extend((!report.is_empty()).then(|| (director.clone(), (now, report))));
        is_news
    }

    pub fn next_deadline(&self) -> Option<Moment> {
        (!self.protected.is_empty()).then_some(self.look_at)
    }

    /// Judges the servers if that is due. Returns whether this director's verdicts have changed.
    pub fn look(
        &mut self,
        state: &State,
        is_up: impl Fn(&Name) -> bool,
        now: Moment,
        count_traffic: impl FnOnce(),
    ) -> bool {
        if now < self.look_at {
            return false;
        }
        self.look_at = now + LOOK_EVERY;
        self.scan(state, now);
        if self.protected.is_empty() {
            return !std::mem::take(&mut self.own).is_empty();
        }
        self.silent = state.servers().keys().filter(|it| !is_up(it)).cloned().collect();
        self.note_outdated(state);
        self.follow_adapters(state);
        if self.protected.values().any(|it| !it.counters.is_empty()) {
            count_traffic();
        }
        let report = self.judge(state, now);
        differ(&std::mem::replace(&mut self.own, report), &self.own)
    }

    /// The servers with protected profiles that this director has lost.
    pub fn report(&self) -> &Report {
        &self.own
    }

    /// For the leader: the servers that the directors agree are lost. `others` lists the other running directors, and
    /// whether each one votes. A director without a recent report, such as one of release 0.2, counts as having lost no
    /// server.
    pub fn lost(&self, others: &[(&Name, bool)], voters: usize, recent: Duration, now: Moment) -> Option<LostServers> {
        let report = |&(director, votes): &(&Name, bool)| {
            let (came, mut report) = self.reports.get(director).filter(|(came, _)| now.since(*came) <= recent)?.clone();
            report.values_mut().for_each(|it| it.silent += now.since(came));
            Some((report, votes))
        };
        let others: Vec<(Report, bool)> = others.iter().map(report).collect::<Option<_>>()?;
        let all = [(&self.own, true)].into_iter().chain(others.iter().map(|(report, votes)| (report, *votes)));
        let lost = agree(&all.collect::<Vec<_>>(), voters);
        (!lost.is_empty()).then(|| LostServers { lost, silent: self.silent.clone(), outdated: self.outdated.clone() })
    }

    fn scan(&mut self, state: &State, now: Moment) {
        if self.scanned.replace(state.revision()) == Some(state.revision()) {
            return;
        }
        // No server is judged while the cluster is stopped, and all waits begin with its start.
        let profiles = state.profiles().iter().map(|(_, it)| &it.value).filter(|_| state.cluster_stop().is_none());
        let protected = profiles.filter(|it| is_protected(it));
        let servers: BTreeSet<&Name> = protected.clone().flat_map(|it| &it.binding).map(|it| &it.server).collect();
        self.protected.retain(|server, _| servers.contains(server));
        for server in servers {
            self.protected.entry(server.clone()).or_insert(Traffic { observed_since: now, ..Traffic::default() });
        }
        for (server, traffic) in &mut self.protected {
            traffic.has_only_permits = state.profiles_on(server).filter(|it| is_protected(it)).all(permit::is_needed);
        }
        self.stayed = protected.filter(|it| stay_of(it).is_some()).map(|it| it.name.clone()).collect();
        self.outdated.retain(|profile, _| self.stayed.contains(profile));
    }

    fn note_outdated(&mut self, state: &State) {
        let records = self.stayed.iter().filter_map(|it| Some((it, stay_of(&state.profiles().get(it)?.value)?)));
        let outdated = records.filter(|(_, it)| !self.silent.contains(&it.from));
        self.outdated.extend(outdated.map(|(profile, it)| (profile.clone(), it.clone())));
    }

    /// Traffic is observed only for the adapters of silent servers that have a protected profile.
    fn follow_adapters(&mut self, state: &State) {
        for (server, Traffic { counters, .. }) in &mut self.protected {
            let profiles = self.silent.get(server).into_iter().flat_map(|it| state.profiles_on(it));
            let known = |adapter| (adapter, counters.get(&adapter).copied().flatten());
            *counters = profiles.flat_map(Profile::adapters).map(|it| known(it.id)).collect();
        }
    }

    fn judge(&mut self, state: &State, now: Moment) -> Report {
        let claimed = state.servers().values().map(|it| &it.value).filter(|it| it.machine_id.is_some());
        let servers: Vec<(&Name, Signs)> = claimed.map(|it| (&it.name, self.signs(&it.name, now))).collect();
        let report = self.watch.judge(&servers, state.server_lost_after(), now);
        // After a restore, a profile may be running on another server than the state says.
        if state.awaited_servers().is_empty() { report } else { Report::new() }
    }

    fn signs(&self, server: &Name, now: Moment) -> Signs {
        if !self.silent.contains(server) {
            return Signs { heard: Some(now), ..Signs::default() };
        }
        let hellos = self.hellos.get(server).copied().unwrap_or_default();
        let Some(traffic) = self.protected.get(server) else { return hellos };
        let signs = Signs { traffic: traffic.grew, observed_since: Some(traffic.observed_since), ..hellos };
        if traffic.has_only_permits { signs.with_permits() } else { signs }
    }
}

impl LostServers {
    /// The operations to commit. A profile that stays is recorded once for each loss and reason. One that needs the room of
    /// others moves with a later plan, when they have left.
    pub fn operations(&self, state: &State, agents: &Agents) -> Vec<Operation> {
        let advance = |profile: &Profile, step| {
            let if_match = Some(state.profiles().get(&profile.name)?.modified);
            Some(Operation::AdvanceMove { profile: profile.name.clone(), step, if_match })
        };
        let operation = |Decision { profile, target, .. }: Decision<'_>| {
            let silent_ms = self.lost.get(&profile.binding.as_ref()?.server)?.silent.as_millis() as u64;
            let step = match target {
                Ok(spare) => MoveStep::Replace { spare: spare.clone(), silent_ms },
                // The record of an unfinished move cannot be replaced until that move has ended.
                Err(problem) if profile.unfinished_move().is_some() || self.is_recorded(profile, &problem) => {
                    return None;
                }
                Err(problem) => MoveStep::Stay { problem, silent_ms },
            };
            advance(profile, step)
        };
        let decisions = fleet(state, agents).decide(&self.lost, &self.silent);
        let victims = victims(&decisions).into_values().filter(|(victim, _)| !is_going(victim));
        let make_room =
            victims.filter_map(|(victim, by)| advance(victim, MoveStep::MakeRoom { needed_by: by.clone() }));
        let ready = decisions.into_iter().filter(|decision| decision.preempts.is_empty());
        ready.filter_map(operation).chain(make_room).collect()
    }

    /// The number of protected profiles that cannot leave their lost servers.
    pub fn stranded(&self, state: &State, agents: &Agents) -> usize {
        fleet(state, agents).decide(&self.lost, &self.silent).iter().filter(|it| it.target.is_err()).count()
    }

    fn is_recorded(&self, profile: &Profile, problem: &MoveProblem) -> bool {
        let record = stay_of(profile).filter(|it| self.outdated.get(&profile.name) != Some(it));
        record.and_then(|it| it.problem.as_ref()).is_some_and(|it| it.reason == problem.reason)
    }
}

/// The preempted profiles by name, each with the first profile that needs its room.
pub(crate) fn victims<'a>(decisions: &[Decision<'a>]) -> BTreeMap<&'a Name, (&'a Profile, &'a Name)> {
    let mut victims = BTreeMap::new();
    for Decision { profile, preempts, .. } in decisions {
        preempts.iter().for_each(|victim| _ = victims.entry(&victim.name).or_insert((*victim, &profile.name)));
    }
    victims
}

/// The profile's last move record, if it says that the profile stayed on its present server after a loss.
fn stay_of(profile: &Profile) -> Option<&ProfileMove> {
    let server = &profile.binding.as_ref()?.server;
    profile.last_move.as_deref().filter(|it| it.state == MoveState::Stayed && it.from == *server)
}

fn differ(one: &Report, other: &Report) -> bool {
    !one.iter().map(|(server, it)| (server, it.verdict)).eq(other.iter().map(|(server, it)| (server, it.verdict)))
}

#[cfg(test)]
mod tests;
