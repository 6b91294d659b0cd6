//! The kernel datapath: eBPF programs that carry frames in a VXLAN tunnel, by tables that the engines write.
//!
//! ```text
//!            publisher ── tables ──▶ ┌──────────────┐ ── frames that it cannot carry ──▶ engine in user space
//!   engine's threads ◀── cells ────▶ │ bpf/*.c      │
//!                                    └──── tunnel ──┘ ══ rails
//! ```
//!
//! The engine in user space always runs. It says hello, holds frames, announces, and carries for peers without a tunnel.
//! The programs decide nothing: they look up tables, and the words that the engine stores in [`Cell`]s.
//!
//! The programs belong to their devices, so they go on when the process ends. The next process loads its own programs
//! with empty maps, fills those, and replaces the former programs. So no release has to read the maps of another one.

mod attached;
mod beacon;
mod bypass;
mod cells;
mod esp;
mod filters;
mod firewall;
mod flights;
mod lease_gate;
mod remnants;
mod steering;
mod table;
mod upkeep;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use aya::maps::Map;
use aya::programs::SchedClassifier;
use aya::{Ebpf, EbpfLoader, include_bytes_aligned};
use twinrail_datapath_sys::{create_tunnel, device_of_address, interface_index, mtu_of_device, set_link_up, xfrm};
use twinrail_proto::domain::{AdapterId, Rail, RailAddresses};
use twinrail_proto::rail::TUNNEL_PORT;

pub(crate) use beacon::{
    Beacon, BeaconSockets, FIRST_BEACON, LATELY, MISSED_BEACONS, SERVER_BEACON_INTERVAL, SHORTEST_BEACON_INTERVAL,
    beacon_interval, unicast_interval,
};
pub use beacon::{beacon_group, beacon_group_v6};
#[cfg(test)]
pub(crate) use cells::CAUSES;
pub(crate) use cells::{Cell, Cells};
pub(crate) use filters::KernelFilters;
pub(crate) use firewall::keep_firewall;
pub(crate) use flights::{KernelFlight, kernel_flights};
pub use lease_gate::{GateProof, LeaseGate};
pub use remnants::remove_remnants;
pub(crate) use remnants::{AGENT_END, PRIORITY, agent_ends, is_silent, silence};
pub use steering::{Exit, Steered, Steering, is_steered, steer};
pub(crate) use table::Table;

use crate::auth::Demands;
use crate::config::{DatapathChoice, RailsConfig, Role};
use crate::counters::Counters;
use crate::error::KernelError;
use crate::learned::Learned;
use crate::peer::TUNNEL_HEADER;
use crate::periodic::Periodic;
use crate::rail::RailKind;
use attached::Attached;
use bypass::{Bypass, Part};
use esp::Esp;
use remnants::Claim;
use upkeep::Upkeep;

/// The mark of frames that the programs hand to the engine.
pub(crate) const FOR_USER_SPACE: u32 = 0x7477_7200;

/// The MTU of the tunnel, and of the agent's end of a veth pair: more than any vNIC has.
pub(crate) const LARGEST_MTU: u32 = 9216;

/// What carries the frames of a machine or of a vNIC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatapathKind {
    Kernel,
    /// With the reason.
    UserSpace(String),
}

pub(crate) struct KernelDatapath {
    pub cells: Arc<Cells>,
    /// The number of the map in which the programs record frames; None: they do not.
    pub flights: Option<u32>,
    pub learned: Arc<Learned>,
    role: Role,
    own: RailAddresses,
    /// Of each rail; None: it lacked its address at the start.
    rail_devices: [Option<String>; 2],
    tunnel: i32,
    attached: Arc<Mutex<Attached>>,
    peers: Mutex<(Table<5, 1>, Table<1, 10>)>,
    bypass: Arc<Bypass>,
    /// None: the datapath was removed.
    upkeep: Mutex<Option<Periodic>>,
    /// None: frames are not protected, or the datapath was removed.
    esp: Mutex<Option<Esp>>,
    /// What the tunnel adds to a frame inside a UDP datagram's room.
    pub overhead: u32,
    claim: Claim,
}

