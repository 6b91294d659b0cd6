//! The network namespace of a director that runs beside a server.
//!
//! ```text
//!   rail NIC ─┬─ rail-a-server      the machine's namespace: the agent, vNICs and applications
//!             └─ rail-a-director    the namespace twinrail-director, which also has the LAN and SAN ports
//! ```
//!
//! Both are macvlan devices in bridge mode, because a NIC cannot reach its own macvlan devices.

mod devices;
mod safety;

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use anyhow::Context;
use clap::Subcommand;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use twinrail_common::config::{self, DIRECTOR_FILE, DirectorConfig};

pub use self::devices::{Draft, missing_devices};

const NAME: &str = "twinrail-director";
const PATH: &str = "/run/netns/twinrail-director";
const CURRENT: &str = "/proc/thread-self/ns/net";

#[derive(Subcommand)]
pub enum Step {
    /// Create the namespace and the rail devices, or add what is missing.
    Up {
        /// The director's configuration file.
        #[arg(long, value_name = "FILE", default_value = DIRECTOR_FILE)]
        config: PathBuf,
    },
    /// Remove the namespace, and return its ports to the machine. The server keeps its rails.
    Down,
}

impl Step {
    pub fn run(self) -> anyhow::Result<()> {
        let Self::Up { config: path } = self else { return devices::remove() };
        let config = config::load_director(&path)?;
        let namespace = config.namespace.as_ref().with_context(|| format!("{} has no [namespace]", path.display()))?;
        // A broken NIC must not keep the machine from using its other rail.
        for problem in devices::build(namespace, config.rails.addresses())? {
            eprintln!("warning: {problem:#}; after the repair, run `systemctl reload twinrail-namespace`");
        }
        Ok(())
    }
}

/// While this exists, the calling thread is in the director's namespace, as are the threads and programs that it starts.
#[must_use]
pub struct Visit {
    /// `None`: the thread has not moved.
    origin: Option<File>,
}

impl Visit {
    /// Does nothing for a director that has the machine to itself.
    pub fn to(config: &DirectorConfig) -> io::Result<Self> {
        if config.namespace.is_some() { Self::begin() } else { Ok(Self { origin: None }) }
    }

    fn begin() -> io::Result<Self> {
        let enter = || {
            let (origin, target) = (File::open(CURRENT)?, File::open(PATH)?);
            // The director's unit starts in the namespace, and may not call setns.
            if origin.metadata()?.ino() == target.metadata()?.ino() {
                return Ok(Self { origin: None });
            }
            switch_to(&target)?;
            Ok(Self { origin: Some(origin) })
        };
        enter().map_err(|error: io::Error| {
            let advice = match error.kind() {
                io::ErrorKind::NotFound => "run `systemctl restart twinrail-namespace`",
                _ => "run as root, or in a unit with NetworkNamespacePath",
            };
            io::Error::new(error.kind(), format!("cannot enter the network namespace {NAME}: {error}; {advice}"))
        })
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.origin.as_ref().map(switch_to) {
            eprintln!("warning: cannot leave the network namespace {NAME}: {error}");
        }
    }
}

fn switch_to(namespace: &File) -> io::Result<()> {
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}
