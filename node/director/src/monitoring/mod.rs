//! What operators learn without asking: the list of problems, the results of tasks, metrics and notifications.

pub mod metrics;
pub mod monitor;
pub mod webhook;