impl KernelDatapath {
    /// Loads the programs and sets the tunnel up. Where that fails or is not wanted, what an earlier process left goes.
    pub fn start(role: Role, config: &RailsConfig, recording: bool) -> Result<Self, KernelError> {
        if Rail::ALL.iter().any(|&rail| config.addresses.on(rail).is_loopback()) {
            return Err(KernelError::Loopback);
        }
        let is_protected = config.keyring.demands() == Demands::Frames;
        let wanted = match config.datapath {
            DatapathChoice::User => Err(KernelError::Configured),
            _ if config.kinds.iter().any(RailKind::sends_frames_by_rdma) => Err(KernelError::Verbs),
            _ if has_its_own_clock() => Err(KernelError::TimeNamespace),
            _ if is_protected => Esp::try_kernel(config.addresses).map_err(KernelError::Protected),
            _ => Ok(()),
        };
        let claim = match Claim::take(role, wanted.is_ok()) {
            Ok(claim) => claim,
            Err(taken) => return Err(wanted.err().unwrap_or(taken)),
        };
        if role == Role::Director {
            claim.remove_remnants()?;
        }
        let set_up = wanted.and_then(|()| set_up(role, recording, is_protected.then_some(config)));
        let Tunnel { attached, device: tunnel, esp } = set_up.inspect_err(|_| _ = claim.remove_remnants())?;
        let mut programs = lock(&attached);
        let loaded = &mut programs.loaded;
        let Some(Map::Array(cells)) = loaded.map("cells") else { return Err(KernelError::Missing("cells")) };
        let (cells, flights) = (Cells::map(cells)?, recording.then(|| flights::id(loaded)).transpose()?);
        let learned = Arc::new(Learned::in_kernel(table::take_map(loaded, "learned")?));
        let peers = Mutex::new((Table::take(loaded, "senders")?, Table::take(loaded, "paths")?));
        drop(programs);
        let (name, bypass) = (remnants::tunnel_name(role), Arc::new(Bypass::new(cells.machine())));
        let upkeep = Upkeep { name, tunnel, attached: attached.clone(), bypass: bypass.clone() };
        Ok(Self {
            cells,
            flights,
            learned,
            role,
            own: config.addresses,
            rail_devices: Rail::ALL.map(|rail| device_of_address(config.addresses.on(rail)).unwrap_or_default()),
            tunnel,
            peers,
            attached,
            bypass,
            upkeep: Mutex::new(Some(upkeep.start().map_err(|source| KernelError::Tunnel { name, source })?)),
            esp: Mutex::new(esp),
            overhead: TUNNEL_HEADER + if is_protected { xfrm::OVERHEAD } else { 0 },
            claim,
        })
    }

    pub fn rail_mtu(&self, rail: Rail) -> Option<u32> {
        mtu_of_device(self.rail_devices[rail.index()].as_ref()?).ok()
    }

    /// A map of this role's programs.
    pub fn table<const K: usize, const V: usize>(&self, name: &'static str) -> Result<Table<K, V>, KernelError> {
        Table::take(&mut lock(&self.attached).loaded, name)
    }

    /// The director's maps of filters.
    pub fn filters(&self) -> Result<KernelFilters, KernelError> {
        KernelFilters::take(&mut lock(&self.attached).loaded)
    }

    /// Puts the program for this role's edges on a LAN port, or on the agent's end of a veth pair.
    pub fn attach_to_edge(&self, device: i32) -> io::Result<()> {
        lock(&self.attached).attach(edge_program(self.role), device, PRIORITY)
    }

    pub fn detach_from_edge(&self, device: i32) {
        lock(&self.attached).detach(device, PRIORITY);
    }

    /// From now on this process's program takes the frames that come out of the tunnel.
    pub fn attach_to_tunnel(&self) -> io::Result<()> {
        lock(&self.attached).attach(FROM_TUNNEL, self.tunnel, PRIORITY)
    }

    /// Writes the addresses of the peers, each with its cell.
    pub fn write_peers<'a>(&self, peers: impl Iterator<Item = (&'a Cell, RailAddresses)>) -> Result<(), KernelError> {
        let (mut senders, mut paths) = (BTreeMap::new(), BTreeMap::new());
        for (cell, addresses) in peers {
            for rail in Rail::ALL {
                let (number, remote) = ([cell.slot() * 2 + rail.index() as u32], address(addresses.on(rail)));
                let ends = [remote, address(self.own.on(rail))];
                senders.entry(remote).or_insert(number);
                paths.insert(number, std::array::from_fn(|at| ends[at / 5][at % 5]));
            }
        }
        let tables = &mut *lock(&self.peers);
        tables.1.write(paths)?;
        tables.0.write(senders)
    }

    /// Notes whether a table could be written. If it could not, peers are told that there is no tunnel here.
    pub fn note_written(&self, written: Result<(), KernelError>) {
        self.bypass.note(Part::Tables, written);
    }

    /// Adds what the programs counted.
    pub fn count<'a>(&self, counters: &mut Counters, adapters: impl Iterator<Item = (AdapterId, &'a Option<Cell>)>) {
        let machine = self.cells.machine();
        let adapters = adapters.filter_map(|(id, cell)| Some((id, cell.as_ref()?.counters())));
        counters.add_kernel(machine.counters(), adapters.collect());
    }

    pub fn datapath_kind(&self) -> DatapathKind {
        self.bypass.reason().map_or(DatapathKind::Kernel, DatapathKind::UserSpace)
    }

    /// Removes the tunnel, and the programs of this role from all devices.
    pub fn remove(&self) -> Result<(), KernelError> {
        lock(&self.upkeep).take();
        lock(&self.esp).take();
        self.claim.remove_remnants().map(drop)
    }
}

