//! The publisher, which builds the forwarding table from the state's and installs it, in the control plane's thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use twinrail_proto::domain::{AdapterId, Epoch, Name};

use super::claims::{self, RefusedClaim};
use super::following::Following;
use super::forwarding::{Adapter, Forwarding, Membership, Port};
use super::hold::{Hold, HoldBudget};
use super::kernel_tables::KernelTables;
use super::table::{Carry, DirectorAdapter, DirectorTable, LanPort, OwnedAddress};
use crate::counters::Counters;
use crate::driver::FIRST_EDGE;
use crate::edge::{Ports, Uplink};
use crate::error::Problem;
use crate::exchange::Exchange;
use crate::filter::{ActiveFilter, Filter, RuleMatches};
use crate::kernel::{Cell, Cells};
use crate::parts::Shared;
use crate::peer::{Machine, PeerTable};
use crate::qos::{Classes, QosTable, Shaper};

pub(super) struct Publisher {
    pub exchange: Arc<Exchange<Forwarding>>,
    pub shared: Shared,
    /// One table at a time.
    builder: Mutex<Builder>,
}

/// Makes the ports and the adapters of a forwarding table.
struct Builder {
    ports: Box<dyn Ports>,
    next_token: u64,
    kernel: Option<KernelTables>,
    cells: Arc<Cells>,
    budget: Arc<HoldBudget>,
}

/// A port that was opened and is not waited for yet.
pub(super) struct NewPort {
    pub lan: Name,
    pub device: String,
    pub token: u64,
    pub uplink: Arc<dyn Uplink>,
}

/// The ports of the former table that are not taken yet.
struct OpenPorts<'a> {
    ports: Vec<&'a Port>,
    lans: BTreeSet<Name>,
}

impl<'a> OpenPorts<'a> {
    fn of(former: &'a Forwarding, lans: &[LanPort]) -> Self {
        Self { ports: former.ports().iter().collect(), lans: lans.iter().map(|it| it.lan.clone()).collect() }
    }

    /// That of the LAN, or of one that is there no more: it may have been renamed.
    fn take(&mut self, lan: &Name, device: &str) -> Option<&'a Port> {
        let own = self.ports.iter().position(|it| it.lan == *lan);
        let place =
            own.or_else(|| self.ports.iter().position(|it| it.device == device && !self.lans.contains(&it.lan)));
        place.map(|place| self.ports.swap_remove(place)).filter(|it| it.device == device)
    }
}

impl Publisher {
    pub fn new(
        exchange: Arc<Exchange<Forwarding>>,
        ports: Box<dyn Ports>,
        kernel: Option<KernelTables>,
        shared: Shared,
    ) -> Self {
        let builder = Mutex::new(Builder {
            ports,
            next_token: FIRST_EDGE,
            kernel,
            cells: Arc::clone(&shared.cells),
            budget: Arc::default(),
        });
        Self { exchange, shared, builder }
    }

    pub fn counters(&self) -> Counters {
        let table = self.exchange.current();
        // Whoever reads the counters takes the adapters in them for those that this director carries.
        let carried = || table.adapters().iter().filter(|it| !it.standby || it.is_here());
        let mut counters = self.shared.tally.snapshot(carried().map(|it| (it.id, &it.tally)));
        if let Ok(kernel) = &self.shared.kernel {
            kernel.count(&mut counters, carried().map(|it| (it.id, &it.cell)));
        }
        counters
    }

    pub fn rule_matches(&self, adapter: AdapterId) -> Option<(Filter, RuleMatches)> {
        let builder = self.builder.lock().unwrap_or_else(PoisonError::into_inner);
        let table = self.exchange.current();
        let active = table.adapter(table.index_of(adapter)?).filter.as_ref()?;
        let matches = match &builder.kernel {
            Some(kernel) => kernel.filters.rule_matches(active),
            None => active.rule_matches(|_, _| 0),
        };
        Some((active.filter.clone(), matches))
    }

