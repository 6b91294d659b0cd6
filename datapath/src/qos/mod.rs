//! Bandwidth guarantees and limits.
//!
//! Each rail device, and each LAN port with a guarantee or a limit, gets an HTB qdisc with one level of classes. A
//! packet's priority names its class.
//!
//! ```text
//!   90 % of the link ─┬─ control traffic
//!                     ├─ each adapter: rate = its guarantee, ceil = min(its limit, its guarantee + the receiver's grant)
//!                     ├─ each peer: flooded frames, and all frames under ESP
//!                     └─ the machine's other traffic
//! ```
//!
//! * `classes` assigns the classes of a table. `plan` computes their rates and queue sizes.
//! * `grant` protects the switch port in front of a receiver, where several senders meet.
//! * `shaper` keeps the kernel in line with the plan, through one `link` for each device.
//! * `load` decides when a rail is shaped although the cluster uses no policy.
//! * `pacer` enforces limits on RDMA rails, which bypass qdiscs.
//!
//! The queues come after the lease and binding checks, so a queue is flushed when its lease or binding ends.

mod classes;
mod grant;
mod link;
mod load;
mod pacer;
mod plan;
mod shaper;
mod socket;

use std::collections::BTreeMap;
use std::fmt;

use twinrail_proto::domain::{AdapterId, Name, Rail};

pub(crate) use classes::{Class, Classes, Receiver};
pub(crate) use grant::OwnGrants;
pub(crate) use link::remove_abandoned_qdiscs;
pub use pacer::Pacer;
pub(crate) use pacer::{Delayed, DelayedRecord};
pub(crate) use shaper::Shaper;
pub(crate) use socket::SocketClass;

/// The QoS settings of one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QosTable {
    /// The cluster uses no policy. A rail is then shaped only while it is full and has disks, or sends to such a rail.
    pub on_demand: bool,
    /// Overrides the speed that the rail devices report.
    pub rail_mbps: Option<u32>,
    /// Overrides the speeds of LAN ports, by device name.
    pub port_mbps: BTreeMap<String, u32>,
    /// The vNICs and vHBAs that have a policy.
    pub policies: BTreeMap<AdapterId, AdapterQos>,
    /// All vHBAs, each with the machine at the other end of its connection.
    pub vhbas: BTreeMap<AdapterId, Name>,
}

/// An adapter's policy. A field that is 0 has no effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AdapterQos {
    pub min_mbps: u32,
    pub max_mbps: u32,
    pub burst_kib: u32,
    /// The 802.1Q priority of its tagged frames.
    pub priority: u8,
}

/// An adapter's class on this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QosClass {
    /// The socket priority that selects the class; 0 without QoS.
    pub priority: u32,
    pub policy: AdapterQos,
}

/// The state of this machine's outgoing queues during the last second.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QosStatus {
    pub problems: Vec<QosProblem>,
    pub adapters: BTreeMap<AdapterId, QueueStatus>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueStatus {
    pub on_rails: Option<Bottleneck>,
    pub on_port: Option<Bottleneck>,
    /// Packets that found their queue full, since the queue was created.
    pub dropped: u64,
    /// The bits per second that left its queues on the rails, and on the LAN port.
    pub rail_rate: u64,
    pub port_rate: u64,
}

/// What holds an adapter back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bottleneck {
    /// Its own limit.
    Limit,
    /// This machine's link is full.
    Link,
    /// The receiver's link is full.
    Receiver,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QosLink {
    Rail(Rail),
    Port,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QosProblem {
    pub link: QosLink,
    pub device: String,
    pub cause: NotEnforced,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotEnforced {
    /// Limits still apply.
    Rdma,
    /// Limits still apply, and vNICs have their guarantees against other vNICs.
    RdmaDisks,
    /// Limits still apply.
    UnknownSpeed,
    /// The operator has installed a root qdisc of this kind.
    ForeignQdisc(String),
    Failed(String),
}

impl fmt::Display for QosProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { link, device, cause } = self;
        let (link, flag) = match link {
            QosLink::Rail(rail) => (format!("rail {rail} ({device})"), "--rail-speed"),
            QosLink::Port => (format!("LAN port {device}"), "--port-speed"),
        };
        match cause {
            NotEnforced::Rdma => {
                write!(f, "guarantees are not enforced on {link}: RDMA bypasses the kernel's queues; use IPoIB instead")
            }
            NotEnforced::RdmaDisks => write!(
                f,
                "guarantees on {link} neither cover disks nor hold against them: RDMA bypasses the kernel's queues; to \
                 enforce them, set `rail = \"udp\"`"
            ),
            NotEnforced::UnknownSpeed => {
                write!(f, "guarantees are not enforced on {link}: the device reports no speed; set one with {flag}")
            }
            NotEnforced::ForeignQdisc(kind) => write!(
                f,
                "QoS is not enforced on {link}: the device has a {kind} qdisc, which Twinrail does not replace; remove \
                 it with `tc qdisc del dev {device} root`"
            ),
            NotEnforced::Failed(error) => write!(f, "QoS is not enforced on {link}: {error}"),
        }
    }
}

/// Rates in this module are in bytes per second.
const fn from_mbps(mbps: u32) -> u64 {
    mbps as u64 * 125_000
}

/// The bytes that pass at this rate in this time.
const fn bytes_in(ms: u64, rate: u64) -> u64 {
    rate.saturating_mul(ms) / 1000
}
