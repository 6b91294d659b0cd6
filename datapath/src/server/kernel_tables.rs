//! A server's forwarding table in the maps of `bpf/server.c`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::forwarding::Forwarding;
use crate::edge::pair::Pairs;
use crate::error::KernelError;
use crate::kernel::{KernelDatapath, Table, label};
use crate::recorder::Recorder;

pub(super) struct KernelTables {
    pub datapath: Arc<KernelDatapath>,
    pub pairs: Arc<Pairs>,
    by_label: Table<1, 4>,
    by_device: Table<1, 4>,
    taken_over: bool,
}

impl KernelTables {
    pub fn new(datapath: Arc<KernelDatapath>) -> Result<Self, KernelError> {
        let (by_label, by_device) = (datapath.table("by_label")?, datapath.table("by_device")?);
        let pairs = Arc::new(Pairs::new(Arc::clone(&datapath)));
        Ok(Self { datapath, pairs, by_label, by_device, taken_over: false })
    }

    /// When it returns, the programs carry nothing that this table takes away.
    pub fn write(&mut self, table: &Forwarding) {
        table.classes.write(&table.peers, table.adapters().iter().map(|it| (it.id, &it.cell)));
        let (mut by_label, mut by_device) = (BTreeMap::new(), BTreeMap::new());
        for adapter in table.adapters().iter().filter(|it| it.has_label) {
            if let Some((cell, device)) = adapter.cell.as_ref().zip(adapter.device.as_ref().and_then(|it| it.index())) {
                // `struct vnic`.
                let vnic = [adapter.id.0, cell.slot(), device, adapter.further_macs.into()];
                by_label.insert([label(adapter.id)], vnic);
                by_device.insert([device], vnic);
            }
        }
        let peers = self.datapath.write_peers(table.peers.cells());
        self.datapath.note_written(peers.and(self.by_label.write(by_label)).and(self.by_device.write(by_device)));
    }

    /// The first assigned table is in force: the programs of an earlier agent end. What they recorded is kept.
    pub fn take_over(&mut self, recorder: Option<&Recorder>) {
        if self.taken_over {
            return;
        }
        if let Some(recorder) = recorder {
            recorder.keep_kernel_flights(self.datapath.flights);
        }
        self.taken_over = self.pairs.take_over();
    }
}
