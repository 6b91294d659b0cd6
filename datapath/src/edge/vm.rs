//! The vNICs of virtual machines. QEMU opens a persistent TAP device, which is wired to an ordinary device of either
//! datapath.
//!
//! ```text
//!   QEMU ── tap025457000001 ⇄ twr_v7 ── datapath
//! ```
//!
//! A program on each of the two devices redirects every frame, so the server's network stack receives none. Devices and
//! programs outlive the agent.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use twinrail_datapath_sys::{
    Hook, LinkSettings, Tap, attach_classifier, configure_link, has_classifier, interface_index, interfaces,
    link_facts, link_traffic, redirect_program, remove_link, set_link_alias,
};

use super::kernel::check_name;
use super::settings::Settings;
use super::{Device, DeviceSpec, Devices};
use crate::error::EdgeError;
use crate::kernel::{AGENT_END, PRIORITY, lock, silence};

const ALIAS: &str = "twinrail vm ";
/// Frames that may wait for QEMU. More than a home buffers during a move.
const QUEUE: u32 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VmPort {
    /// The user who may open a newly created device.
    pub user: u32,
    /// When the profile came to this server. Each stay has a new device, which cuts off the guest of an earlier one.
    pub since: u64,
}

/// Adds a TAP device to each device whose specification has a [`VmPort`].
pub(crate) struct VmDevices {
    inner: Box<dyn Devices>,
    inherited: Inherited,
}

/// The TAP devices of an earlier process or of a deleted lower device, by alias, until they are adopted or removed.
type Inherited = Arc<Mutex<BTreeMap<String, i32>>>;

struct VmDevice {
    inner: Arc<dyn Device>,
    tap: i32,
    alias: String,
    inherited: Inherited,
    kept: AtomicBool,
}

/// Whether a guest has sent a frame through this TAP device. Frames that the server sends do not count.
pub fn guest_has_sent(tap: &str) -> bool {
    interface_index(tap).and_then(link_traffic).is_ok_and(|it| it.rx_packets > 0)
}

/// The TAP devices of all virtual machines, by alias.
pub(crate) fn vm_taps() -> BTreeMap<String, i32> {
    let tap = |(index, _)| Some((link_facts(index).ok()?.alias, index)).filter(|it| it.0.starts_with(ALIAS));
    interfaces().unwrap_or_default().into_iter().filter_map(tap).collect()
}

impl VmDevices {
    pub fn new(inner: Box<dyn Devices>) -> Self {
        Self { inner, inherited: Arc::new(Mutex::new(vm_taps())) }
    }
}

impl Devices for VmDevices {
    fn create(&self, spec: &DeviceSpec) -> Result<Arc<dyn Device>, EdgeError> {
        let Some(port) = spec.vm else { return self.inner.create(spec) };
        let failed = |source| EdgeError::MakeDevice { name: spec.name.clone(), source };
        let inner = self.inner.create(&lower(spec))?;
        let mut inherited = lock(&self.inherited);
        let tap = match inherited.remove(&alias(spec, port)).filter(|it| link_facts(*it).is_ok()) {
            Some(tap) => tap,
            None => check_name(&spec.name).and_then(|()| create_tap(spec, port).map_err(failed))?,
        };
        if let Err(error) = wire(tap, spec).and_then(|()| configure(spec)) {
            // A guest may have the device open, and would not open a new one.
            inherited.insert(alias(spec, port), tap);
            return Err(failed(error));
        }
        let inherited = Arc::clone(&self.inherited);
        Ok(Arc::new(VmDevice { inner, tap, alias: alias(spec, port), inherited, kept: false.into() }))
    }

    fn change(&self, spec: &DeviceSpec) -> Result<(), EdgeError> {
        self.inner.change(&lower(spec))?;
        let failed = |source| EdgeError::Configure { name: spec.name.clone(), source };
        spec.vm.map_or(Ok(()), |_| configure(spec).map_err(failed))
    }

