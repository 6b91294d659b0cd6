//! Whether a silent server is off. Silence alone proves nothing: a server that has only lost its rails still runs its
//! services, and has data that it has not written yet.

use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_proto::domain::Name;
use twinrail_raft_store::state::State;

/// An agent exits within this time after it has reported a shutdown. A later hello comes from the next agent, which
/// needs longer than this to start a service.
const EXITS_WITHIN: Duration = Duration::from_secs(1);

/// The last signs of a server, at one director or at all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastSigns {
    pub heard: Option<Moment>,
    /// The agent reported that it had stopped all applications and flushed all disks.
    pub shut_down: Option<Moment>,
}

impl LastSigns {
    /// One director may have seen a shutdown, and another the boot after it.
    pub fn merge(self, other: Self) -> Self {
        Self { heard: self.heard.max(other.heard), shut_down: self.shut_down.max(other.shut_down) }
    }

    fn end_with_a_shutdown(self) -> bool {
        self.shut_down.is_some_and(|shut_down| self.heard <= Some(shut_down + EXITS_WITHIN))
    }
}

/// Whether disks and services may be taken from a silent server without `--force`.
pub fn is_off(state: &State, server: &Name, signs: LastSigns) -> bool {
    let has_machine = state.servers().get(server).is_some_and(|stored| stored.value.machine_id.is_some());
    !has_machine || state.servers_off().contains_key(server) || signs.end_with_a_shutdown()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shutdown_counts_only_if_no_director_has_heard_the_server_since() {
        let at = |ms| Some(Moment::default() + Duration::from_millis(ms));
        let saw_shutdown = LastSigns { heard: at(10_200), shut_down: at(10_000) };
        let heard_at = |ms| LastSigns { heard: at(ms), shut_down: None };
        for (one, other, expected) in [
            (LastSigns::default(), LastSigns::default(), false),
            (heard_at(10_200), heard_at(10_200), false),
            (saw_shutdown, LastSigns::default(), true),
            (saw_shutdown, heard_at(10_300), true),
            (saw_shutdown, heard_at(60_000), false),
        ] {
            assert_eq!(one.merge(other).end_with_a_shutdown(), expected, "{one:?}, {other:?}");
            assert_eq!(other.merge(one), one.merge(other));
        }
    }
}
