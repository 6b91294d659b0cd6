//! Volumes, snapshots and clones, through real drivers.

mod gate;
mod lio;
mod pgbench;

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::array::{Array, MANAGED, managed_san_line};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab};

use self::gate::Gate;
use crate::harness::for_sites_in;
use crate::recovery::{WITHIN, monitored, runs_on, set_up_agent};
use crate::steps::lose_store;

#[test]
fn a_disk_is_created_grown_restored_and_cloned_and_no_failure_loses_it() -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        let gate = Gate::define(lab, array)?;
        cli.run_all([managed_san_line("tgt"), format!("san qualify {MANAGED}")])?;
        // Growing ext4 needs CAP_SYS_RESOURCE, which a container lacks. The test of LIO does that.
        cli.run(&Site::managed_line("shop", "size=300MiB,format=xfs"))?;
        let site = Site::managed(cli, &array.volumes(), "shop")?;
        let hook = lab.run_dir().join("hook");
        lab.script("s1", &format!("printf '#!/bin/sh\\necho $1 >> $0.log' > {0}; chmod +x {0}", hook.display()))?;
        set_up_agent(lab, "s1", &format!("freeze_hook = '{}'", hook.display()), |_| ())?;
        cli.run("profile deploy shop --server s1")?;

        grows_restores_and_clones(lab, cli, &site, 400)?;
        ensure!(fs::read_to_string(hook.with_extension("log"))? == "freeze\nthaw\n", "the hook did not run once");
        a_failing_driver_loses_nothing(lab, cli, &site, &gate)?;
        a_freeze_ends_without_its_agent(lab, cli, &site)?;
        has_what_is_listed(cli, array)?;
        no_data_is_deleted_as_a_side_effect(lab, cli, array, &site)
    })
}

/// The site runs on s1. Afterwards, it has the snapshot `good`, and its clone `copy` is undeployed.
fn grows_restores_and_clones(lab: &Lab, cli: &Cli, site: &Site, mebibytes: u64) -> Result<()> {
    let directory = site.directory(lab, "s1");
    cli.run("snapshot create shop good")?;
    cli.run(&format!("profile update shop --mount data,size={mebibytes}MiB"))?;
    let has_grown = || {
        let size = lab.script("s1", &format!("df --block-size=1M --output=size {directory} | tail -n 1"))?;
        // The journal and other metadata take the rest.
        Ok(size.trim().parse::<u64>()? > mebibytes * 3 / 4)
    };
    wait_until(WITHIN, "the file system to grow", has_grown)?;
    cli.must_fail(&format!("profile update shop --mount data,size={}MiB", mebibytes - 8), "cannot shrink")?;
    site.wait_for_starts(lab, &["s1"])?;

    // This is still in the page cache when the restore begins.
    lab.script("s1", &format!("echo later >> {directory}/starts"))?;
    cli.run("snapshot restore shop good")?;
    site.wait_for_starts(lab, &["s1", "s1"])?;
    wait_until(WITHIN, "the restored file system to grow", has_grown)?;

    let replaced = snapshots(cli, "shop")?.pop().context("there is no snapshot")?;
    cli.must_fail(&format!("profile clone shop copy --snapshot {replaced}"), "the original is on")?;
    cli.run(&format!("profile clone shop copy --snapshot {replaced} --vlan 99"))?;
    cli.run("profile deploy copy --server s1")?;
    let exec = format!("{} profile exec copy --config {}/s1.toml --", cli.program().display(), lab.run_dir().display());
    let seen =
        lab.script("s1", &format!("{exec} cat {directory}/starts; {exec} busybox wget -qO- {}/starts", site.address))?;
    ensure!(seen.lines().eq(["s1", "later", "s1"].repeat(2)), "the clone has {seen:?}");
    site.wait_for_starts(lab, &["s1", "s1"])?;
    let disks = cli.vhba("shop/hba0")?.luns;
    ensure!(disks.len() == 1, "the original also sees the clone's volume: {disks:?}");
    cli.run("profile undeploy copy").map(drop)
}

fn a_failing_driver_loses_nothing(lab: &Lab, cli: &Cli, site: &Site, gate: &Gate) -> Result<()> {
    cli.must_fail("profile update shop --mount data,size=900TiB", "is full")?;
    cli.run("profile update shop --mount data,size=400MiB")?;

    let definition = lab.run_dir().join("drivers.d/tgt.toml");
    let usual = fs::read_to_string(&definition)?;
    fs::write(&definition, format!("{usual}freeze_s = 4\n"))?;
    gate.close("after-snapshot")?;
    cli.must_fail("snapshot create shop late", "did not finish within 4 s")?;
    gate.open("after-snapshot")?;
    ensure!(!snapshots(cli, "shop")?.contains(&"late".to_owned()), "a late snapshot was kept");
    is_writable(lab, site)?;

    // A move needs no driver.
    fs::write(&definition, "command = ['false']")?;
    cli.run_all(["profile move shop --server s2", "profile move shop --server s1"])?;
    cli.must_fail("snapshot restore shop good", "the profile keeps its data")?;
    site.wait_for_starts(lab, &["s1", "s1", "s2", "s1"])?;
    Ok(fs::write(&definition, usual)?)
}

