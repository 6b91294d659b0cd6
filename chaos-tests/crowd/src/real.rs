//! The real servers among the crowd. They have the kernel datapath, a prober on each vNIC, and a mounted disk.

use std::fs::File;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use twinrail_lab::Lab;
use twinrail_lab::card::Card;
use twinrail_lab::consistency::gaps::Gaps;
use twinrail_lab::layout::{ECHO_PORT, LAN_HOST};
use twinrail_lab::measure::clock::{self, Nanos, milliseconds};
use twinrail_lab::scenario::DEVICES;

/// Each has a profile of its own name.
pub const SERVERS: [&str; 2] = ["s2", "s3"];
/// The disk that is mounted and written.
pub const VHBA: &str = "profiles/s2/vhbas/fc0";
const STARTS_WITHIN: Duration = Duration::from_secs(20);
const BEFORE_THE_FAULT: Duration = Duration::from_millis(200);
const WRITE_EVERY: Duration = Duration::from_millis(5);

pub fn deploy(lab: &mut Lab) -> Result<Vec<Card>> {
    let cli = lab.any_cli()?;
    let vnics = DEVICES.map(|device| format!("--vnic {device},lan=prod,mac-pool=macs")).join(" ");
    let mut cards = Vec::new();
    for server in SERVERS {
        lab.start(server)?;
        cli.wait_until(&format!("server show {server}"), STARTS_WITHIN, |it| it["state"] == "SERVER_STATE_ONLINE")?;
        cli.run(&format!("profile create {server} {vnics} --vhba fc0,san=array,wwn-pool=wwns"))?;
        cli.run(&format!("profile deploy {server} --server {server}"))?;
        cards.extend(lab.address_cards(server, server)?);
    }
    let has_device = |vhba: &twinrail_lab::storage::Vhba| vhba.luns.iter().any(|lun| lun.device.exists());
    let vhba = cli.wait_for_vhba("s2/fc0", STARTS_WITHIN, has_device)?;
    lab.script("s2", &format!("mkfs.ext4 -q {}", vhba.luns[0].device.display()))?;
    cli.run("profile update s2 --mount data,vhba=fc0,lun=0 --wait")?;
    Ok(cards)
}

/// What the real servers saw during a fault, in milliseconds.
pub struct Seen {
    /// The longest gap of each probed vNIC.
    pub vnics: Vec<f64>,
    pub disk: f64,
}

/// Probes these vNICs and writes to the mounted disk while `fault` runs, which returns its start. The load runs no longer,
/// because it takes CPU time from the crowd. Fails if a write fails.
pub fn watch(lab: &mut Lab, cards: &[&Card], fault: impl FnOnce(&mut Lab) -> Result<Nanos>) -> Result<Seen> {
    let echo = SocketAddr::from((LAN_HOST, ECHO_PORT));
    let mut probers = Vec::new();
    for card in cards {
        let label = format!("prober-{}", clock::now());
        probers.push(lab.start_prober(&card.server, &label, card.address, echo)?);
    }
    probers.iter_mut().try_for_each(|prober| prober.wait_for_answers(STARTS_WITHIN))?;
    // The mount exists only in the server's namespace.
    let path = format!("/proc/{}/root{}/s2/mnt/s2/data/file", lab.pid("s2")?, lab.run_dir().display());
    let file = File::create(&path).with_context(|| format!("could not create {path}"))?;
    let stop = AtomicBool::new(false);
    let (start, gaps) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| keep_writing(&file, &stop));
        std::thread::sleep(BEFORE_THE_FAULT);
        let start = fault(lab);
        stop.store(true, Ordering::Relaxed);
        (start, writer.join().map_err(|_| anyhow!("the writer panicked")))
    });
    let (start, end) = (start?, clock::now());
    let mut vnics = Vec::new();
    for mut prober in probers {
        prober.wait_for_answers(STARTS_WITHIN)?;
        vnics.push(milliseconds(prober.window(start, end)?.longest_gap));
        prober.finish()?;
    }
    Ok(Seen { vnics, disk: milliseconds(gaps??.longest(start, end)) })
}

fn keep_writing(file: &File, stopped: &AtomicBool) -> Result<Gaps> {
    let mut gaps = Gaps::default();
    while !stopped.load(Ordering::Relaxed) {
        file.write_all_at(&[1; 4096], 0).and_then(|()| file.sync_data()).context("a write has failed")?;
        gaps.on_answer(clock::now());
        std::thread::sleep(WRITE_EVERY);
    }
    Ok(gaps)
}
