//! What this director has observed or was told. None of it is replicated.
//!
//! ```text
//!   agents, directors            the last report of each agent, and of each director including this one
//!   clones, remembering          machines that ask for another's name, or remember a cluster that this director lacks
//!   problems                     the list of problems
//!   rates, history, coverage     measurements, and the cover that spares give
//!   timeline                     the history of profiles, on disk
//!   servers, networks, profiles  the queries of `Reports`; `profiles` collects the input of the verdict
//! ```

pub mod agents;
pub mod applications;
pub mod clones;
pub mod coverage;
pub mod directors;
pub mod graces;
pub mod handle;
pub mod history;
pub mod history_table;
pub mod networks;
pub mod problem_queries;
pub mod problems;
pub mod profiles;
pub mod rates;
pub mod remembering;
pub mod servers;
pub mod shared_disks;
pub mod shutdowns;
pub mod timeline;
