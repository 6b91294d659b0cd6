//! LUNs as `/dev/sdX`, at LIO. These tests need the guest's kernel.
//!
//! `sg_turs` only clears a pending unit attention, and fails if there is one. The commands after it are checked.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::{Lio, Slowness, address};
use twinrail_lab::consistency::faults::{kill_daemon, series, take_over};
use twinrail_lab::fio::Fio;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{SAN, VHBA, plan_disk, port};
use twinrail_lab::{Cli, Lab, Layout, shell};

use crate::harness::in_lab;
use crate::vhba_overlap::{flush_follows_writes, overlaps};

const WITHIN: Duration = Duration::from_secs(15);
const FAULTS: usize = 20;
/// The exit status of sg3_utils for RESERVATION CONFLICT.
const CONFLICT: &str = "exit status: 24";
const WRITE_EXCLUSIVE: u8 = 1;
const EXCLUSIVE_ACCESS: u8 = 3;

#[test]
#[ignore = "needs TCMU: `make test-guest` runs it"]
fn fio_notices_no_kill_and_no_takeover() -> Result<()> {
    run_fio_through(FAULTS)
}

#[test]
#[ignore = "needs TCMU: `make test-guest` runs it"]
fn short_series() -> Result<()> {
    run_fio_through(2)
}

#[test]
#[ignore = "needs TCMU: `make test-guest` runs it"]
fn requests_overlap() -> Result<()> {
    with_disks(1, |lab, cli| {
        let device = disk(cli, VHBA)?;
        overlaps(lab, &device)?;
        flush_follows_writes(lab, &device)
    })
}

fn run_fio_through(faults: usize) -> Result<()> {
    with_disks(1, |lab, cli| {
        let device = disk(cli, VHBA)?;
        let sysfs = Path::new("/sys/block").join(device.file_name().context("no device")?);
        let read = |file| std::fs::read_to_string(sysfs.join(file)).context("the disk is gone");
        let writes = || Ok(read("stat")?.split_whitespace().nth(4).context("no statistics")?.parse()?);
        let (mut fio, sequence) = (Fio::on_device(lab, "s1", &device)?, read("diskseq")?);
        let mut plans = series(1);
        for round in 1..=faults {
            lab.kill("s1")?;
            lab.start("s1")?;
            kill_daemon(lab, writes)?;
            while take_over(lab, plans.next().context("no fault")?, writes)?.is_none() {}
            fio.check()?;
            println!("{round} rounds of kills and a takeover, {} writes", writes()?);
        }
        ensure!(read("diskseq")? == sequence, "{} is another device now", device.display());
        fio.finish().map(drop)
    })
}

#[test]
#[ignore = "needs TCMU: `make test-guest` runs it"]
fn two_servers_share_a_lun_with_reservations_and_a_profile_mounts_it() -> Result<()> {
    with_disks(2, |lab, cli| {
        let disks = [disk(cli, VHBA)?, disk(cli, "db-2/hba0")?];
        let identity = run(&disks[0], "/lib/udev/scsi_id -gx $0")?;
        ensure!(identity.contains("ID_VENDOR=LIO-ORG") && identity.contains("=360014057d1e5c3a"), "{identity}");
        [WRITE_EXCLUSIVE, EXCLUSIVE_ACCESS].into_iter().try_for_each(|kind| reservations(lab, cli, &disks, kind))?;
        // The new daemon must discover a LUN that it may not even read.
        run(
            &disks[0],
            "sg_turs $0 || true; sg_persist -no --register-ignore -S a $0; sg_persist -no --reserve -K a -T 3 $0",
        )?;
        lab.fail_disks("s2")?;
        wait_until(WITHIN, "a new disk", || Ok(lab.log("s2")?.matches("device node created").count() == 2))?;
        let preempt = "sg_persist -no --register-ignore -S b $0; sg_persist -no --preempt -K b -S a -T 3 $0";
        let read = "echo 1 > /sys/block/${0#/dev/}/device/rescan; [ $(head -c 512 $0 | wc -c) = 512 ]";
        run(&disk(cli, "db-2/hba0")?, &format!("{preempt}; {read}; sg_persist -no --clear -K b $0"))?;
        cli.run("profile undeploy db-2")?;
        mounts(lab, cli, &disks[0])
    })
}

