//! The frame path: rails, LAN ports and devices, and the two engines between them. No gRPC, no Raft, no tokio: own threads,
//! batches, preallocated buffers; nothing is allocated or locked per frame.
//!
//! ```text
//!   server                                              director
//!   device ─▶ from devices ─▶ outbox ══ rail A/B ══▶ from rails ─▶ switch ─▶ LAN port
//!   device ◀─ from rails ◀════════════ rail A/B ═══ outbox ◀─ from uplinks ◀─ LAN port
//! ```
//!
//! * [`DirectorDatapath`] and [`ServerDatapath`] run on threads. With the feature `testing`, `SteppedDirector` and
//!   `SteppedServer` are the same engines for a simulation.
//! * Where it can, the kernel carries in their place, by their tables: see `kernel`.
//! * Decisions are separate from I/O: [`liveness`], `pacing`, `lease`, `director::switch`, `director::hold` and
//!   [`decisions`] use no socket and no clock.
//! * In a secure cluster messages are authenticated: see [`auth`].
//! * `qos` enforces bandwidth guarantees and limits.
//! * Every drop has a [`Cause`], and is counted.
//!
//! Disks have their own crate, `twinrail-storage`, which takes time, priorities and RDMA rails from this one.

#[cfg(target_endian = "big")]
compile_error!("only little-endian targets are supported: offload headers are sent in native byte order");

mod announcement;
pub mod arena;
pub mod auth;
mod beacon_watch;
mod cause;
mod checksum;
mod clock;
mod config;
mod counters;
mod deadlines;
mod director;
mod driver;
pub mod edge;
mod error;
mod event;
mod exchange;
mod fast_map;
mod filter;
mod flow;
mod frame;
pub mod head;
pub mod host_settings;
mod kernel;
mod learned;
mod lease;
mod link_speed;
pub mod liveness;
mod neighbours;
mod outbox;
mod pacing;
mod parts;
pub mod path_loss;
mod path_mtu;
mod peer;
mod periodic;
mod ping;
mod priority;
mod prober;
mod qos;
pub mod rail;
mod rail_side;
mod recorder;
mod segments;
mod server;
#[cfg(feature = "testing")]
mod stepper;
mod tempo;
mod waiter;
mod way;

/// The decisions about a vNIC's director and its announcements, which the simulator runs too.
pub mod decisions {
    pub use crate::director::{Announced, Announcer, Arrival, Following};
    pub use crate::edge::rounds::{LastRound, Rounds};
    pub use crate::server::{Course, ReportSchedule, Way, Word, Words};
}

pub use beacon_watch::BeaconSource;
pub use cause::Cause;
pub use clock::Clock;
pub use config::{Choose, DatapathChoice, DirectorConfig, RailsConfig, Role, ServerConfig};
pub use counters::{AdapterCounters, Counters, Traffic};
pub use deadlines::Deadlines;
#[cfg(feature = "testing")]
pub use director::SteppedDirector;
pub use director::{
    Carry, DirectorAdapter, DirectorDatapath, DirectorTable, LONGEST_HOLD, LanPort, OwnedAddress, PortCondition,
    RefusedClaim,
};
pub use edge::kernel::{mac_of, port_state};
pub use error::{EdgeError, KernelError, Problem, PublishReport, StartError};
pub use event::{Event, Events};
pub use filter::{Filter, RuleMatches};
pub use kernel::{
    DatapathKind, Exit, GateProof, LeaseGate, Steered, Steering, beacon_group, beacon_group_v6, is_steered,
    remove_remnants, steer, try_programs,
};
pub use lease::{Grant, Lease, Pause, StallGuard};
pub use link_speed::{DIRECTOR_MACVLANS, SERVER_MACVLANS, link_speed};
pub use liveness::DownCause;
pub use neighbours::{announce_addresses, ask_neighbour, probe_address};
pub use pacing::DORMANT_HELLO_INTERVAL;
pub use path_mtu::LowMtu;
pub use peer::{Machine, PathState, Peer, PeerPaths};
pub use ping::Pinger;
pub use priority::Priority;
pub use qos::{
    AdapterQos, Bottleneck, NotEnforced, Pacer, QosClass, QosLink, QosProblem, QosStatus, QosTable, QueueStatus,
};
pub use rail::Nanos;
pub use recorder::{FlightRecord, RECORDS, Recorded, keep_flight_records, read_flight_records};
#[cfg(feature = "testing")]
pub use server::SteppedServer;
pub use server::{Carried, ServerAdapter, ServerDatapath, ServerTable};
pub use tempo::Tempo;
pub use twinrail_datapath_sys::{
    InterfaceAddress, LinkTraffic, Notifications, WatchdogDevice, begin_connection, create_namespace,
    device_of_address, discard_on_close, in_namespace, interface_addresses, interface_index, link_traffic,
    listen_on_rail, load_kernel, mark_control, mark_control_stream, monotonic_ns, mtu_of_address, namespace_id,
    passed_listener, remove_moved_links, remove_namespace, reset_inherited_settings,
};
pub use waiter::{Bell, Waiter};
pub use way::{Detour, detour, is_address_missing};
