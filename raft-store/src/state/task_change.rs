//! The commands that change only tasks, and the stop of the cluster.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{MoveProblem, Name, Revision, Roll};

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
    /// Rejected while another roll is running, or the cluster is stopped.
    #[serde(rename = "begin_upgrade")]
    BeginRoll(Box<Roll>),
    /// Rejected if the task has ended.
    #[serde(rename = "advance_upgrade")]
    AdvanceRoll {
        task: Revision,
        #[serde(rename = "upgrade")]
        roll: Box<Roll>,
    },
    #[serde(rename = "cancel_upgrade")]
    CancelRoll,
    /// Replaces a running roll.
    StopCluster,
    /// These profiles stop too, because nothing that starts after them runs any more.
    Halt(Vec<Name>),
    /// Rejected unless the cluster is stopped.
    StartCluster,
    /// Ends tasks, each with the cause of its failure if it has failed. A task that has already ended is unchanged.
    Finish(Vec<(Revision, Option<MoveProblem>)>),
    Dismiss(Revision),
    /// These tasks had failed, and have now succeeded. A task that has been dismissed is unchanged.
    GoalsReached(Vec<Revision>),
}

impl TaskChange {
    /// Whether an operator makes this change, and not the leader.
    pub(super) fn is_requested(&self) -> bool {
        !matches!(self, Self::AdvanceRoll { .. } | Self::Halt(_) | Self::Finish(_) | Self::GoalsReached(_))
    }
}
