//! A mounted disk loses no data when its server shuts down or is reconfigured, or when its LUN vanishes or grows.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Signal, kill_process};
use twinrail_lab::files::FileWriter;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{LunView, SAN, Storage, TARGET, VHBA};
use twinrail_lab::{Cli, Lab, Layout, Process, shell};

use crate::harness::with_disk;

const DONE_WITHIN: Duration = Duration::from_secs(40);

/// The test gets the link to the device node of a LUN of 16 MiB on s1.
fn with_device_node(test: impl FnOnce(&mut Storage, &Path) -> Result<()>) -> Result<()> {
    let server_extra = "[vhba]\ndevice_nodes = true".parse()?;
    with_disk(Layout { server_extra, ..Layout::one_director(1).short_timeouts() }, |storage| {
        let link: PathBuf = storage.lab.export(&storage.cli()?, 1)?.with_extension("");
        wait_for_link(&link)?;
        test(storage, &link)
    })
}

fn wait_for_link(link: &Path) -> Result<()> {
    wait_until(DONE_WITHIN, "the link to the device node", || Ok(link.exists()))
}

/// Copies a new file `name` to a new file system without syncing it. The mount lasts as long as the process.
fn mount_and_write(lab: &Lab, device: &Path, name: &str) -> Result<Process> {
    let script = format!(
        "cd {0}; head -c 3M /dev/urandom > {name}; mkdir {name}.mount; mkfs.ext4 -qF {1}; mount {1} {name}.mount
         cp {name} {name}.mount; echo written; exec sleep 600",
        lab.run_dir().display(),
        device.display()
    );
    let process = lab.spawn("s1", name, Path::new("sh"), &["-euc", &script])?;
    wait_until(DONE_WITHIN, "the file", || Ok(lab.log(name)?.contains("written")))?;
    Ok(process)
}

/// Reads the file from a copy of the array's disk, after replaying the journal.
fn array_has(storage: &Storage, name: &str) -> bool {
    let script = "cp $0 $1.copy; e2fsck -fy $1.copy; debugfs -R \"cat /$1\" $1.copy | cmp - $1";
    let mut command = Command::new("sh");
    command.current_dir(storage.lab.run_dir()).args(["-c", script]).arg(storage.array.medium(TARGET, 1)).arg(name);
    shell::run(&mut command).is_ok()
}

#[test]
fn leave_and_sigterm_flush_mounted_disks() -> Result<()> {
    with_device_node(|storage, link| {
        let mount = mount_and_write(&storage.lab, link, "before-leave")?;
        storage.lab.stop("s1")?;
        storage.lab.cli("s1")?.run("server leave")?;
        ensure!(array_has(storage, "before-leave"), "`server leave` lost the file");
        drop(mount);

        storage.lab.start("s1")?;
        wait_for_link(link)?;
        let _mount = mount_and_write(&storage.lab, link, "before-sigterm")?;
        storage.lab.stop("s1")?;
        kill_process(storage.lab.device_daemon("s1")?.context("no device daemon runs")?, Signal::TERM)?;
        wait_until(DONE_WITHIN, "the exit of the device daemon", || Ok(storage.lab.device_daemon("s1")?.is_none()))?;
        ensure!(array_has(storage, "before-sigterm"), "SIGTERM lost the file");
        ensure!(!storage.lab.log("s1")?.contains("getxattr"), "the log warns of getxattr");
        Ok(())
    })
}

#[test]
#[ignore = "waits for two flushes to give up: `make test-long` runs it"]
fn leave_without_a_director_closes_the_disks_and_reports_the_loss() -> Result<()> {
    with_device_node(|Storage { lab, .. }, link| {
        let _mount = mount_and_write(lab, link, "lost")?;
        lab.stop("s1")?;
        lab.layout.director_names().iter().try_for_each(|name| lab.kill(name))?;
        lab.cli("s1")?.must_fail("server leave", "no director serves it")?;
        ensure!(!link.is_symlink(), "the link is left");
        Ok(())
    })
}

#[test]
fn the_device_daemon_is_exempt_from_the_oom_killer_and_leaves_no_link_if_it_cannot_return() -> Result<()> {
    with_device_node(|Storage { lab, .. }, link| {
        let daemon = lab.device_daemon("s1")?.context("no device daemon runs")?;
        let is_exempt = std::fs::read_to_string(format!("/proc/{daemon}/oom_score_adj"))?.trim() == "-1000";
        let lacks_capability = lab.log("s1")?.contains("from the OOM killer");
        lab.kill("s1")?;
        lab.kill_device_daemon("s1")?;
        ensure!(lab.keeper("s1")?.is_some() && link.is_symlink(), "the disk does not wait for the next daemon");
        lab.cli("s1")?.run("server leave")?;
        wait_until(DONE_WITHIN, "the removal of the link", || Ok(!link.is_symlink()))?;
        ensure!(is_exempt != lacks_capability, "exempt: {is_exempt}; refusal logged: {lacks_capability}");
        Ok(())
    })
}

