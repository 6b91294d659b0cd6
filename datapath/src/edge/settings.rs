//! The settings that Twinrail has given a network device, and their repair after another program has changed them.

use std::io;

use twinrail_datapath_sys::{link_facts, set_link_alias, set_link_mac, set_link_mtu, set_link_up};

use super::DeviceSpec;
use crate::kernel::{is_silent, silence};

#[derive(Default)]
pub(crate) struct Settings<'a> {
    pub mtu: u32,
    pub mac: Option<[u8; 6]>,
    /// The next agent recognizes the device by it.
    pub alias: Option<&'a str>,
    /// False for a device that an administrator may set down. The agent reports that instead.
    pub stays_up: bool,
    /// The machine's own network stack does not use the device.
    pub is_silent: bool,
}

impl Settings<'_> {
    /// Of a device that only the datapath uses.
    pub fn internal(mtu: u32) -> Self {
        Self { mtu, stays_up: true, is_silent: true, ..Self::default() }
    }

    /// Of the device that has a vNIC's MAC. It is internal if the vNIC belongs to a virtual machine.
    pub fn of_vnic(spec: &DeviceSpec) -> Self {
        let mtu = spec.mtu.get().into();
        match spec.vm {
            Some(_) => Self { mac: Some(spec.mac.octets()), ..Self::internal(mtu) },
            None => Self { mtu, ..Self::default() },
        }
    }

    /// Writes only the settings that differ, and logs them.
    pub fn restore(&self, index: i32) -> io::Result<()> {
        let facts = link_facts(index)?;
        let restored = |setting| tracing::warn!(device = facts.name, setting, "restored a changed device setting");
        if facts.mtu != self.mtu {
            set_link_mtu(index, self.mtu)?;
            restored("MTU");
        }
        if let Some(mac) = self.mac.filter(|mac| *mac != facts.mac) {
            set_link_mac(index, mac)?;
            restored("MAC");
        }
        if let Some(alias) = self.alias.filter(|alias| *alias != facts.alias) {
            set_link_alias(index, alias)?;
            restored("alias");
        }
        // A container may have a read-only /proc/sys, which must not fail the device.
        if self.is_silent && !is_silent(&facts.name) {
            silence(&facts.name);
            if is_silent(&facts.name) {
                restored("disable_ipv6");
            }
        }
        if self.stays_up && !facts.is_up {
            set_link_up(index)?;
            restored("up");
        }
        Ok(())
    }
}
