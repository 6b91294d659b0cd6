//! The probes of this director's ports on LANs and SANs. They write its report, and give their results to the control core.
//!
//! ```text
//!   handle         what the tasks use
//!   ports          the link state of each LAN port
//!   portals        connections to the portals of arrays, and the state of HBAs
//!   vlan_probes    frames between the directors on every VLAN in use
//!   quality        loss on LANs (`lans`) and to arrays (`sans`), and whether an array lists its target (`discovery`)
//!   condition      routes, MTUs and the settings of ports
//!   lease_gates    whether each director's kernel stops its iSCSI traffic when its lease ends
//! ```

pub mod condition;
pub mod discovery;
pub mod handle;
pub mod lans;
pub mod lease_gates;
pub mod loss;
pub mod portals;
pub mod ports;
pub mod quality;
pub mod sans;
pub mod vlan_probes;
