//! The demo's last part without root: a disk follows its profile through a move and a server's power cut.

use std::time::Duration;

use anyhow::{Context, Result};

use super::disk::{LUN, SERVER};
use super::narrator::{Narrator, Step, run};
use crate::Lab;
use crate::cluster::APPEARS_WITHIN;
use crate::consistency::disk::{Disk, Request};
use crate::consistency::nbd::NbdDisk;
use crate::scenario::eventually;
use crate::storage::PROFILE;

const SECOND: &str = "s4";
/// It has been empty since web-3 left it.
const SPARE: &str = "s3";
/// The length of the compared data, at the start of the disk, where the demo's writer has worked.
const COMPARED_BYTES: u32 = 1 << 20;
const DISK_WITHIN: Duration = Duration::from_secs(10);

pub fn tell(lab: &mut Lab, narrator: &mut Narrator) -> Result<()> {
    let written = read_on(lab, SERVER)?;
    narrator.step(
        &format!("Profile {PROFILE} moves to {SECOND} with its disk"),
        "The vHBA keeps its WWN, so the array needs no change.",
        |step| {
            run(&lab.any_cli()?, step, &format!("profile move {PROFILE} --server {SECOND}"))?;
            step.promise(read_on(lab, SECOND)? == written, &format!("{SECOND} reads the same data"));
            Ok(())
        },
    )?;
    narrator.step(
        &format!("Server {SECOND} loses power"),
        "The directors fence it and give the profile to the spare.",
        |step| {
            protect(lab, step)?;
            lab.power_cut(SECOND)?;
            step.promise(read_on(lab, SPARE)? == written, &format!("{SPARE} reads the same data"));
            Ok(())
        },
    )?;
    lab.power_on(SECOND)
}

fn protect(lab: &Lab, step: &Step) -> Result<()> {
    let cli = lab.any_cli()?;
    run(&cli, step, &format!("server update {SPARE} --spare"))?;
    run(&cli, step, &format!("profile update {PROFILE} --on-server-loss spare"))?;
    cli.wait_until("cluster show", APPEARS_WITHIN, |cluster| cluster["spareCoverage"]["serverLossesCovered"] == 1)?;
    Ok(())
}

/// Waits until the server exports the disk, and reads from that export.
fn read_on(lab: &Lab, server: &str) -> Result<Vec<u8>> {
    let cli = lab.any_cli()?;
    let directory = lab.run_dir().join(server);
    let export = eventually(DISK_WITHIN, &format!("the disk on {server}"), || {
        Ok(Some(lab.export(&cli, LUN)?).filter(|export| export.starts_with(&directory)))
    })?;
    let mut disk = NbdDisk::attach(&export)?;
    disk.submit(0, Request::Read { offset: 0, length: COMPARED_BYTES })?;
    let reply = eventually(DISK_WITHIN, "a reply from the disk", || Ok(disk.replies(DISK_WITHIN)?.pop()))?;
    let data = reply.result.map_err(|errno| std::io::Error::from_raw_os_error(errno.cast_signed()));
    data.with_context(|| format!("could not read the disk on {server}"))
}
