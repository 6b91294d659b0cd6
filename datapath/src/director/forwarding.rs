//! The director's forwarding table. The control plane builds it and replaces it as a whole; it is immutable.

use std::net::IpAddr;
use std::sync::Arc;

use twinrail_datapath_sys::monotonic_ns;
use twinrail_proto::domain::{AdapterId, AllowedMacs, Epoch, MacAddress, Name, VlanId, VlanMode};
use twinrail_proto::rail::{MacBytes, VlanTag};

use super::following::Following;
use super::hold::Hold;
use crate::counters::AdapterTally;
use crate::edge::Uplink;
use crate::edge::monitor::PortMonitor;
use crate::edge::rounds::LastRound;
use crate::fast_map::FastMap;
use crate::filter::ActiveFilter;
use crate::frame::FrameView;
use crate::kernel::Cell;
use crate::learned::Learned;
use crate::lease::Lease;
use crate::peer::{PeerEntry, PeerTable};
use crate::qos::{Classes, Receiver};
use crate::rail::Nanos;

#[derive(Default)]
pub(crate) struct Forwarding {
    pub peers: PeerTable,
    pub classes: Arc<Classes>,
    /// The one part that changes: see `stations`.
    pub learned: Arc<Learned>,
    pub lease: Arc<Lease>,
    adapters: Vec<Adapter>,
    by_id: FastMap<u32, u32>,
    ports: Vec<Port>,
    by_token: FastMap<u64, u32>,
}

pub(crate) struct Adapter {
    pub id: AdapterId,
    pub epoch: Epoch,
    pub mac: MacAddress,
    pub allowed_macs: AllowedMacs,
    /// None: its LAN is not in the table.
    pub port: Option<u32>,
    pub membership: Membership,
    pub filter: Option<Arc<ActiveFilter>>,
    pub may_claim: Vec<IpAddr>,
    /// The server that it is bound to; None: it is not in the table.
    pub peer: Option<u32>,
    /// False: frames towards it wait, frames from it are dropped.
    pub carry: bool,
    /// This director is a successor, not the home.
    pub standby: bool,
    pub hold: Arc<Hold>,
    pub announced_in: Arc<LastRound>,
    pub tally: Arc<AdapterTally>,
    /// None: no cell was left.
    pub cell: Option<Cell>,
}

/// A LAN, its port, and who is on it.
pub(crate) struct Port {
    pub lan: Name,
    pub device: String,
    /// None: it could not be opened.
    pub uplink: Option<Arc<dyn Uplink>>,
    pub token: u64,
    /// One of its adapters has further MACs.
    pub learns: bool,
    /// By VLAN and IP address, wherever the owner's home is.
    pub owners: FastMap<(u16, IpAddr), AdapterId>,
    stations: FastMap<u64, u32>,
    members: FastMap<u16, Vec<u32>>,
}

/// A vNIC's VLANs. The VLAN 0 stands for untagged frames.
pub(crate) enum Membership {
    Native,
    Access(u16),
    Trunk { listed: Box<[u64; 64]>, vlans: Vec<u16> },
}

impl Forwarding {
    pub fn new(peers: PeerTable, ports: Vec<Port>, learned: Arc<Learned>, lease: Arc<Lease>) -> Self {
        let by_token = ports.iter().zip(0..).map(|(port, index)| (port.token, index)).collect();
        Self {
            peers,
            classes: Arc::default(),
            learned,
            lease,
            adapters: Vec::new(),
            by_id: FastMap::default(),
            ports,
            by_token,
        }
    }

    /// Adds an adapter. Returns the one that has the same MAC on one of its VLANs already, if any: that one keeps it.
    pub fn add(&mut self, adapter: Adapter) -> Option<AdapterId> {
        let index = self.adapters.len() as u32;
        self.by_id.insert(adapter.id.0, index);
        let mut other = None;
        if let Some(port) = adapter.port.map(|it| &mut self.ports[it as usize]) {
            port.learns |= adapter.learns();
            for vlan in adapter.membership.vlans() {
                let first = *port.stations.entry(station(vlan, &adapter.mac.octets())).or_insert(index);
                if first != index {
                    other = Some(self.adapters[first as usize].id);
                }
                port.members.entry(vlan).or_default().push(index);
            }
        }
        self.adapters.push(adapter);
        other
    }

