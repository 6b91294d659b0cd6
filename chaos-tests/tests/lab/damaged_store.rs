//! A director with a damaged store refuses to start and names the repair steps. After exactly these steps it votes and
//! carries again, and no acknowledged change is lost. A full disk is not damage.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_chaos_tests::lab::config::API_PORT;
use twinrail_chaos_tests::lab::remnants;
use twinrail_chaos_tests::lab::scenario::{RETURNS_WITHIN, Scenario, eventually};
use twinrail_chaos_tests::lab::{Cli, Lab, Layout};
use twinrail_proto::domain::Rail;

const VICTIM: &str = "d2";
const NEW_ID: u8 = 4;
const SMALL_DISK: u64 = 128 << 20;
const DONE_WITHIN: Duration = Duration::from_secs(10);
/// One octet in so many is damaged: every record of the store has some.
const STRIDE: usize = 61;

/// What the error must say, in the order in which it is done.
const WAY_BACK: [&str; 6] =
    ["twinrail director remove", "move the directory", "new id", "twinrail director add", "join = true", "lan update"];

#[test]
fn a_damaged_store_is_refused_and_the_way_back_works() -> Result<()> {
    let _place = remnants::place()?;
    Scenario::watched(Layout::with_servers(2), &["s1", "s2"])?.check(|scenario| {
        let cli = scenario.lab.cli("d1")?;
        let mut written = write_pools(&cli, "before")?;
        scenario.lab.power_cut(VICTIM)?;
        scenario.wait_for_answers()?;
        let data = scenario.lab.run_dir().join(VICTIM);
        damage(&data.join("sled/db"))?;

        scenario.lab.power_on(VICTIM)?;
        let status = scenario.lab.wait_for_end(VICTIM, DONE_WITHIN)?;
        ensure!(!status.success(), "it ended as if all were well");
        let log = scenario.lab.log(VICTIM)?;
        let error = log.rsplit_once("twinrail: ").context("it gave no error at its end")?.1;
        ensure!(error.contains("is damaged") && error.contains(&data.display().to_string()), "another error: {error}");
        let places: Option<Vec<usize>> = WAY_BACK.iter().map(|step| error.find(step)).collect();
        ensure!(places.is_some_and(|it| it.is_sorted()), "the error does not say {WAY_BACK:?} in this order: {error}");
        written.extend(write_pools(&cli, "meanwhile")?);

        replace(&mut scenario.lab, &cli, VICTIM, NEW_ID)?;
        // A director that is not reached yet gets nothing: an operator would ask again.
        eventually(DONE_WITHIN, "a home on the director that is back", || {
            cli.run("cluster rebalance")?;
            Ok(scenario.homes()?.iter().any(|home| home == VICTIM).then_some(()))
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
    let _place = remnants::place()?;
    let small_disk = Some((VICTIM.to_owned(), SMALL_DISK));
    Scenario::watched(Layout { small_disk, ..Layout::with_servers(1) }, &["s1"])?.check(|scenario| {
        let cli = scenario.lab.cli("d1")?;
        let written = write_pools(&cli, "before")?;
        let filler = scenario.lab.run_dir().join(VICTIM).join("filler");
        let mut file = std::fs::File::create(&filler)?;
        while rustix::fs::statvfs(&filler).map(|it| it.f_bavail * 20 > it.f_blocks)? {
            file.write_all(&[1; 1 << 20])?;
        }
        let told = |cluster: &Value| {
            let victim =
                cluster["directors"].as_array().into_iter().flatten().find(|it| it["director"] == "directors/d2");
            victim.is_some_and(|it| it["diskUsedPercent"].as_u64() >= Some(90))
        };
        cli.wait_until("cluster show", DONE_WITHIN, told)?;
        ensure!(cli.run("cluster show")?.contains("% full"), "people are not told of a disk that is nearly full");
        let filled = std::io::copy(&mut std::io::repeat(1), &mut file);
        drop(file);
        ensure!(filled.is_err(), "the disk is not full");
        scenario.lab.kill(VICTIM)?;
        for _ in 0..3 {
            scenario.lab.start(VICTIM)?;
            ensure!(!scenario.lab.wait_for_end(VICTIM, DONE_WITHIN)?.success(), "it ended as if all were well");
            let log = scenario.lab.log(VICTIM)?;
            let error = log.rsplit_once("twinrail: ").context("it gave no error at its end")?.1;
            ensure!(error.contains("is full") && error.contains("octets more must be free"), "another error: {error}");
        }
        std::fs::remove_file(filler)?;
        scenario.lab.start(VICTIM)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(VICTIM))?;
        same_state(&cli, &scenario.lab.cli(VICTIM)?)?;
        everything_is_there(&scenario.lab.cli(VICTIM)?, &written)
    })
}

/// As the error says, step by step, for a director that is off.
pub fn replace(lab: &mut Lab, cli: &Cli, name: &str, id: u8) -> Result<()> {
    cli.run_past_refusal(&format!("director remove {name}"), "is the home of", DONE_WITHIN)?;
    let data = lab.run_dir().join(name);
    std::fs::rename(&data, data.with_extension(format!("before-{id}")))?;
    let kind = lab.machine(name)?.kind;
    let address = |rail| kind.rail_address(rail).context("the director is not on both rails");
    let (a, b) = (address(Rail::A)?, address(Rail::B)?);
    cli.run(&format!("director add {name} --id {id} --rail-a {a} --rail-b {b} --api {a}:{API_PORT}"))?;
    lab.launch(name)?.joins_as = Some(id);
    lab.start(name)?;
    cli.run(&format!("lan update prod --uplink {name}=lan0"))?;
    cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(name)).map(drop)
}

/// Flips a bit in one octet of every stretch.
fn damage(file: &Path) -> Result<()> {
    let mut bytes = std::fs::read(file).with_context(|| format!("no database at {}", file.display()))?;
    bytes.iter_mut().step_by(STRIDE).for_each(|byte| *byte ^= 0x10);
    std::fs::write(file, bytes).with_context(|| format!("could not damage {}", file.display()))
}

/// Changes that were acknowledged, by the names of what they made.
pub fn write_pools(cli: &Cli, when: &str) -> Result<Vec<String>> {
    let base = if when == "before" { 0x10 } else { 0x20 };
    let create = |number: u8| {
        let (name, octet) = (format!("{when}-{number}"), base + number);
        let range = format!("02:54:58:{octet:02x}:00:00-02:54:58:{octet:02x}:00:ff");
        cli.run(&format!("pool create {name} --mac-range {range}"))?;
        Ok(format!("pools/{name}"))
    };
    (0..10).map(create).collect()
}

/// The two directors have the same state at the same revision.
pub fn same_state(one: &Cli, other: &Cli) -> Result<()> {
    eventually(DONE_WITHIN, "the same state on both", || {
        let line = "cluster show --state-hash";
        // One that was started a moment ago does not answer yet.
        let (Ok(one), Ok(other)) = (one.json(line), other.json(line)) else { return Ok(None) };
        let same =
            ["stateRevision", "stateHash"].iter().all(|field| !one[field].is_null() && one[field] == other[field]);
        Ok(same.then_some(()))
    })
}

pub fn everything_is_there(cli: &Cli, written: &[String]) -> Result<()> {
    let pools = cli.json("pool list")?;
    let names: Vec<&str> =
        pools.as_array().context("no list of pools")?.iter().filter_map(|it| it["name"].as_str()).collect();
    let lost: Vec<_> = written.iter().filter(|name| !names.contains(&name.as_str())).collect();
    ensure!(lost.is_empty(), "acknowledged, and gone: {lost:?}");
    Ok(())
}
