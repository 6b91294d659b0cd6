//! A block device with its partitions and the devices stacked on them, from sysfs.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{major, minor};

const BLOCK_DEVICES: &str = "/sys/class/block";

/// One block device of a stack.
#[derive(Debug)]
pub struct Member {
    /// The kernel's name, such as `loop3p1` or `dm-0`.
    name: String,
    /// `MAJOR:MINOR`
    pub number: String,
    /// The device mapper's name for it.
    pub mapped: Option<String>,
    /// How to name it to the operator, if it is stacked on another member. None: the disk or a partition.
    pub stacked: Option<String>,
}

impl Member {
    pub fn node(&self) -> PathBuf {
        Path::new("/dev").join(&self.name)
    }

    /// Whether it is a loop device that the kernel detaches when its last user closes it.
    pub fn detaches_itself(&self) -> bool {
        attribute(&self.name, "loop/autoclear").as_deref() == Some("1")
    }

    /// Whether the kernel's tables of mounts and swap areas mean this device by the path.
    pub fn is_called(&self, path: &str) -> bool {
        let is_mapped = self.mapped.as_deref().is_some_and(|it| path.strip_prefix("/dev/mapper/") == Some(it));
        is_mapped || Path::new(path) == self.node()
    }
}

/// Each member comes before those that it writes to, so the device itself is last.
pub fn stack(device: &Path) -> io::Result<Vec<Member>> {
    let directory = Path::new("/sys/dev/block").join(number(device.metadata()?.rdev())).canonicalize()?;
    let mut members = Vec::new();
    add(&directory.file_name().unwrap_or_default().to_string_lossy(), false, &mut members);
    Ok(members)
}

/// Like [`stack`], but it also finds the devices that still hold a SCSI disk which the kernel has removed.
pub fn remaining_stack(device: &Path) -> Vec<Member> {
    stack(device).unwrap_or_else(|_| {
        let directory = Path::new(BLOCK_DEVICES);
        let holds = |upper: &String| entries(&directory.join(upper).join("slaves")).any(|name| device.ends_with(name));
        let mut members = Vec::new();
        for upper in entries(directory).filter(holds) {
            add(&upper, true, &mut members);
        }
        members
    })
}

/// The kernel's number for a whole disk. Unlike the disk's name, it is not reused. None: the disk is gone, or the
/// kernel is older than 5.15.
pub fn disk_sequence(device: &Path) -> Option<u64> {
    attribute(device.file_name()?.to_str()?, "diskseq")?.parse().ok()
}

/// A device number as sysfs and procfs print it.
pub fn number(device: u64) -> String {
    format!("{}:{}", major(device), minor(device))
}

/// The file behind a loop device, given by its kernel name. None: it is detached, or is no loop device.
pub fn backing_file(name: &str) -> Option<String> {
    attribute(name, "loop/backing_file")
}

fn add(name: &str, is_stacked: bool, members: &mut Vec<Member>) {
    let Some(number) = attribute(name, "dev").filter(|it| members.iter().all(|known| known.number != *it)) else {
        return;
    };
    let (directory, node) = (Path::new(BLOCK_DEVICES).join(name), format!("/dev/{name}"));
    // A loop device is not listed among the holders of its backing device.
    let loops = entries(Path::new(BLOCK_DEVICES)).filter(|it| backing_file(it).as_ref() == Some(&node));
    for upper in entries(&directory.join("holders")).chain(loops) {
        add(&upper, true, members);
    }
    for partition in entries(&directory).filter(|it| it.starts_with(name)) {
        add(&partition, false, members);
    }
    let mapped = attribute(name, "dm/name");
    let stacked = is_stacked.then(|| mapped.as_ref().map_or(node, |it| format!("/dev/mapper/{it}")));
    members.push(Member { name: name.to_owned(), number, mapped, stacked });
}

fn attribute(name: &str, attribute: &str) -> Option<String> {
    let text = std::fs::read(Path::new(BLOCK_DEVICES).join(name).join(attribute)).ok()?;
    Some(String::from_utf8_lossy(&text).trim_end().to_owned())
}

/// The names in a directory; none if it cannot be read.
pub fn entries(directory: &Path) -> impl Iterator<Item = String> + use<> {
    std::fs::read_dir(directory).into_iter().flatten().flatten().filter_map(|it| it.file_name().into_string().ok())
}
