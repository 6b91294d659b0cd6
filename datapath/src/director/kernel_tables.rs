//! A director's forwarding table in the maps of `bpf/director.c`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use twinrail_proto::domain::MacAddress;

use super::beacons::Peers;
use super::claims::bytes_of;
use super::forwarding::{Adapter, Forwarding, Membership};
use crate::error::KernelError;
use crate::filter::ActiveFilter;
use crate::kernel::{Cell, KernelDatapath, KernelFilters, Table, label};
use crate::learned::Station;

/// The flags of `struct vnic`.
const CARRY: u32 = 1;
const STANDBY: u32 = 2;
const TRUNK: u32 = 4;
const LEARNS: u32 = 8;
const ANY_MAC: u32 = 16;

pub(super) struct KernelTables {
    pub datapath: Arc<KernelDatapath>,
    pub peers: Peers,
    pub filters: KernelFilters,
    vnics: Table<1, 10>,
    labels: Table<2, 1>,
    stations: Table<3, 1>,
    members: Table<3, 1>,
    permits: Table<3, 1>,
    claims: Table<7, 1>,
    /// The devices that have the program for ports.
    ports: BTreeSet<u32>,
}

impl KernelTables {
    pub fn new(datapath: Arc<KernelDatapath>) -> Result<Self, KernelError> {
        datapath.attach_to_tunnel().map_err(KernelError::refused)?;
        Ok(Self {
            vnics: datapath.table("vnics")?,
            labels: datapath.table("labels")?,
            stations: datapath.table("stations")?,
            members: datapath.table("members")?,
            permits: datapath.table("permits")?,
            claims: datapath.table("claims")?,
            filters: datapath.filters()?,
            datapath,
            peers: Peers::default(),
            ports: BTreeSet::new(),
        })
    }

    /// When it returns, the programs carry nothing that this table takes away.
    pub fn write(&mut self, table: &Forwarding) {
        table.classes.write(&table.peers, table.adapters().iter().map(|it| (it.id, &it.cell)));
        let ports: BTreeSet<u32> = table.ports().iter().filter_map(|it| it.index()).collect();
        self.ports.difference(&ports).for_each(|&port| self.datapath.detach_from_edge(port as i32));
        self.ports = ports;
        self.peers.store(Arc::new(table.peers.entries().to_vec()));
        let filters: Vec<&ActiveFilter> = table.adapters().iter().filter_map(|it| it.filter.as_deref()).collect();
        let added = filters.iter().try_for_each(|active| self.filters.add(active.number, &active.filter));
        let written = added
            .and(self.claims.write(claims(table)))
            .and(self.write_adapters(table))
            .and(self.datapath.write_peers(table.peers.cells()));
        self.filters.retain(&filters);
        let lacks_a_cell = table.adapters().iter().any(|it| it.cell.is_none()) || !table.peers.have_cells();
        self.datapath.note_written(if lacks_a_cell { Err(KernelError::Full("cells")) } else { written });
    }

    fn write_adapters(&mut self, table: &Forwarding) -> Result<(), KernelError> {
        let (mut vnics, mut labels, mut stations) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (mut on_vlans, mut permits) = (Vec::new(), BTreeMap::new());
        let mut adapters: Vec<(&Adapter, u32)> =
            table.adapters().iter().filter_map(|it| Some((it, it.cell.as_ref()?.slot()))).collect();
        // Of two with one label, the server gives the tunnel to the lower number.
        adapters.sort_unstable_by_key(|(it, _)| it.id);
        for (adapter, slot) in adapters {
            let server = adapter.peer.and_then(|it| table.peers.entry(it).cell.as_ref()).map_or(0, Cell::slot);
            let port = adapter.port.and_then(|it| table.port(it).index()).unwrap_or(0);
            vnics.insert([slot], vnic(adapter, server, port));
            permits.extend(adapter.allowed_macs.listed().map(|mac| (station(slot, 0, mac), [1])));
            for server in [server, 0] {
                labels.entry([server, label(adapter.id)]).or_insert([slot]);
            }
            for vlan in adapter.membership.vlans().filter(|_| port != 0) {
                stations.entry(station(port, vlan, adapter.mac)).or_insert([slot]);
                on_vlans.push((port, u32::from(vlan), slot));
            }
        }
        let permitted = self.permits.write(permits);
        permitted.and(self.vnics.write_around(vnics, || {
            self.labels.write(labels).and(self.stations.write(stations)).and(self.members.write(lists(on_vlans)))
        }))
    }
}

/// Each key is a `struct claim`. The permissions sort first, so a new owner's own claim is never refused.
fn claims(table: &Forwarding) -> BTreeMap<[u32; 7], [u32; 1]> {
    let entry = |vnic, port, vlan: u16, address| {
        let bytes = bytes_of(address);
        let [a, b, c, d] = std::array::from_fn(|at| u32::from_ne_bytes(bytes.as_chunks().0[at]));
        ([port, vlan.into(), vnic, a, b, c, d], [1])
    };
    let mut entries = BTreeMap::new();
    for (port, index) in table.ports().iter().filter_map(|port| Some((port, port.index()?))) {
        entries.extend(port.owners.keys().map(|&(vlan, address)| entry(0, index, vlan, address)));
    }
    for (adapter, cell) in table.adapters().iter().filter_map(|adapter| Some((adapter, adapter.cell.as_ref()?))) {
        entries.extend(adapter.may_claim.iter().map(|&address| entry(cell.slot(), 0, 0, address)));
    }
    entries
}

/// `struct vnic`.
fn vnic(adapter: &Adapter, server: u32, port: u32) -> [u32; 10] {
    let (trunk, vlan) = match adapter.membership {
        Membership::Native => (0, 0),
        Membership::Access(vlan) => (0, vlan.into()),
        Membership::Trunk { .. } => (TRUNK, 0),
    };
    let flags = [
        (CARRY, adapter.carry),
        (STANDBY, adapter.standby),
        (LEARNS, adapter.learns()),
        (ANY_MAC, adapter.allowed_macs.is_any()),
    ];
    let flags = flags.into_iter().filter(|it| it.1).fold(trunk, |all, it| all | it.0);
    let [a, b, c, d, e, f] = adapter.mac.octets();
    let (epoch, mac) = (adapter.epoch.0, [[a, b, c, d], [e, f, 0, 0]].map(u32::from_ne_bytes));
    let filter = adapter.filter.as_ref().map_or(0, |filter| filter.number);
    [epoch as u32, (epoch >> 32) as u32, adapter.id.0, server, port, flags, vlan, mac[0], mac[1], filter]
}

fn station(place: u32, vlan: u16, mac: MacAddress) -> [u32; 3] {
    Station { place, vlan, mac: mac.octets() }.key()
}

/// For each VLAN of each port, a list of its members in the order of their cells: see `struct member`.
fn lists(mut on_vlans: Vec<(u32, u32, u32)>) -> BTreeMap<[u32; 3], [u32; 1]> {
    on_vlans.sort_unstable();
    let mut before = (0, 0, 0);
    let link = |(port, vlan, slot)| {
        let after = if (before.0, before.1) == (port, vlan) { before.2 } else { 0 };
        before = (port, vlan, slot);
        ([port, vlan, after], [slot])
    };
    on_vlans.into_iter().map(link).collect()
}
