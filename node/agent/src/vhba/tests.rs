//! A server's vHBAs against real targets on loopback, with real clients.

#[path = "../../../../datapath/storage/tests/storage/disks/directors.rs"]
mod directors;
mod guests;
mod last_process;
mod mounts;
mod resizing;
#[path = "../../../../datapath/storage/tests/storage/streams/session.rs"]
mod session;

use std::collections::BTreeSet;
use std::io::Read;
use std::os::unix::fs::{FileExt, FileTypeExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;
use twinrail_common::config::SocketMode;
use twinrail_proto::grpc::internal::v1::Lun;
use twinrail_proto::rail::ClusterTag;
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::fuse::DiskFile;
use twinrail_storage::san::file::FileSan;

use super::files::Files;
use super::*;
use directors::{ADAPTER, Directors, name, san, until};
use session::addresses;

const SIZE: u64 = 64 << 20;

struct World {
    test: u8,
    folder: TempDir,
    san: Arc<FileSan>,
    directors: Directors,
    device_nodes: bool,
    run_dir: String,
}

impl World {
    fn new(test: u8) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let san = Arc::new(san(folder.path(), &[(0, "disk", SIZE)]));
        let directors = Directors::start(test);
        Self { test, folder, san, directors, device_nodes: false, run_dir: "run".into() }
    }

    fn run_dir(&self) -> PathBuf {
        self.folder.path().join(&self.run_dir)
    }

    fn machine_id(&self) -> String {
        self.folder.path().file_name().unwrap().to_str().unwrap().replace(['.', '-'], "")
    }

    fn agent(&self) -> Vhbas {
        let settings = VhbaSettings {
            run_dir: self.run_dir(),
            io_timeout_s: Some(60),
            array_timeout_s: None,
            device_nodes: self.device_nodes,
            scsi_disks: false,
            socket_mode: SocketMode(0o600),
            holder: false,
            poll: true,
        };
        let common = Common {
            cluster: ClusterTag::of("lab"),
            server: name("s1"),
            machine_id: self.machine_id(),
            rails: addresses(self.test, 9),
            kinds: <_>::default(),
            data: DataPorts::default(),
            settings,
            memory: LunMemory::open(self.folder.path()).unwrap(),
            keeper: <_>::default(),
        };
        Vhbas::start(common, Arc::new(Notify::new()))
    }

    /// The director is home of the one vHBA.
    fn assign(&mut self, vhbas: &mut Vhbas, director: u64) {
        let home = self.directors.move_home(director, &self.san);
        vhbas.set_directors(
            [1, 2].map(|it| (DirectorId(it), addresses(self.test, it as u8))).into(),
            None,
            <_>::default(),
        );
        let assigned = Assigned {
            profile: name("web"),
            name: name("fc0"),
            mask: BTreeSet::new(),
            bound_since: 1,
            mounted: false,
            vm_user: None,
            lun_rules: None,
        };
        vhbas.set([(ADAPTER, (assigned, Way { home: Some(home), up: [true; 2], ..Way::default() }))].into());
    }
}

/// Mounts a file system with one disk. Also returns the disk's path.
fn mount_one(directory: &Path, disk: DiskFile) -> (Files, PathBuf) {
    let owner = inheritance::Owner { name: disk.name.clone(), folder: directory.to_owned(), bound_since: 0 };
    let mut files = Files::new(owner, <_>::default());
    files.mount().unwrap();
    let path = files.folder().join(&disk.name);
    files.show(1, disk);
    (files, path)
}

fn report(vhbas: &Vhbas) -> device_report::Device {
    let names = [1, 2].map(|it| (DirectorId(it), name(&format!("d{it}")))).into();
    vhbas.reports(&names).next().expect("a vHBA")
}

fn lun(vhbas: &Vhbas, found: impl Fn(&Lun) -> bool) -> Lun {
    until("a LUN", || report(vhbas).luns.into_iter().find(&found))
}

fn release(vhbas: &mut Vhbas) {
    vhbas.set(BTreeMap::new());
    until("the end", || {
        vhbas.reconcile();
        (vhbas.profiles().count() == 0).then_some(())
    });
}

