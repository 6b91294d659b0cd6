//! Outages appear in the list of problems, on every director, and leave it when they end.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout};

use super::harness::{for_sites_in, with_cards};
use super::recovery::{WITHIN, monitored};

#[test]
fn a_deleted_target_and_a_failed_service_are_outages() -> Result<()> {
    for_sites_in(monitored(1), |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run_all(["profile update shop --on-failure nothing", "profile deploy shop --server s1"])?;
        // Without supervision, a process that ends sooner counts as a helper.
        let established_at = Instant::now() + Duration::from_secs(30);
        let write = format!("while sleep 0.5; do date > {0}/now; sync {0}/now; done", site.directory(lab, "s1"));
        let writer = lab.spawn("s1", "writer", Path::new("sh"), &["-c", &write])?;
        cli.run_all([
            "profile create new --vhba hba0,san=shop,wwn-pool=wwns",
            "profile deploy new --server s1 --no-wait",
        ])?;
        let known = only_outage(cli, "SAN_SESSION_FAILED")?;
        cli.run(&format!("problem acknowledge {}", known["name"].as_str().context("no name")?))?;
        array.withdraw_target("shop")?;
        cli.wait_until("cluster audit", WITHIN, |trail| trail.to_string().contains("withdraw the acknowledgement"))?;
        cli.run("profile undeploy new")?;
        cli.wait_until("problem list --profile new", WITHIN, |list| outages(list).is_empty())?;
        let outage = only_outage(cli, "SAN_SESSION_FAILED")?;
        ensure!(outage["name"] == known["name"] && outage["acknowledgedBy"].is_null(), "{outage}");
        cli.wait_until("history profiles/shop/vhbas/hba0", WITHIN, |history| history.to_string().contains("stallMs"))?;
        ensure!(outage["subject"] == "sans/shop" && outage["profiles"] == json!(["profiles/shop"]), "{outage}");
        ensure!(cli.json("profile show shop")?["outage"]["reason"] == outage["reason"], "the profile has no outage");
        ensure!(cli.run("cluster show")?.contains("shop"), "`cluster show` does not name the profile");

        array.restore_target("shop")?;
        drop(writer);
        std::thread::sleep(established_at.saturating_duration_since(Instant::now()));
        lab.script("s1", &format!("kill $(cat {}/s1/disks/shop.pid)", lab.run_dir().display()))?;
        only_outage(cli, "SERVICE_FAILED")?;
        cli.run("profile start shop")?;
        the_cause_is_one_command_away(cli, &site)?;
        silent_outages_are_listed(lab, cli, &site)?;
        let history = cli.wait_until("problem list --all --profile shop", WITHIN, |list| outages(list).is_empty())?;
        ensure!(problems(&history).any(|problem| problem["name"] == outage["name"]), "{history}");

        the_history_has_it_all(lab, cli)?;
        half_working_parts_are_listed(lab, cli, &site, &array.medium("shop", 1))?;

        array.protect("shop", 1)?;
        lab.script("s1", &format!("! dd if=/dev/zero of={}/new count=1 conv=fsync", site.directory(lab, "s1")))?;
        cli.wait_until("problem list", WITHIN, |list| list.to_string().contains("make the LUN writable"))?;
        cli.must_fail("problem list --profile shpo", "shpo").map(drop)
    })
}

fn the_cause_is_one_command_away(cli: &Cli, site: &Site) -> Result<()> {
    let initiator = cli.json("vhba show shop/hba0")?["initiatorName"].take();
    for (command, expected) in [
        ("profile logs shop", "has exited"),
        ("profile show shop", "last failure"),
        ("status", "1 undeployed"),
        (&format!("find {}:80", site.address), "profiles/shop/vnics/www"),
        (&format!("find {}", initiator.as_str().context("no initiator name")?), "pools/wwns"),
    ] {
        let output = cli.run(command)?;
        ensure!(output.contains(expected), "`{command}` lacks {expected:?}:\n{output}");
    }
    Ok(())
}

/// The service keeps running through these.
fn silent_outages_are_listed(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    cli.set_access_list("create", "closed", &["allow in tcp port 443", "allow out"])?;
    cli.run("vnic update shop/www --access-list closed")?;
    let filler = format!("{}/filler", site.directory(lab, "s1"));
    lab.script("s1", &format!("! cp /dev/urandom {filler}"))?;
    cli.wait_until("problem list", WITHIN, |list| site.get(lab, "starts").is_err() && has(list, "TRAFFIC_BLOCKED"))?;
    only_outage(cli, "FILE_SYSTEM_FULL")?;
    lab.script("s1", &format!("rm {filler}"))?;
    cli.set_access_list("update", "closed", &["allow in", "allow out"])?;
    cli.wait_until("problem list", WITHIN, |list| site.get(lab, "starts").is_ok() && !has(list, "TRAFFIC_BLOCKED"))
        .map(drop)
}

