//! From a blank LUN to a protected web server, with a drop-in file on each server and one cluster file.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout, shell, storage};

use crate::cluster_file::apply;
use crate::harness::in_lab;
use crate::recovery::{WITHIN, monitored, reports, runs_on};

const FILE: &str = r#"
    lan.prod.port = "lan0"
    san.array.port = "ARRAY"
    pool.macs.mac_range = ["02:54:57:00:00:00-02:54:57:00:ff:ff"]
    server.s2 = { spare = true, labels = { rack = "b" } }

    [profile.shop]
    vnic.www.address = ["10.70.0.10/24"]
    vhba.hba0 = { wwpn = "30:00:00:00:00:00:00:01", wwnn = "30:00:00:00:00:00:00:02" }
    mount.data = { vhba = "hba0", lun = 1, format = "ext4" }
    service = "shop"
    on_server_loss = "spare"
    deploy_to = "s1"
"#;
const LUN_BYTES: u64 = 16 << 20;

#[test]
fn a_file_formats_and_deploys_once_and_does_not_undo_a_takeover() -> Result<()> {
    in_lab(Layout { san: true, applications: true, ..monitored(2) }, |lab| {
        let cli = lab.start_cluster()?;
        let mut array = Array::start(lab, None)?;
        array.add_target("shop", &[(1, LUN_BYTES), (2, LUN_BYTES), (3, LUN_BYTES)])?;
        array.admit("shop", "30:00:00:00:00:00:00:01")?;
        let file = &FILE.replace("ARRAY", &array.uri("shop"));
        for (text, options, expected) in [
            (&file[..], "--dry-run --exit-code", "differed from the file"),
            (&file.replace("\"s1\"", "\"s7\""), "", "no server 's7'"),
            ("[lan]", "--prune", "the file is empty"),
        ] {
            is_refused(apply(lab, &cli, text, options), expected)?;
        }
        cli.must_fail("profile move shop --to s2 -o json", r#""reason":"RESOURCE_NOT_FOUND""#)?;

        define(lab, "s1", "")?;
        define(lab, "s2", "")?;
        apply(lab, &cli, file, "--wait")?;
        let site =
            Site { profile: "shop".to_owned(), address: [10, 70, 0, 10].into(), medium: array.medium("shop", 1) };
        site.wait_for_starts(lab, &["s1"])?;
        is_refused(apply(lab, &cli, "[lan.other]", "--prune"), "undeploy it first; nothing was changed")?;
        ensure!(complete(lab, &cli, "vnic show sh")? == "shop/www", "the shell does not know the vNIC");
        ensure!(cli.run("profile logs shop")?.contains("formatting the blank LUN 1"), "the format is not logged");
        let plan = cli.run("profile update shop --mount data,vhba=hba0,lun=3,format=ext4 --dry-run")?;
        ensure!(plan.contains("keeps its volume") && !plan.contains("formats"), "a mount is formatted twice: {plan}");
        let plan = cli.run("profile update shop --mount more,vhba=hba0,lun=3,format=ext4 --dry-run")?;
        ensure!(plan.contains("formats LUN 3 with ext4 if it is blank"), "{plan}");
        only_blank_luns_are_formatted(&cli, &mut array)?;

        // None of these changes may restart the service.
        define(lab, "s1", "check = { port = 80 }")?;
        reports(&cli, "CHECK_STATE_PASSING")?;
        define(lab, "s1", "chekc = 1")?;
        cli.wait_until("server show s1", WITHIN, |server| server.to_string().contains("chekc"))?;
        cli.run("profile update shop --mount data,vhba=hba0,lun=1 --wait")?;
        apply(lab, &cli, file, "--wait")?;

        cli.wait_until("cluster show", WITHIN, |cluster| cluster["spareCoverage"]["serverLossesCovered"] == 1)?;
        lab.power_cut("s1")?;
        runs_on(&cli, "s2")?;
        site.wait_for_starts(lab, &["s1", "s2"])?;
        apply(lab, &cli, file, "--prune --exit-code")?;
        ensure!(cli.run("profile deploy shop --to s1 --if-needed")?.contains("already deployed on server 's2'"));

        // The array has lost the volume, and presents a blank one under its name.
        cli.run_all(["profile undeploy shop", "server update s2 --no-spare"])?;
        site.check_disk()?;
        shell::run(Command::new("fallocate").args(["--punch-hole", "--length=16M"]).arg(&site.medium))?;
        cli.must_fail("profile deploy shop --to s2", "is blank, but mount data has used")?;
        ensure!(std::fs::read(&site.medium)?.iter().all(|byte| *byte == 0), "a known volume was formatted");
        Ok(())
    })
}

/// The commands name no SAN and no pool.
fn only_blank_luns_are_formatted(cli: &Cli, array: &mut Array) -> Result<()> {
    cli.run_all([storage::POOL_LINE, "server update s2 --no-spare"])?;
    let swap = array.medium("shop", 2);
    shell::run(Command::new("mkswap").arg(&swap))?;
    let before = std::fs::read(&swap)?;
    for (profile, lun) in [("swap", 2), ("a", 3), ("b", 3)] {
        cli.run(&format!(
            "profile create {profile} --vhba hba0,luns={lun} --mount data,vhba=hba0,lun={lun},format=ext4"
        ))?;
        array.admit("shop", cli.json(&format!("vhba show {profile}/hba0"))?["wwpn"].as_str().context("no WWPN")?)?;
    }
    cli.must_fail("profile deploy swap --to s2", "holds swap")?;
    ensure!(std::fs::read(&swap)? == before, "a disk with a signature was written");

    // Two profiles get one blank LUN at the same time. Had both formatted it, they would see two UUIDs, and both mount it.
    cli.run_all(["profile deploy a --to s1 --no-wait", "profile deploy b --to s2 --no-wait"])?;
    cli.wait_until("profile list", WITHIN, |list| {
        let [a, b] = [0, 1].map(|index| list[index]["application"].to_string());
        let is_settled = |winner: &str, loser: &str| {
            winner.contains("STATE_RUNNING") && loser.contains("cannot mount data: profile")
        };
        is_settled(&a, &b) || is_settled(&b, &a)
    })?;
    for profile in ["swap", "a", "b"] {
        cli.run_all([format!("profile undeploy {profile}"), format!("profile delete {profile}")])?;
    }
    cli.run("pool delete wwns").map(drop)
}

/// Writes a drop-in file with further keys.
fn define(lab: &Lab, server: &str, keys: &str) -> Result<()> {
    let directory = lab.run_dir().join(server).join("applications.d");
    std::fs::create_dir_all(&directory)?;
    let text = format!("[[applications]]\nname = 'shop'\nscript = '{}/web.sh'\n{keys}", lab.run_dir().display());
    Ok(std::fs::write(directory.join("shop.toml"), text)?)
}

/// What bash offers for the last word.
fn complete(lab: &Lab, cli: &Cli, words: &str) -> Result<String> {
    let variables = format!("TWINRAIL_COMPLETE=bash _CLAP_COMPLETE_INDEX={}", words.split(' ').count());
    let endpoint = lab.endpoint("d1")?;
    lab.script(
        "d1",
        &format!("{variables} TWINRAIL_ENDPOINT={endpoint} {} -- twinrail {words}", cli.program().display()),
    )
}

fn is_refused(result: Result<String>, expected: &str) -> Result<()> {
    let error = result.err().with_context(|| format!("expected the error {expected:?}"))?;
    ensure!(format!("{error:#}").contains(expected), "{error:#}");
    Ok(())
}
