//! The disk of a virtual machine in the lab. It boots Debian's kernel, gets an address by DHCP, and runs `vm/workload.c`.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use twinrail_lab::shell;

use super::folder::Folder;
use super::initramfs::with_busybox;
use super::kernel::Kernel;

/// The size of the LUN. The workload writes to its last MiB, behind the image.
pub const SIZE: u64 = 17 << 20;
const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/vm");
const MODULES: [&str; 5] = ["virtio_pci", "virtio_blk", "virtio_net", "button", "evdev"];
const FORMAT: &str = r#"
    echo 'DEFAULT linux initrd=initrd console=ttyS0 quiet mitigations=off no_timer_check cryptomgr.notests' > syslinux.cfg
    mformat -C -T 32768 -h 16 -s 32 -i system.img ::
    mcopy -i system.img "$0" ::linux
    mcopy -i system.img initrd syslinux.cfg ::
    syslinux --install system.img
"#;

/// Writes `system.img` into the directory, and returns its path.
pub fn build(directory: &Path) -> Result<PathBuf> {
    let (kernel, workload) = (Kernel::fetch(&Folder::open()?)?, directory.join("workload"));
    let flags = ["-Wall", "-Wextra", "-Werror", "-O2", "workload.c", "-o"];
    shell::run(Command::new("gcc").args(flags).arg(&workload).current_dir(SOURCE))?;
    let mut archive = with_busybox(&kernel, &std::fs::read_to_string(format!("{SOURCE}/init.sh"))?, &MODULES)?;
    archive.file("workload", &std::fs::read(workload)?);
    std::fs::write(directory.join("initrd"), archive.finish())?;
    shell::run(Command::new("sh").args(["-ec", FORMAT]).arg(kernel.image()).current_dir(directory))?;
    Ok(directory.join("system.img"))
}
