//! A loop device grows while writes are in flight.

use twinrail_storage::block::MemoryDevice;

use super::*;

const MEBIBYTES: u64 = 24;

#[test]
fn the_new_blocks_are_readable_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let memory = Arc::new(MemoryDevice::new((MEBIBYTES << 20) as usize));
    let data = vec![7; (MEBIBYTES << 20) as usize].into();
    memory.execute(&twinrail_storage::block::Request::Write { offset: 0, data, fua: false }).unwrap();
    let disk = DiskFile { name: "resizing".into(), size: 1 << 20, read_only: false, device: memory };
    let (mut files, file) = mount_one(directory.path(), disk.clone());
    let device = loops::attach(&file, 512, false).unwrap();
    let load = "bench -f raw -t none -i native -w -d 32 -S 8k --pattern=7 -c 100000000 -q";
    let mut writer = Command::new("qemu-img").args(load.split(' ')).arg(&device).stdout(Stdio::null()).spawn().unwrap();

    let mut grows_to = |mebibytes: u64| {
        files.show(1, DiskFile { size: mebibytes << 20, ..disk.clone() });
        let mut last = [0];
        loops::resize(&device, &file).is_ok()
            && std::fs::File::open(&device)
                .and_then(|device| device.read_exact_at(&mut last, (mebibytes << 20) - 1))
                .is_ok()
            && last == [7]
    };
    let failed: Vec<u64> = (2..=MEBIBYTES).filter(|mebibytes| !grows_to(*mebibytes)).collect();
    let early_exit = writer.try_wait().unwrap();
    writer.kill().unwrap();
    writer.wait().unwrap();
    loops::detach(&device).unwrap();
    assert_eq!((failed, early_exit), (Vec::new(), None));
}
