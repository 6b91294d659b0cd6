//! The devices of a server that carries in user space: TAP devices in the network namespace of the calling thread.
//!
//! A TAP device lives as long as a descriptor of it is open. So another process may hold them while no agent runs: the
//! devices keep their carrier, their addresses and the frames that wait, and the next agent inherits them.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use twinrail_datapath_sys::{LinkFacts, Tap, interface_index, link_facts, remove_link, set_link_alias};
use twinrail_proto::domain::AdapterId;

use super::kernel::{check_name, configure};
use super::settings::Settings;
use super::{Device, DeviceSpec, Devices};
use crate::error::EdgeError;
use crate::kernel::lock;

/// The largest super-frame that a device gives us. With all headers it must fit into one datagram of a rail with the
/// largest MTU, or else every one would go in two pieces.
const LARGEST_PACKET: u32 = 60_000;

/// The descriptor of a device, and the name for which it was made.
#[derive(Clone, Debug)]
pub struct OpenTap {
    pub name: String,
    tap: Arc<Tap>,
}

pub type OpenTaps = BTreeMap<AdapterId, OpenTap>;

pub struct TapDevices {
    /// Those of an earlier process, until this one knows whether it keeps them.
    inherited: Mutex<OpenTaps>,
    register: Arc<Register>,
}

/// All devices, and who is told of each change.
struct Register {
    open: Mutex<OpenTaps>,
    changed: Box<dyn Fn(&OpenTaps) + Send + Sync>,
}

struct TapDevice {
    adapter: AdapterId,
    open: OpenTap,
    /// Identifies the device if its alias is removed. `None`: it was adopted while in another namespace.
    index: Option<i32>,
    register: Arc<Register>,
    gone: AtomicBool,
    kept: AtomicBool,
}

impl OpenTap {
    pub fn new(name: String, fd: OwnedFd) -> Self {
        Self { name, tap: Arc::new(fd.into()) }
    }

    /// The device, if it is in this namespace. The alias tells it from another one that has its name here.
    fn link(&self, adapter: AdapterId) -> Option<(i32, LinkFacts)> {
        let index = interface_index(&self.tap.name().ok()?).ok()?;
        link_facts(index).ok().filter(|it| it.alias == alias(adapter)).map(|it| (index, it))
    }
}

impl AsFd for OpenTap {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.tap.as_fd()
    }
}

impl TapDevices {
    /// `changed` gets all devices, whenever one comes or goes.
    pub fn new(inherited: OpenTaps, changed: impl Fn(&OpenTaps) + Send + Sync + 'static) -> Self {
        let register = Register { open: Mutex::new(inherited.clone()), changed: Box::new(changed) };
        Self { inherited: Mutex::new(inherited), register: Arc::new(register) }
    }

    fn make(&self, spec: &DeviceSpec) -> Result<OpenTap, EdgeError> {
        let failed = |source| EdgeError::MakeDevice { name: spec.name.clone(), source };
        check_name(&spec.name)?;
        let open = OpenTap { name: spec.name.clone(), tap: Arc::new(Tap::create(&spec.name).map_err(failed)?) };
        configure(spec, LARGEST_PACKET)?;
        interface_index(&spec.name).and_then(|it| set_link_alias(it, &alias(spec.adapter))).map_err(failed)?;
        self.register.edit(|all| _ = all.insert(spec.adapter, open.clone()));
        Ok(open)
    }

    fn adopt(&self, spec: &DeviceSpec, open: OpenTap) -> Result<OpenTap, EdgeError> {
        let differs = |it: LinkFacts| (it.mac, it.mtu) != (spec.mac.octets(), spec.mtu.get().into());
        // To set an address, even the same one, makes the kernel forget the device's neighbours.
        if open.link(spec.adapter).is_some_and(|it| differs(it.1)) && open.tap.name().is_ok_and(|it| it == spec.name) {
            self.change(spec).inspect_err(|_| self.register.remove(spec.adapter, &open))?;
        }
        Ok(open)
    }
}

impl Devices for TapDevices {
    fn create(&self, spec: &DeviceSpec) -> Result<Arc<dyn Device>, EdgeError> {
        let inherited = lock(&self.inherited).remove(&spec.adapter);
        let open = inherited.map_or_else(|| self.make(spec), |it| self.adopt(spec, it))?;
        let (adapter, register) = (spec.adapter, Arc::clone(&self.register));
        let index = open.link(adapter).map(|(index, _)| index);
        Ok(Arc::new(TapDevice { adapter, open, index, register, gone: false.into(), kept: false.into() }))
    }

    fn change(&self, spec: &DeviceSpec) -> Result<(), EdgeError> {
        // While the vNIC is in a container, another device may have its name here.
        if !interface_index(&spec.name).and_then(link_facts).is_ok_and(|it| it.alias == alias(spec.adapter)) {
            return Err(EdgeError::Configure { name: spec.name.clone(), source: io::ErrorKind::NotFound.into() });
        }
        configure(spec, LARGEST_PACKET)
    }

    fn keep_only(&self, wanted: &[&DeviceSpec]) {
        lock(&self.inherited).retain(|&adapter, open| {
            let keep = wanted.iter().any(|it| it.adapter == adapter && it.name == open.name) && open.tap.name().is_ok();
            if !keep {
                self.register.remove(adapter, open);
            }
            keep
        });
    }
}

impl Register {
    fn edit(&self, edit: impl FnOnce(&mut OpenTaps)) {
        let mut all = lock(&self.open);
        edit(&mut all);
        (self.changed)(&all);
    }

    /// Its name is free at once. In another namespace the device goes when its holder has closed it too.
    fn remove(&self, adapter: AdapterId, open: &OpenTap) {
        if let Some(Err(error)) = open.link(adapter).map(|it| remove_link(it.0)) {
            tracing::warn!(%error, adapter = adapter.0, "cannot remove the device of a former vNIC");
        }
        self.edit(|all| all.retain(|_, it| !Arc::ptr_eq(&it.tap, &open.tap)));
    }
}

fn alias(adapter: AdapterId) -> String {
    format!("twinrail adapter {}", adapter.0)
}

impl Device for TapDevice {
    fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        let result = self.open.tap.read(buffer);
        if result.as_ref().is_err_and(|it| it.kind() != io::ErrorKind::WouldBlock) {
            self.gone.store(true, Ordering::Relaxed);
        }
        result
    }

    fn write(&self, frame: &[u8]) -> io::Result<()> {
        self.open.tap.write(frame).map(drop)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.open.as_fd())
    }

    fn is_gone(&self) -> bool {
        self.gone.load(Ordering::Relaxed)
    }

    fn repair(&self, spec: &DeviceSpec) -> io::Result<()> {
        if !self.open.tap.name().is_ok_and(|name| name == spec.name) {
            return Ok(());
        }
        let index = interface_index(&spec.name)?;
        if self.index != Some(index) && self.open.link(self.adapter).is_none() {
            return Ok(());
        }
        Settings { alias: Some(&alias(self.adapter)), ..Settings::of_vnic(spec) }.restore(index)
    }

    fn keep(&self) {
        self.kept.store(true, Ordering::Relaxed);
    }
}

impl Drop for TapDevice {
    fn drop(&mut self) {
        if !*self.kept.get_mut() {
            self.register.remove(self.adapter, &self.open);
        }
    }
}
