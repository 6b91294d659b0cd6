//! The publisher, which creates and removes devices and installs the forwarding table, in the control plane's thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use twinrail_proto::domain::{AdapterId, Name};

use super::carried::{Carried, carried};
use super::forwarding::{Adapter, Forwarding};
use super::kernel_tables::KernelTables;
use super::reaper::Reaper;
use super::table::{ServerAdapter, ServerTable};
use crate::counters::Counters;
use crate::edge::{Device, DeviceSpec, Devices};
use crate::error::Problem;
use crate::exchange::Exchange;
use crate::parts::Shared;
use crate::peer::{Machine, PeerTable, TUNNEL_HEADER};
use crate::qos::{Classes, QosTable, Shaper};

pub(super) struct Publisher {
    pub exchange: Arc<Exchange<Forwarding>>,
    devices: Box<dyn Devices>,
    shared: Shared,
    reaper: Reaper,
    /// One table at a time. None: the kernel does not carry.
    kernel: Mutex<Option<KernelTables>>,
    /// False for engines without threads, which take a table over at their next turn.
    threaded: bool,
}

/// A device that was made and is not waited for yet.
pub(super) struct NewDevice {
    pub adapter: AdapterId,
    pub name: String,
    pub token: u64,
    pub device: Arc<dyn Device>,
}

impl Publisher {
    pub fn new(
        exchange: Arc<Exchange<Forwarding>>,
        (devices, kernel): (Box<dyn Devices>, Option<KernelTables>),
        shared: Shared,
        threaded: bool,
    ) -> Self {
        Self { exchange, devices, shared, reaper: Reaper::default(), kernel: Mutex::new(kernel), threaded }
    }

    pub fn counters(&self) -> Counters {
        let table = self.exchange.current();
        let mut counters = self.shared.tally.snapshot(table.adapters().iter().map(|it| (it.id, &it.tally)));
        if let Ok(kernel) = &self.shared.kernel {
            kernel.count(&mut counters, table.adapters().iter().map(|it| (it.id, &it.cell)));
        }
        counters
    }

    pub fn carried(&self) -> BTreeMap<AdapterId, Carried> {
        let (table, machine) = (self.exchange.current(), self.shared.datapath_kind());
        let overhead = self.shared.kernel.as_ref().map_or(TUNNEL_HEADER, |it| it.overhead);
        table.adapters().iter().map(|it| (it.id, carried(&table, it, &machine, overhead))).collect()
    }

    /// Puts the table in force in two steps: first devices go, so that their names are free, then new ones are made.
    pub fn publish(&self, table: ServerTable, shaper: Option<&Shaper>, problems: &mut Vec<Problem>) -> Vec<NewDevice> {
        let kernel = &mut *self.kernel.lock().unwrap_or_else(PoisonError::into_inner);
        let ServerTable { directors, adapters, assigned, qos } = table;
        let former = self.exchange.current();
        let machines = directors.into_iter().map(|it| (Machine::Director(it.name), it.rails));
        let peers = PeerTable::build(machines, &former.peers, &self.shared.cells, problems);
        let mut seen = BTreeSet::new();
        let mut entries = Vec::new();
        for adapter in adapters {
            match seen.insert(adapter.id) {
                true => entries.push(self.entry(&former, &peers, adapter, problems)),
                false => problems.push(Problem::SameAdapter { adapter: adapter.id }),
            }
        }
        let classes = Arc::new(self.classes(qos, &former.classes, &peers, &entries));
        shaper.inspect(|it| it.prepare(&classes));
        let kept = |it: &&Adapter| it.device.is_some();
        if entries.iter().filter(kept).count() < former.adapters().iter().filter(kept).count() {
            drop(former);
            self.remove(&entries, kernel, problems);
        }
        if assigned {
            self.devices.keep_only(&entries.iter().map(|it| &it.spec).collect::<Vec<_>>());
        }
        let mut new_devices = Vec::new();
        if entries.iter().any(|it| it.device.is_none()) {
            self.reaper.wait();
        }
        for entry in entries.iter_mut().filter(|it| it.device.is_none()) {
            self.make(entry, &mut new_devices, problems);
        }
        self.swap(Forwarding::new(peers, entries, classes), kernel, problems);
        if let Some(kernel) = kernel.as_mut().filter(|_| assigned) {
            kernel.take_over(self.shared.recorder.as_deref());
        }
        new_devices
    }