    pub fn adapters(&self) -> &[Adapter] {
        &self.adapters
    }

    pub fn adapter(&self, index: u32) -> &Adapter {
        &self.adapters[index as usize]
    }

    pub fn has_lease(&self, adapter: &Adapter, now: Nanos) -> bool {
        has_lease(&self.lease, adapter.cell.as_ref(), now)
    }

    /// Whether the adapter is reached through this director now, and a lease covers it.
    pub fn serves(&self, adapter: &Adapter, now: Nanos) -> bool {
        adapter.is_here() && self.has_lease(adapter, now)
    }

    /// Call it before the machine's lease is extended. Adapters that are not in the table are ignored.
    pub fn extend_server_leases(&self, adapters: &[AdapterId], until: Nanos) {
        let cells = adapters.iter().filter_map(|id| self.adapter(self.index_of(*id)?).cell.as_ref());
        cells.for_each(|cell| cell.extend_server_lease(until));
    }

    /// The engine of its server carries it, and that agent has ended.
    pub fn awaits_agent(&self, adapter: &Adapter) -> bool {
        adapter.peer.is_some_and(|it| self.peers.entry(it).is_between_processes()) && !adapter.is_tunnelled()
    }

    /// Whether the kernel's program has left a flooded frame for this member to user space: see `fits_tunnel` in `bpf/mtu.h`.
    pub fn is_left_to_flood(&self, port: &Port, member: u32, view: &FrameView) -> bool {
        let (adapter, source) = (self.adapter(member), &view.ethernet.source);
        if adapter.is_in_user_space() {
            return adapter.learns() || adapter.mac.octets() != *source;
        }
        let length = view.frame_length(matches!(adapter.membership, Membership::Trunk { .. }));
        let server = adapter.peer.and_then(|it| self.peers.entry(it).cell.as_ref());
        adapter.is_here()
            && server.is_some_and(|it| length > it.room())
            && self.locate(port, view.vlan(), source) != Some(member)
    }

    pub fn index_of(&self, id: AdapterId) -> Option<u32> {
        self.by_id.get(&id.0).copied()
    }

    pub fn ports(&self) -> &[Port] {
        &self.ports
    }

    pub fn port(&self, index: u32) -> &Port {
        &self.ports[index as usize]
    }

    pub fn port_of_lan(&self, lan: &Name) -> Option<u32> {
        self.ports.iter().position(|it| it.lan == *lan).map(|it| it as u32)
    }

    pub fn port_of_token(&self, token: u64) -> Option<u32> {
        self.by_token.get(&token).copied()
    }
}

impl Adapter {
    pub fn learns(&self) -> bool {
        !self.allowed_macs.is_empty()
    }

    pub fn may_use(&self, source: MacBytes) -> bool {
        source == self.mac.octets() || MacAddress::new(source).is_ok_and(|it| self.allowed_macs.contains(it))
    }

    /// It is reached through this director, and its server does not use the tunnel.
    pub fn is_in_user_space(&self) -> bool {
        self.is_here() && !self.is_tunnelled()
    }

    pub fn is_tunnelled(&self) -> bool {
        self.cell.as_ref().is_some_and(Cell::is_in_kernel) && self.following().is_some()
    }

    /// Its cell, if this director has no kernel datapath.
    pub fn private_cell(&self) -> Option<&Cell> {
        self.cell.as_ref().filter(|it| !it.is_in_kernel())
    }

    pub fn following(&self) -> Option<Following> {
        self.cell.as_ref().and_then(Following::read)
    }

    /// The oldest epoch that its server may send in.
    pub fn epoch_in_use(&self) -> Epoch {
        self.following().map_or(self.epoch, |it| it.epoch)
    }

    pub fn epoch_to_server(&self) -> Epoch {
        self.epoch_in_use().max(self.cell.as_ref().map_or(Epoch(0), Following::left_in))
    }

    /// False while it has only ever used its first home.
    pub fn may_have_moved(&self) -> bool {
        self.epoch > Epoch(1) || self.following().is_some_and(|it| it.choice.number != 0)
    }

    /// Whether it is reached through this director now.
    pub fn is_here(&self) -> bool {
        is_here(self.cell.as_ref(), self.standby)
    }

