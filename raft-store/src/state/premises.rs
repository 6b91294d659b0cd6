//! What a plan has assumed, checked again in its commit (safety rule "The plan is what happens").
//!
//! A plan uses more than the state has, such as a server's memory or the disks that are in use. So the commit does not
//! repeat its decision. It refuses the command if the inputs that the state does have are no longer the same.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Name, Revision, Server};

use super::draft::Draft;
use super::stored_resource::{StoredResource, for_each_kind};
use super::{Operation, Premise, Rejection, State, Vocabulary};

impl State {
    /// `None` until the upgrade to 0.6 is finalised, because older directors would ignore it.
    pub fn unchanged_since(&self, revision: Revision) -> Option<Premise> {
        (self.level() >= Vocabulary::RELEASE_0_6).then_some(Premise { revision, server: None })
    }

    /// For a plan that was made from this state, and that puts the `arrivals` on the server.
    pub fn premise_on<'a>(&self, server: &Name, arrivals: impl IntoIterator<Item = &'a Name>) -> Option<Premise> {
        let present = self.index.occupants.get(server).into_iter().flatten().cloned();
        let profiles = present.chain(arrivals.into_iter().cloned()).collect();
        Some(Premise { server: Some((server.clone(), profiles)), ..self.unchanged_since(self.revision())? })
    }

    /// Gives each operation that places a profile its premise. They form one plan, which was made from this state.
    pub fn with_premises(&self, plan: Vec<Operation>) -> Vec<(Operation, Option<Premise>)> {
        let placement = |operation: &Operation| {
            let goal = operation.goal()?;
            Some((goal.profile()?.clone(), goal.target()?.clone()))
        };
        let mut arrivals: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
        for (profile, server) in plan.iter().filter_map(placement) {
            arrivals.entry(server).or_default().push(profile);
        }
        let add_premise = |operation: Operation| {
            let premise = placement(&operation).and_then(|(_, server)| self.premise_on(&server, &arrivals[&server]));
            (operation, premise)
        };
        plan.into_iter().map(add_premise).collect()
    }
}

impl Premise {
    pub(super) fn check(&self, draft: &Draft<'_>) -> Result<(), Rejection> {
        for_each_kind!(T => draft.touched::<T>().try_for_each(|name| self.check_unmodified::<T>(draft, name))?);
        let Some((server, expected)) = &self.server else { return Ok(()) };
        self.check_unmodified::<Server>(draft, server)?;
        match draft.index().occupants.get(server) {
            Some(profiles) if !profiles.iter().all(|profile| expected.contains(profile)) => {
                Err(Rejection::PlanOutdated { key: Server::key(server) })
            }
            _ => Ok(()),
        }
    }

    fn check_unmodified<T: StoredResource>(&self, draft: &Draft<'_>, name: &Name) -> Result<(), Rejection> {
        match T::table(draft.record()).get(name) {
            Some(stored) if stored.modified > self.revision => Err(Rejection::PlanOutdated { key: T::key(name) }),
            _ => Ok(()),
        }
    }
}
