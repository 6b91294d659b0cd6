//! The choice of spares for the profiles of lost or evacuated servers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use twinrail_proto::domain::{BindingPhase, MoveProblem, Name, OnServerLoss, Profile, Server};

use super::host::{Agents, Host, server_of};
use super::matching::{Group, assign};
use super::{Report, Verdict};

/// Names of `twinrail.v1.Reason`.
pub const NO_SPARE: &str = "REASON_NO_SPARE";
const MAINTENANCE: &str = "REASON_MAINTENANCE";
pub const TOO_MANY_SERVERS_LOST: &str = "REASON_TOO_MANY_SERVERS_LOST";

/// The number of spares that a problem's text explains. The others are only counted.
const MAX_EXPLAINED: usize = 4;

/// All servers with their profiles.
#[derive(Debug)]
pub struct Fleet<'a> {
    pub(super) hosts: BTreeMap<&'a Name, Host<'a>>,
    pub(super) spares: Vec<Host<'a>>,
}

#[derive(Debug, PartialEq)]
pub struct Decision<'a> {
    pub profile: &'a Profile,
    /// The profile's new server, or the reason why it stays.
    pub target: Result<&'a Name, MoveProblem>,
}

/// Whether the profile is deployed and asks for a spare.
pub fn is_protected(profile: &Profile) -> bool {
    profile.binding.is_some() && profile.application.on_server_loss == OnServerLoss::Spare
}

