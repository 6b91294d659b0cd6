//! The programs of this process and the devices that have them. A thread attaches again what somebody has removed:
//! a script that clears a device's queues would otherwise leave its frames to nobody.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use aya::Ebpf;
use twinrail_datapath_sys::{attach_classifier, detach_classifier, has_classifier, link_facts};

use super::lock;
use super::table::Table;

/// Looking costs a request to the kernel for each device.
const LOOK_EVERY: Duration = Duration::from_secs(2);

pub(super) struct Attached {
    pub loaded: Ebpf,
    /// The name of the program, by device and priority.
    programs: BTreeMap<(i32, u16), &'static str>,
    /// Of a director: the MTU of each device. A port's driver is not given longer frames.
    mtus: Option<Table<1, 1>>,
}

impl Attached {
    /// The thread ends when the value is gone.
    pub fn start(loaded: Ebpf, mtus: Option<Table<1, 1>>) -> io::Result<Arc<Mutex<Self>>> {
        let attached = Arc::new(Mutex::new(Self { loaded, programs: BTreeMap::new(), mtus }));
        let weak = Arc::downgrade(&attached);
        let look = move || {
            std::thread::sleep(LOOK_EVERY);
            let attached = weak.upgrade()?;
            let places: Vec<(i32, u16)> = lock(&attached).programs.keys().copied().collect();
            // Whoever publishes a table does not wait for all of this.
            let lacking = places.into_iter().filter(|&(device, priority)| !has_classifier(device, priority));
            lacking.for_each(|place| lock(&attached).attach_again(place));
            lock(&attached).write_mtus();
            Some(())
        };
        std::thread::Builder::new().name("programs".into()).spawn(move || while look().is_some() {})?;
        Ok(attached)
    }

    pub fn attach(&mut self, name: &'static str, device: i32, priority: u16) -> io::Result<()> {
        let program = self.loaded.program(name).and_then(|it| it.fd().ok()).ok_or(io::ErrorKind::NotFound)?;
        attach_classifier(device, priority, &format!("twinrail {name}"), program.as_fd())?;
        self.programs.insert((device, priority), name);
        self.write_mtus();
        Ok(())
    }

    /// A device that is gone has taken its program along.
    pub fn detach(&mut self, device: i32, priority: u16) {
        self.programs.remove(&(device, priority));
        _ = detach_classifier(device, priority);
    }

    /// Nothing is attached again from now on.
    pub fn forget(&mut self) {
        self.programs.clear();
    }

    fn attach_again(&mut self, (device, priority): (i32, u16)) {
        let Some(&name) = self.programs.get(&(device, priority)) else { return };
        if link_facts(device).is_err_and(|it| it.raw_os_error() == Some(19 /* ENODEV */)) {
            self.programs.remove(&(device, priority));
            return;
        }
        match self.attach(name, device, priority) {
            Ok(()) => tracing::warn!(device, name, "somebody removed a program from a device; it is attached again"),
            Err(error) => tracing::error!(%error, device, name, "cannot attach a program again"),
        }
    }

    fn write_mtus(&mut self) {
        let Some(table) = &mut self.mtus else { return };
        let mtu = |&(device, _): &(i32, u16)| Some(([device as u32], [link_facts(device).ok()?.mtu]));
        // A port without an entry is given every frame.
        _ = table.write(self.programs.keys().filter_map(mtu).collect());
    }
}
