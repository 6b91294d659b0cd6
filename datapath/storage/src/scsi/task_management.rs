use super::{Lun, TaskFunction};

/// A task management function for one logical unit (SAM-5, clause 7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskManagement {
    pub lun: Lun,
    pub function: TaskFunction,
}
