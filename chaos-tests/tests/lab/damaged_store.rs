//! A director with a damaged store refuses to start and names the repair steps. After exactly these steps it votes and
//! carries again, and no acknowledged change is lost. A full disk is not damage.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::scenario::{RETURNS_WITHIN, wait_until};
use twinrail_lab::{Lab, Layout};

use crate::harness::with_traffic;
use crate::steps::{director_in, everything_is_there, replace, same_state, write_pools};

const VICTIM: &str = "d2";
const NEW_ID: u8 = 4;
const SMALL_DISK: u64 = 128 << 20;
const DONE_WITHIN: Duration = Duration::from_secs(10);
/// One byte in so many is damaged: every record of the store has some.
const STRIDE: usize = 61;

/// What the error must say, in the order in which it is done.
const WAY_BACK: [&str; 6] =
    ["twinrail director remove", "move the directory", "new id", "twinrail director add", "join = true", "lan update"];

#[test]
fn a_damaged_store_is_refused_and_the_way_back_works() -> Result<()> {
    with_traffic(Layout::with_servers(2).short_timeouts(), &["s1", "s2"], |scenario| {
        let cli = scenario.lab.cli("d1")?;
        let mut written = write_pools(&cli, "before")?;
        scenario.lab.power_cut(VICTIM)?;
        scenario.wait_for_answers()?;
        let data = scenario.lab.run_dir().join(VICTIM);
        damage(&data.join("sled/db"))?;

        scenario.lab.power_on(VICTIM)?;
        let error = last_error(&mut scenario.lab)?;
        ensure!(error.contains("is damaged") && error.contains(&data.display().to_string()), "another error: {error}");
        let places: Option<Vec<usize>> = WAY_BACK.iter().map(|step| error.find(step)).collect();
        ensure!(places.is_some_and(|it| it.is_sorted()), "the error does not say {WAY_BACK:?} in this order: {error}");
        written.extend(write_pools(&cli, "meanwhile")?);

        replace(&mut scenario.lab, &cli, VICTIM, NEW_ID)?;
        // A director that is not reached yet gets nothing: an operator would ask again.
        wait_until(DONE_WITHIN, "a home on the director that is back", || {
            cli.run("cluster rebalance")?;
            Ok(scenario.homes()?.iter().any(|home| home == VICTIM))
        })?;
        scenario.wait_for_answers()?;
        same_state(&cli, &scenario.lab.cli(VICTIM)?)?;

        // Without its vote there is no quorum now, and what it answers it must have itself.
        let windows = scenario.lose_director("d1")?;
        println!("d1 lost after {VICTIM} came back: {windows:?}");
        everything_is_there(&scenario.lab.cli(VICTIM)?, &written)?;
        scenario.lab.check_flights().map(drop)
    })
}

/// As a service manager does, it is started again and again while there is no room.
#[test]
fn a_director_that_starts_on_a_full_disk_has_its_state_when_there_is_room() -> Result<()> {
    let small_disk = Some((VICTIM.to_owned(), SMALL_DISK));
    with_traffic(Layout { small_disk, ..Layout::with_servers(1).short_timeouts() }, &["s1"], |scenario| {
        let cli = scenario.lab.cli("d1")?;
        let written = write_pools(&cli, "before")?;
        let filler = scenario.lab.run_dir().join(VICTIM).join("filler");
        let mut file = std::fs::File::create(&filler)?;
        while rustix::fs::statvfs(&filler).map(|it| it.f_bavail * 20 > it.f_blocks)? {
            file.write_all(&[1; 1 << 20])?;
        }
        let told = |cluster: &Value| director_in(cluster, VICTIM)["diskUsedPercent"].as_u64() >= Some(90);
        cli.wait_until("cluster show", DONE_WITHIN, told)?;
        wait_until(DONE_WITHIN, "the problem of the full disk", || {
            Ok(cli.run("cluster show")?.contains("STORE_DISK_FULL"))
        })?;
        let filled = std::io::copy(&mut std::io::repeat(1), &mut file);
        drop(file);
        ensure!(filled.is_err(), "the disk is not full");
        scenario.lab.kill(VICTIM)?;
        for _ in 0..3 {
            scenario.lab.start(VICTIM)?;
            let error = last_error(&mut scenario.lab)?;
            ensure!(error.contains("is full") && error.contains("more bytes and restart"), "another error: {error}");
        }
        std::fs::remove_file(filler)?;
        scenario.lab.start(VICTIM)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(VICTIM))?;
        same_state(&cli, &scenario.lab.cli(VICTIM)?)?;
        everything_is_there(&scenario.lab.cli(VICTIM)?, &written)
    })
}

/// Waits until the victim ends, and gives the error with which it must end.
fn last_error(lab: &mut Lab) -> Result<String> {
    ensure!(!lab.wait_for_end(VICTIM, DONE_WITHIN)?.success(), "it ended as if all were well");
    Ok(lab.log(VICTIM)?.rsplit_once("twinrail: ").context("it gave no error at its end")?.1.to_owned())
}

/// Flips a bit in one byte of every stretch.
fn damage(file: &Path) -> Result<()> {
    let mut bytes = std::fs::read(file).with_context(|| format!("no database at {}", file.display()))?;
    bytes.iter_mut().step_by(STRIDE).for_each(|byte| *byte ^= 0x10);
    std::fs::write(file, bytes).with_context(|| format!("could not damage {}", file.display()))
}
