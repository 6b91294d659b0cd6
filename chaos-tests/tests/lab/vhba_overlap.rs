//! Requests to a disk overlap, and that is safe. The array holds and counts its commands, so nothing is timed.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::{ArrayControl, Operation, Slowness};
use twinrail_lab::memory_limit::MemoryLimit;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::setting::setting;
use twinrail_lab::storage::{Storage, TARGET};
use twinrail_lab::{Lab, Layout, Process, remnants};

const WITHIN: Duration = Duration::from_secs(15);
/// As many commands as the lab's arrays execute at once.
const DEPTH: u32 = 16;

#[test]
fn requests_overlap_safely_on_a_loop_device_and_an_nbd_socket() -> Result<()> {
    let _place = remnants::place()?;
    let layout = Layout::one_director(1).with_loop_devices();
    Storage::deployed(layout, Some(Slowness::NONE), &[(1, 16), (2, 256)])?.check(|storage| {
        let cli = storage.cli()?;
        let lab = &storage.lab;
        let device = lab.block_device(&cli, 1)?;
        let other = lab.block_device(&cli, 2)?;
        overlaps(lab, &lab.export(&cli, 1)?).context("through NBD")?;
        overlaps(lab, &device)?;
        has_realtime_threads(lab)?;
        flush_follows_writes(lab, &device)?;
        waiting_lun_blocks_no_other(lab, &device, &other)?;
        writeback_needs_little_memory(storage, &other)?;
        successor_waits_for_old_writes(storage, &device)
    })
}

/// `disk` is a block device or an NBD socket.
pub fn overlaps(lab: &Lab, disk: &Path) -> Result<()> {
    let array = ArrayControl::open(lab)?;
    for (operation, pattern) in [(Operation::Read, "--rw=read:4k"), (Operation::Write, "--rw=write:4k")] {
        array.hold(operation)?;
        let client = fio(lab, disk, DEPTH, pattern)?;
        wait_for_held(&array, operation, DEPTH)?;
        array.release(operation)?;
        succeeds(client)?;
    }
    Ok(())
}

/// `fsync` sends its flush after all of its writes have completed, and returns after the flush.
pub fn flush_follows_writes(lab: &Lab, device: &Path) -> Result<()> {
    let array = ArrayControl::open(lab)?;
    // The device daemon flushes a loop device when a writer closes it.
    lab.script("s1", &format!("sync {}", device.display()))?;
    array.hold(Operation::Write)?;
    let mut client = fio(lab, device, DEPTH, "--rw=write:4k --direct=0 --ioengine=psync --end_fsync=1")?;
    wait_for_held(&array, Operation::Write, DEPTH)?;
    array.hold(Operation::Flush)?;
    array.release(Operation::Write)?;
    wait_for_held(&array, Operation::Flush, 1)?;
    ensure!(array.held(Operation::Write)? == 0, "the flush overtook a write");
    ensure!(client.is_running()?, "fsync returned before the flush");
    array.release(Operation::Flush)?;
    succeeds(client)
}

/// On a machine that does not allow them, the daemon must log that.
fn has_realtime_threads(lab: &Lab) -> Result<()> {
    let daemon = lab.device_daemon("s1")?.context("no device daemon runs")?;
    let threads = lab.script("s1", &format!("ps -T -o cls=,comm= -p {daemon}"))?;
    let is_realtime = threads.contains("RR vhba\n") && threads.contains("RR fuse\n");
    ensure!(is_realtime != lab.log("s1")?.contains("real-time scheduling is not allowed"), "{threads}");
    Ok(())
}

fn waiting_lun_blocks_no_other(lab: &Lab, waiting: &Path, other: &Path) -> Result<()> {
    let array = ArrayControl::open(lab)?;
    array.hold(Operation::Write)?;
    let writer = fio(lab, waiting, 128, "--rw=write:4k")?;
    wait_for_held(&array, Operation::Write, DEPTH)?;
    succeeds(fio(lab, other, DEPTH, "--rw=read:4k")?)?;
    array.release(Operation::Write)?;
    succeeds(writer)
}

