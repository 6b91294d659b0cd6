//! The alerts in node/monitoring pass their tests, and they and the dashboard use only metrics that a director exports.
//! The metrics reference is generated here, from what the directors export.

#[path = "../../../node/tests/node/reference/page.rs"]
mod page;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_chaos_tests::nemesis::clients::spoof::Spoofer;
use twinrail_lab::scenario::{DEVICES, eventually, network_lines, wait_until};
use twinrail_lab::web::{POOL_LINE, Site};
use twinrail_lab::{Layout, shell};
use twinrail_proto::domain::MacAddress;
use twinrail_proto::grpc::v1::Reason;

use crate::harness::with_disk;
use crate::recovery::set_up_agent;

const TOLD_WITHIN: Duration = Duration::from_secs(15);
const INTRODUCTION: &str = "# Metrics\n\n\
    Each director serves these metrics at `https://HOST:7400/metrics`. A metric with labels is absent while it has no series.\n\
    [Monitoring](../how-to/monitoring.md) describes the alerts and the dashboard.\n\n";

fn path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../node/monitoring").join(file)
}

fn read(file: &str) -> Result<String> {
    std::fs::read_to_string(path(file)).with_context(|| format!("could not read {file}"))
}

#[test]
fn the_alerts_do_what_their_tests_say() -> Result<()> {
    print!("{}", shell::run(Command::new("promtool").args(["check", "rules"]).arg(path("alerts.yml")))?);
    print!("{}", shell::run(Command::new("promtool").args(["test", "rules"]).arg(path("alerts-test.yml")))?);
    Ok(())
}

/// Prometheus itself reads every expression, as if it were a rule.
#[test]
fn the_dashboard_asks_what_prometheus_understands() -> Result<()> {
    let dashboard: Value = serde_json::from_str(&read("dashboard.json")?)?;
    let panels = dashboard["panels"].as_array().context("no panels")?;
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let asked = targets.map(|it| it["expr"].as_str().unwrap_or_default().replace("$__rate_interval", "1m"));
    let rules: Vec<Value> = asked.map(|expr| serde_json::json!({ "record": "asked", "expr": expr })).collect();
    ensure!(rules.len() >= panels.len(), "a panel asks nothing");
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("rules.json");
    std::fs::write(&file, serde_json::json!({ "groups": [{ "name": "dashboard", "rules": rules }] }).to_string())?;
    shell::run(Command::new("promtool").args(["check", "rules", "--lint=none"]).arg(&file)).map(drop)
}

#[test]
fn every_metric_that_they_name_is_exported_and_the_reference_is_current() -> Result<()> {
    let named: BTreeSet<String> =
        [metrics(&read("alerts.yml")?), metrics(&read("dashboard.json")?)].concat().into_iter().collect();
    ensure!(named.len() > 10, "these are not all: {named:?}");
    with_disk(Layout { applications: true, control_groups: true, ..Layout::with_servers(1) }, |storage| {
        set_up_agent(&mut storage.lab, "s1", "check = { port = 80 }", |_| {})?;
        let (lab, cli) = (&storage.lab, storage.cli()?);
        cli.run_all(network_lines())?;
        cli.run(POOL_LINE)?;
        Site::create(&cli, &mut storage.array, "shop")?.format()?;
        cli.run("profile deploy shop --server s1")?;
        cli.run("profile create web-1 --template web")?;
        cli.run("profile deploy web-1 --server s1")?;
        cli.run("vhba update db-1/hba0 --luns 1,7 --yes")?;
        let names = lab.layout.director_names();
        wait_until(TOLD_WITHIN, "all metrics that alerts and dashboard name", || {
            let told: Result<Vec<String>> = names.iter().map(|name| lab.metrics(name)).collect();
            let exported: BTreeSet<String> = told?.iter().flat_map(|text| metrics(text)).collect();
            let missing: Vec<&String> = named.difference(&exported).collect();
            println!("not exported: {missing:?}");
            Ok(missing.is_empty())
        })?;
        let told = || names.iter().map(|name| lab.metrics(name)).collect::<Result<String>>();
        let problem = r#"acknowledged="false",subject="sans/disks",part="",affected="db-1/hba0"} 1"#;
        wait_until(TOLD_WITHIN, "the missing LUN's problem", || Ok(told()?.contains(problem)))?;
        for cause in ["wrong_mac", "wrong_vlan"] {
            ensure!(told()?.contains(&format!("\",cause=\"{cause}\"}} 0\n")), "no adapter counts {cause} from 0");
        }
        let cards = lab.address_cards("web-1", "s1")?;
        let (own, foreign) = (cards[0].vnic.mac.parse()?, MacAddress::new([2, 0, 0, 0, 0, 9])?);
        let spoofer = Spoofer::start(lab, "s1", DEVICES[0], own, foreign)?;
        let counts = |line: &str| line.contains(",cause=\"wrong_mac\"}") && !line.ends_with(" 0");
        wait_until(TOLD_WITHIN, "an adapter counts a wrong MAC", || Ok(told()?.lines().any(counts)))?;
        spoofer.finish()?;
        check_reference(told)
    })
}