    fn keep_only(&self, wanted: &[&DeviceSpec]) {
        let is_wanted = |found: &str| wanted.iter().any(|it| it.vm.is_some_and(|port| alias(it, port) == found));
        let mut inherited = lock(&self.inherited);
        inherited.extract_if(.., |alias, _| !is_wanted(alias)).for_each(|(_, tap)| remove(tap));
        // A lower device without its TAP device may still hold frames of an earlier stay.
        let is_whole = |it: &&&DeviceSpec| it.vm.is_none_or(|port| inherited.contains_key(&alias(it, port)));
        let lower: Vec<DeviceSpec> = wanted.iter().filter(is_whole).map(|it| lower(it)).collect();
        self.inner.keep_only(&lower.iter().collect::<Vec<_>>());
    }
}

fn lower(spec: &DeviceSpec) -> DeviceSpec {
    let name = spec.vm.map_or_else(|| spec.name.clone(), |_| format!("{AGENT_END}v{}", spec.adapter.0));
    DeviceSpec { name, ..spec.clone() }
}

fn alias(spec: &DeviceSpec, port: VmPort) -> String {
    format!("{ALIAS}adapter {} since {} as {}", spec.adapter.0, port.since, spec.name)
}

/// The device becomes persistent last, so a crash leaves none without its alias.
fn create_tap(spec: &DeviceSpec, port: VmPort) -> io::Result<i32> {
    let (tap, index) = (Tap::create(&spec.name)?, interface_index(&spec.name)?);
    set_link_alias(index, &alias(spec, port))?;
    tap.hand_to(port.user).map(|()| index)
}

fn wire(tap: i32, spec: &DeviceSpec) -> io::Result<()> {
    directions(tap, spec)?.into_iter().try_for_each(|(from, to)| redirect(from, to))
}

fn directions(tap: i32, spec: &DeviceSpec) -> io::Result<[(i32, i32); 2]> {
    let lower = interface_index(&lower(spec).name)?;
    Ok([(tap, lower), (lower, tap)])
}

fn redirect(from: i32, to: i32) -> io::Result<()> {
    attach_classifier(from, Hook::Ingress, PRIORITY, "twinrail_vm", redirect_program(to)?.as_fd())
}

/// The server's end has the guest's MAC with another first byte, as is usual with libvirt.
fn tap_mac(spec: &DeviceSpec) -> [u8; 6] {
    let mut mac = spec.mac.octets();
    mac[0] = if mac[0] == 0xfe { 0xfa } else { 0xfe };
    mac
}

fn configure(spec: &DeviceSpec) -> io::Result<()> {
    let mac = tap_mac(spec);
    silence(&spec.name);
    configure_link(&spec.name, &LinkSettings { mac, mtu: spec.mtu.get().into(), queue: QUEUE, largest_packet: 1 << 16 })
}

fn remove(tap: i32) {
    if let Err(error) = remove_link(tap) {
        tracing::warn!(%error, "cannot remove the TAP device of a former vNIC");
    }
}

impl Device for VmDevice {
    fn read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        self.inner.read(buffer)
    }

    fn write(&self, frame: &[u8]) -> io::Result<()> {
        self.inner.write(frame)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.inner.fd()
    }

    fn is_gone(&self) -> bool {
        self.inner.is_gone() || link_facts(self.tap).is_err_and(|it| super::kernel::is_missing(&it))
    }

    fn index(&self) -> Option<u32> {
        self.inner.index()
    }

    fn repair(&self, spec: &DeviceSpec) -> io::Result<()> {
        for (from, to) in directions(self.tap, spec)? {
            if !has_classifier(from, Hook::Ingress, PRIORITY) {
                redirect(from, to)?;
                tracing::warn!(device = spec.name, "reattached a virtual machine's filter that had been removed");
            }
        }
        let settings = Settings::of_vnic(spec);
        Settings { mac: Some(tap_mac(spec)), alias: Some(&self.alias), stays_up: false, ..settings }
            .restore(self.tap)?;
        self.inner.repair(&lower(spec))
    }

    fn keep(&self) {
        self.kept.store(true, Ordering::Relaxed);
        self.inner.keep();
    }
}

impl Drop for VmDevice {
    fn drop(&mut self) {
        if *self.kept.get_mut() {
            return;
        }
        if self.inner.is_gone() {
            // The guest has the TAP device open, and would not open a new one.
            lock(&self.inherited).insert(std::mem::take(&mut self.alias), self.tap);
        } else {
            remove(self.tap);
        }
    }
}
