//! A director: Raft voter, API server, datapath.
//!
//! ```text
//!   run ──▶ assembly   opens the machine's disk, sockets and threads; builds a director on them, runs it, stops it in order
//!   core               the handles that all parts share
//!   control            drives the control core, which makes the decisions: start reading at `control::driver`
//!
//!   access             who gets in: the CA, listeners, tokens
//!   api                the public gRPC services
//!   bootstrap          creates a cluster, and registers each new director
//!   recovery           backups; recovers, restores or rejoins a cluster
//!   raft               consensus: the network, elections, voters
//!   calls              the API's calls, on their way to the leader
//!   inspection         what a change would disrupt; releases that wait until they are safe
//!   placement          watches ports, commits plans
//!   network            problems of rails and LAN ports, for the operator
//!   monitor            keeps the list of problems, and follows tasks
//!   problems           the decisions of `monitor`, without I/O
//!   webhook            sends notifications
//!   rolling_upgrade    restarts the directors, one at a time
//!   serving            tables and leases for the datapath
//!   servers            the agents' streams
//!   traffic            current rates and bottlenecks
//!   vhba               disks: logins at SANs, their fences, and the commands of the servers
//! ```
//!
//! Entry points return a boxed future. Otherwise the calling crate would compile the whole future again.

mod access;
mod api;
mod assembly;
mod bootstrap;
mod bulk;
mod calls;
mod control;
mod core;
mod error;
mod health;
mod inspection;
mod metrics;
mod monitor;
mod network;
mod placement;
mod problems;
mod quality;
mod raft;
mod recovery;
mod restart;
mod rolling_upgrade;
mod run;
mod servers;
mod serving;
mod status;
mod traffic;
mod upgrade;
mod vhba;
mod webhook;

pub use access::caller::{Caller, Certified, Proof};
pub use access::permission::Permission;
pub use access::probe::director_with_another_ca;
pub use access::security::{Refusal, Security};
pub use assembly::{Director, Environment};
pub use calls::cluster::{Cluster, StateRef};
pub use calls::feed::Changes;
pub use calls::leader::digest;
pub use calls::message::{CallError, Intent, LeaderRequest, WatchError, new_request_id};
pub use error::DirectorError;
pub use inspection::{Checked, GuardError};
pub(crate) use monitor::tasks::adapters_at;
pub use raft::RaftSettings;
pub use raft::peers::Vote;
pub use recovery::backup::{TakeError, back_up};
pub use recovery::ca_file::CaFile;
pub use recovery::membership::{Membership, membership};
pub use recovery::recover::{Consent, RecoverError, recover, restore};
pub use recovery::report::Report;
pub use run::run;
pub use servers::devices::missing_luns;
pub use servers::hub::VhbaReport;
pub(crate) use servers::lun_rules::write_refusal;
pub use serving::frame_path::FramePath;
pub use status::{AdapterCounts, ClusterStatus, DirectorStatus, PathStatus, UplinkStatus};
pub(crate) use traffic::history::Subject as HistorySubject;
pub use vhba::{Vhbas, guard_ports};
