//! The running process: its version, its signals and its service manager.

pub mod reboot;
pub mod signals;
pub mod systemd;

use std::sync::OnceLock;

static VERSION: OnceLock<&str> = OnceLock::new();

/// Sets the result of [`version`]. The binary passes its version in, so that a new commit recompiles no library.
pub fn set_version(version: &'static str) {
    VERSION.set(version).expect("the version is set once");
}

/// The release and the commit, such as `0.6.0+1a2b3c4`. Tests and simulators have only the release.
pub fn version() -> &'static str {
    VERSION.get().unwrap_or(&env!("CARGO_PKG_VERSION"))
}
