//! A server's datapath: devices ⇄ rails.
//!
//! ```text
//!    eth0 (TAP) ═╗                                        ╔═ rail A ══ directors
//!    eth1 (TAP) ═╬▶ thread "from devices" ─ home, rail ─▶╬═ rail B ══
//!                ╚◀ thread "from rails" ◀ home? epoch? ──╝
//!                             ▲ table, swapped ▲
//!                                 publish            (control plane)
//! ```
//!
//! Guarantees:
//! * A frame is delivered only when it comes with the adapter's epoch from its home, or from the successor that
//!   `steering` has chosen. Older and newer epochs are dropped and counted. In the tunnel the next epoch begins with
//!   its first frame, and after 100 ms at the latest: see `way`.
//! * A device lives as long as its adapter is in the table: changes of home and epoch do not touch it.
//! * When [`ServerDatapath::publish`] returns, no thread uses an older table, devices that left it are gone, and new ones
//!   are there.
//! * Both rails carry load; while one path to the home is down, everything goes by the other.

mod carried;
mod course;
mod forwarding;
mod from_devices;
mod from_rails;
mod further_macs;
mod hearing;
mod kernel_tables;
mod publisher;
mod ready;
mod reaper;
mod repairs;
mod steering;
#[cfg(feature = "testing")]
mod stepped;
mod table;
mod way;

use std::collections::BTreeMap;
use std::sync::Arc;

use twinrail_datapath_sys::Epoll;
use twinrail_proto::domain::AdapterId;

pub use carried::Carried;
pub use course::Course;
pub use hearing::Way;
pub use ready::{ReportSchedule, Word, Words};
#[cfg(feature = "testing")]
pub use stepped::SteppedServer;
pub use table::{ServerAdapter, ServerTable};

use crate::PeerPaths;
use crate::config::{Role, ServerConfig};
use crate::counters::Counters;
use crate::driver::{Threads, watch};
use crate::edge::Devices;
use crate::edge::own_network::OwnNetworks;
use crate::edge::vm::VmDevices;
use crate::error::{EdgeError, Problem, PublishReport, StartError};
use crate::event::Events;
use crate::exchange::{Adopted, Exchange};
use crate::kernel::BeaconSockets;
use crate::parts::Parts;
use crate::peer::PathState;
use crate::qos::{QosClass, QosStatus, Shaper};
use crate::tempo::Tempo;
use forwarding::Forwarding;
use from_devices::FromDevices;
use from_rails::FromRails;
use kernel_tables::KernelTables;
use publisher::Publisher;
use repairs::Repairs;
use steering::{BeaconReceiver, Steering, Tunnel};

/// A running datapath. Dropping it says goodbye to the directors, and stops and joins the threads. The devices stay if
/// they can; where the kernel carries, their frames go on.
pub struct ServerDatapath {
    /// First, so that the threads end before what they use goes.
    threads: Threads<Forwarding>,
    publisher: Publisher,
    edges: Arc<Epoll>,
    shaper: Shaper,
    repairs: Repairs,
}

struct Assembly {
    from_rails: FromRails,
    from_devices: FromDevices,
    publisher: Publisher,
}

impl ServerDatapath {
    /// Opens the rails and starts the threads, with an empty table. `events` is called by the threads. `devices` makes the
    /// devices where the kernel does not carry.
    pub fn start(config: ServerConfig, devices: Box<dyn Devices>, events: Events) -> Result<Self, StartError> {
        let parts =
            Parts::open(Role::Server, &config.rails, config.recorder.as_deref(), devices.beacon_source(), events)?;
        let shaper = Shaper::new(&config.rails, &parts.shared, None);
        let repairs = Repairs::new().map_err(StartError::wait)?;
        let tempo = Arc::clone(&parts.shared.tempo);
        let edges = Arc::new(Epoll::new().map_err(StartError::wait)?);
        let kernel = parts.shared.kernel.clone().ok().map(KernelTables::new).transpose()?;
        let sockets = BeaconSockets::new(Role::Server, config.rails.addresses, parts.shared.header.cluster);
        let beacon_source = parts.shared.beacon_source.clone();
        let receiver = kernel.as_ref().map(|it| BeaconReceiver::Kernel(Arc::clone(&it.pairs)));
        let receiver = receiver.or(beacon_source.clone().map(BeaconReceiver::StandIn));
        let tunnel = receiver.map(|receiver| Tunnel { sockets, receiver });
        let steering = Steering::new(&config.rails, config.choose, tunnel, &parts.shared);
        if kernel.is_some() {
            devices.keep_only(&[]);
        }
        let devices = kernel.as_ref().map_or(devices, |it| Box::new(Arc::clone(&it.pairs)));
        let Assembly { from_rails, from_devices, publisher } = assemble(
            parts,
            Box::new(VmDevices::new(Box::new(OwnNetworks(devices)))),
            kernel,
            steering,
            Some(Arc::clone(&edges)),
        )?;
        if let Some(source) = beacon_source {
            let exchange = Arc::downgrade(&publisher.exchange);
            source.subscribe(Box::new(move || exchange.upgrade().iter().for_each(|it| it.wake_fd(1).wake())));
        }
        let rails = from_rails.side.epoll().map_err(StartError::wait)?;
        let mut threads = Threads::new(Arc::clone(&publisher.exchange), tempo);
        threads.spawn("from-rails", rails, from_rails)?;
        threads.spawn("from-devices", Arc::clone(&edges), from_devices)?;
        Ok(Self { threads, publisher, edges, shaper, repairs })
    }

