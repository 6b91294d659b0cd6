//! When a home director cannot reach the array, its vHBAs move to one that can. If the array is off, nothing moves.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{SAN, Storage, VHBA};
use twinrail_lab::{Layout, Segment};

use crate::harness::with_disk;

/// A dead session is noticed within 6 s, and the SAN is lost after 3 more.
const MOVED_WITHIN: Duration = Duration::from_secs(40);

#[test]
fn a_vhba_leaves_a_director_that_does_not_reach_its_array() -> Result<()> {
    with_disk(Layout::with_servers(1).short_timeouts(), |storage| {
        let cli = storage.cli()?;
        let Storage { lab, array } = storage;
        let disk = nbd(&lab.export(&cli, 1)?);
        let s1 = lab.namespace("s1")?;
        qemu_io(s1, &disk, &["write -P 0x5a 0 1M", "flush"])?;

        let cut = cli.vhba(VHBA)?.home().to_owned();
        lab.cut_cable(&cut, Segment::San)?;
        qemu_io(s1, &disk, &["write -P 0x5b 0 512k", "flush", "read -P 0x5b 0 512k", "read -P 0x5a 512k 512k"])?;
        let home = cli.wait_for_vhba(VHBA, MOVED_WITHIN, |it| it.is_admitted())?.home().to_owned();
        ensure!(home != cut, "it is still at {cut}");
        let receipts = cli.run("failover list --limit 1")?;
        ensure!(receipts.contains(&format!("uplink lost: {cut} to {SAN}")), "the receipt does not say why: {receipts}");
        let shown = cli.run("cluster show")?;
        ensure!(shown.contains(&format!("{SAN} DOWN")), "`cluster show` does not say what is wrong: {shown}");

        lab.restore_cable(&cut, Segment::San)?;
        wait_until(MOVED_WITHIN, "the SAN in order", || Ok(!cli.run("cluster show")?.contains(SAN)))?;

        array.power_cut()?;
        let all_lost = || Ok(cli.run("cluster show")?.matches(&format!("{SAN} DOWN")).count() == 3);
        wait_until(MOVED_WITHIN, "no director that reaches the array", all_lost)?;
        array.power_on()?;
        qemu_io(s1, &disk, &["write -P 0x5c 0 1M", "flush", "read -P 0x5c 0 1M"])?;
        ensure!(cli.vhba(VHBA)?.home() == home, "the vHBA left {home} though nobody reached the array");
        Ok(())
    })
}