impl<'a> Fleet<'a> {
    pub fn new(
        servers: impl Iterator<Item = &'a Server>,
        profiles: impl Iterator<Item = &'a Profile>,
        agents: &'a Agents,
    ) -> Self {
        let host = |server: &'a Server| Host {
            server,
            is_last_resort: false,
            offer: agents.get(&server.name),
            occupants: Vec::new(),
            reservable: None,
            guarantees: Arc::default(),
        };
        let mut hosts: BTreeMap<&Name, Host<'a>> = servers.map(|it| (&it.name, host(it))).collect();
        for profile in profiles {
            for server in profile.binding.iter().flat_map(|it| [Some(&it.server), it.target()]).flatten() {
                hosts.entry(server).and_modify(|it| it.occupants.push(profile));
            }
        }
        Self { spares: hosts.values().filter(|it| it.server.spare).cloned().collect(), hosts }
    }

    /// Adds the guarantee of each QoS policy, and the bandwidth that each server has for guarantees, in Mb/s.
    pub fn with_bandwidth(
        mut self,
        guarantees: BTreeMap<&'a Name, u64>,
        reservable: impl Fn(&Name) -> Option<u64>,
    ) -> Self {
        let guarantees = Arc::new(guarantees);
        for host in self.hosts.values_mut().chain(&mut self.spares) {
            (host.reservable, host.guarantees) = (reservable(&host.server.name), guarantees.clone());
        }
        self
    }

    /// Decides for each protected profile of the `lost` servers. The `silent` servers may be lost next: servers that
    /// fail together are never detected at exactly the same time.
    pub fn decide(&self, lost: &Report, silent: &BTreeSet<Name>) -> Vec<Decision<'a>> {
        let (mut decisions, mut urgent) = (Vec::new(), Vec::new());
        for (server, loss) in lost {
            match loss.verdict {
                Verdict::Lost => {
                    let mut profiles = self.movable_on(server);
                    decisions.extend(profiles.iter().filter_map(|profile| self.continue_move(profile)));
                    profiles.retain(|profile| self.continue_move(profile).is_none());
                    urgent.push(profiles);
                    let stay = |(profile, problem)| Decision { profile, target: Err(problem) };
                    decisions.extend(self.in_maintenance_on(server).map(stay));
                }
                Verdict::TooMany { vanished, running } => {
                    let stay = |profile| Decision { profile, target: Err(too_many(vanished, running)) };
                    decisions.extend(self.protected_on(server).into_iter().map(stay));
                }
                Verdict::Unconfirmed => {}
            }
        }
        let expected = silent.iter().filter(|it| !lost.contains_key(*it)).map(|it| self.movable_on(it));
        decisions.extend(self.replace(urgent, &expected.collect::<Vec<_>>()));
        decisions
    }

    /// Decides for each of these profiles of one server. The `target` can be any server. Without it, spares take the
    /// profiles, except those that are already moving to a running server.
    pub fn evacuate(&self, profiles: &[&'a Profile], target: Option<&Name>) -> Vec<Decision<'a>> {
        if let Some(host) = target.and_then(|it| self.hosts.get(it)) {
            let mut host = host.clone();
            return profiles.iter().map(|it| place_on(&mut host, it)).collect();
        }
        let moving = |&profile| Some(Decision { profile, target: Ok(self.running_target(profile)?) });
        let others = profiles.iter().copied().filter(|it| self.running_target(it).is_none());
        profiles.iter().filter_map(moving).chain(place(self.spares.clone(), vec![others.collect()], &[])).collect()
    }

    /// The spare for a profile whose application has failed on a running server. The profiles of silent servers have
    /// the first claim, because their absence may be the cause of the failure.
    pub fn relocate(&self, profile: &'a Profile) -> Result<&'a Name, MoveProblem> {
        let choose = |spares: &[Host<'a>]| {
            let among = |spares| place(spares, vec![vec![profile]], &[]).remove(0).target;
            among(spares.to_vec()).or_else(|_| among(unlimited(spares)))
        };
        let wanted = choose(&self.spares)?;
        let silent = self.hosts.iter().filter(|(_, host)| host.offer.is_none());
        let mut waiting: Vec<Group<'a>> = silent.map(|(server, _)| self.movable_on(server)).collect();
        let claims = fill(&mut unlimited(&self.spares), &mut waiting, &[vec![profile]]);
        let claimant = |spare: &Name| claims.iter().find(|claim| claim.target == Ok(spare)).map(|claim| claim.profile);
        let Some(first) = claimant(wanted) else { return Ok(wanted) };
        let unclaimed = self.spares.iter().filter(|spare| claimant(&spare.server.name).is_none());
        choose(&unclaimed.cloned().collect::<Vec<_>>()).map_err(|_| {
            problem(NO_SPARE, format!("the spare {wanted} is kept for profile {}, whose server is silent", first.name))
        })
    }

    pub(super) fn movable_on(&self, server: &Name) -> Group<'a> {
        self.protected_on(server).into_iter().filter(|profile| !profile.application.recovery.maintenance).collect()
    }

    pub(super) fn in_maintenance_on(&self, server: &Name) -> impl Iterator<Item = (&'a Profile, MoveProblem)> {
        let profiles = self.protected_on(server).into_iter().filter(|profile| profile.application.recovery.maintenance);
        profiles.map(|profile| {
            let name = &profile.name;
            let text = format!("it is in maintenance; end that with `twinrail profile update {name} --no-maintenance`");
            (profile, problem(MAINTENANCE, text))
        })
    }

    /// The profiles that need a spare if the server is lost. A release or an undeployment takes precedence.
    fn protected_on(&self, server: &Name) -> Group<'a> {
        let is_leaving = |profile: &'a Profile| {
            let is_undeploying =
                profile.binding.as_ref().and_then(|it| it.pending.as_ref()).is_some_and(|it| it.to.is_none());
            let is_releasing = profile.binding.as_ref().is_some_and(|it| it.phase != BindingPhase::Active);
            is_undeploying || is_releasing
        };
        let occupants = self.hosts.get(server).into_iter().flat_map(|it| it.occupants.iter().copied());
        occupants.filter(|it| server_of(it) == Some(server) && is_protected(it) && !is_leaving(it)).collect()
    }

    /// Prefers spares on which the guarantees fit and the application has not failed, unless that leaves more profiles
    /// without a server.
    fn replace(&self, mut urgent: Vec<Group<'a>>, expected: &[Group<'a>]) -> Vec<Decision<'a>> {
        let regardless = place(unlimited(&self.spares), urgent.clone(), expected);
        let any = unlimited(&self.spares).into_iter().map(|spare| Host { is_last_resort: true, ..spare });
        let last_resort = place(any.collect(), urgent.clone(), expected);
        let mut spares = self.spares.clone();
        let mut preferred = fill(&mut spares, &mut urgent, expected);
        preferred.extend(place(unlimited(&spares), urgent, expected));
        let staying = |plan: &Vec<Decision<'a>>| plan.iter().filter(|decision| decision.target.is_err()).count();
        [preferred, regardless, last_resort].into_iter().min_by_key(staying).expect("there are three plans")
    }

    /// A move may wait for ever for the disks of a hung server. The takeover replaces it, and keeps a target that fits.
    fn continue_move(&self, profile: &'a Profile) -> Option<Decision<'a>> {
        let target = self.running_target(profile)?;
        self.hosts[target].check(profile).is_ok().then_some(Decision { profile, target: Ok(target) })
    }

    /// The target of the profile's move, if that server is running. The target of a live move does not count, because
    /// that move needs a running guest.
    fn running_target(&self, profile: &'a Profile) -> Option<&'a Name> {
        let target = profile.binding.as_ref().filter(|it| it.prepared.is_none())?.target()?;
        self.hosts.get(target)?.offer.map(|_| target)
    }
}

/// The spares without their bandwidth limits.
pub(super) fn unlimited<'a>(spares: &[Host<'a>]) -> Vec<Host<'a>> {
    spares.iter().map(|it| Host { reservable: None, ..it.clone() }).collect()
}

