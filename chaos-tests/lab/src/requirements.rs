//! A lab's requirements on the machine. They are checked first, and all missing ones are reported at once.

use std::path::Path;

use anyhow::{Result, bail};

/// Programs, with the Debian package that has each (the list that `make deps` installs is `debian-packages.txt`).
const PROGRAMS: [(&str, &str); 8] = [
    ("ip", "iproute2"),
    ("bridge", "iproute2"),
    ("dnsmasq", "dnsmasq-base"),
    ("iperf3", "iperf3"),
    ("ethtool", "ethtool"),
    ("nft", "nftables"),
    ("busybox", "busybox"),
    ("nsenter", "util-linux"),
];

/// The programs that set up the user namespace of a lab without root.
const ROOTLESS_PROGRAMS: [(&str, &str); 2] = [("unshare", "util-linux"), ("mount", "mount")];

/// Kernel features by the file that shows them.
const KERNEL: [(&str, &str); 3] = [
    ("/proc/self/ns/net", "network namespaces (CONFIG_NET_NS)"),
    ("/dev/net/tun", "TAP devices (CONFIG_TUN; in a container, pass /dev/net/tun in)"),
    ("/proc/net/packet", "packet sockets (CONFIG_PACKET)"),
];

/// Fails with everything that is missing.
pub fn check() -> Result<()> {
    let mut missing = Vec::new();
    if !rustix::process::geteuid().is_root() {
        missing.push("root privileges, to create network namespaces: use sudo".to_owned());
    }
    for (program, package) in PROGRAMS.iter().filter(|(program, _)| !on_path(program)) {
        missing.push(format!("the program '{program}' (Debian package {package}): run `make deps`"));
    }
    check_kernel(missing)
}

/// Like [`check`], for an ordinary user who is about to create a user namespace.
pub fn check_rootless() -> Result<()> {
    let mut missing = Vec::new();
    for (program, package) in PROGRAMS.iter().chain(&ROOTLESS_PROGRAMS).filter(|(program, _)| !on_path(program)) {
        missing.push(format!("the program '{program}': run `apt-get install {package}` as root"));
    }
    if !Path::new("/proc/self/ns/user").exists() {
        missing.push("kernel: user namespaces (CONFIG_USER_NS); run as root instead".to_owned());
    }
    check_kernel(missing)
}

/// Adds the missing kernel features to the list, and fails unless the list is empty.
fn check_kernel(mut missing: Vec<String>) -> Result<()> {
    missing
        .extend(KERNEL.iter().filter(|(file, _)| !Path::new(file).exists()).map(|(_, what)| format!("kernel: {what}")));
    if missing.is_empty() {
        return Ok(());
    }
    bail!("the lab cannot run here; missing:\n  {}", missing.join("\n  "))
}

/// Whether a program is installed; root's PATH may lack the sbin folders.
pub fn on_path(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let more = ["/usr/sbin", "/sbin"].map(std::path::PathBuf::from);
    std::env::split_paths(&path).chain(more).any(|folder| folder.join(program).is_file())
}