    pub fn refused_claims(&self) -> Vec<RefusedClaim> {
        claims::refused(&self.exchange.current())
    }

    /// Puts the table in force and returns the ports that were opened for it.
    pub fn publish(&self, table: DirectorTable, shaper: Option<&Shaper>, problems: &mut Vec<Problem>) -> Vec<NewPort> {
        let mut builder = self.builder.lock().unwrap_or_else(PoisonError::into_inner);
        let former = self.exchange.current();
        let DirectorTable { directors, servers, lans, adapters, addresses, qos } = table;
        let directors = directors.into_iter().map(|it| (Machine::Director(it.name), it.rails));
        let servers = servers.into_iter().map(|it| (Machine::Server(it.name), it.rails));
        let cells = &self.shared.cells;
        let peers = PeerTable::build(directors.chain(servers), &former.peers, cells, problems);
        let mut new_ports = Vec::new();
        let mut open = OpenPorts::of(&former, &lans);
        let mut ports: Vec<_> =
            lans.into_iter().map(|it| builder.port(&mut open, it, &mut new_ports, problems)).collect();
        let mut owners: BTreeMap<_, _> = ports.iter_mut().map(|port| (&port.lan, &mut port.owners)).collect();
        for OwnedAddress { lan, vlan, address, owner } in addresses {
            if let Some(owners) = owners.get_mut(&lan) {
                owners.insert((vlan, address), owner);
            }
        }
        let mut forwarding = Forwarding::new(peers, ports, Arc::clone(&self.shared.learned), Arc::clone(&former.lease));
        let mut seen = BTreeSet::new();
        for adapter in adapters {
            let id = adapter.id;
            if !seen.insert(id) {
                problems.push(Problem::SameAdapter { adapter: id });
                continue;
            }
            let adapter = builder.adapter(&former, &forwarding, adapter, problems);
            // No agent will choose a new home, which must announce the vNIC and hold its frames all the same.
            let is_new_epoch = || former.index_of(id).is_some_and(|it| former.adapter(it).epoch != adapter.epoch);
            if forwarding.awaits_agent(&adapter) && is_new_epoch() {
                adapter.private_cell().inspect(|it| Following::write(it, None));
            }
            if let Some(first) = forwarding.add(adapter) {
                problems.push(Problem::SameMac { first, second: id });
            }
        }
        forwarding.classes = Arc::new(self.classes(qos, &former, &forwarding));
        shaper.inspect(|it| it.prepare(&forwarding.classes));
        if let Some(kernel) = &mut builder.kernel {
            kernel.write(&forwarding);
        }
        forwarding.forget_those_that_left(&former);
        self.exchange.swap(forwarding);
        new_ports
    }

    fn classes(&self, qos: Option<QosTable>, former: &Forwarding, table: &Forwarding) -> Classes {
        let mut classes = Classes::new(qos, self.shared.uses_esp(), &former.classes, &table.peers, Machine::Server);
        if !classes.is_on() {
            return classes;
        }
        classes.ports = table.ports().iter().filter(|it| it.uplink.is_some()).map(|it| it.device.clone()).collect();
        for adapter in table.adapters().iter().filter(|it| it.carry) {
            let Some(server) = adapter.peer.map(|it| table.peers.entry(it)) else { continue };
            let former_server = former.index_of(adapter.id).and_then(|it| former.adapter(it).peer);
            let same_binding = former_server.is_some_and(|it| former.peers.entry(it).addresses == server.addresses);
            let port = adapter.port.map(|it| table.port(it).device.clone());
            classes.add_vnic(adapter.id, &former.classes, same_binding, port, adapter.receiver(server, &table.lease));
            classes.add_peer(server, &former.classes);
        }
        classes
    }
}

