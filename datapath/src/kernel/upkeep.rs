//! The thread that repairs what other programs remove: the tunnel device and the filters.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath_sys::{create_tunnel, interface_flags, interface_name, set_link_up};
use twinrail_proto::rail::TUNNEL_PORT;

use super::attached::Attached;
use super::bypass::{Bypass, Part};
use super::{LARGEST_MTU, silence};
use crate::edge::settings::Settings;
use crate::error::KernelError;
use crate::periodic::Periodic;

const CHECK_TUNNEL_EVERY: Duration = Duration::from_millis(200);
/// The other checks cost a netlink request for each device, so they run in one of this number of rounds.
const FULL_CHECK_EVERY: u64 = 10;

pub(super) struct Upkeep {
    /// Of the tunnel device.
    pub name: &'static str,
    pub tunnel: i32,
    pub attached: Arc<Mutex<Attached>>,
    pub bypass: Arc<Bypass>,
}

impl Upkeep {
    pub fn start(self) -> io::Result<Periodic> {
        Periodic::start("upkeep", CHECK_TUNNEL_EVERY, move |round| {
            let repaired = self.repair_tunnel().map_err(|source| KernelError::Tunnel { name: self.name, source });
            self.bypass.note(Part::Tunnel, repaired);
            if round % FULL_CHECK_EVERY == 0 {
                // A missing tunnel was noted above. The next check repeats a repair that fails.
                _ = Settings::internal(LARGEST_MTU).restore(self.tunnel);
                Attached::repair(&self.attached, self.tunnel);
            }
        })
    }

    fn repair_tunnel(&self) -> io::Result<()> {
        match interface_name(self.tunnel).and_then(|name| interface_flags(&name)) {
            Ok(flags) if flags.up => return Ok(()),
            Ok(_) => {}
            Err(error) if error.raw_os_error() == Some(19 /* ENODEV */) => {
                // The programs contain the device's index, so the new device gets the same one.
                create_tunnel(self.name, self.tunnel, TUNNEL_PORT, LARGEST_MTU)?;
                silence(self.name);
                Attached::repair(&self.attached, self.tunnel);
            }
            // The check itself failed, for example for lack of file descriptors.
            Err(_) => return Ok(()),
        }
        set_link_up(self.tunnel)?;
        tracing::warn!(device = self.name, "the tunnel device was deleted or set down, and has been restored");
        Ok(())
    }
}