fn a_freeze_ends_without_its_agent(lab: &mut Lab, cli: &Cli, site: &Site) -> Result<()> {
    cli.run("profile freeze shop --for 1m")?;
    let touch = format!("cd {}; touch frozen > /dev/null 2>&1 & sleep 0.3; [ ! -e frozen ]", site.directory(lab, "s1"));
    lab.script("s1", &touch).context("the file system is not frozen")?;
    cli.run_all(["profile thaw shop", "profile freeze shop --for 1m"])?;
    lab.kill("s1")?;
    lab.start("s1")?;
    is_writable(lab, site)?;
    runs_on(cli, "s1")?;
    cli.must_fail("profile thaw shop", "the agent has restarted").map(drop)
}

fn no_data_is_deleted_as_a_side_effect(lab: &mut Lab, cli: &Cli, array: &Array, site: &Site) -> Result<()> {
    let files = format!("{0}/backup --config {0}/d1.toml", lab.run_dir().display());
    cli.run_all(["profile undeploy shop", &format!("cluster backup {files}"), "snapshot create shop newer"])?;
    let before = array_names(array)?;
    let aside = site.medium.with_extension("aside");
    fs::rename(&site.medium, &aside)?;
    lose_store(lab, "d1")?;
    cli.run(&format!("cluster restore {files} --yes"))?;
    lab.start("d1")?;
    lab.wait_for_directors()?;
    // A new leader reads the array's list at once.
    cli.wait_until("problem list", WITHIN, |list| list.to_string().contains("REASON_VOLUME_MISSING"))?;
    fs::rename(&aside, &site.medium)?;
    cli.run_all(["profile delete shop", "profile delete copy"])?;
    has_what_is_listed(cli, array)?;
    ensure!(array_names(array)? == before, "a volume was deleted");

    let listed = cli.json("volume list")?;
    let unknown = items(&listed).find(|volume| volume["state"] == "VOLUME_STATE_UNKNOWN");
    let unknown = unknown.and_then(|volume| volume["name"].as_str()).context("the newer snapshot is not listed")?;
    cli.run(&format!("profile create rescue --vhba hba0,san={MANAGED},wwn-pool=wwns"))?;
    cli.run(&format!("volume attach {unknown} --profile rescue --mount data"))?;
    cli.run("profile deploy rescue --server s2")?;
    lab.script("s2", &format!("test -e {}/s2/mnt/rescue/data/frozen", lab.run_dir().display()))?;
    cli.run("profile undeploy rescue")?;
    cli.must_fail(&format!("volume delete {unknown}"), "--yes")?;
    cli.run(&format!("volume delete {unknown} --yes"))?;
    ensure!(array_names(array)?.len() == before.len(), "one volume should have come, and one gone");
    Ok(())
}

fn is_writable(lab: &Lab, site: &Site) -> Result<()> {
    let probe = format!("{}/probe", site.directory(lab, "s1"));
    // A write to a frozen file system cannot be interrupted.
    lab.script(
        "s1",
        &format!("(echo x > {probe} && rm {probe} && touch {}/written) > /dev/null 2>&1 &", lab.run_dir().display()),
    )?;
    wait_until(WITHIN, "the file system to thaw", || Ok(fs::remove_file(lab.run_dir().join("written")).is_ok()))
}

/// Waits until the array has exactly the volumes that the cluster lists, and no work is left.
fn has_what_is_listed(cli: &Cli, array: &Array) -> Result<()> {
    let agrees = |listed: &Value| {
        let names = items(listed).filter_map(|volume| Some(volume["arrayName"].as_str()?.to_owned())).collect();
        let is_busy =
            |volume: &Value| volume["state"] == "VOLUME_STATE_PENDING" || volume["state"] == "VOLUME_STATE_DELETING";
        !items(listed).any(is_busy) && array_names(array).is_ok_and(|found| found == names)
    };
    cli.wait_until("volume list", 3 * WITHIN, agrees).map(drop)
}

fn array_names(array: &Array) -> Result<BTreeSet<String>> {
    let files = fs::read_dir(array.volumes())?.flatten().map(|entry| entry.file_name().display().to_string());
    Ok(files.filter_map(|file| Some(file.split_once('.')?.0.to_owned())).filter(|name| !name.is_empty()).collect())
}

/// Oldest first.
fn snapshots(cli: &Cli, profile: &str) -> Result<Vec<String>> {
    let listed = cli.json(&format!("snapshot list {profile}"))?;
    Ok(items(&listed).filter_map(|snapshot| Some(snapshot["name"].as_str()?.rsplit_once('/')?.1.to_owned())).collect())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
