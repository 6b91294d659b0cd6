//! The progress of an upgrade or a reboot, which rolls through the machines. It is replicated, because the leader is
//! restarted too.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Name, ResourceKind, Revision};

/// Profiles, each with the server to which it moves.
pub type Moves = BTreeMap<Name, Name>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roll {
    /// For an upgrade: the version that is installed on the directors.
    pub version: String,
    /// The machines that are not done, beginning with the current one.
    pub remaining: Vec<RollMachine>,
    /// The number of machines that are done.
    pub done: usize,
    /// The step of the current machine.
    pub step: RollStep,
    pub step_timeout_ms: u64,
    pub restart_all: bool,
    /// Drain even if guarantees do not fit, and reboot a server whose profiles cannot leave.
    pub force: bool,
    /// Digests of the uplinks, paths and adapters that did not work at the start. All others must work before each
    /// step. At most [`Roll::MAX_KNOWN_FAULTS`].
    pub known_faults: BTreeSet<u32>,
    /// `None`: only the directors' processes are restarted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot: Option<Reboot>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reboot {
    /// The servers that are done. A profile that moves to one of them need not move again.
    pub rebooted: BTreeSet<Name>,
    /// The profiles that move back when the current machine is done.
    pub returning: BTreeSet<Name>,
    /// The reboot has marked the current server as evacuated, so that `server refill` works after a failure.
    pub has_evacuated: bool,
    /// Why the current step takes long. Empty at first.
    pub waits_for: String,
}

/// A director alone is stored as its name, as in the upgrades of earlier releases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RollMachine {
    Director(Name),
    Server { server: Name, director: Option<Name> },
}

/// The steps with `since` have the revision after which the tasks of their moves begin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RollStep {
    Plan,
    Evacuate {
        moves: Moves,
        since: Revision,
    },
    #[default]
    Drain,
    Hook,
    /// `instance` identifies the process or the boot to replace, so that a new leader does not restart it again.
    Restart {
        instance: String,
    },
    Check,
    Resume,
    Refill {
        moves: Moves,
        since: Revision,
    },
}

impl RollMachine {
    pub fn server(&self) -> Option<&Name> {
        if let Self::Server { server, .. } = self { Some(server) } else { None }
    }

    pub fn director(&self) -> Option<&Name> {
        match self {
            Self::Director(director) => Some(director),
            Self::Server { director, .. } => director.as_ref(),
        }
    }

    /// A machine with both roles is named after its server.
    pub fn key(&self) -> (ResourceKind, &Name) {
        match self {
            Self::Director(director) => (ResourceKind::Director, director),
            Self::Server { server, .. } => (ResourceKind::Server, server),
        }
    }
}

impl fmt::Display for RollMachine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Director(director) => write!(formatter, "director {director}"),
            Self::Server { server, director: None } => write!(formatter, "server {server}"),
            Self::Server { server, director: Some(director) } => {
                write!(formatter, "server {server} with director {director}")
            }
        }
    }
}

impl Roll {
    /// Enough for a failed rail between 1,000 servers and 8 directors. A roll with more faults is refused.
    pub const MAX_KNOWN_FAULTS: usize = 8192;

    pub fn noun(&self) -> &'static str {
        if self.reboot.is_some() { "reboot" } else { "upgrade" }
    }

    /// The step with which each machine begins.
    pub fn first_step(&self) -> RollStep {
        if self.reboot.is_some() { RollStep::Plan } else { RollStep::Drain }
    }

    /// `restarting d2 (2 of 3)`
    pub fn progress(&self) -> String {
        let Some(machine) = self.remaining.first() else { return "finishing".to_owned() };
        let name = machine.key().1;
        let director = machine.director();
        let step = match (&self.step, director) {
            (RollStep::Plan | RollStep::Evacuate { .. }, _) | (RollStep::Drain, None) => format!("evacuating {name}"),
            (RollStep::Drain, Some(director)) => format!("draining {director}"),
            (RollStep::Hook, _) => format!("running the hook of {name}"),
            (RollStep::Restart { .. }, _) if self.reboot.is_some() => format!("rebooting {name}"),
            (RollStep::Restart { .. }, _) => format!("restarting {name}"),
            (RollStep::Check, _) | (RollStep::Resume, None) => format!("checking {name}"),
            (RollStep::Resume, Some(director)) => format!("resuming {director}"),
            (RollStep::Refill { .. }, _) => format!("refilling {name}"),
        };
        format!("{step} ({} of {})", self.done + 1, self.done + self.remaining.len())
    }

    /// Calls `follow` with each name that refers to a resource.
    pub(super) fn visit_names(&mut self, follow: impl Fn(ResourceKind, &mut Name)) {
        let followed = |kind, mut name: Name| {
            follow(kind, &mut name);
            name
        };
        for machine in &mut self.remaining {
            match machine {
                RollMachine::Director(director) => follow(ResourceKind::Director, director),
                RollMachine::Server { server, director } => {
                    follow(ResourceKind::Server, server);
                    director.iter_mut().for_each(|director| follow(ResourceKind::Director, director));
                }
            }
        }
        if let RollStep::Evacuate { moves, .. } | RollStep::Refill { moves, .. } = &mut self.step {
            let both = |(profile, to)| (followed(ResourceKind::Profile, profile), followed(ResourceKind::Server, to));
            *moves = std::mem::take(moves).into_iter().map(both).collect();
        }
        if let Some(Reboot { rebooted, returning, .. }) = &mut self.reboot {
            for (kind, names) in [(ResourceKind::Server, rebooted), (ResourceKind::Profile, returning)] {
                *names = std::mem::take(names).into_iter().map(|name| followed(kind, name)).collect();
            }
        }
    }
}
