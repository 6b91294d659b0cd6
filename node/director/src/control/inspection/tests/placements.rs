//! Placements are planned from one state, and committed in a random order with those of other plans.

use std::collections::BTreeMap;

use proptest::prelude::*;
use twinrail_control::fleet;
use twinrail_failover::spares::{Agents, Decision, Offer};
use twinrail_proto::domain::{Name, Profile};
use twinrail_raft_store::state::{Command, State};

use super::state_support::{CLUSTER, Cluster};

const MEMORY: u64 = 5 << 30;
const SERVERS: usize = 3;
const PROFILES: [&str; 6] =
    ["memory=3GiB", "memory=3GiB", "memory=2GiB", "memory=1GiB apart=g", "memory=1GiB apart=g", "apart=g"];

#[derive(Clone, Copy, Debug)]
enum Step {
    PlanDeployment(usize),
    PlanEvacuation(usize),
    /// Of a planned command, by its place in the queue.
    Commit(usize),
    SetMaintenance(usize, bool),
    CompleteMoves,
}

struct Run {
    cluster: Cluster,
    agents: Agents,
    planned: Vec<Command>,
}

fn server(number: usize) -> Name {
    format!("y{number}").parse().unwrap()
}

/// Each server with the profiles that it has, or is about to get.
fn occupants(state: &State) -> BTreeMap<&Name, Vec<&Profile>> {
    let mut servers: BTreeMap<&Name, Vec<&Profile>> = BTreeMap::new();
    for profile in state.profiles().values().map(|stored| &stored.value) {
        let places = profile.binding.iter().flat_map(|binding| [Some(&binding.server), binding.target()]).flatten();
        places.for_each(|place| servers.entry(place).or_default().push(profile));
    }
    servers
}

impl Run {
    /// Returns the first rule that is broken.
    fn through(steps: &[Step], has_premises: bool) -> Result<(), String> {
        let offer = || Offer { memory: Some(MEMORY), ..Offer::default() };
        let agents = (0..SERVERS).map(|number| (server(number), offer())).collect();
        let mut run = Self { cluster: Cluster::new(CLUSTER), agents, planned: Vec::new() };
        run.cluster.run("finalize 16");
        (0..SERVERS).for_each(|number| run.cluster.run(&format!("server y{number} shared")));
        for (number, settings) in PROFILES.iter().enumerate() {
            run.cluster.run(&format!("profile p{number} vnic:eth{number}=prod,macs {settings}"));
        }
        for step in steps {
            run.planned.iter_mut().for_each(|command| _ = command.premise.take_if(|_| !has_premises));
            run.take(*step)?;
        }
        Ok(())
    }

    fn take(&mut self, step: Step) -> Result<(), String> {
        let state = self.cluster.state.clone();
        let fleet = fleet(&state, &self.agents);
        let lines: Vec<String> = match step {
            Step::PlanDeployment(number) => {
                let profile = &state.profiles().values().nth(number).unwrap().value;
                fleet.first_server(profile).iter().map(|to| format!("bind {} {to}", profile.name)).collect()
            }
            Step::PlanEvacuation(number) => {
                let from = server(number);
                let leaving: Vec<&Profile> = state.profiles_on(&from).collect();
                let release =
                    |Decision { profile, target, .. }| Some(format!("release {} {}", profile.name, target.ok()?));
                fleet.evacuate(&leaving, None).into_iter().filter_map(release).collect()
            }
            Step::Commit(place) if !self.planned.is_empty() => return self.commit(place % self.planned.len()),
            Step::Commit(_) => Vec::new(),
            Step::SetMaintenance(number, is_set) => {
                self.cluster
                    .run(&format!("update-server y{number} shared {}", if is_set { "maintenance" } else { "" }));
                Vec::new()
            }
            Step::CompleteMoves => {
                state.profiles().keys().for_each(|name| _ = self.cluster.tell_unchecked(&format!("complete {name} .")));
                Vec::new()
            }
        };
        let commands: Vec<Command> = lines.iter().map(|line| self.cluster.command(line)).collect();
        let premises = state.with_premises(commands.iter().map(|command| command.operation.clone()).collect());
        self.planned
            .extend(commands.into_iter().zip(premises).map(|(command, (_, premise))| Command { premise, ..command }));
        Ok(())
    }

    fn commit(&mut self, place: usize) -> Result<(), String> {
        let command = self.planned.remove(place);
        let target = command.operation.goal().and_then(|goal| goal.target().cloned()).unwrap();
        let count = |state: &State| occupants(state).get(&target).map_or(0, Vec::len);
        let before = count(&self.cluster.state);
        _ = self.cluster.apply(&command);
        let state = &self.cluster.state;
        if count(state) > before && state.servers()[&target].value.maintenance {
            return Err("maintenance".to_owned());
        }
        for profiles in occupants(state).into_values() {
            let settings = || profiles.iter().map(|profile| &profile.application.settings);
            if settings().map(|settings| settings.memory.bytes()).sum::<u64>() > MEMORY {
                return Err("memory".to_owned());
            }
            if settings().filter(|settings| settings.apart.is_some()).count() > 1 {
                return Err("group".to_owned());
            }
        }
        Ok(())
    }
}

#[test]
fn each_rule_is_broken_without_premises() {
    use Step::*;
    let races = [
        [PlanDeployment(0), PlanDeployment(1), Commit(0), Commit(0)],
        [PlanDeployment(3), PlanDeployment(4), Commit(0), Commit(0)],
        [PlanDeployment(0), SetMaintenance(0, true), Commit(0), Commit(0)],
    ];
    for (steps, rule) in races.iter().zip(["memory", "group", "maintenance"]) {
        assert_eq!([Run::through(steps, true), Run::through(steps, false)], [Ok(()), Err(rule.to_owned())]);
    }
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..PROFILES.len()).prop_map(Step::PlanDeployment),
        3 => (0..SERVERS).prop_map(Step::PlanEvacuation),
        8 => (0..8_usize).prop_map(Step::Commit),
        1 => (0..SERVERS, prop::bool::weighted(0.3)).prop_map(|(server, is_set)| Step::SetMaintenance(server, is_set)),
        1 => Just(Step::CompleteMoves),
    ]
}

proptest! {
    #[test]
    fn concurrent_placements_keep_memory_groups_and_maintenance(steps in prop::collection::vec(any_step(), 60)) {
        prop_assert_eq!(Run::through(&steps, true), Ok(()));
    }
}
