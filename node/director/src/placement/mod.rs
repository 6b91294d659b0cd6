//! The placement of adapters on directors: the inputs that need I/O, and the commits of plans.
//!
//! ```text
//!   ports, portals      look at this director's ports on LANs, and at the arrays of its SANs
//!   vlan_probes         exchanges probes with the other directors on every VLAN in use
//!   jobs                commits what the control core wants of the leader
//!   planning, preview   the plans that calls of the API need, and what they would do
//!   bandwidth           records link speeds, and checks that a drain keeps all guarantees
//!   homeless            explains why an adapter has no home
//! ```

pub mod bandwidth;
pub mod homeless;
pub mod jobs;
pub mod planning;
pub mod portals;
pub mod ports;
pub mod preview;
pub mod vlan_probes;
