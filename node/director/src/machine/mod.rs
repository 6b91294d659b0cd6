//! The parts of a director that need no cluster.
//!
//! ```text
//!   access       keys, listeners, and the identity and permissions of callers
//!   control      the handle of the control core
//!   driver       the programs that manage the volumes of arrays
//!   frame_path   the interface to the datapath for frames
//!   members      the list of directors
//!   restart      the restart of the process in place
//!   vhba         disks: logins at SANs, their fences, and the commands of the servers
//! ```

pub mod access;
pub mod control;
pub mod driver;
pub mod frame_path;
pub mod members;
pub mod restart;
pub mod vhba;