/// d1 and d2 reach the array through the same port, and d3 through another one.
fn reservations(lab: &Lab, cli: &Cli, [first, second]: &[PathBuf; 2], kind: u8) -> Result<()> {
    let writes = |disk: &Path| match run(disk, "sg_turs $0 || true; sg_raw -s 512 -i /dev/zero $0 2a 0 0 0 0 0 0 0 1 0")
    {
        Err(error) if format!("{error:#}").contains(CONFLICT) => Ok(false),
        written => written.map(|_| true),
    };
    let expect = |home: &str, writer: usize, keys: &[&str]| {
        if cli.vhba(VHBA)?.home() != home {
            // A director that probed the portal before the array started refuses vHBAs until the connection is stable.
            cli.run_past_refusal(&format!("vhba move {VHBA} --to {home}"), "does not work", WITHIN)?;
        }
        cli.wait_for_vhba(VHBA, WITHIN, |it| it.path.as_ref().is_some_and(|it| it.director.ends_with(home)))?;
        let written = [writes(first)?, writes(second)?];
        let listed = run(second, "sg_persist -n --read-keys $0 | tail -n +2 | sort")?;
        println!("at {home}: {written:?}, keys {listed:?}");
        ensure!(
            written == [writer == 0, writer == 1] && listed.split_whitespace().eq(keys.iter().copied()),
            "expected {keys:?}"
        );
        Ok(())
    };
    run(
        first,
        &format!("sg_turs $0 || true; sg_persist -no --register -S a $0; sg_persist -no --reserve -K a -T {kind} $0"),
    )?;
    run(second, &format!("sg_persist -no --register -S b $0; ! sg_persist -no --reserve -K b -T {kind} $0"))?;
    for home in ["d1", "d2", "d3", "d1"] {
        expect(home, 0, &["0xa", "0xb"])?;
        ["s1", "s2"].iter().try_for_each(|server| lab.kill_device_daemon(server))?;
        expect(home, 0, &["0xa", "0xb"])?;
    }
    // The successor inherits a key that is preempted meanwhile.
    lab.kill_device_daemon("s1")?;
    run(second, &format!("sg_persist -no --preempt-abort -K b -S a -T {kind} $0"))?;
    ["d3", "d2"].iter().try_for_each(|home| expect(home, 1, &["0xb"]))?;
    run(second, "sg_persist -no --clear -K b $0").map(drop)
}

fn mounts(lab: &Lab, cli: &Cli, disk: &Path) -> Result<()> {
    run(disk, r"printf 'n\np\n1\n\n\nw\n' | busybox fdisk $0; mkfs.ext4 -q ${0}1")?;
    cli.run("profile update db-1 --mount data,vhba=hba0,lun=1,partition=1 --wait")?;
    let sum = |server, first: &str| {
        let enter = r#"mount=$(findmnt -n -t ext4 -o TARGET | grep db-1/data); cd "$mount""#;
        lab.script(server, &format!("{enter}; {first} md5sum file"))
    };
    let written = sum("s1", "head -c 3000000 /dev/urandom > file;")?;
    cli.run("profile move db-1 --server s2")?;
    ensure!(sum("s2", "")? == written, "the file differs after the move");
    Ok(())
}

/// Server `n` has the profile `db-n`, and all have the same LUN. Nothing may remain in the kernel afterwards.
fn with_disks(servers: u8, test: impl FnOnce(&mut Lab, &Cli) -> Result<()>) -> Result<()> {
    let server_extra = "[vhba]\nscsi_disks = true".parse()?;
    in_lab(
        Layout {
            san: true,
            applications: true,
            server_extra,
            servers: Layout::of(&[], servers).servers,
            ..Layout::default()
        },
        |lab| {
            shell::run(Command::new("modprobe").args(["-a", "target_core_user", "tcm_loop", "sd_mod", "ext4"]))?;
            let cli = lab.start_cluster()?;
            let uplinks =
                [(1, 1), (2, 1), (3, 2)].map(|(director, it)| format!("--uplink d{director}={}", port(&[address(it)])));
            let mut disk = plan_disk(&cli, &uplinks.join(" "), Some(Slowness::NONE))?;
            cli.run(&format!("profile create db-2 --vhba hba0,san={SAN},wwn-pool=wwns"))?;
            disk.wwpns.push(cli.vhba("db-2/hba0")?.wwpn);
            let _lio = Lio::start(lab, &disk)?;
            cli.run_all((1..=servers).map(|it| format!("profile deploy db-{it} --server s{it}")))?;
            // With a mounted disk, the removal of a failed lab can hang in the kernel before the error is printed.
            test(lab, &cli).inspect_err(|error| eprintln!("{error:#}"))?;
            cli.run("profile undeploy db-1")?;
            let left =
                || shell::run(Command::new("find").args(["/sys/kernel/config/target", "-name", "*twinrail-*-*"]));
            wait_until(WITHIN, "the removal of the disks", || Ok(left()?.is_empty()))
        },
    )
}

fn disk(cli: &Cli, vhba: &str) -> Result<PathBuf> {
    let found = cli.wait_for_vhba(vhba, WITHIN, |it| it.luns.iter().any(|it| it.device.starts_with("/dev")))?;
    Ok(found.luns[0].device.clone())
}

fn run(disk: &Path, script: &str) -> Result<String> {
    shell::run(Command::new("sh").args(["-ec", script]).arg(disk))
}
