//! The demo's application part: a web server loses its machine and answers from the spare.

use std::time::Duration;

use anyhow::Result;

use super::narrator::{Narrator, Step, run};
use crate::array::{Array, managed_san_line};
use crate::cluster::APPEARS_WITHIN;
use crate::measure::clock::{self, milliseconds};
use crate::web::{POOL_LINE, Site};
use crate::{Cli, Lab};

const PROFILE: &str = "shop";
/// In the order in which they run the site. The last one, the spare, is empty since web-3 left it.
const SERVERS: [&str; 3] = ["s1", "s4", "s3"];
/// A shorter time would not help, because the spare also waits for the service's permit to end.
const LOST_AFTER: Duration = Duration::from_secs(5);
/// The promised times, in ms: of a planned move, and of a takeover after [`LOST_AFTER`].
const MOVES_WITHIN: u64 = 3_000;
const TAKES_OVER_WITHIN: u64 = 3_000;

/// Runs when the cluster starts, because a takeover waits for the former, longer permits for 20 s after this.
pub fn shorten_takeovers(cli: &Cli, step: &Step) -> Result<()> {
    run(cli, step, &format!("cluster update --server-lost-after {LOST_AFTER:?}"))
}

pub fn tell(lab: &mut Lab, array: &Array, narrator: &mut Narrator) -> Result<()> {
    let [first, second, spare] = SERVERS;
    let site = narrator.step(
        "A web server, its IP address and its ext4 disk become one profile",
        "The SAN's driver creates the disk. The server's agent formats and mounts it, and starts BusyBox httpd.",
        |step| deploy(lab, array, step),
    )?;
    narrator.step(
        "A snapshot brings back a deleted page",
        "Writes pause while the array takes the snapshot. The restore keeps the replaced data as another snapshot.",
        |step| {
            let cli = lab.any_cli()?;
            run(&cli, step, &format!("snapshot create {PROFILE} good"))?;
            lab.script(first, &format!("rm {}/starts", site.directory(lab, first)))?;
            run(&cli, step, &format!("snapshot restore {PROFILE} good"))?;
            site.wait_for_starts(lab, &[first, first])?;
            step.note(&format!("http://{}/starts is back", site.address));
            Ok(())
        },
    )?;
    narrator.step(
        &format!("The web server moves to {second}"),
        "One command stops it, unmounts the disk, moves the adapters, and starts it again.",
        |step| {
            let at = clock::now();
            run(&lab.any_cli()?, step, &format!("profile move {PROFILE} --server {second}"))?;
            site.wait_for_starts(lab, &[first, first, second])?;
            answered(step, &site, at, MOVES_WITHIN);
            Ok(())
        },
    )?;
    narrator.step(
        &format!("Server {second} loses power"),
        &format!(
            "After {LOST_AFTER:?} without a sign of life, the directors fence it and give the profile to the spare."
        ),
        |step| {
            let mac = lab.mac_of(second, PROFILE)?;
            let at = lab.power_cut(second)?;
            site.wait_for_starts(lab, &[first, first, second, spare])?;
            answered(step, &site, at, LOST_AFTER.as_millis() as u64 + TAKES_OVER_WITHIN);
            step.promise(lab.mac_of(spare, PROFILE)? == mac, &format!("{spare} has the same MAC"));
            Ok(())
        },
    )?;
    lab.power_on(second)
}

fn deploy(lab: &Lab, array: &Array, step: &Step) -> Result<Site> {
    let ([first, _, spare], cli) = (SERVERS, lab.any_cli()?);
    run(&cli, step, &format!("server update {spare} --spare"))?;
    run(&cli, step, POOL_LINE)?;
    array.define_driver(lab, &[])?;
    run(&cli, step, &managed_san_line("tgt"))?;
    run(&cli, step, &Site::managed_line(PROFILE, "size=32MiB"))?;
    let site = Site::managed(&cli, &array.volumes(), PROFILE)?;
    run(&cli, step, &format!("profile deploy {PROFILE} --server {first}"))?;
    site.wait_for_starts(lab, &[first])?;
    cli.wait_until("cluster show", APPEARS_WITHIN, |it| it["spareCoverage"]["serverLossesCovered"] == 1)?;
    step.note(&format!("http://{}/starts lists the servers that have run it: {first}", site.address));
    Ok(site)
}

fn answered(step: &mut Step, site: &Site, since: clock::Nanos, within: u64) {
    let waited = clock::now() - since;
    step.note(&format!("http://{}/ answered with the same data after {} ms", site.address, milliseconds(waited)));
    step.promise(waited <= within * clock::MILLISECOND, &format!("it answered again within {within} ms"));
}