    /// Puts a table in force: removes and makes devices in the network namespace of the calling thread, swaps, and waits
    /// until both threads use it. What cannot be done of it is reported; the rest is in force.
    pub fn publish(&self, table: ServerTable) -> PublishReport {
        let mut problems = Vec::new();
        // The classes of an earlier agent stay until there is an assignment.
        let shaper = table.assigned.then_some(&self.shaper);
        for new in self.publisher.publish(table, shaper, &mut problems) {
            self.repairs.schedule();
            if let Err(source) = watch(&self.edges, new.device.fd(), new.token) {
                let source = EdgeError::Watch { what: new.name, source };
                problems.push(Problem::Device { adapter: new.adapter, source });
            }
        }
        shaper.inspect(|it| it.settle());
        PublishReport { problems }
    }

    /// Restores the settings and filters of the devices, if the kernel has announced a change since the last call. Call
    /// it periodically, from the thread that publishes.
    pub fn repair(&self) -> PublishReport {
        PublishReport { problems: self.repairs.run(self.publisher.exchange.current().adapters()) }
    }

    /// In force from the next turn of each thread.
    pub fn set_tempo(&self, tempo: Tempo) {
        self.threads.set_tempo(tempo);
    }

    pub fn paths(&self) -> Vec<PathState> {
        self.publisher.exchange.current().peers.states()
    }

    pub fn peer_paths(&self) -> Vec<PeerPaths> {
        self.publisher.exchange.current().peers.peer_paths()
    }

    /// The class of a vNIC or vHBA in the last published table.
    pub fn qos_class(&self, adapter: AdapterId) -> QosClass {
        self.publisher.exchange.current().classes.describe(adapter)
    }

    pub fn qos_status(&self) -> QosStatus {
        self.shaper.status()
    }

    pub fn counters(&self) -> Counters {
        self.publisher.counters()
    }

    /// What carries each adapter now.
    pub fn carried(&self) -> BTreeMap<AdapterId, Carried> {
        self.publisher.carried()
    }
}

impl Drop for ServerDatapath {
    fn drop(&mut self) {
        self.publisher
            .exchange
            .current()
            .adapters()
            .iter()
            .filter_map(|it| it.device.as_ref())
            .for_each(|it| it.keep());
    }
}

/// `wait`: what the thread of the devices waits with; None: a simulation runs the engines.
fn assemble(
    parts: Parts,
    devices: Box<dyn Devices>,
    kernel: Option<KernelTables>,
    steering: Steering,
    wait: Option<Arc<Epoll>>,
) -> Result<Assembly, StartError> {
    let Parts { side, arena, outbox, shared } = parts;
    let threaded = wait.is_some();
    let exchange = Exchange::new(Forwarding::default()).map_err(StartError::wait)?;
    let adopted = |lane| Adopted::new(Arc::clone(&exchange), lane);
    let from_rails = FromRails::new(adopted(0), side, &shared);
    let from_devices = FromDevices::new(adopted(1), arena, outbox, wait, steering, &shared);
    Ok(Assembly { from_rails, from_devices, publisher: Publisher::new(exchange, (devices, kernel), shared, threaded) })
}
