//! The programs of this process, and the devices to which they are attached.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex};

use aya::Ebpf;
use twinrail_datapath_sys::{Hook, attach_classifier, detach_classifier, has_classifier, link_facts};

use super::lock;
use super::table::Table;

pub(super) struct Attached {
    pub loaded: Ebpf,
    /// The name of the program, by device and priority.
    programs: BTreeMap<(i32, u16), &'static str>,
    /// Of a director: the MTU of each device. A port's driver is not given longer frames.
    mtus: Option<Table<1, 1>>,
}

impl Attached {
    pub fn new(loaded: Ebpf, mtus: Option<Table<1, 1>>) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self { loaded, programs: BTreeMap::new(), mtus }))
    }

    /// Attaches the programs that were removed, and forgets deleted devices except the tunnel.
    pub fn repair(attached: &Mutex<Self>, tunnel: i32) {
        let places: Vec<(i32, u16)> = lock(attached).programs.keys().copied().collect();
        // The lock is not held for the checks, so that they do not delay a new table.
        let lacking = places.into_iter().filter(|&(device, priority)| !has_classifier(device, Hook::Ingress, priority));
        lacking.for_each(|place| lock(attached).attach_again(place, tunnel));
        lock(attached).write_mtus();
    }

    pub fn attach(&mut self, name: &'static str, device: i32, priority: u16) -> io::Result<()> {
        let program = self.loaded.program(name).and_then(|it| it.fd().ok()).ok_or(io::ErrorKind::NotFound)?;
        attach_classifier(device, Hook::Ingress, priority, &format!("twinrail {name}"), program.as_fd())?;
        self.programs.insert((device, priority), name);
        self.write_mtus();
        Ok(())
    }

    /// A device that is gone has taken its program along.
    pub fn detach(&mut self, device: i32, priority: u16) {
        self.programs.remove(&(device, priority));
        _ = detach_classifier(device, Hook::Ingress, priority);
    }

    fn attach_again(&mut self, (device, priority): (i32, u16), tunnel: i32) {
        let Some(&name) = self.programs.get(&(device, priority)) else { return };
        if link_facts(device).is_err_and(|it| it.raw_os_error() == Some(19 /* ENODEV */)) {
            self.programs.retain(|place, _| place.0 != device || device == tunnel);
            return;
        }
        match self.attach(name, device, priority) {
            Ok(()) => tracing::warn!(device, name, "reattached an eBPF program that had been removed from its device"),
            Err(error) => tracing::error!(%error, device, name, "cannot reattach an eBPF program"),
        }
    }

    fn write_mtus(&mut self) {
        let Some(table) = &mut self.mtus else { return };
        let mtu = |&(device, _): &(i32, u16)| Some(([device as u32], [link_facts(device).ok()?.mtu]));
        // A port without an entry is given every frame.
        _ = table.write(self.programs.keys().filter_map(mtu).collect());
    }
}