impl Builder {
    /// The port of a LAN: the one that is open, if it still is the right one, else a new one.
    fn port(
        &mut self,
        open: &mut OpenPorts<'_>,
        LanPort { lan, device }: LanPort,
        new_ports: &mut Vec<NewPort>,
        problems: &mut Vec<Problem>,
    ) -> Port {
        if let Some((uplink, token)) =
            open.take(&lan, &device).and_then(|it| it.uplink.as_ref().map(|uplink| (uplink, it.token)))
            && uplink.is_current(&device)
        {
            return Port::new(lan, device, Some(Arc::clone(uplink)), token);
        }
        let token = self.next_token;
        self.next_token += 1;
        let uplink = match self.ports.open(&device) {
            Ok(uplink) => {
                let (lan, device) = (lan.clone(), device.clone());
                new_ports.push(NewPort { lan, device, token, uplink: Arc::clone(&uplink) });
                Some(uplink)
            }
            Err(source) => {
                problems.push(Problem::Port { lan: lan.clone(), source });
                None
            }
        };
        Port::new(lan, device, uplink, token)
    }

    fn adapter<'t>(
        &mut self,
        former: &'t Forwarding,
        forwarding: &'t Forwarding,
        adapter: DirectorAdapter,
        problems: &mut Vec<Problem>,
    ) -> Adapter {
        let DirectorAdapter { id, epoch, mac, allowed_macs, lan, vlan, filter, may_claim, server, state } = adapter;
        let port = forwarding.port_of_lan(&lan);
        if port.is_none() {
            problems.push(Problem::UnknownLan { adapter: id, lan });
        }
        let peer = forwarding.peers.index_of(&Machine::Server(server.clone()));
        if peer.is_none() {
            problems.push(Problem::UnknownPeer { adapter: id, machine: server });
        }
        let known = former.index_of(id).map(|it| former.adapter(it));
        let hold = known.map_or_else(|| Arc::new(Hold::new(Arc::clone(&self.budget))), |it| Arc::clone(&it.hold));
        // What waits, waits for the server to say that it is ready, also when the epoch stayed the same.
        if state == Carry::Hold || !hold.is_empty() {
            hold.close();
        }
        let server_of = |table: &Forwarding, peer: Option<u32>| table.peers.entry(peer?).cell.as_ref().map(Cell::slot);
        let device_of = |table: &'t Forwarding, port: Option<u32>| Some(&table.port(port?).device);
        let carry = state != Carry::Hold;
        let goes_on = |it: &Adapter| {
            (it.carry, server_of(former, it.peer), device_of(former, it.port))
                == (carry, server_of(forwarding, peer), device_of(forwarding, port))
        };
        let cell = self.cell(known, epoch, known.is_some_and(goes_on));
        Adapter {
            id,
            epoch,
            mac,
            allowed_macs,
            port,
            membership: Membership::new(&vlan),
            filter: ActiveFilter::replace(known.and_then(|it| it.filter.as_ref()), filter),
            may_claim,
            peer,
            carry,
            standby: state == Carry::Standby,
            hold,
            announced_in: known.map(|it| Arc::clone(&it.announced_in)).unwrap_or_default(),
            tally: known.map(|it| Arc::clone(&it.tally)).unwrap_or_default(),
            cell,
        }
    }

    /// `goes_on`: the same server may send as before, to the same port. Otherwise nothing that it said counts, and a thread that still has
    /// the former table writes to a cell that nobody reads.
    fn cell(&self, known: Option<&Adapter>, epoch: Epoch, goes_on: bool) -> Option<Cell> {
        match known.and_then(|it| Some((it, it.cell.as_ref()?))) {
            Some((known, cell)) if goes_on && epoch >= known.epoch => {
                if epoch > known.epoch {
                    Following::advance_to(cell, epoch);
                }
                return Some(cell.clone());
            }
            Some((known, cell)) => known.tally.add_all(cell.counters()),
            None => {}
        }
        self.cells.take()
    }
}
