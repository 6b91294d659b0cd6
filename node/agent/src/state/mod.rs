//! What a server keeps across restarts of its agent.

pub mod boot;
pub mod clone_mark;
pub mod directory;
pub mod memory;
pub mod system;
pub mod writer;
