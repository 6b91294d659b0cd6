//! Device nodes that are in use: what is reported, what is flushed, and where the link leads.

use std::fs::File;
use std::os::unix::net::UnixStream;

use rustix::process::{Pid, Signal, kill_process};

use super::*;
use crate::vhba::usage::{Use, flush, uses};

const DATA: &[u8] = b"written and closed, but not synced";

/// A vHBA whose LUN 0 has a device node.
struct Disk {
    /// Dropped first, so that nothing is mounted when the vHBA stops.
    mounts: OwnMounts,
    vhbas: Option<Vhbas>,
    world: World,
    lun: Lun,
    mount_point: String,
}

impl Disk {
    fn new(test: u8) -> Self {
        let (mounts, mut world) = (OwnMounts::new(), World { device_nodes: true, ..World::new(test) });
        let mut vhbas = world.agent();
        world.assign(&mut vhbas, 1);
        let lun = lun(&vhbas, |it| !it.device.is_empty());
        let mount_point = world.folder.path().join("mount point").display().to_string();
        std::fs::create_dir(&mount_point).unwrap();
        Self { mounts, vhbas: Some(vhbas), world, lun, mount_point }
    }

    /// Writes an MBR with one Linux partition, and tells the kernel about it.
    fn add_partition(&self, first_sector: u32, sectors: u32) {
        let mut mbr = [0; 512];
        mbr[450] = 0x83;
        mbr[454..458].copy_from_slice(&first_sector.to_le_bytes());
        mbr[458..462].copy_from_slice(&sectors.to_le_bytes());
        mbr[510..].copy_from_slice(&[0x55, 0xaa]);
        std::fs::write(&self.lun.device, mbr).unwrap();
        succeeds("partx", &["--update", &self.lun.device]);
    }

    /// Mounts a new file system, and writes a file to it.
    fn write_file(&self, device: &str) {
        succeeds("mkfs.ext4", &["-q", "-F", device]);
        self.mounts.run("mount", &[device, &self.mount_point]);
        std::fs::write(self.mounts.path(&self.mount_point).join("file"), DATA).unwrap();
    }

    fn array_has_data(&self) -> bool {
        let grep = Command::new("grep").args(["-qaF", str::from_utf8(DATA).unwrap()]).arg(self.medium()).status();
        grep.unwrap().success()
    }

    fn medium(&self) -> PathBuf {
        self.world.folder.path().join("disk")
    }

    fn uses(&self) -> Vec<Use> {
        uses(Some(Path::new(&self.lun.device)), Some(Path::new(&self.lun.export)))
    }
}

#[test]
fn clients_openers_and_stacked_devices_are_uses() {
    let disk = Disk::new(11);
    assert_eq!(disk.uses(), []);
    let mut client = UnixStream::connect(&disk.lun.export).unwrap();
    client.read_exact(&mut [0; 8]).unwrap();
    let mut opener = Command::new("sleep").arg("60").stdin(File::open(&disk.lun.device).unwrap()).spawn().unwrap();
    let upper = succeeds("losetup", &["--find", "--show", &disk.lun.device]).trim().to_owned();
    let found: Vec<String> = disk.uses().iter().map(Use::to_string).collect();
    succeeds("losetup", &["--detach", &upper]);
    opener.kill().and_then(|()| opener.wait()).unwrap();
    let open = format!("open in process {} (sleep)", opener.id());
    assert_eq!(found, [&format!("held by {upper}"), &open, "in use by 1 NBD client"]);
    drop(client);
    until("an idle disk", || disk.uses().is_empty().then_some(()));
}

#[test]
fn a_partition_in_another_namespace_is_found_and_flushed_even_after_a_lazy_unmount() {
    let disk = Disk::new(12);
    disk.add_partition(2048, 65536);
    disk.write_file(&format!("{}p1", disk.lun.device));
    assert_eq!(disk.uses(), [Use::Mounted(disk.mount_point.clone().into())]);
    let _open = File::open(disk.mounts.path(&disk.mount_point)).unwrap();
    disk.mounts.run("umount", &["--lazy", &disk.mount_point]);
    assert!(matches!(disk.uses()[..], [Use::Held(_)]), "{:?}", disk.uses());
    flush(Path::new(&disk.lun.device)).unwrap();
    assert!(disk.array_has_data());
}

