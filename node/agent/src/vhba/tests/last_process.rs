//! The process that serves a mounted disk is killed as the last process of its mount namespace.
//!
//! A failure leaves an unkillable process and blocks `losetup` on the whole machine, so this runs only in the guest.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use twinrail_storage::block::MemoryDevice;
use twinrail_storage::fuse::DiskFile;

use super::{mount_one, succeeds, until};
use crate::vhba::loops;

/// Makes the test act as the daemon, in this directory.
const DIRECTORY_VARIABLE: &str = "TWINRAIL_TEST_DAEMON_DIRECTORY";
const MOUNTED: &str = "the disk is mounted";
const SIZE: usize = 8 << 20;
/// The deadlock depends on the order in which the daemon's threads exit.
const ROUNDS: usize = 5;

#[test]
#[ignore = "can hang the kernel: `make test-guest` runs it"]
fn a_killed_daemon_exits() {
    if std::env::var_os("TWINRAIL_LAB_EMULATED").is_none() {
        return eprintln!("skipped outside the guest");
    }
    if let Some(directory) = std::env::var_os(DIRECTORY_VARIABLE) {
        serve_a_mounted_disk(directory.as_ref());
    }
    succeeds("modprobe", &["ext4"]);
    for _ in 0..ROUNDS {
        let directory = tempfile::tempdir().unwrap();
        let mut command = Command::new("unshare");
        command.arg("--mount").arg(std::env::current_exe().unwrap());
        command.args(["last_process::a_killed_daemon_exits", "--ignored", "--nocapture"]);
        let mut daemon = command.env(DIRECTORY_VARIABLE, directory.path()).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(daemon.stdout.take().unwrap()).lines();
        let is_mounted = lines.any(|line| line.unwrap().contains(MOUNTED));
        daemon.kill().unwrap();
        until("the daemon's exit", || daemon.try_wait().unwrap());
        assert!(is_mounted);
        succeeds("losetup", &["--all"]);
        loops::clear(|name| name == "last-process").unwrap();
    }
}

fn serve_a_mounted_disk(directory: &Path) -> ! {
    let device = Arc::new(MemoryDevice::new(SIZE));
    let disk = DiskFile { name: "last-process".into(), size: SIZE as u64, read_only: false, device };
    let (_files, file) = mount_one(directory, disk);
    let device = loops::attach(&file, 512, false).unwrap();
    let script = "mkfs.ext4 -q $0; mkdir $1/data; mount $0 $1/data; echo unwritten > $1/data/file";
    succeeds("sh", &["-ec", script, device.to_str().unwrap(), directory.to_str().unwrap()]);
    println!("{MOUNTED}");
    loop {
        std::thread::park();
    }
}
