//! The director's NPIV ports, and the entry point of their guard process.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use tokio::signal::unix::{SignalKind, signal};
use twinrail_datapath::Priority;
use twinrail_proto::domain::RailAddresses;
use twinrail_storage::san::fc::{NpivPorts, run_guard};

/// Like the ports, the records last until the next boot. The udev rule reads them too.
const RECORDS: &str = "/run/twinrail-fc";

/// The rail address distinguishes directors that share a kernel, and survives a rename.
pub fn npiv_ports(rails: RailAddresses) -> io::Result<Arc<NpivPorts>> {
    NpivPorts::new(Path::new(RECORDS).join(rails.a.to_string()), || {
        // This path still works after a package upgrade has replaced the binary.
        let mut command = Command::new("/proc/self/exe");
        command.arg0("twinrail").args(["director", "guard-ports"]);
        command
    })
}

/// Runs the guard. It ignores SIGTERM, which systemd sends to the whole unit just when the guard is needed.
pub fn guard_ports(directory: &Path) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _ignored = runtime.block_on(async { signal(SignalKind::terminate()) })?;
    Priority::Deciding.take();
    run_guard(directory)
}