#[track_caller]
fn succeeds(program: &str, arguments: &[&str]) -> String {
    let output = Command::new("timeout").args(["60", program]).args(arguments).output().expect("it runs");
    let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{program} {arguments:?}: {text}");
    text
}

#[track_caller]
fn io(socket: &str, commands: &[&str]) {
    let uri = format!("nbd+unix:///?socket={socket}");
    let arguments: Vec<&str> = commands.iter().flat_map(|it| ["-c", it]).collect();
    let text = succeeds("qemu-io", &[&["-f", "raw"], &arguments[..], &[&uri]].concat());
    assert!(!text.contains("failed"), "{text}");
}

#[test]
fn exports_outlive_the_agent_and_go_with_the_vhba() {
    let mut world = World::new(6);
    let mut vhbas = world.agent();
    world.assign(&mut vhbas, 1);
    let found = lun(&vhbas, |it| !it.export.is_empty());
    let socket = world.run_dir().join("web/fc0/lun0.sock").display().to_string();
    let expected = Lun {
        lun: 0,
        octets: SIZE,
        block_length: 512,
        export: socket.clone(),
        product: "TWINRAIL FILE LUN".into(),
        identity: found.identity.clone(),
        fingerprint: found.fingerprint.clone(),
        ..Lun::default()
    };
    assert!(found.identity.starts_with("naa.3"), "{found:?}");
    assert_eq!(found, expected);
    io(&socket, &["write -P 7 0 1M"]);
    let path = report(&vhbas).vhba.unwrap();
    assert_eq!((path.director.as_str(), path.rail, path.held, path.errors), ("d1", 0, 0, 0));
    assert!(path.commands > 0 && path.written_octets == 1 << 20, "{path:?}");
    drop(vhbas);
    assert!(!Path::new(&socket).exists());
    // The next one knows nothing of directors yet.
    let mut vhbas = world.agent();
    lun(&vhbas, |it| it.export == socket);
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| io(&socket, &["read -P 7 0 1M"]));
        until("a request that waits", || (report(&vhbas).vhba?.held > 0).then_some(()));
        world.assign(&mut vhbas, 2);
        reader.join().unwrap();
    });
    assert_eq!(report(&vhbas).vhba.unwrap().director, "d2");
    release(&mut vhbas);
    assert!(!world.run_dir().join("web").exists());
    drop(vhbas);
    assert!(world.agent().running.is_empty(), "it is remembered after it was released");
}

#[test]
fn an_export_without_a_place_says_why() {
    let mut world = World::new(7);
    world.run_dir = "x".repeat(90);
    let mut vhbas = world.agent();
    world.assign(&mut vhbas, 1);
    let long = lun(&vhbas, |it| !it.problem.is_empty());
    assert!(long.export.is_empty() && long.problem.contains("vhba.run_dir"), "{}", long.problem);
    release(&mut vhbas);
}

/// A process with mounts of its own, as a container's, and with a copy of all that were there before. What is mounted here alone is
/// copied by nobody: a device is in use for as long as there is a copy.
struct OwnMounts(Child);

impl OwnMounts {
    fn new() -> Self {
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", "echo ready; exec cat"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().unwrap();
        process.stdout.as_mut().unwrap().read_exact(&mut [0; 6]).unwrap();
        Self(process)
    }

    fn run(&self, program: &str, arguments: &[&str]) {
        let mounts = format!("--mount=/proc/{}/ns/mnt", self.0.id());
        succeeds("nsenter", &[&[&mounts, program], arguments].concat());
    }

    /// Where everybody finds what is below a folder there.
    fn path(&self, folder: &str) -> PathBuf {
        format!("/proc/{}/root{folder}", self.0.id()).into()
    }
}

