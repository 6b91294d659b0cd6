//! Spare servers take over the applications of lost servers.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;
use twinrail_lab::array::Array;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab};

use super::applications::is_gone_from;
use super::harness::for_sites;

const WITHIN: Duration = Duration::from_secs(15);
/// In the page cache of a frozen server, and nowhere else.
const STALE: &str = "written after the server was cut off";

#[test]
fn a_spare_replaces_a_frozen_server_and_the_next_loss_is_explained() -> Result<()> {
    for_sites(3, |lab, cli, array| {
        cli.run("cluster update --server-lost-after 3s")?;
        let sites = deploy(lab, cli, array, 2, 1)?;
        freeze(lab, &sites[0], "s1")?;
        sites[0].wait_for_starts(lab, &["s1", "s3"])?;
        wake(lab, &sites[0], "s1")?;
        lab.power_cut("s2")?;
        stays(cli, "site-2", "s2", "REASON_NO_SPARE")?;
        cli.run("server update s1 --spare")?;
        sites[1].wait_for_starts(lab, &["s2", "s1"])?;
        lab.power_on("s2")?;
        busy_servers_cover_each_other(lab, cli, &sites[1])?;
        nothing_stale_passed(lab, cli, &sites[..1])
    })
}

/// The site has been taken from s2 to s1, and another one runs on s3.
fn busy_servers_cover_each_other(lab: &Lab, cli: &Cli, site: &Site) -> Result<()> {
    cli.run_all(["s1", "s2", "s3"].map(|server| format!("server update {server} --shared-spare")))?;
    let moves_home = |answer: &serde_json::Value| answer["profiles"][1]["target"] == "servers/s2";
    cli.wait_until("cluster what-if --server s1", WITHIN, moves_home)?;
    // The preview may have counted the agent's connection from before the power cut.
    cli.run_past_refusal("server refill s2", "is not attached", WITHIN)?;
    site.wait_for_starts(lab, &["s2", "s1", "s2"])?;
    cli.run("server evacuate s1")?;
    cli.run("profile create small --memory 1MiB --on-server-loss spare")?;
    let server = cli.json("profile deploy small")?["profile"]["binding"]["server"].clone();
    ensure!(server == "servers/s2" || server == "servers/s3", "an evacuated server was chosen: {server}");
    let warnings = cli.remarks("profile update small --memory 900TiB")?;
    let expected = ["would have profiles with 900 TiB", "profile small would stay down"];
    ensure!(expected.iter().all(|text| warnings.contains(text)), "{warnings}");
    Ok(())
}

#[test]
#[ignore = "takes minutes: `make test-long` runs it"]
fn two_spares_protect_ten_servers() -> Result<()> {
    for_sites(12, |lab, cli, array| {
        let sites = deploy(lab, cli, array, 10, 2)?;
        let six = ["s5", "s6", "s7", "s8", "s9", "s10"];
        six.iter().try_for_each(|it| lab.cut_off(it).map(drop))?;
        for (site, server) in sites[4..].iter().zip(six) {
            stays(cli, &site.profile, server, "REASON_TOO_MANY_SERVERS_LOST")?;
        }
        six.iter().try_for_each(|it| lab.reconnect(it))?;
        // Their permits have ended meanwhile, so each starts again in place.
        sites[4..].iter().zip(six).try_for_each(|(site, server)| site.wait_for_starts(lab, &[server, server]))?;

        let begin = Instant::now();
        ["s1", "s2"].iter().try_for_each(|it| lab.cut_off(it).map(drop))?;
        ["s1", "s2"].iter().try_for_each(|it| lab.power_cut(it).map(drop))?;
        sites[..2].iter().try_for_each(|it| it.wait_for(lab, |starts| starts.len() == 2).map(drop))?;
        println!("two servers lost power; both sites answered after {:?}", begin.elapsed());

        for server in ["s1", "s2"] {
            lab.power_on(server)?;
            cli.run(&format!("server update {server} --spare"))?;
        }
        covers(cli, 2)?;
        let begin = Instant::now();
        freeze(lab, &sites[2], "s3")?;
        freeze(lab, &sites[3], "s4")?;
        sites[2..4].iter().try_for_each(|it| it.wait_for(lab, |starts| starts.len() == 2).map(drop))?;
        lab.power_cut("s5")?;
        stays(cli, "site-5", "s5", "REASON_NO_SPARE")?;
        std::thread::sleep(Duration::from_secs(30).saturating_sub(begin.elapsed()));
        wake(lab, &sites[2], "s3")?;
        wake(lab, &sites[3], "s4")?;
        nothing_stale_passed(lab, cli, &sites[2..4])
    })
}

/// Site `n` runs on server `n`, and the servers after them are spares.
fn deploy(lab: &Lab, cli: &Cli, array: &mut Array, sites: u32, spares: u32) -> Result<Vec<Site>> {
    cli.run_all((sites + 1..=sites + spares).map(|it| format!("server update s{it} --spare")))?;
    let deploy = |number| {
        let site = Site::create(cli, array, &format!("site-{number}"))?.format()?;
        cli.run(&format!("profile deploy site-{number} --server s{number}"))?;
        site.wait_for_starts(lab, &[&format!("s{number}")])?;
        Ok(site)
    };
    let sites = (1..=sites).map(deploy).collect::<Result<_>>()?;
    covers(cli, spares)?;
    Ok(sites)
}

fn covers(cli: &Cli, losses: u32) -> Result<()> {
    cli.wait_until("cluster show", WITHIN, |it| it["spareCoverage"]["serverLossesCovered"] == losses).map(drop)
}

fn stays(cli: &Cli, profile: &str, server: &str, reason: &str) -> Result<()> {
    let line = format!("profile show {profile}");
    let shown = cli.wait_until(&line, WITHIN, |it| it["lastMove"]["problem"]["reason"] == reason)?;
    let is_there = shown["binding"]["server"] == format!("servers/{server}");
    ensure!(is_there && shown["lastMove"]["state"] == "MOVE_STATE_STAYED", "{shown}");
    Ok(())
}

/// Freezes a server with dirty pages: they overwrite the page `starts`, whose block is cached.
fn freeze(lab: &Lab, site: &Site, server: &str) -> Result<()> {
    // The kernel may have evicted the block, and cannot read it after the cut.
    lab.script(server, &format!("cd {}; cat starts; touch starts", site.directory(lab, server)))?;
    lab.cut_off(server)?;
    lab.script(server, &format!("echo '{STALE}' 1<> {}/starts", site.directory(lab, server)))?;
    lab.signal_all(server, Signal::STOP)
}

fn wake(lab: &Lab, site: &Site, server: &str) -> Result<()> {
    lab.reconnect(server)?;
    lab.signal_all(server, Signal::CONT)?;
    is_gone_from(lab, site, server)
}

fn nothing_stale_passed(lab: &Lab, cli: &Cli, sites: &[Site]) -> Result<()> {
    for site in sites {
        site.wait_for(lab, |starts| starts.len() == 2)?;
        cli.run(&format!("profile undeploy {}", site.profile))?;
        let disk = std::fs::read(&site.medium)?;
        ensure!(!String::from_utf8_lossy(&disk).contains(STALE), "a stale write reached the disk of {}", site.profile);
        site.check_disk()?;
    }
    lab.check_flights().map(drop)
}
