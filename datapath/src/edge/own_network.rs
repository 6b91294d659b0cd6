//! The vNICs of profiles that have their own network namespace. Each is created as `twr_n7`, and gets its name when it
//! moves there, so that name need not be free on the server.

use std::io;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use twinrail_datapath_sys::{
    create_namespace, in_namespace, interface_index, link_facts, move_link, remove_link, set_link_mac, set_link_mtu,
};

use super::kernel::is_missing;
use super::settings::Settings;
use super::{Device, DeviceSpec, Devices};
use crate::error::EdgeError;
use crate::kernel::AGENT_END;

/// Moves each device whose specification has a network to that namespace.
pub(crate) struct OwnNetworks(pub Box<dyn Devices>);

struct MovedDevice {
    inner: Arc<dyn Device>,
    network: PathBuf,
    name: String,
}

impl Devices for OwnNetworks {
    fn create(&self, spec: &DeviceSpec) -> Result<Arc<dyn Device>, EdgeError> {
        let Some(network) = &spec.network else { return self.0.create(spec) };
        let failed = |source| EdgeError::MakeDevice { name: spec.name.clone(), source };
        create_namespace(network).map_err(failed)?;
        let staged = staged(spec);
        let mut inner = self.0.create(&staged)?;
        // An inherited device may be in a namespace whose file was removed.
        if interface_index(&staged.name).is_err() && is_absent(network, &spec.name) {
            drop(inner);
            inner = self.0.create(&staged)?;
        }
        if let Ok(index) = interface_index(&staged.name) {
            // A former TAP device stays until its holder has closed it.
            _ = in_namespace(network, || remove_link(interface_index(&spec.name)?));
            move_link(index, network, &spec.name).map_err(failed)?;
        }
        self.change(spec)?;
        Ok(Arc::new(MovedDevice { inner, network: network.clone(), name: spec.name.clone() }))
    }

    fn change(&self, spec: &DeviceSpec) -> Result<(), EdgeError> {
        let Some(network) = &spec.network else { return self.0.change(spec) };
        let change = || {
            let index = interface_index(&spec.name)?;
            // Setting a MAC, even the same one, makes the kernel forget the device's neighbours.
            if link_facts(index)?.mac != spec.mac.octets() {
                set_link_mac(index, spec.mac.octets())?;
            }
            set_link_mtu(index, spec.mtu.get().into())
        };
        in_namespace(network, change).map_err(|source| EdgeError::Configure { name: spec.name.clone(), source })
    }

    fn keep_only(&self, wanted: &[&DeviceSpec]) {
        let staged: Vec<DeviceSpec> = wanted.iter().map(|spec| staged(spec)).collect();
        self.0.keep_only(&staged.iter().collect::<Vec<_>>());
    }
}

/// The device as it is created on the server's network.
fn staged(spec: &DeviceSpec) -> DeviceSpec {
    let name = spec.network.as_ref().map_or_else(|| spec.name.clone(), |_| format!("{AGENT_END}n{}", spec.adapter.0));
    DeviceSpec { name, network: None, ..*spec }
}

/// Whether the namespace, or its device of this name, is known to be gone. A lack of descriptors says nothing.
pub fn is_absent(network: &Path, device: &str) -> bool {
    // An unmounted namespace leaves an ordinary file.
    let is_gone = |error: io::Error| is_missing(&error) || error.kind() == io::ErrorKind::InvalidInput;
    in_namespace(network, || interface_index(device)).is_err_and(is_gone)
}

impl Device for MovedDevice {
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
        self.inner.is_gone() || is_absent(&self.network, &self.name)
    }

    fn index(&self) -> Option<u32> {
        self.inner.index()
    }

    fn repair(&self, spec: &DeviceSpec) -> io::Result<()> {
        self.inner.repair(&staged(spec))?;
        if self.is_gone() {
            return Ok(());
        }
        in_namespace(&self.network, || Settings::of_vnic(spec).restore(interface_index(&self.name)?))
    }

    fn keep(&self) {
        self.inner.keep();
    }
}
