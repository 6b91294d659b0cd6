//! The leader's decision that a former grace, or a confirmation that a machine is off, no longer applies.

use twinrail_failover::Moment;
use twinrail_failover::lease::{Grantor, grantor_wait};
use twinrail_proto::domain::{Director, Name, Revision};
use twinrail_raft_store::state::{Operation, State};

/// What the leader knows of the machines.
pub struct Evidence<'a> {
    pub leases: &'a Grantor,
    /// The revision that a director enforced when it last got a lease. The wait for that lease also covers the server
    /// leases from before that revision.
    pub enforced: &'a dyn Fn(&Name) -> Option<Revision>,
    pub is_running: &'a dyn Fn(&Name) -> bool,
}

/// The operation that is due, if any.
pub fn settle(state: &State, evidence: &Evidence<'_>, now: Moment) -> Option<Operation> {
    let directors = state.directors().values().map(|director| &director.value);
    let directors: Vec<_> =
        directors.filter_map(|director| Some((director.id, settled(state, director, evidence, now)?))).collect();
    // The confirmation is about the former machine, for as long as a release waits for that.
    let has_returned = |server| (evidence.is_running)(server) && !state.has_former_machine(server);
    let returned = state.servers_off().iter().filter(|(server, _)| has_returned(server));
    let servers: Vec<_> = returned.map(|(server, since)| (server.clone(), *since)).collect();
    (!directors.is_empty() || !servers.is_empty()).then_some(Operation::SettleGrace { directors, servers })
}

/// The revision of the director's record, if that can be removed.
fn settled(state: &State, director: &Director, evidence: &Evidence<'_>, now: Moment) -> Option<Revision> {
    let former = state.former_grace(director);
    let revision = former.map(|former| former.revision).or(state.director_off_since(director))?;
    let has_applied = (evidence.enforced)(&director.name) >= Some(revision);
    let has_stopped = former
        .is_some_and(|former| now >= evidence.leases.ends_at(&director.name) + grantor_wait(former.grace.duration()));
    (has_applied || has_stopped).then_some(revision)
}