    pub fn receiver(&self, server: &Arc<PeerEntry>, lease: &Arc<Lease>) -> Receiver {
        let (cell, standby, server) = (self.cell.clone(), self.standby, Arc::clone(server));
        let lease = Arc::clone(lease);
        Box::new(move || {
            let is_served = is_here(cell.as_ref(), standby) && has_lease(&lease, cell.as_ref(), monotonic_ns());
            is_served.then(|| Arc::clone(&server))
        })
    }
}

fn has_lease(lease: &Lease, cell: Option<&Cell>, now: Nanos) -> bool {
    now < lease.quorum_until() || cell.is_some_and(|cell| now < cell.server_lease_end())
}

fn is_here(cell: Option<&Cell>, standby: bool) -> bool {
    Following::is_here(cell.and_then(Following::read), standby)
}

impl Port {
    /// The kernel's number of the device.
    pub fn index(&self) -> Option<u32> {
        self.uplink.as_ref()?.index()
    }

    pub fn monitor(&self) -> Option<&PortMonitor> {
        self.uplink.as_ref()?.monitor()
    }

    /// The lowest VLAN that has an adapter; 0 if there is none.
    pub fn lowest_vlan(&self) -> u16 {
        self.members.keys().copied().min().unwrap_or(0)
    }

    pub fn new(lan: Name, device: String, uplink: Option<Arc<dyn Uplink>>, token: u64) -> Self {
        Self {
            lan,
            device,
            uplink,
            token,
            learns: false,
            owners: FastMap::default(),
            stations: FastMap::default(),
            members: FastMap::default(),
        }
    }

    /// The adapter whose own address this is, on this VLAN.
    pub fn station(&self, vlan: u16, mac: &MacBytes) -> Option<u32> {
        self.stations.get(&station(vlan, mac)).copied()
    }

    /// All adapters on this VLAN.
    pub fn members(&self, vlan: u16) -> &[u32] {
        self.members.get(&vlan).map_or(&[], Vec::as_slice)
    }
}

/// VLAN and address as one number.
fn station(vlan: u16, mac: &MacBytes) -> u64 {
    mac.iter().fold(u64::from(vlan), |number, &byte| number << 8 | u64::from(byte))
}

impl Membership {
    pub fn new(mode: &VlanMode) -> Self {
        match mode {
            VlanMode::Native => Self::Native,
            VlanMode::Access(vlan) => Self::Access(vlan.get()),
            VlanMode::Trunk(set) => {
                let vlans: Vec<u16> = set.iter().copied().map(VlanId::get).collect();
                let mut listed = Box::new([0; 64]);
                for &vlan in &vlans {
                    listed[usize::from(vlan >> 6)] |= 1 << (vlan & 63);
                }
                Self::Trunk { listed, vlans }
            }
        }
    }

    pub fn vlans(&self) -> impl Iterator<Item = u16> + '_ {
        let (one, many) = match self {
            Self::Native => (Some(0), &[][..]),
            Self::Access(vlan) => (Some(*vlan), &[][..]),
            Self::Trunk { vlans, .. } => (None, vlans.as_slice()),
        };
        one.into_iter().chain(many.iter().copied())
    }

    /// The VLAN on the LAN of a frame that its server sent; None: it may not send that one.
    pub fn ingress(&self, tag: Option<VlanTag>) -> Option<u16> {
        // One of VLAN 0 gives a priority, and the frame counts as untagged (IEEE 802.1Q, 9.6).
        match (self, tag.filter(|it| it.vlan() != 0)) {
            (Self::Native, None) => Some(0),
            (Self::Access(vlan), None) => Some(*vlan),
            (Self::Trunk { listed, .. }, Some(tag)) => {
                let vlan = tag.vlan();
                let allowed = listed[usize::from(vlan >> 6)] & 1 << (vlan & 63) != 0;
                allowed.then_some(vlan)
            }
            (Self::Native | Self::Access(_), Some(_)) | (Self::Trunk { .. }, None) => None,
        }
    }

    /// The tag that a frame of this VLAN has when it goes to the server.
    pub fn egress(&self, view: &FrameView, vlan: u16) -> Option<VlanTag> {
        match self {
            Self::Native | Self::Access(_) => None,
            Self::Trunk { .. } => Some(view.tag_for(vlan)),
        }
    }
}