/// The writer and the device daemon share half as much memory as the file needs.
fn writeback_needs_little_memory(storage: &Storage, device: &Path) -> Result<()> {
    let lab = &storage.lab;
    let limit = MemoryLimit::new(lab, 96)?;
    // A daemon that gives this warning would hang as it says. The guest allows the flag, and runs this test too.
    if lab.log("s1")?.contains("cannot mark this process as an I/O flusher") {
        ensure!(!setting().emulated, "the device daemon is not an I/O flusher");
        eprintln!("this machine lacks CAP_SYS_RESOURCE, so only the writer's memory is limited");
    } else {
        limit.add(lab.device_daemon("s1")?.context("no device daemon runs")?)?;
    }
    ArrayControl::open(lab)?.set_latency(Duration::from_millis(2))?;
    let script = format!(
        "cd {directory}; yes $(seq 999) | head -c 192M > source
         mkfs.ext4 -q -b 4096 {device}; mount --mkdir {device} mounted
         ({join}; cp source mounted/copy); umount mounted
         e2fsck -fn {medium}; debugfs -R 'cat copy' {medium} | cmp - source",
        directory = lab.run_dir().display(),
        device = device.display(),
        join = limit.join_command(),
        medium = storage.array.medium(TARGET, 2).display(),
    );
    succeeds(lab.spawn("s1", "writeback", Path::new("sh"), &["-euc", &script])?)
}

/// A killed daemon's writes are still at the array, so its successor must send nothing until they have ended.
fn successor_waits_for_old_writes(storage: &Storage, device: &Path) -> Result<()> {
    let lab = &storage.lab;
    let array = ArrayControl::open(lab)?;
    array.hold(Operation::Write)?;
    let mut writer = fio(lab, device, DEPTH / 2, "--rw=write:4k --verify=crc32c --verify_state_save=0")?;
    wait_for_held(&array, Operation::Write, DEPTH / 2)?;
    lab.kill_device_daemon("s1")?;
    let is_waiting =
        |log: String| log.split_once("device node adopted").is_some_and(|(_, rest)| rest.contains("responding slowly"));
    wait_until(WITHIN, "a successor that waits for its home", || lab.log("s1").map(is_waiting))?;
    ensure!(array.held(Operation::Write)? == DEPTH / 2, "a write was repeated while it was in flight");
    ensure!(writer.is_running()?, "writes have ended that the array has not executed");
    array.release(Operation::Write)?;
    succeeds(writer)
}

/// Submits this number of requests at once. Gaps between them keep the kernel from merging them.
fn fio(lab: &Lab, disk: &Path, requests: u32, options: &str) -> Result<Process> {
    let engine = match disk.extension() {
        Some(_) => "--ioengine=nbd --uri=nbd+unix:///?socket=",
        None => "--ioengine=libaio --direct=1 --filename=",
    };
    let amount = format!("--bs=4k --size=4m --io_size={}k --iodepth={requests}", 4 * requests);
    let line = format!("--name=overlap --thread {engine}{} {amount} {options}", disk.display());
    lab.spawn("s1", "fio", Path::new("fio"), &Vec::from_iter(line.split(' ')))
}

fn succeeds(mut client: Process) -> Result<()> {
    ensure!(client.wait(4 * WITHIN)?.success(), "{} failed; see {}", client.label(), client.log().display());
    Ok(())
}

fn wait_for_held(array: &ArrayControl, operation: Operation, count: u32) -> Result<()> {
    let what = format!("{count} commands of the kind {operation:?} at the array");
    let waited = wait_until(WITHIN, &what, || Ok(array.held(operation)? >= count));
    waited.context(format!("the array has {}", array.held(operation)?))
}