impl Drop for OwnMounts {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn a_file_system_on_a_device_node_is_clean() {
    let mut world = World { device_nodes: true, ..World::new(1) };
    let mut vhbas = world.agent();
    world.assign(&mut vhbas, 1);
    let device = lun(&vhbas, |it| !it.device.is_empty() || !it.problem.is_empty());
    assert_eq!(device.problem, "");
    let device = device.device;
    let link = world.run_dir().join("web/fc0/lun0");
    assert_eq!(std::fs::read_link(&link).unwrap().display().to_string(), device);
    assert!(std::fs::metadata(&device).unwrap().file_type().is_block_device());
    let mount = world.folder.path().join("mnt");
    std::fs::create_dir(&mount).unwrap();
    let (mount, data) = (mount.display().to_string(), vec![0x5a; 8 << 20]);
    let apart = OwnMounts::new();
    let file = apart.path(&mount).join("file");
    succeeds("mkfs.ext4", &["-q", &device]);
    apart.run("mount", &[&device, &mount]);
    std::fs::write(&file, &data).unwrap();
    std::fs::File::open(&file).unwrap().sync_all().unwrap();
    world.directors.lose_home();
    world.assign(&mut vhbas, 2);
    std::fs::write(file.with_extension("2"), &data).unwrap();
    apart.run("umount", &[&mount]);
    succeeds("fsck.ext4", &["-fn", &device]);
    apart.run("mount", &["-o", "ro", &device, &mount]);
    assert!(std::fs::read(&file).unwrap() == data && std::fs::read(file.with_extension("2")).unwrap() == data);
    apart.run("umount", &[&mount]);
    release(&mut vhbas);
    let files = succeeds("losetup", &["--list", "--noheadings", "--output", "BACK-FILE"]);
    assert!(!files.contains(&nodes::prefix(&world.machine_id())), "{files}");
    assert!(!world.run_dir().join("web").exists());
}

/// `losetup` reads the disk, and would wait for all of `io_timeout_s`.
#[test]
fn a_remembered_disk_without_a_home_has_its_export_and_no_device_node_and_goes_at_once() {
    let mut world = World { device_nodes: true, ..World::new(5) };
    let mut vhbas = world.agent();
    world.assign(&mut vhbas, 1);
    lun(&vhbas, |it| !it.device.is_empty());
    drop(vhbas);
    let (mut vhbas, begun) = (world.agent(), Instant::now());
    assert_eq!(lun(&vhbas, |it| !it.export.is_empty()).device, "");
    release(&mut vhbas);
    assert!(begun.elapsed() < Duration::from_secs(50));
}

#[test]
fn a_device_node_grows_with_its_lun() {
    let mut world = World { device_nodes: true, ..World::new(8) };
    let mut vhbas = world.agent();
    world.assign(&mut vhbas, 1);
    let device = lun(&vhbas, |it| !it.device.is_empty()).device;
    let size = || succeeds("blockdev", &["--getsize64", &device]).trim().parse::<u64>().unwrap();
    assert_eq!(size(), SIZE);
    // Whoever has it open goes on.
    let open = std::fs::File::open(&device).unwrap();
    world.directors.lose_home();
    world.san = Arc::new(san(world.folder.path(), &[]));
    world.san = Arc::new(san(world.folder.path(), &[(0, "disk", 2 * SIZE)]));
    world.assign(&mut vhbas, 2);
    until("the new size", || (size() == 2 * SIZE).then_some(()));
    assert_eq!(lun(&vhbas, |it| it.octets == 2 * SIZE).device, device);
    let mut last = [1; 512];
    open.read_exact_at(&mut last, 2 * SIZE - 512).unwrap();
    assert_eq!(last, [0; 512]);
    drop(open);
    release(&mut vhbas);
}

#[test]
fn what_a_killed_agent_left_is_removed_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let attach = |name: &str| {
        let path = folder.path().join(name);
        std::fs::File::create(&path).unwrap().set_len(1 << 20).unwrap();
        loops::attach(&path, 512, false).unwrap()
    };
    let id = std::process::id();
    let (ours, other) = (attach(&format!("twinrail-t{id}-7-lun0")), attach(&format!("twinrail-u{id}-7-lun0")));
    loops::clear(|name| name.starts_with(&nodes::prefix(&format!("t{id}")))).unwrap();
    let left = succeeds("losetup", &["--list", "--noheadings", "--output", "BACK-FILE"]);
    loops::detach(&other).unwrap();
    assert!(!left.contains(&format!("twinrail-t{id}-")) && left.contains(&format!("twinrail-u{id}-")), "{left}");
    assert_ne!(ours, other);
}