#[test]
fn a_mounted_disk_is_flushed_however_it_is_removed() {
    let stop: fn(&mut Disk) = |disk| disk.vhbas = None;
    let undeploy: fn(&mut Disk) = |disk| release(disk.vhbas.as_mut().unwrap());
    let mask: fn(&mut Disk) = |disk| {
        let vhbas = disk.vhbas.as_mut().unwrap();
        let (assigned, way) = vhbas.wanted[&ADAPTER].clone();
        vhbas.set([(ADAPTER, (Assigned { mask: [7].into(), ..assigned }, way))].into());
        until("a vHBA without LUNs", || report(vhbas).luns.is_empty().then_some(()));
    };
    let is_lost = |(test, remove): &(u8, fn(&mut Disk))| {
        let mut disk = Disk::new(*test);
        disk.write_file(&disk.lun.device);
        remove(&mut disk);
        !disk.array_has_data()
    };
    let lost: Vec<u8> = [(13, stop), (14, undeploy), (15, mask)].into_iter().filter(is_lost).map(|it| it.0).collect();
    assert!(lost.is_empty(), "{lost:?}");
}

#[test]
fn a_flush_without_a_director_does_not_delay_a_stop_for_the_io_timeout() {
    let mut disk = Disk::new(9);
    disk.write_file(&disk.lun.device);
    disk.world.directors.lose_home();
    let start = Instant::now();
    disk.vhbas = None;
    assert!(start.elapsed() < Duration::from_secs(30), "{:?}", start.elapsed());
}

#[test]
fn a_detached_device_node_keeps_its_number_and_its_disk() {
    let (disk, other) = (Disk::new(10), tempfile::NamedTempFile::new().unwrap());
    let (device, link) = (&disk.lun.device, disk.world.run_dir().join("web/fc0/lun0"));
    other.as_file().set_len(SIZE).unwrap();
    disk.write_file(device);
    disk.mounts.run("umount", &["--detach-loop", &disk.mount_point]);
    succeeds("losetup", &["--detach", device]);
    let reused = Command::new("losetup").arg(device).arg(other.path()).output().unwrap().status.success();
    assert!(!reused, "another file got the number");
    disk.mounts.run("mount", &[link.to_str().unwrap(), &disk.mount_point]);
    assert_eq!(std::fs::read(disk.mounts.path(&disk.mount_point).join("file")).unwrap(), DATA);
}

#[test]
fn a_pin_that_is_killed_is_replaced() {
    let disk = Disk::new(3);
    let link = disk.world.run_dir().join("web/fc0/lun0");
    let pin = || {
        let has_link = |pid: &String| {
            let arguments = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            arguments.contains("twinrail-pin") && arguments.contains(link.to_str().unwrap())
        };
        stack::entries(Path::new("/proc")).find(has_link).and_then(|it| Pid::from_raw(it.parse().ok()?))
    };
    let first = pin().unwrap();
    kill_process(first, Signal::KILL).unwrap();
    until("another pin", || pin().filter(|it| *it != first));
    assert_eq!(link.read_link().unwrap(), Path::new(&disk.lun.device));
}

/// The kernel does this at a device's last close, which never comes while the device is pinned.
#[test]
fn closing_a_device_node_writes_and_drops_its_cache() {
    let disk = Disk::new(2);
    File::options().write(true).open(&disk.lun.device).unwrap().write_all_at(DATA, 0).unwrap();
    until("the data at the array", || disk.array_has_data().then_some(()));
    let first_byte = || succeeds("head", &["-c1", &disk.lun.device]);
    assert_eq!(first_byte(), "w");
    io(&disk.lun.export, &["write -P 65 0 4k"]);
    until("the new data", || (first_byte() == "A").then_some(()));
}