/// A scrape omits metrics that have no series, so the source code determines how many metrics to wait for.
fn check_reference(scrape: impl Fn() -> Result<String>) -> Result<()> {
    let files = ["mod", "cluster", "quality", "usage"]
        .map(|name| read(&format!("../director/src/monitoring/metrics/{name}.rs")));
    let source = files.into_iter().collect::<Result<String>>()?;
    let defined: usize =
        [".gauge(", ".gauges(", ".counters(", ".durations("].iter().map(|it| source.matches(it).count()).sum();
    let defined = defined - source.matches(".counters()").count();
    let rows = eventually(TOLD_WITHIN, &format!("a series for each of the {defined} metrics"), || {
        let text = scrape()?;
        let rows: BTreeSet<_> = text.split("# HELP ").skip(1).filter_map(reference_row).collect();
        Ok((rows.len() == defined).then_some(rows))
    })?;
    let table = page::table(["metric", "type", "labels", "description"], rows);
    page::check("metrics.md", &format!("{INTRODUCTION}{table}"))
}

/// Parses a metric's help line, its type line and its first sample.
fn reference_row(family: &str) -> Option<[String; 4]> {
    let mut lines = family.lines();
    let (help, kind) = (lines.next()?.split_once(' ')?.1, lines.next()?.rsplit_once(' ')?.1);
    let (name, rest) = lines.next()?.split_once(['{', ' '])?;
    let labels: Vec<_> = rest.split("\",").filter_map(|it| Some(format!("`{}`", it.split_once('=')?.0))).collect();
    Some([format!("`{name}`"), kind.to_owned(), labels.join(", "), help.to_owned()])
}

/// The general rules must exclude exactly the reasons that have a rule of their own.
#[test]
fn each_problem_has_one_alert() -> Result<()> {
    let alerts = read("alerts.yml")?;
    let exists = |reason: &&str| Reason::from_str_name(&format!("REASON_{}", reason.to_uppercase())).is_some();
    for severity in ["critical", "warning"] {
        let start = format!("unacknowledged{{severity=\"{severity}\"");
        let selectors = alerts.split(&start).skip(1).flat_map(|rest| rest.split('}').next());
        let reasons = |matcher| -> BTreeSet<&str> {
            let values = selectors.clone().flat_map(|selector| selector.split(matcher).skip(1));
            values.flat_map(|rest| rest.split('"').nth(1)).flat_map(|value| value.split('|')).collect()
        };
        let named = reasons("reason=");
        ensure!(!named.is_empty() && named.iter().all(exists), "not all are reasons: {named:?}");
        assert_eq!(named, reasons("reason!"));
    }
    Ok(())
}

const RELEASED_ALERTS: &str = "\
    AdaptersWithoutHome AdaptersWithoutSuccessor CaEnds ClusterDown DirectorBehind DirectorDown \
    DirectorWithoutLease DiskHeld Elections Insecure LanPortDown LanPortUnplugged NoDirectorToSpare NoProblemList \
    OneRailLeft Outage Problem ProfilesStranded ProfilesUncovered QosNotEnforced RailDown SanNotReached \
    ServerUnreachable StoreDiskNearlyFull";

#[test]
fn each_alert_keeps_its_name_and_has_an_entry_in_the_runbook() -> Result<()> {
    let alerts = read("alerts.yml")?;
    let runbook = read("../../docs/how-to/runbook.md")?;
    let names: BTreeSet<&str> = alerts.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    let entries: BTreeSet<&str> = runbook.lines().filter_map(|line| line.strip_prefix("### ")).collect();
    assert_eq!(names, entries);
    for released in RELEASED_ALERTS.split(' ').map(|name| format!("Twinrail{name}")) {
        ensure!(names.contains(released.as_str()), "routes and silences may still name {released}");
    }
    Ok(())
}

/// The metrics that a text names.
fn metrics(text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("twinrail_")).map(str::to_owned).collect()
}
