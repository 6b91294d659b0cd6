//! Baselines: other software, measured in the same lab by the same programs. They do not need Twinrail.
//!
//! * [`etcd`]: three processes of Debian's etcd-server, written to over gRPC;
//! * [`vxlan`]: kernel VXLAN with a bridge (what one would take instead of a director), and one veth pair;
//! * [`keepalived`]: a virtual address between two machines, at its default and its smallest interval.

pub mod etcd;
pub mod keepalived;
pub mod vxlan;
