//! A file system on a vHBA's device node lives through takeovers under load: no error, a clean check, and every file as it
//! was written.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Pid;
use twinrail_lab::array::Slowness;
use twinrail_lab::consistency::faults::{series, take_over};
use twinrail_lab::files::FileWriter;
use twinrail_lab::storage::Storage;
use twinrail_lab::{Layout, remnants, shell};

const TAKEOVERS: usize = 3;
const MANY_TAKEOVERS: usize = 10;
const SEED: u64 = 7;
const DEVICE_WITHIN: Duration = Duration::from_secs(20);
/// Of a thread's flags: memory that it allocates is not waited for by writing to disks (PF_MEMALLOC_NOIO, linux/sched.h).
const WITHOUT_IO: u64 = 0x0008_0000;
/// What an agent says where the machine does not let it have that.
const REFUSED: &str = "cannot mark this process as an I/O flusher";

#[test]
fn ext4_lives_through_takeovers() -> Result<()> {
    lives_through(TAKEOVERS)
}

#[test]
#[ignore = "takes half a minute: `make test-long` runs it"]
fn ext4_lives_through_ten_takeovers() -> Result<()> {
    lives_through(MANY_TAKEOVERS)
}

/// A daemon whose memory waited for a write to its own disk would wait for ever.
fn needs_no_disk(pid: Pid) -> Result<()> {
    for thread in std::fs::read_dir(format!("/proc/{pid}/task"))? {
        let stat = std::fs::read_to_string(thread?.path().join("stat"))?;
        let (name, rest) = stat.rsplit_once(") ").context("the thread has no name")?;
        let flags: u64 = rest.split(' ').nth(6).context("the thread has no flags")?.parse()?;
        ensure!(flags & WITHOUT_IO != 0, "thread {name}) may wait for disks to get memory");
    }
    Ok(())
}

const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/samples/60-twinrail.rules");

/// The sample's rule runs with a `/dev` and a `/run` of its own.
fn has_a_link_by_id(device: &Path) -> Result<()> {
    let script = "mount -t tmpfs none /run; mkdir -p /run/udev/rules.d /run/dev; cp $0 /run/udev/rules.d; cp -a $1 /dev/null /run/dev
                  mount --bind /run/dev /dev; udevadm test /sys/block/${1#/dev/} >&2; readlink -e /dev/disk/by-id/twinrail-db-1-hba0-lun1";
    let target = shell::run(Command::new("unshare").args(["--mount", "sh", "-euc", script, RULES]).arg(device))?;
    ensure!(Path::new(target.trim()) == device, "the link leads to {target}");
    Ok(())
}

/// A rule before the sample's plays blkid.
fn is_not_activated(device: &Path) -> Result<()> {
    let script = r#"mount -t tmpfs none /run; mkdir -p /run/udev/rules.d /run/dev; cp $0 /run/udev/rules.d; cp -a $1 /dev/null /run/dev
                    echo "ENV{ID_FS_TYPE}=\"$2\"" > /run/udev/rules.d/60-probe.rules
                    mount --bind /run/dev /dev; udevadm test /sys/block/${1#/dev/} | sed -n 's/^ *ID_FS_TYPE=//p'"#;
    for (kind, is_hidden) in [("LVM2_member", true), ("linux_raid_member", true), ("ext4", false)] {
        let seen =
            shell::run(Command::new("unshare").args(["--mount", "sh", "-euc", script, RULES]).arg(device).arg(kind))?;
        ensure!(seen.starts_with(kind) && (seen.trim() != kind) == is_hidden, "later rules see {kind} as {seen}");
    }
    Ok(())
}

fn lives_through(takeovers: usize) -> Result<()> {
    let _place = remnants::place()?;
    let server_extra = "[vhba]\ndevice_nodes = true".parse().context("what this test adds is not TOML")?;
    let layout = Layout { server_extra, ..Layout::with_servers(1).short_timeouts() };
    Storage::deployed(layout, Some(Slowness::usual(SEED)), &[(1, 128)])?.check(|storage| {
        let device = storage.cli()?.wait_for_device_node(1, DEVICE_WITHIN)?;
        if !storage.lab.log("s1")?.contains(REFUSED) {
            needs_no_disk(storage.lab.device_daemon("s1")?.context("no process holds the disks")?)?;
        }
        has_a_link_by_id(&device)?;
        is_not_activated(&device)?;
        let mut writer = FileWriter::start(&storage.lab, "s1", &device)?;
        writer.wait_for_files(1)?;
        for plan in series(SEED).take(takeovers) {
            take_over(&mut storage.lab, plan, || writer.files())?;
        }
        let files = writer.finish()?;
        println!("{files} files written through {takeovers} takeovers, and verified after remount");
        ensure!(files > takeovers as u64, "only {files} files were written");
        Ok(())
    })
}
