//! The keeper's process.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use super::packet::{self, Item};

/// As `ps` shows it.
const NAME: &str = "twinrail-keeper";
/// How often it checks whether it is still needed while no daemon is connected.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Serves one daemon after the other, until it has neither a daemon nor anything to hold.
pub fn run_keeper(socket: &str, state_dir: &Path) -> io::Result<()> {
    _ = std::fs::write("/proc/self/comm", NAME);
    // In the daemon's session, a suspended keeper would get SIGHUP when the daemon dies.
    rustix::process::setsid()?;
    let listener = packet::listen(socket, LOOK_EVERY)?;
    let identity = || state_dir.metadata().map(|directory| (directory.dev(), directory.ino())).ok();
    let own_identity = identity();
    let mut items = BTreeMap::new();
    loop {
        if let Ok((connection, _)) = listener.accept() {
            _ = serve(&connection, &mut items);
        }
        // No daemon can come for a state directory that was removed or replaced.
        if items.is_empty() || identity() != own_identity {
            return Ok(());
        }
    }
}

fn serve(connection: &UnixStream, items: &mut BTreeMap<u64, Item>) -> io::Result<Infallible> {
    packet::check_user(connection)?;
    for (key, item) in &*items {
        packet::send(connection, *key, Some(item))?;
    }
    packet::send(connection, 0, None)?;
    loop {
        match packet::receive(connection)? {
            (key, Some(item)) => items.insert(key, item),
            (key, None) => items.remove(&key),
        };
    }
}
