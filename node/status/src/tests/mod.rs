//! The observations of a healthy cluster, for the tests to damage.

mod causes;
mod cluster_stop;
mod fixture;
mod list;
mod planned;
mod tasks;
mod verdict;

use twinrail_proto::domain::*;
use twinrail_raft_store::state::State;

use super::observed::{DirectorView, Observed, Path, ProfileReport, ServerReport};
use fixture::{DIRECTORS, apply, cluster, cluster_at, deploy, name};

fn key(kind: ResourceKind, text: &str) -> ResourceKey {
    ResourceKey { kind, name: name(text) }
}

/// An hour after the changes.
fn healthy(state: &State) -> Observed {
    let mut observed = Observed { now: 3_600_000, losses_tolerated: 1, ..Observed::default() };
    for server in state.servers().keys() {
        let report = |name| ProfileReport { revision: state.profiles()[name].modified, ..ProfileReport::default() };
        let profiles = state.profiles_on(server).map(|profile| (profile.name.clone(), report(&profile.name))).collect();
        observed.servers.insert(server.clone(), ServerReport { profiles, ..ServerReport::default() });
    }
    for director in DIRECTORS {
        let uplinks = [(key(ResourceKind::Lan, "prod"), None), (key(ResourceKind::San, "fast"), None)].into();
        observed.directors.insert(name(director), DirectorView { uplinks, ..DirectorView::default() });
        for server in ["s1", "s2"] {
            observed.paths.extend(Rail::ALL.map(|rail| Path {
                machine: key(ResourceKind::Server, server),
                director: key(ResourceKind::Director, director),
                rail,
                up: true,
            }));
        }
    }
    observed
}
