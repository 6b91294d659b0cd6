//! Twinrail's UEFI variables, as JSON in efivarfs.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
use serde::Serialize;
use serde::de::DeserializeOwned;

const DIRECTORY: &str = "/sys/firmware/efi/efivars";
const VENDOR: &str = "5d7c2f0e-8b1a-4c63-9e47-3a6f1d90b2c8";
/// Non-volatile, and accessible to boot and runtime services. They precede the value in each file.
const ATTRIBUTES: [u8; 4] = 7_u32.to_le_bytes();

/// Also makes the variable private, which each kernel must do again: efivarfs lets all users read by default. A value that
/// cannot be decoded counts as absent.
pub fn read<T: DeserializeOwned>(name: &str) -> Result<Option<T>> {
    let path = path(name);
    let bytes = match make_private(&path).and_then(|()| std::fs::read(&path)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.with_context(|| format!("cannot read the UEFI variable {name}"))?,
    };
    Ok(bytes.get(ATTRIBUTES.len()..).and_then(|value| serde_json::from_slice(value).ok()))
}

/// An unchanged value is not written, because the firmware's flash wears out.
pub fn write(name: &str, value: &impl Serialize) -> Result<()> {
    let path = path(name);
    let bytes = [&ATTRIBUTES[..], &serde_json::to_vec(value)?].concat();
    if std::fs::read(&path).is_ok_and(|stored| stored == bytes) {
        return Ok(());
    }
    replace(&path, &bytes).with_context(|| {
        format!("cannot write the UEFI variable {name}; the machine must boot in UEFI mode, with room for variables")
    })
}

fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if path.exists() {
        set_immutable(&File::open(path)?, false)?;
    }
    // One write replaces the whole value.
    let mut file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    set_immutable(&file, true)
}

fn make_private(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    set_immutable(&file, false)?;
    file.set_permissions(Permissions::from_mode(0o600))?;
    set_immutable(&file, true)
}

fn set_immutable(file: &File, is_immutable: bool) -> io::Result<()> {
    let mut flags = ioctl_getflags(file)?;
    flags.set(IFlags::IMMUTABLE, is_immutable);
    Ok(ioctl_setflags(file, flags)?)
}

fn path(name: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{name}-{VENDOR}"))
}
