//! The choice of spares for the profiles of lost or evacuated servers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use twinrail_proto::domain::{BindingPhase, MoveProblem, Name, OnServerLoss, Priority, Profile, Server};

use super::host::{Agents, Host, Leniency, Misfit, Policies, priority_of, server_of};
use super::matching::Group;
use super::preemption::Needs;
use super::reserve::{Decision, NO_SPARE, Reserve};
use super::{Report, Verdict};

/// Names of `twinrail.v1.Reason`.
const MAINTENANCE: &str = "REASON_MAINTENANCE";
const MEMORY_OVERCOMMITTED: &str = "REASON_MEMORY_OVERCOMMITTED";
pub const TOO_MANY_SERVERS_LOST: &str = "REASON_TOO_MANY_SERVERS_LOST";

/// All servers with their profiles.
#[derive(Debug)]
pub struct Fleet<'a> {
    pub(super) hosts: BTreeMap<&'a Name, Host<'a>>,
    pub(super) spares: Reserve<'a>,
    /// Set if a takeover may preempt profiles.
    needs: Option<Arc<Needs<'a>>>,
}

/// Whether the profile is deployed and asks for a spare.
pub fn is_protected(profile: &Profile) -> bool {
    profile.binding.is_some() && profile.application.on_server_loss == OnServerLoss::Spare
}

