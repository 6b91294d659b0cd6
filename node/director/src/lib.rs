//! A director: Raft voter, API server, datapath.
//!
//! The directories are layers. Each uses only those below it, and a test holds that.
//!
//! ```text
//!   process      opens the machine's disk, sockets and threads, starts all tasks, and stops them in order
//!   api          the public gRPC services, and the rolling upgrade that is built on their answers
//!   monitoring   keeps the list of problems, follows tasks, and exports metrics and notifications
//!   control      drives the control core, and checks changes against the servers: start reading at `control::driver`
//!   serving      the adapters: tables for the datapath, the agents' streams, uplinks, traffic
//!   cluster      calls on their way to the leader; bootstrap, recovery, trust and upgrades; `Core`, which has all handles
//!   raft         `Consensus`: Raft's network, elections, voters, proposals
//!   reports      `Reports`: what agents and directors have reported, and the queries of it
//!   machine      what needs no cluster: keys and listeners, the frame path, the vHBA threads, the control core's handle
//! ```
//!
//! The decisions are in other crates, without I/O: `twinrail_control` acts, and `twinrail_status` judges.
//!
//! Entry points return a boxed future. Otherwise the calling crate would compile the whole future again.

mod api;
mod cluster;
mod control;
mod machine;
mod monitoring;
mod process;
mod raft;
mod reports;
mod serving;

pub use crate::cluster::calls::cluster::{Cluster, StateRef};
pub use crate::cluster::calls::feed::Changes;
pub use crate::cluster::calls::leader::digest;
pub use crate::cluster::error::DirectorError;
pub use crate::cluster::recovery::backup::{TakeError, back_up};
pub use crate::cluster::recovery::ca_file::CaFile;
pub use crate::cluster::recovery::membership::{Membership, membership};
pub use crate::cluster::recovery::recover::{Consent, RecoverError, recover, restore};
pub use crate::cluster::recovery::report::Report;
pub use crate::cluster::status::{AdapterCounts, ClusterStatus, DirectorStatus, PathStatus, UplinkStatus};
pub use crate::control::inspection::{Checked, GuardError};
pub use crate::machine::access::caller::{Caller, Certified, Proof};
pub use crate::machine::access::permission::Permission;
pub use crate::machine::access::probe::director_with_another_ca;
pub use crate::machine::access::security::{Refusal, Security};
pub use crate::machine::frame_path::FramePath;
pub use crate::machine::vhba::{Vhbas, guard_ports};
pub use crate::process::assembly::{Director, Environment};
pub use crate::process::run::run;
pub use crate::raft::RaftSettings;
pub use crate::raft::calls::{CallError, Intent, LeaderRequest, new_request_id};
pub use crate::raft::peers::Vote;
