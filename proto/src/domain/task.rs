//! A change that the directors follow to its result. See `twinrail.v1.Task`.

use serde::{Deserialize, Serialize};

use super::{MoveProblem, Name, ResourceKey, ResourceKind, Revision, Roll, StorageGoal, UnixMillis};

/// A task is identified by the revision at which it began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub goal: Goal,
    pub actor: String,
    pub began: UnixMillis,
    /// The evacuation, refill, upgrade or reboot of which this task is a part.
    pub parent: Option<Revision>,
    pub end: Option<TaskEnd>,
    pub dismissed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Goal {
    Deploy {
        profile: Name,
        server: Name,
    },
    Undeploy {
        profile: Name,
    },
    Move {
        profile: Name,
        to: Name,
    },
    Start {
        profile: Name,
    },
    Restart {
        profile: Name,
    },
    Stop {
        profile: Name,
    },
    Evacuate {
        server: Name,
        to: Option<Name>,
    },
    Refill {
        server: Name,
    },
    Drain {
        director: Name,
    },
    #[serde(rename = "upgrade")]
    Roll(Box<Roll>),
    StopCluster,
    StartCluster,
    Storage(Box<StorageGoal>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskEnd {
    pub at: UnixMillis,
    pub result: TaskResult,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TaskResult {
    Succeeded,
    Failed(MoveProblem),
    Cancelled,
    /// This later task has the same subject.
    Replaced(Revision),
}

impl Task {
    pub fn result(&self) -> Option<&TaskResult> {
        self.end.as_ref().map(|end| &end.result)
    }

    pub fn failure(&self) -> Option<&MoveProblem> {
        if let TaskResult::Failed(cause) = self.result()? { Some(cause) } else { None }
    }

    /// Whether the task is unfinished, or has failed and is not dismissed.
    pub fn is_open(&self) -> bool {
        self.end.is_none() || self.is_open_failure()
    }

    pub fn is_open_failure(&self) -> bool {
        self.failure().is_some() && !self.dismissed
    }
}

impl Goal {
    /// `None` for the whole cluster. A subject has at most one unfinished task, apart from those for storage.
    pub fn subject(&self) -> Option<(ResourceKind, &Name)> {
        match self {
            Self::Deploy { profile, .. } | Self::Undeploy { profile } | Self::Move { profile, .. } => {
                Some((ResourceKind::Profile, profile))
            }
            Self::Start { profile } | Self::Restart { profile } | Self::Stop { profile } => {
                Some((ResourceKind::Profile, profile))
            }
            Self::Evacuate { server, .. } | Self::Refill { server } => Some((ResourceKind::Server, server)),
            Self::Drain { director } => Some((ResourceKind::Director, director)),
            Self::Roll(_) | Self::StopCluster | Self::StartCluster => None,
            Self::Storage(goal) => goal.subject.as_ref().map(|key| (key.kind, &key.name)),
        }
    }

    pub fn is_for_storage(&self) -> bool {
        matches!(self, Self::Storage(_))
    }

    pub fn profile(&self) -> Option<&Name> {
        self.subject().filter(|(kind, _)| *kind == ResourceKind::Profile).map(|(_, name)| name)
    }

    /// Whether it concerns a profile's service, wherever that runs.
    pub fn is_for_service(&self) -> bool {
        matches!(self, Self::Start { .. } | Self::Restart { .. } | Self::Stop { .. })
    }

    /// The server on which the profiles are to run.
    pub fn target(&self) -> Option<&Name> {
        match self {
            Self::Deploy { server: to, .. } | Self::Move { to, .. } => Some(to),
            Self::Evacuate { to, .. } => to.as_ref(),
            Self::Start { .. } | Self::Restart { .. } | Self::Stop { .. } => None,
            Self::Undeploy { .. } | Self::Refill { .. } | Self::Drain { .. } => None,
            Self::Roll(_) | Self::StopCluster | Self::StartCluster | Self::Storage(_) => None,
        }
    }

    pub fn follow_rename(&mut self, renamed: &ResourceKey, new_name: &Name) {
        let follow = |kind, name: &mut Name| {
            if kind == renamed.kind && *name == renamed.name {
                name.clone_from(new_name);
            }
        };
        match self {
            Self::Deploy { profile, server } | Self::Move { profile, to: server } => {
                follow(ResourceKind::Profile, profile);
                follow(ResourceKind::Server, server);
            }
            Self::Undeploy { profile }
            | Self::Start { profile }
            | Self::Restart { profile }
            | Self::Stop { profile } => {
                follow(ResourceKind::Profile, profile);
            }
            Self::Evacuate { server, to } => {
                to.iter_mut().chain([server]).for_each(|name| follow(ResourceKind::Server, name));
            }
            Self::Refill { server } => follow(ResourceKind::Server, server),
            Self::Drain { director } => follow(ResourceKind::Director, director),
            Self::Roll(roll) => roll.visit_names(follow),
            Self::Storage(goal) => goal.subject.iter_mut().for_each(|key| follow(key.kind, &mut key.name)),
            Self::StopCluster | Self::StartCluster => {}
        }
    }
}
