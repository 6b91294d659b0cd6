//! The adapters that this director serves, and the servers that use them.
//!
//! ```text
//!   publish               builds the tables from the state: table ──▶ the frame path, and the vHBAs
//!   grace                 requests and applies server leases while there is no quorum
//!   timing                gives the cluster's timing to the datapath
//!   servers               the agents' streams
//!   uplinks               the probes of this director's ports on LANs and SANs
//!   traffic               rates, bottlenecks and their history
//!   home_service, homes   requests to the home of a vHBA
//! ```

mod addresses;
pub mod filters;
pub mod grace;
pub mod home_service;
pub mod homes;
pub mod publish;
pub mod servers;
pub mod table;
pub mod timeline;
pub mod timing;
pub mod traffic;
pub mod uplinks;