fn the_history_has_it_all(lab: &Lab, cli: &Cli) -> Result<()> {
    let history = cli.json("profile history shop --since 1h")?.to_string();
    for value in ["latencyUs", "cpuCores", "memoryBytes", "freeBytes", "SERVICE_FAILED: ", "accessLists/closed"] {
        ensure!(history.contains(value), "the history lacks {value}: {history}");
    }
    ensure!(lab.metrics("d1")?.contains(r#"twinrail_mount_free_bytes{profile="shop",mount="data"}"#), "no metric");
    cli.must_fail("profile history shpo", "shpo").map(drop)
}

/// The service answers its local check through all of these.
fn half_working_parts_are_listed(lab: &Lab, cli: &Cli, site: &Site, medium: &Path) -> Result<()> {
    let on_disk = |script: &str| lab.script("s1", &format!("cd {}; {script}", site.directory(lab, "s1")));
    cli.run(&format!("vnic update shop/www --route 192.0.2.0/24@{LAN_HOST} --route 198.51.100.0/24@10.70.0.250"))?;
    // The kernel refuses writes to a mounted device, so the array's medium is damaged. A freeze makes that consistent.
    on_disk(&format!(
        "fsfreeze --freeze .; debugfs -w -R 'zap_block -f lost+found -p 7 0' {} || true; fsfreeze --unfreeze .
         blockdev --flushbufs $(findmnt -no SOURCE .); ls lost+found/1 || true",
        medium.display()
    ))?;
    on_disk("fsfreeze --freeze .")?;
    let reasons = ["GATEWAY_SILENT", "FILE_SYSTEM_DAMAGED", "FILE_SYSTEM_BLOCKED"];
    let listed = cli.wait_until("problem list", WITHIN, |list| reasons.iter().all(|reason| has(list, reason)));
    on_disk("fsfreeze --unfreeze .")?;
    let listed = listed?.to_string();
    ensure!(listed.matches("does not answer").count() == 1 && listed.contains("gateway 10.70.0.250"), "{listed}");
    Ok(())
}

#[test]
fn the_list_outlasts_the_leader_and_the_quorum() -> Result<()> {
    with_cards(Layout::with_servers(2).short_timeouts(), &["s1", "s2"], |lab, _| {
        let leader = lab.any_cli()?.leader()?;
        let mut others = lab.layout.director_names();
        others.retain(|name| *name != leader);
        let cli = lab.cli(&others[0])?;
        // A server that only the leader cannot reach has no outage.
        lab.partition(&[&leader], &["s1"])?;
        lab.power_cut("s2")?;
        let offline = only_outage(&cli, "SERVER_OFFLINE")?;
        ensure!(offline["subject"] == "servers/s2", "{offline}");
        cli.run(&format!("problem acknowledge {}", offline["name"].as_str().context("no name")?))?;

        lab.power_cut(&leader)?;
        lab.heal()?;
        cli.wait_until("problem list", WITHIN, |list| has(list, "DIRECTOR_UNREACHABLE"))?;
        let continued = only_outage(&cli, "SERVER_OFFLINE")?;
        ensure!(continued["name"] == offline["name"] && continued["acknowledgedBy"].is_string(), "{continued}");

        lab.power_cut(&others[1])?;
        let alone = cli.wait_until("problem list", WITHIN, |list| has(list, "NO_QUORUM"))?;
        ensure!(alone["incomplete"].is_string() && has(&alone, "SERVER_OFFLINE"), "{alone}");
        let vnics = cli.json("vnic list --stale")?.to_string();
        ensure!(vnics.contains("REASON_NO_QUORUM") && !vnics.contains("DEVICE_STATE_UP"), "{vnics}");

        lab.power_on(&leader)?;
        lab.power_on("s2")?;
        let is_history = |list: &Value| outages(list).is_empty() && has(list, "NO_QUORUM");
        cli.wait_until("problem list --all", WITHIN, is_history).map(drop)
    })
}

pub fn problems(list: &Value) -> impl Iterator<Item = &Value> {
    list["problems"].as_array().into_iter().flatten()
}

pub fn has(list: &Value, reason: &str) -> bool {
    problems(list).any(|problem| problem["reason"] == format!("REASON_{reason}"))
}

fn outages(list: &Value) -> Vec<&Value> {
    problems(list)
        .filter(|problem| problem["severity"] == "SEVERITY_CRITICAL" && problem["clearTime"].is_null())
        .collect()
}

/// Waits until this is the reason of the only critical problem.
fn only_outage(cli: &Cli, reason: &str) -> Result<Value> {
    let is_only =
        |list: &Value| matches!(outages(list)[..], [outage] if outage["reason"] == format!("REASON_{reason}"));
    Ok(outages(&cli.wait_until("problem list", WITHIN, is_only)?)[0].clone())
}