    fn classes(&self, qos: Option<QosTable>, former: &Classes, peers: &PeerTable, vnics: &[Adapter]) -> Classes {
        let mut classes = Classes::new(qos, self.shared.uses_esp(), former, peers, Machine::Director);
        vnics.iter().for_each(|it| classes.add_vnic(it.id, former, true, None, it.receiver(peers)));
        if self.shared.uses_esp() {
            peers.entries().iter().for_each(|it| classes.add_peer(it, former));
        }
        classes
    }

    /// The adapter with the device that it has already, if it has.
    fn entry(
        &self,
        former: &Forwarding,
        peers: &PeerTable,
        adapter: ServerAdapter,
        problems: &mut Vec<Problem>,
    ) -> Adapter {
        let ServerAdapter { id, epoch, mac, further_macs, mtu, name, home, successors, avoided, paused, vm, network } =
            adapter;
        let director = |name: &Name| peers.index_of(&Machine::Director(name.clone()));
        let successors = successors.iter().filter(|it| Some(*it) != home.as_ref()).filter_map(director).collect();
        let avoided = avoided.iter().filter_map(director).collect();
        let home = home.and_then(|home| {
            let known = director(&home);
            if known.is_none() {
                problems.push(Problem::UnknownPeer { adapter: id, machine: home });
            }
            known
        });
        let mut spec = DeviceSpec { adapter: id, name: name.as_str().into(), mac, mtu, vm, network };
        let known = former.find(id);
        let device = known.filter(|it| it.spec.is_same_device(&spec)).and_then(|it| {
            let device = it.device.clone().filter(|device| !device.is_gone())?;
            if it.spec != spec
                && let Err(source) = self.devices.change(&spec)
            {
                problems.push(Problem::Device { adapter: id, source });
                // With the next table it is tried again.
                spec = it.spec.clone();
            }
            Some(device)
        });
        let cell = known.and_then(|it| it.cell.clone()).or_else(|| self.shared.cells.take());
        let tally = known.map(|it| Arc::clone(&it.tally)).unwrap_or_default();
        Adapter {
            id,
            epoch,
            home,
            successors,
            avoided,
            paused,
            further_macs,
            spec,
            device,
            tally,
            cell,
            has_label: false,
        }
    }

    /// Puts a table in force without the devices that must go; the last use of them ends here, and with it they.
    fn remove(&self, entries: &[Adapter], kernel: &mut Option<KernelTables>, problems: &mut Vec<Problem>) {
        let former = self.exchange.current();
        let machines = former.peers.entries().iter().map(|it| (it.machine.clone(), it.addresses));
        let peers = PeerTable::build(machines, &former.peers, &self.shared.cells, problems);
        let staying = |it: &&Adapter| entries.iter().any(|entry| entry.id == it.id && entry.device.is_some());
        let adapters = former.adapters().iter().filter(staying).cloned().collect();
        let classes = Arc::clone(&former.classes);
        drop(former);
        self.swap(Forwarding::new(peers, adapters, classes), kernel, problems);
    }

    fn make(&self, entry: &mut Adapter, new_devices: &mut Vec<NewDevice>, problems: &mut Vec<Problem>) {
        match self.devices.create(&entry.spec) {
            Ok(device) => {
                entry.device = Some(Arc::clone(&device));
                let (name, token) = (entry.spec.name.clone(), entry.token());
                new_devices.push(NewDevice { adapter: entry.id, name, token, device });
            }
            Err(source) => problems.push(Problem::Device { adapter: entry.id, source }),
        }
    }

    fn swap(&self, forwarding: Forwarding, kernel: &mut Option<KernelTables>, problems: &mut Vec<Problem>) {
        if let Some(kernel) = kernel {
            kernel.write(&forwarding);
        }
        let former = self.exchange.current();
        self.exchange.swap(forwarding);
        if self.threaded {
            problems.extend(self.exchange.wait_adopted().err().map(Problem::NotAdopted));
            self.reaper.bury(former);
        }
    }
}
