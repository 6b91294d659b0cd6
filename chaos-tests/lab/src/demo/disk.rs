//! The demo's storage part: a vHBA on a SAN, files on it, and a power cut of its home.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::narrator::{Narrator, Step};
use crate::array::Array;
use crate::consistency::running::RunningLoad;
use crate::files::FileWriter;
use crate::measure::clock::{self, milliseconds};
use crate::scenario::{Scenario, wait_until};
use crate::storage::{self, PROFILE, VHBA};
use crate::{Lab, rootless};

pub const SERVER: &str = "s2";
pub const LUN: u16 = 1;
const MEBIBYTES: u64 = 64;
/// A writer has done something, so that what follows meets a disk in use.
const WARM: u64 = 20;
const DEVICE_WITHIN: Duration = Duration::from_secs(15);
const GOES_ON_WITHIN: Duration = Duration::from_secs(20);
/// What is promised of the writer's longest wait, in ms.
const WAIT: u64 = 3_000;
const SEED: u64 = 1;

/// Whoever writes to the disk: files where the machine can show it as a device, else blocks through the NBD export.
enum Writer {
    Files(FileWriter),
    Blocks(RunningLoad),
}

/// What a file system needs of the kernel besides what the lab needs.
const FOR_DEVICE_NODES: [&str; 2] = ["/dev/fuse", "/dev/loop-control"];

/// Whether servers can show disks as devices here.
pub fn has_device_nodes() -> bool {
    !rootless::is_active() && FOR_DEVICE_NODES.iter().all(|it| Path::new(it).exists())
}

/// Tells it. The array runs as long as what is returned.
pub fn tell(scenario: &mut Scenario, narrator: &mut Narrator) -> Result<Array> {
    let array = narrator.step(
        "A disk array on a SAN, and a profile with a vHBA",
        "The array is an unmodified tgtd. It exports its disk only to the vHBA's WWN.",
        |step| add_disk(scenario, step),
    )?;
    let mut writer = narrator.step(
        "A program writes to the disk continuously",
        if has_device_nodes() {
            "It writes files to an ordinary file system and keeps their checksums elsewhere."
        } else {
            "It writes and reads blocks, and remembers what each block must contain."
        },
        |step| start_writer(&scenario.lab, step),
    )?;
    let home = scenario.cli()?.vhba(VHBA)?.home().to_owned();
    narrator.step(
        &format!("Director {home}, the disk's home, loses power"),
        "The new home aborts the old home's commands at the array, then the pending commands are resent.",
        |step| lose_home(scenario, step, &mut writer, &home),
    )?;
    narrator.step(
        "The writer stops, and its data is verified",
        if has_device_nodes() {
            "The file system is unmounted, checked and mounted again, and each file is compared with its checksum."
        } else {
            "Each block is read again and compared with its last write."
        },
        |step| finish(scenario, step, writer, &home),
    )?;
    Ok(array)
}

fn add_disk(scenario: &Scenario, step: &Step) -> Result<Array> {
    let (lab, cli) = (&scenario.lab, scenario.cli()?);
    let array = storage::add_array(lab, &cli, None, &[(LUN, MEBIBYTES)])?;
    storage::storage_lines(&array).iter().for_each(|line| step.command(&format!("twinrail {line}")));
    let line = format!("profile deploy {PROFILE} --server {SERVER}");
    step.command(&format!("twinrail {line}"));
    cli.run(&line)?;
    let export = lab.export(&cli, LUN)?;
    step.note(&format!("{} on {SERVER}: {}", cli.vhba(VHBA)?.wwpn, export.display()));
    Ok(array)
}

fn start_writer(lab: &Lab, step: &Step) -> Result<Writer> {
    let cli = lab.any_cli()?;
    let mut writer = if has_device_nodes() {
        let device = cli.wait_for_device_node(LUN, DEVICE_WITHIN)?;
        step.note(&format!("mkfs.ext4 {}", device.display()));
        Writer::Files(FileWriter::start(lab, SERVER, &device)?)
    } else {
        let cause = if rootless::is_active() {
            "block devices need root".to_owned()
        } else {
            format!("this machine lacks {}", FOR_DEVICE_NODES.join(" and "))
        };
        step.note(&format!("{cause}, so the demo writes blocks through the NBD export instead of files"));
        Writer::Blocks(RunningLoad::start(&lab.export(&cli, LUN)?, SEED)?)
    };
    wait_for(&mut writer, WARM)?;
    Ok(writer)
}

fn lose_home(scenario: &mut Scenario, step: &mut Step, writer: &mut Writer, home: &str) -> Result<()> {
    let at = scenario.lab.power_cut(home)?;
    let cli = scenario.cli()?;
    let after = cli.wait_for_vhba(VHBA, GOES_ON_WITHIN, |it| it.home() != home && it.is_admitted())?;
    wait_for(writer, 1)?;
    let waited = clock::now() - at;
    step.note(&format!("{} now serves the disk; writes resumed after {} ms", after.home(), milliseconds(waited)));
    step.promise(waited <= WAIT * clock::MILLISECOND, &format!("writes resumed within {WAIT} ms"));
    wait_for(writer, WARM)
}

fn finish(scenario: &mut Scenario, step: &mut Step, writer: Writer, home: &str) -> Result<()> {
    match writer {
        Writer::Files(writer) => {
            let files = writer.finish();
            if let Err(error) = &files {
                step.note(&format!("{error:#}"));
            }
            let count = files.as_ref().map_or(0, |it| *it);
            let text = format!("no write failed, the file system is clean, and all checksums agree ({count} files)");
            step.promise(files.is_ok(), &text);
        }
        Writer::Blocks(load) => {
            let tally = load.finish()?;
            let text = format!("no command failed, and every block holds its last write ({} writes)", tally.writes);
            step.promise(tally.errors == 0 && tally.violations.is_empty(), &text);
        }
    }
    scenario.lab.return_director(home)
}

/// Waits until the writer has done so much more.
fn wait_for(writer: &mut Writer, more: u64) -> Result<()> {
    match writer {
        Writer::Files(writer) => writer.wait_for_files(more),
        Writer::Blocks(load) => {
            let before = load.progress()?;
            wait_until(GOES_ON_WITHIN, "answers from the disk", || Ok(load.progress()? >= before + more))
        }
    }
}