impl<'a> Fleet<'a> {
    /// `reservable`: the bandwidth that a server has for guarantees, in Mb/s.
    pub fn new(
        servers: impl Iterator<Item = &'a Server>,
        profiles: impl Iterator<Item = &'a Profile>,
        agents: &'a Agents,
        policies: Policies<'a>,
        reservable: impl Fn(&Name) -> Option<u64>,
    ) -> Self {
        let policies = Arc::new(policies);
        let host = |server: &'a Server| Host {
            server,
            offer: agents.get(&server.name),
            occupants: Vec::new(),
            planned: Vec::new(),
            preempted: Vec::new(),
            reservable: reservable(&server.name),
            policies: policies.clone(),
            leniency: Leniency::Strict,
        };
        let mut hosts: BTreeMap<&Name, Host<'a>> = servers.map(|it| (&it.name, host(it))).collect();
        let mut needs = Needs::default();
        for profile in profiles.filter(|profile| profile.binding.is_some()) {
            needs.add(profile);
            for server in profile.binding.iter().flat_map(|it| [Some(&it.server), it.target()]).flatten() {
                hosts.entry(server).and_modify(|it| it.occupants.push(profile));
            }
        }
        let dedicated = hosts.values().filter(|host| host.server.spare).cloned().collect();
        let shared = hosts.values().filter(|host| host.server.shared_spare).cloned().collect();
        let needs = policies.allows_preemption.then(|| Arc::new(needs));
        Self { spares: Reserve { dedicated, shared, needs: None }, hosts, needs }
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
                    let stay = |(profile, problem)| Decision::new(profile, Err(problem));
                    decisions.extend(self.in_maintenance_on(server).map(stay));
                }
                Verdict::TooMany { vanished, running } => {
                    let stay = |profile| Decision::new(profile, Err(too_many(vanished, running)));
                    decisions.extend(self.protected_on(server).into_iter().map(stay));
                }
                Verdict::Unconfirmed => {}
            }
        }
        let expected = silent.iter().filter(|it| !lost.contains_key(*it)).map(|it| self.movable_on(it));
        let mut spares = self.spares.clone();
        for host in &mut spares.shared {
            host.offer.take_if(|_| lost.contains_key(&host.server.name) || silent.contains(&host.server.name));
        }
        decisions.extend(self.replace(&spares, urgent, &expected.collect::<Vec<_>>()));
        decisions
    }

    /// Decides for each of these profiles of one server. The `target` can be any server. Without it, spares take the
    /// profiles, except those that are already moving to a running server.
    pub fn evacuate(&self, profiles: &[&'a Profile], target: Option<&Name>) -> Vec<Decision<'a>> {
        if let Some(host) = target.and_then(|it| self.hosts.get(it)) {
            let mut host = host.clone();
            return profiles.iter().map(|it| place_on(&mut host, it)).collect();
        }
        let moving = |&profile| Some(Decision::new(profile, Ok(self.running_target(profile)?)));
        let others = profiles.iter().copied().filter(|it| self.running_target(it).is_none());
        profiles.iter().filter_map(moving).chain(self.spares.clone().place(vec![others.collect()], &[])).collect()
    }

    /// The spare for a profile whose application has failed on a running server. The profiles of silent servers have
    /// the first claim, because their absence may be the cause of the failure.
    pub fn relocate(&self, profile: &'a Profile) -> Result<&'a Name, MoveProblem> {
        let choose = |spares: &Reserve<'a>| {
            let with = |leniency| spares.clone().with(leniency).place(vec![vec![profile]], &[]).remove(0).target;
            with(Leniency::Strict).or_else(|_| with(Leniency::Bandwidth))
        };
        let wanted = choose(&self.spares)?;
        let silent = self.hosts.iter().filter(|(_, host)| host.offer.is_none());
        let mut waiting: Vec<Group<'a>> = silent.map(|(server, _)| self.movable_on(server)).collect();
        let mut rest = self.spares.clone().with(Leniency::Bandwidth);
        let mut claims = rest.fill_dedicated(&mut waiting, &[vec![profile]]);
        claims.extend(rest.fill_shared(&mut waiting, &[]));
        let claimant = |spare: &Name| claims.iter().find(|claim| claim.target == Ok(spare)).map(|claim| claim.profile);
        let Some(first) = claimant(wanted) else { return Ok(wanted) };
        rest.dedicated.retain(|spare| claimant(&spare.server.name).is_none());
        choose(&rest).map_err(|_| {
            problem(NO_SPARE, format!("the spare {wanted} is kept for profile {}, whose server is silent", first.name))
        })
    }

    /// The shared spare for a profile that is deployed without a server.
    pub fn first_server(&self, profile: &'a Profile) -> Result<&'a Name, MoveProblem> {
        let spares = Reserve { shared: self.spares.shared.clone(), ..Reserve::default() };
        spares.place(vec![vec![profile]], &[]).remove(0).target
    }

    /// Why the profile cannot work on a server that an operator has chosen.
    pub fn refusal(&self, profile: &'a Profile, server: &Name) -> Option<MoveProblem> {
        let misfit = self.hosts.get(server)?.check_needs(profile).err()?;
        Some(problem(misfit.reason(), format!("server {server} {misfit}{}", misfit.advice())))
    }

    /// Why the moves that an earlier plan has given to spares do not all fit any more. Files may differ on purpose by now.
    pub fn recheck(&self, moves: impl Iterator<Item = (&'a Profile, &'a Name)>) -> Option<MoveProblem> {
        let mut hosts = BTreeMap::new();
        for (profile, server) in moves.filter(|(profile, server)| server_of(profile) != Some(server)) {
            let Some(found) = self.hosts.get(server) else { continue };
            let host = hosts.entry(server).or_insert_with(|| found.clone());
            match host.check_by_role(profile) {
                Ok(()) | Err(Misfit::Differs(_)) => host.occupants.retain(|other| other.name != profile.name),
                Err(misfit) => {
                    return Some(problem(NO_SPARE, format!("profile {} cannot move: {server} {misfit}", profile.name)));
                }
            }
            host.occupants.push(profile);
        }
        None
    }

    /// Set if the profile's server lacks the memory for it. An operator may choose such a server.
    pub fn overcommitment(&self, profile: &'a Profile) -> Option<MoveProblem> {
        let server = server_of(profile)?;
        let misfit = self.hosts.get(server)?.check_memory(profile).err()?;
        Some(problem(MEMORY_OVERCOMMITTED, format!("server {server} {misfit}")))
    }

    pub(super) fn movable_on(&self, server: &Name) -> Group<'a> {
        self.protected_on(server).into_iter().filter(|profile| !profile.application.settings.maintenance).collect()
    }

    pub(super) fn in_maintenance_on(&self, server: &Name) -> impl Iterator<Item = (&'a Profile, MoveProblem)> {
        let profiles = self.protected_on(server).into_iter().filter(|profile| profile.application.settings.maintenance);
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

    /// A move may wait for ever for the disks of a hung server. The takeover replaces it, and keeps a target that fits.
    fn continue_move(&self, profile: &'a Profile) -> Option<Decision<'a>> {
        let target = self.running_target(profile)?;
        self.hosts[target].check(profile).is_ok().then_some(Decision::new(profile, Ok(target)))
    }

    /// The target of the profile's move, if that server is running. The target of a live move does not count, because
    /// that move needs a running guest.
    fn running_target(&self, profile: &'a Profile) -> Option<&'a Name> {
        let target = profile.binding.as_ref().filter(|it| it.prepared.is_none())?.target()?;
        self.hosts.get(target)?.offer.map(|_| target)
    }

    /// Prefers spares on which the guarantees fit and the application has not failed, unless that leaves more profiles, or
    /// more important ones, without a server. The same goes for stopping no other profile.
    pub(super) fn replace(
        &self,
        spares: &Reserve<'a>,
        urgent: Vec<Group<'a>>,
        expected: &[Group<'a>],
    ) -> Vec<Decision<'a>> {
        let mut rest = spares.clone();
        let mut left = urgent.clone();
        let mut preferred = rest.fill_dedicated(&mut left, expected);
        preferred.extend(rest.with(Leniency::Bandwidth).place(left, expected));
        if preferred.iter().all(|decision| decision.target.is_ok()) {
            return preferred;
        }
        let plan = |leniency| spares.clone().with(leniency).place(urgent.clone(), expected);
        let staying = |plan: &Vec<Decision<'a>>| {
            let profiles = || plan.iter().filter(|decision| decision.target.is_err()).map(|decision| decision.profile);
            Priority::ALL.map(|priority| profiles().filter(|profile| priority_of(profile) == priority).count())
        };
        let plans = [preferred, plan(Leniency::Bandwidth), plan(Leniency::LastResort)];
        let best = plans.into_iter().min_by_key(staying).expect("there are three plans");
        if self.needs.is_none() || best.iter().all(|decision| decision.target.is_ok()) {
            return best;
        }
        let preempting = Reserve { needs: self.needs.clone(), ..spares.clone() }.with(Leniency::LastResort);
        std::cmp::min_by_key(best, preempting.place(urgent, expected), staying)
    }
}

fn place_on<'a>(host: &mut Host<'a>, profile: &'a Profile) -> Decision<'a> {
    let server = &host.server.name;
    let target = host.check(profile).map(|()| server).map_err(|it| problem(NO_SPARE, format!("{server} {it}")));
    if target.is_ok() && host.occupants.iter().all(|it| it.name != profile.name) {
        host.occupants.push(profile);
    }
    Decision::new(profile, target)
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