/// By which the tunnel names an adapter. Two adapters of one server with the same label cannot both use it.
pub(crate) fn label(adapter: AdapterId) -> u32 {
    adapter.0 % FIRST_BEACON
}

const FROM_TUNNEL: &str = "from_tunnel";
const HEAR: &str = "hear";

fn edge_program(role: Role) -> &'static str {
    match role {
        Role::Director => "from_port",
        Role::Server => "from_device",
    }
}

struct Tunnel {
    attached: Arc<Mutex<Attached>>,
    device: i32,
    esp: Option<Esp>,
}

/// The tunnel takes no frames yet, unless an earlier process's program is still there. It takes beacons.
fn set_up(role: Role, recording: bool, protected: Option<&RailsConfig>) -> Result<Tunnel, KernelError> {
    let name = remnants::tunnel_name(role);
    let failed = |source| KernelError::Tunnel { name, source };
    if interface_index(name).is_err() {
        create_tunnel(name, 0, TUNNEL_PORT, LARGEST_MTU).map_err(failed)?;
        silence(name);
    }
    let tunnel = interface_index(name).map_err(failed)?;
    let esp = protected.map(|it| Esp::start(it.addresses, &it.keyring)).transpose().map_err(KernelError::Protected)?;
    if esp.is_none() {
        Esp::remove_remnants();
    }
    let mut loaded = load(role, tunnel, recording)?;
    let mtus = (role == Role::Director).then(|| Table::take(&mut loaded, "mtus")).transpose()?;
    let attached = Attached::new(loaded, mtus);
    lock(&attached).attach(HEAR, tunnel, PRIORITY + 1).and_then(|()| set_link_up(tunnel)).map_err(failed)?;
    Ok(Tunnel { attached, device: tunnel, esp })
}

/// Whether this kernel accepts the programs of both roles. They are attached to nothing.
pub fn try_programs() -> Result<(), KernelError> {
    [Role::Director, Role::Server].into_iter().try_for_each(|role| load(role, 0, false).map(drop))
}

fn load(role: Role, tunnel: i32, recording: bool) -> Result<Ebpf, KernelError> {
    let object = match role {
        Role::Director => include_bytes_aligned!("../../bpf/director.o"),
        Role::Server => include_bytes_aligned!("../../bpf/server.o"),
    };
    let (tunnel, recording) = (tunnel as u32, u32::from(recording));
    let mut loader = EbpfLoader::new();
    loader.override_global("tunnel", &tunnel, true).override_global("recording", &recording, true);
    if recording == 0 {
        loader.map_max_entries(flights::MAP, 1);
    }
    let mut loaded = loader.load(object).map_err(KernelError::refused)?;
    for name in [HEAR, FROM_TUNNEL, edge_program(role)] {
        let program = loaded.program_mut(name).ok_or(KernelError::Missing(name))?;
        <&mut SchedClassifier>::try_from(program).and_then(SchedClassifier::load).map_err(KernelError::refused)?;
    }
    Ok(loaded)
}

/// The programs read the machine's clock, whatever namespace this process is in: they would mistake the lease's end.
fn has_its_own_clock() -> bool {
    let offsets = std::fs::read_to_string("/proc/self/timens_offsets").unwrap_or_default();
    offsets.lines().any(|it| it.starts_with("boottime") && it.split_whitespace().skip(1).any(|it| it != "0"))
}

/// `struct address`.
fn address(address: IpAddr) -> [u32; 5] {
    match address {
        IpAddr::V4(it) => [it.to_bits(), 0, 0, 0, 0],
        IpAddr::V6(it) => {
            let word = |at: usize| u32::from_ne_bytes(it.octets().as_chunks().0[at]);
            [word(0), word(1), word(2), word(3), 1]
        }
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
