//! The commands that change only tasks.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{MoveProblem, Name, Revision, Upgrade};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TaskChange {
    /// Groups moves that have already begun.
    BeginEvacuation {
        server: Name,
        to: Option<Name>,
        parts: Vec<Revision>,
    },
    /// The same for the moves that bring profiles back.
    BeginRefill {
        server: Name,
        parts: Vec<Revision>,
    },
    /// Rejected while another upgrade is running.
    BeginUpgrade(Box<Upgrade>),
    /// Rejected if the task has ended.
    AdvanceUpgrade {
        task: Revision,
        upgrade: Box<Upgrade>,
    },
    CancelUpgrade,
    /// Ends tasks, each with the cause of its failure if it has failed. A task that has already ended is unchanged.
    Finish(Vec<(Revision, Option<MoveProblem>)>),
    Dismiss(Revision),
    /// These tasks had failed, and have now succeeded. A task that has been dismissed is unchanged.
    GoalsReached(Vec<Revision>),
}

impl TaskChange {
    /// Whether an operator makes this change, and not the leader.
    pub(super) fn is_requested(&self) -> bool {
        !matches!(self, Self::AdvanceUpgrade { .. } | Self::Finish(_) | Self::GoalsReached(_))
    }
}
