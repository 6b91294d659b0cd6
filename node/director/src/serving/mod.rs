//! The adapters that this director serves, and its lease to serve them.
//!
//! ```text
//!   publish   builds the tables from the state: table ──▶ frame_path, and the vHBAs
//!   lease     requests this director's lease, and answers other directors while this one leads
//!   grace     requests and applies server leases while there is no quorum
//!   timing    gives the cluster's timing to the datapath
//! ```

mod addresses;
pub mod filters;
pub mod frame_path;
pub mod grace;
pub mod lease;
pub mod publish;
pub mod table;
pub mod timing;