#[test]
fn a_disk_that_is_mounted_by_hand_survives_changes_around_it() -> Result<()> {
    with_device_node(|storage, link| {
        let mut writer = FileWriter::start(&storage.lab, "s1", link)?;
        writer.wait_for_files(8)?;
        let unused = add_second_profile(storage, link)?;
        lose_the_lun(storage, &unused)?;
        writer.wait_for_files(8)?;
        change_settings(storage)?;
        writer.wait_for_files(8)?;
        change_a_rail_address(storage, &mut writer)?;
        writer.finish().map(drop)
    })
}

/// It can read the disk, but not write it. Returns its link.
fn add_second_profile(storage: &mut Storage, link: &Path) -> Result<PathBuf> {
    let cli = storage.cli()?;
    cli.run(&format!("profile create second --vhba hba0,san={SAN},wwn-pool=wwns"))?;
    storage.array.admit(TARGET, &cli.vhba("second/hba0")?.wwpn)?;
    cli.run("profile deploy second --server s1")?;
    let second = link.ancestors().nth(3).context("no run directory")?.join("second/hba0/lun1");
    wait_for_link(&second)?;
    let dd = |operands: String| storage.lab.script("s1", &format!("dd {operands} bs=4096 count=1"));
    dd(format!("if={} of=/dev/null iflag=direct", second.display()))?;
    ensure!(dd(format!("if=/dev/zero of={} oflag=direct", second.display())).is_err(), "a second profile wrote");
    wait_for_problem(&cli, "REASON_DISK_HAS_WRITER")?;
    let shown = cli.run("vhba show second/hba0")?;
    ensure!(shown.contains("writes to the same disk"), "{shown}");
    Ok(second)
}

/// The disk that is in use waits for its own volume, and the unused one is removed.
fn lose_the_lun(storage: &mut Storage, unused: &Path) -> Result<()> {
    let cli = storage.cli()?;
    storage.array.remove_lun(TARGET, 1)?;
    cli.run("vhba rescan second/hba0")?;
    wait_until(DONE_WITHIN, "the removal of the unused disk", || Ok(!unused.is_symlink()))?;
    wait_for_problem(&cli, "REASON_LUN_MISSING")?;

    let other = storage.lab.run_dir().join("other-volume");
    std::fs::File::create(&other)?.set_len(storage.array.medium(TARGET, 1).metadata()?.len())?;
    storage.array.present_other(TARGET, 1, &other)?;
    wait_for_problem(&cli, "no longer has the file system")?;
    let refusals = |lab: &Lab| lab.log("s1").map(|log| log.matches("no longer has the file system").count());
    let before = refusals(&storage.lab)?;
    storage.lab.kill_device_daemon("s1")?;
    wait_until(DONE_WITHIN, "the next daemon's refusal of the volume", || Ok(refusals(&storage.lab)? > before))?;
    storage.array.present(TARGET, 1)?;
    ensure!(std::fs::read(other)?.iter().all(|byte| *byte == 0), "a volume with the same name was written");
    Ok(())
}

/// The timeout applies at once, and the mode needs a new device daemon.
fn change_settings(storage: &mut Storage) -> Result<()> {
    storage.lab.stop("s1")?;
    storage.lab.start_with("s1", |file| {
        let changes = [("io_timeout_s".to_owned(), 600.into()), ("socket_mode".to_owned(), "0660".into())];
        file["vhba"].as_table_mut().expect("a table").extend(changes);
    })?;
    wait_for_problem(&storage.cli()?, "the new value of `vhba.socket_mode` is not applied")
}

fn change_a_rail_address(storage: &mut Storage, writer: &mut FileWriter) -> Result<()> {
    const NEW: &str = "10.71.1.199";
    let (cli, lab) = (storage.cli()?, &mut storage.lab);
    lab.stop("s1")?;
    lab.namespace("s1")?.script(&format!("ip -4 addr flush dev railA; ip addr add {NEW}/24 dev railA"))?;
    lab.start_with("s1", |file| file["rails"]["a"] = NEW.into())?;
    writer.wait_for_files(8)?;
    cli.wait_until("server show s1", DONE_WITHIN, |it| it["rails"]["a"] == NEW)?;
    writer.wait_for_files(8)?;
    lab.namespace("s1")?.script("ip link set railB down")?;
    writer.wait_for_files(8)
}

fn wait_for_problem(cli: &Cli, words: &str) -> Result<()> {
    cli.wait_until("cluster show", DONE_WITHIN, |cluster| cluster["problemList"].to_string().contains(words)).map(drop)
}

#[test]
fn a_mounted_lun_of_tgt_grows() -> Result<()> {
    const SIZE: u64 = 32 << 20;
    with_device_node(|storage, link| {
        let (cli, device) = (storage.cli()?, link.read_link()?);
        let _mount = mount_and_write(&storage.lab, link, "before-growth")?;
        storage.array.grow(TARGET, 1, SIZE)?;
        cli.run(&format!("vhba rescan {VHBA}"))?;
        let has_grown = |it: &LunView| it.octets == SIZE.to_string() && !it.device.as_os_str().is_empty();
        cli.wait_for_vhba(VHBA, DONE_WITHIN, |it| it.luns.iter().any(has_grown))?;
        ensure!(link.read_link()? == device, "the device node was replaced");
        let size = shell::run(Command::new("blockdev").args(["--flushbufs", "--getsize64"]).arg(&device))?;
        ensure!(size.trim() == SIZE.to_string() && array_has(storage, "before-growth"), "size {size}, or no file");
        Ok(())
    })
}
