//! When a server may have other rail addresses.
//!
//! A machine at new addresses may be a clone with the same ID, while the original is only cut off. There is no release,
//! because a renumbered machine keeps its mounts. So the change itself waits for what a release would wait for.

use std::time::Duration;

use twinrail_failover::permit;
use twinrail_proto::domain::Name;
use twinrail_raft_store::state::State;

/// One of the failed directors that may be serving the server at its old addresses, under a grace.
pub fn possible_home<'a>(state: &State, server: &Name, mut failed: impl Iterator<Item = &'a Name>) -> Option<&'a Name> {
    let may_serve = |name: &&Name| {
        let Some(director) = state.directors().get(*name) else { return false };
        state.profiles_on(server).any(|profile| !state.possible_grace_for(&director.value, profile).is_none())
    };
    failed.find(may_serve).filter(|_| !state.servers_off().contains_key(server))
}

/// How long the server's protected services may run after its last contact with a director.
pub fn permit_wait(state: &State, server: &Name) -> Duration {
    let has_permit = state.profiles_on(server).any(permit::is_needed);
    if has_permit { permit::duration(state.server_lost_after()) } else { Duration::ZERO }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{Application, OnServerLoss, RailAddresses, ResourceKey, ResourceKind};
    use twinrail_raft_store::state::{Operation, ProfileSpec, Vocabulary};

    use super::*;
    use crate::tests::{apply, founded, name};

    #[test]
    fn new_addresses_wait_for_the_permit_and_for_a_failed_director_with_a_grace() {
        let mut state = founded(2);
        let server = name("s1");
        let waits = |state: &State| possible_home(state, &server, [name("d2")].iter()).is_some();
        let rails = RailAddresses { a: [10, 1, 0, 1].into(), b: [10, 2, 0, 1].into() };
        let mut application =
            Application { service: Some(name("db")), on_server_loss: OnServerLoss::Spare, ..Application::default() };
        application.settings.quorum_grace = Some("1h".parse().unwrap());
        apply(&mut state, Operation::Finalize { level: Vocabulary::NEWEST.0, luns: Vec::new(), quorum_grace: None });
        apply(&mut state, Operation::AttachServer { name: name("s1"), machine_id: "1".to_owned(), rails, key: None });
        apply(
            &mut state,
            Operation::CreateProfile { name: name("db"), spec: ProfileSpec { application, ..ProfileSpec::default() } },
        );
        assert_eq!((waits(&state), permit_wait(&state, &server).as_secs()), (false, 0));
        apply(
            &mut state,
            Operation::BindProfile { profile: name("db"), server: name("s1"), homes: Vec::new(), if_match: None },
        );
        assert_eq!((waits(&state), permit_wait(&state, &server).as_secs()), (true, 10));
        for (kind, machine) in [(ResourceKind::Director, "d2"), (ResourceKind::Server, "s1")] {
            let mut confirmed = state.clone();
            apply(&mut confirmed, Operation::ConfirmOff { machine: ResourceKey { kind, name: name(machine) } });
            assert!(!waits(&confirmed), "{machine}");
        }
    }
}
