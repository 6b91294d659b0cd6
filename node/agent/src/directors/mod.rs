//! The agent's side of its streams to the directors: what they assign and ask, and what it reports.

pub mod assignment;
pub mod attach;
mod flushes;
mod followed;
pub mod inspector;
pub mod keys;
mod path_reports;
pub mod timing;
