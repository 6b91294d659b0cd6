//! A port of the array to which an NPIV port is logged in, and the kernel's devices for its LUNs. Any call may block.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use twinrail_datapath_sys::ScsiGeneric;
use twinrail_proto::domain::Wwn;

use super::problem::{Problem, failed};
use super::sysfs::Node;
use crate::scsi::Lun;

/// The kernel binds the disk driver in the background. It has begun by this time after a scan.
const BINDING_BEGINS: Duration = Duration::from_millis(100);

#[derive(Clone, PartialEq, Eq)]
pub struct TargetPort {
    pub wwpn: Wwn,
    host: Node,
    rport: Node,
}

impl TargetPort {
    /// `None` unless the remote port is a reachable target.
    pub fn new(host: &Node, rport: Node) -> Option<Self> {
        let attributes = rport.class("fc_remote_ports");
        let wwpn = attributes.text("port_name").parse().ok()?;
        let is_usable = attributes.text("roles").contains("FCP Target") && attributes.text("port_state") == "Online";
        is_usable.then(|| Self { wwpn, host: host.clone(), rport })
    }

    /// Makes the kernel fail queued commands when the target is lost, instead of keeping them for the next login.
    pub fn fail_fast(&self) -> Result<(), Problem> {
        self.rport.class("fc_remote_ports").set("fast_io_fail_tmo", "0").map_err(failed("set fast_io_fail_tmo"))
    }

    /// The LUNs for which the kernel has an sg device.
    pub fn luns(&self) -> BTreeSet<Lun> {
        self.devices().filter(|(_, device)| generic_of(device).is_some()).map(|(lun, _)| lun).collect()
    }

    /// Whether a device handler, such as `alua`, is attached to one of the LUNs.
    pub fn has_device_handler(&self) -> bool {
        self.devices().any(|(_, device)| !matches!(device.text("dh_state").as_str(), "" | "detached"))
    }

    /// Scans for a LUN that the kernel does not know yet.
    pub fn scan(&self, lun: Lun) -> Result<(), Problem> {
        if self.device(lun).is_some() {
            return Ok(());
        }
        let id = self.rport.class("fc_remote_ports").text("scsi_target_id");
        let number = swap_levels(u64::from_be_bytes(lun.bytes()));
        match self.host.class("scsi_host").set("scan", &format!("- {id} {number}")) {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => return Err(Problem::LunOutOfRange),
            result => result.map_err(failed("scan for a LUN"))?,
        }
        if self.device(lun).is_some() {
            std::thread::sleep(BINDING_BEGINS);
        }
        Ok(())
    }

    /// Unbinds the disk driver from a LUN, or waits until the udev rule has done so. An unbind freezes the LUN's queue,
    /// and a write to its sg device would then block the thread that serves many vHBAs.
    pub fn unbind_disk(&self, lun: Lun) {
        let Some(device) = self.device(lun) else { return };
        // The director has written nothing through the disk, so the driver need not flush the array's cache.
        device.class("scsi_disk").set("cache_type", "temporary write through\n").ok();
        // This fails if the driver is not loaded or not bound.
        device.set("subsystem/drivers/sd/unbind", device.name()).ok();
    }

    /// `None` if the kernel does not know the LUN.
    pub fn open<T>(&self, lun: Lun) -> Result<Option<ScsiGeneric<T>>, Problem> {
        let Some(node) = self.device(lun).as_ref().and_then(generic_of) else { return Ok(None) };
        let device = ScsiGeneric::open(&Path::new("/dev").join(node.name())).map_err(failed("open an sg device"))?;
        // If the port was deleted meanwhile, the device's name may belong to another vHBA.
        if node.0.exists() { Ok(Some(device)) } else { Err(Problem::LoginLost) }
    }

    fn device(&self, lun: Lun) -> Option<Node> {
        self.devices().find(|(found, _)| *found == lun).map(|(_, device)| device)
    }

    fn devices(&self) -> impl Iterator<Item = (Lun, Node)> {
        self.rport.children("target").flat_map(|target| target.children("")).filter_map(|device| {
            let number = device.name().rsplit_once(':')?.1.parse().ok()?;
            Some((Lun::from_bytes(swap_levels(number).to_be_bytes()), device))
        })
    }
}

fn generic_of(device: &Node) -> Option<Node> {
    device.join("scsi_generic").children("sg").next()
}

/// Converts between a LUN and the kernel's number for it, which has the four 16-bit levels in reverse order.
fn swap_levels(lun: u64) -> u64 {
    (0..4).fold(0, |swapped, level| swapped << 16 | (lun >> (16 * level)) & 0xffff)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::san::fc::sysfs::fake_tree;

    #[test]
    fn a_device_handler_is_found_on_any_lun() {
        let tree = fake_tree(&[
            ("rport-9:0-1/fc_remote_ports/rport-9:0-1/port_name", "0x5001438000000001"),
            ("rport-9:0-1/fc_remote_ports/rport-9:0-1/roles", "FCP Target"),
            ("rport-9:0-1/fc_remote_ports/rport-9:0-1/port_state", "Online"),
            ("rport-9:0-1/target9:0:0/9:0:0:0/dh_state", "detached"),
            ("rport-9:0-1/target9:0:0/9:0:0:1/dh_state", "detached"),
        ]);
        let host = Node(tree.path().to_owned());
        let target = TargetPort::new(&host, host.join("rport-9:0-1")).unwrap();
        assert!(!target.has_device_handler());
        std::fs::write(tree.path().join("rport-9:0-1/target9:0:0/9:0:0:1/dh_state"), "alua\n").unwrap();
        assert!(target.has_device_handler());
    }
}
