//! vHBAs at LIO, which has what tgt lacks: portal groups, ALUA, and CHAP with SHA-256. These tests need the guest.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::Layout;
use twinrail_lab::array::{Access, Lio, Make, Slowness, address, set_address};
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::consistency::verdict::Verdict;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::setting::load_rest;
use twinrail_lab::storage::{PROFILE, SAN, plan_disk, port};

use crate::harness::in_lab;
use crate::iscsi_test_cu::compare_at;
use crate::late_writes::no_write_is_late;
use crate::vhba_check::{needs_the_fence, stays_consistent, stays_consistent_without_a_quorum};

const FOLLOWED_WITHIN: Duration = Duration::from_secs(20);
const TAKEOVERS: usize = 6;
/// Of libiscsi's suite. Most of the others move megabytes in loops.
const QUICK_TESTS: &str = "ALL.Inquiry,ALL.ModeSense6,ALL.ReadCapacity*,ALL.ReportSupportedOpcodes,ALL.Prin*,ALL.Prout*,\
                           ALL.Reserve6,ALL.iSCSITMF,ALL.iSCSIResiduals";

#[test]
#[ignore = "needs LIO: `make test-guest` runs it"]
fn nothing_is_lost_through_takeovers_between_portal_groups() -> Result<()> {
    stays_consistent(Make::Lio, Slowness::for_the_guest(1), TAKEOVERS)
}

#[test]
#[ignore = "needs LIO: `make test-guest` runs it"]
fn a_stand_in_ends_the_session_in_another_portal_group() -> Result<()> {
    stays_consistent_without_a_quorum(Make::Lio, Slowness::for_the_guest(1))
}

#[test]
#[ignore = "needs LIO: `make test-guest` runs it"]
fn a_hung_director_sends_no_late_write_to_its_portal_group() -> Result<()> {
    no_write_is_late([1, 2].map(|number| (address(number), 3260).into()), |lab, disk| {
        Lio::start(lab, disk)?.without_pings()
    })
}

#[test]
#[ignore = "needs LIO: `make test-guest` runs it"]
fn without_a_fence_late_writes_are_found() -> Result<()> {
    needs_the_fence(Make::Lio, Slowness::for_the_guest)
}

#[test]
#[ignore = "needs LIO: `make test-guest` runs it"]
fn what_passes_of_libiscsis_suite_passes_through_a_vhba() -> Result<()> {
    compare_at(Make::Lio, QUICK_TESTS)
}

#[test]
#[ignore = "needs LIO: `make test-guest` runs it"]
fn a_disk_under_load_follows_the_controllers_with_mutual_chap() -> Result<()> {
    use Access::{NonOptimized, Optimized, Standby, Unavailable};
    let server_extra = "[vhba]\ndevice_nodes = true".parse()?;
    in_lab(Layout { san: true, server_extra, ..Layout::with_servers(1) }, |lab| {
        let cli = lab.start_cluster()?;
        let disk = plan_disk(&cli, &format!("--port {}", port(&[1, 2, 3].map(address))), None)?;
        let lio = Lio::start(lab, &disk)?;
        lio.require_chap(("db", "secret-of-db"), ("array", "secret-of-array"))?;
        let [all, db, array] = ["all", "db", "array"].map(|it| format!("{}/{it}.secret", lab.run_dir().display()));
        for (file, secret) in [(&all, "secret-of-all"), (&db, "secret-of-db"), (&array, "secret-of-array")] {
            std::fs::write(file, secret)?;
        }
        cli.run(&format!(
            "san update {SAN} --chap-user all --chap-secret-file {all} --vhba-chap {},user=db,secret-file={db} \
             --target-chap-user array --target-chap-secret-file {array}",
            disk.wwpns[0]
        ))?;
        let set = |states: [Access; 3]| (1..).zip(states).try_for_each(|(group, it)| lio.set_access(group, it));
        set([Standby, NonOptimized, Optimized])?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let load = RunningLoad::start_paced(&lab.export(&cli, disk.lun)?, 1, load_rest())?;
        let answers = || {
            let before = load.progress()?;
            wait_until(FOLLOWED_WITHIN, "answers of the disk", || Ok(load.progress()? > before + 100))
        };
        let goes_by = |group: u8| {
            wait_until(FOLLOWED_WITHIN, &format!("a session at group {group}"), || Ok(lio.sessions()? == [group]))?;
            answers()
        };
        goes_by(3)?;
        set([Optimized, NonOptimized, Standby])?;
        goes_by(1)?;
        set([Standby; 3])?;
        std::thread::sleep(Duration::from_secs(3));
        set([Unavailable, NonOptimized, Standby])?;
        goes_by(2)?;
        lio.set_access(3, Optimized)?;
        goes_by(3)?;
        // The session at the silent portal lives on in the array.
        set_address(lab, address(3), false)?;
        wait_until(FOLLOWED_WITHIN, "a session at group 2", || Ok(lio.sessions()?.contains(&2)))?;
        answers()?;
        let verdict = Verdict::new(&load.finish()?, Vec::new());
        ensure!(verdict.is_clean(), "{verdict}");
        has_partitions(&cli.wait_for_device_node(disk.lun, FOLLOWED_WITHIN)?)
    })
}

/// Only the guest's kernel is sure to know partition tables.
fn has_partitions(device: &Path) -> Result<()> {
    let mut table = [0; 512];
    // Type 83, from block 2048 on, 2048 blocks.
    table[450..462].copy_from_slice(&[0x83, 0, 0, 0, 0, 8, 0, 0, 0, 8, 0, 0]);
    table[510..].copy_from_slice(&[0x55, 0xaa]);
    std::fs::write(device, table)?;
    std::process::Command::new("blockdev").arg("--rereadpt").arg(device).status()?;
    ensure!(Path::new(&format!("{}p1", device.display())).exists(), "{} has no partition", device.display());
    Ok(())
}