pub(super) fn place<'a>(
    mut spares: Vec<Host<'a>>,
    mut urgent: Vec<Group<'a>>,
    expected: &[Group<'a>],
) -> Vec<Decision<'a>> {
    let placed = fill(&mut spares, &mut urgent, expected);
    let stay = |profile| Decision { profile, target: Err(no_spare(&spares, profile)) };
    placed.into_iter().chain(urgent.into_iter().flatten().map(stay)).collect()
}

/// Assigns spares in rounds, at most one more per group and round, until no further profile fits. Profiles without a
/// spare remain in `urgent`.
fn fill<'a>(spares: &mut [Host<'a>], urgent: &mut [Group<'a>], expected: &[Group<'a>]) -> Vec<Decision<'a>> {
    let mut decisions = Vec::new();
    while urgent.iter().any(|it| !it.is_empty()) {
        let assigned = assign(spares, urgent, expected);
        if assigned.is_empty() {
            break;
        }
        for (spare, group) in assigned {
            let (server, taken) = (spares[spare].server, spares[spare].take(&urgent[group]));
            urgent[group].retain(|left| taken.iter().all(|it| it.name != left.name));
            decisions.extend(taken.into_iter().map(|profile| Decision { profile, target: Ok(&server.name) }));
        }
    }
    decisions
}

fn place_on<'a>(host: &mut Host<'a>, profile: &'a Profile) -> Decision<'a> {
    let server = &host.server.name;
    let target = host.check(profile).map(|()| server).map_err(|it| problem(NO_SPARE, format!("{server} {it}")));
    if target.is_ok() && host.occupants.iter().all(|it| it.name != profile.name) {
        host.occupants.push(profile);
    }
    Decision { profile, target }
}

fn no_spare<'a>(spares: &[Host<'a>], profile: &'a Profile) -> MoveProblem {
    if spares.is_empty() {
        return problem(NO_SPARE, "the cluster has no spare server".to_owned());
    }
    // List free spares first, because an operator can act on their reasons.
    let mut spares: Vec<&Host<'a>> = spares.iter().collect();
    spares.sort_by_key(|it| !it.occupants.is_empty());
    let explain = |it: &&Host<'a>| Some(format!("{} {}", it.server.name, it.check_as_spare(profile).err()?));
    let mut reasons: Vec<String> = spares.iter().take(MAX_EXPLAINED).filter_map(explain).collect();
    reasons.extend((spares.len() > MAX_EXPLAINED).then(|| format!("and {} more", spares.len() - MAX_EXPLAINED)));
    problem(NO_SPARE, format!("no spare server fits: {}", reasons.join("; ")))
}

fn too_many(vanished: usize, running: usize) -> MoveProblem {
    let text = format!(
        "{vanished} of {running} servers vanished together, which suggests a network or power fault. Repair it, or \
         move the profile with `twinrail profile move`"
    );
    problem(TOO_MANY_SERVERS_LOST, text)
}

fn problem(reason: &str, text: String) -> MoveProblem {
    MoveProblem { reason: reason.to_owned(), text }
}
