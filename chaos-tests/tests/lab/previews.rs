//! Changes that are unlikely to work are accepted with a warning, and directors list the ports that could be uplinks.

use anyhow::{Result, ensure};
use twinrail_lab::layout::ARRAY;
use twinrail_lab::scenario::network_lines;
use twinrail_lab::storage::{PROFILE, TARGET, VHBA};
use twinrail_lab::{Cli, Lab, Layout, array::Array};
use twinrail_proto::grpc::v1::ListDirectorPortsRequest;
use twinrail_proto::grpc::v1::director_service_client::DirectorServiceClient;

use crate::harness::with_disk;

#[test]
fn doubtful_changes_are_accepted_with_warnings() -> Result<()> {
    with_disk(Layout::with_servers(1).short_timeouts(), |storage| {
        let cli = storage.cli()?;
        cli.run_all(network_lines())?;
        ports(&storage.lab, &cli)?;
        addresses(&cli)?;
        targets(&cli, &mut storage.array)?;
        luns(&storage.lab, &cli)?;
        directors(&cli)
    })
}

/// The command succeeds with exactly one warning for each of the texts.
fn warns(cli: &Cli, line: &str, reason: &str, texts: &[&str]) -> Result<()> {
    let response = cli.json(line)?;
    ensure!(response["outcome"].is_object(), "`{line}` has no outcome: {response}");
    let warnings = response["outcome"]["warnings"].as_array().cloned().unwrap_or_default();
    ensure!(warnings.len() == texts.len(), "`{line}`: {warnings:?}");
    for (warning, text) in warnings.iter().zip(texts) {
        ensure!(warning["reason"] == format!("REASON_{reason}"), "`{line}`: {warning}");
        ensure!(warning["text"].to_string().contains(text), "`{line}`: {warning}");
    }
    Ok(())
}

fn is_quiet(cli: &Cli, line: &str) -> Result<()> {
    warns(cli, line, "", &[])
}

fn ports(lab: &Lab, cli: &Cli) -> Result<()> {
    lab.script("d2", "ip link add idle0 type veth peer name idle1")?;
    for (director, expected) in [("d1", "lan0:true san0:true"), ("d2", "idle0:false idle1:false lan0:true san0:true")] {
        let request = ListDirectorPortsRequest { name: format!("directors/{director}") };
        let list = async |channel| Ok(DirectorServiceClient::new(channel).list_director_ports(request).await?);
        let ports = lab.api("d1")?.run(list)?.into_inner().lan_ports;
        let listed: Vec<String> = ports.iter().map(|port| format!("{}:{}", port.port, port.up)).collect();
        ensure!(listed.join(" ") == expected, "{director} lists {listed:?}");
    }
    let preview = "lan create test --uplink d1=lan0 --uplink d2=idle0 --uplink d3=typo0 --dry-run";
    warns(cli, preview, "LAN_PORT_UNUSABLE", &["idle0 is down", "typo0 does not exist"])?;
    warns(&lab.cli("d1")?, "lan create test --uplink d1=typo0", "LAN_PORT_UNUSABLE", &["typo0 does not exist"])
}

fn addresses(cli: &Cli) -> Result<()> {
    let vnic = format!("vnic create {PROFILE}/net0 --lan prod --mac-pool macs --dry-run --address");
    is_quiet(cli, &format!("{vnic} 10.70.0.50/24"))?;
    warns(cli, &format!("{vnic} 10.71.1.50/28"), "ADDRESS_IN_RAIL_SUBNET", &["10.71.1.50/28 of db-1/net0"])?;
    let pool = "pool create ips --ip-range 10.72.1.10-10.72.1.20/24 --dry-run";
    warns(cli, pool, "ADDRESS_IN_RAIL_SUBNET", &["of pool ips"])
}

fn targets(cli: &Cli, array: &mut Array) -> Result<()> {
    let preview = |port: &str| format!("san create new --port {port} --dry-run");
    let closed = format!("iscsi://{ARRAY}:3261/{}", Array::target_name(TARGET));
    warns(cli, &preview(&closed), "TARGET_UNKNOWN", &["does not answer"])?;
    warns(cli, &preview(&array.uri(TARGET)), "TARGET_UNKNOWN", &["is not verified"])?;
    array.admit_initiator(TARGET, "iqn.2026-11.example.twinrail:preview")?;
    is_quiet(cli, &preview(&array.uri(TARGET)))?;
    warns(cli, &preview(&array.uri("typo")), "TARGET_UNKNOWN", &["disks, but not"])?;
    // Only previews contact the array.
    is_quiet(cli, &format!("san create new --port {}", array.uri("typo")))
}

fn luns(lab: &Lab, cli: &Cli) -> Result<()> {
    let update = format!("vhba update {VHBA} --dry-run");
    is_quiet(cli, &format!("{update} --luns 1"))?;
    let texts = ["LUN 5 (in the LUN mask)", "LUN 6 (the boot LUN)"];
    warns(cli, &format!("{update} --luns 1,5,6 --boot-lun 6"), "LUN_MISSING", &texts)?;
    let mount = format!("profile update {PROFILE} --mount data,vhba=hba0,lun=7 --dry-run");
    warns(cli, &mount, "LUN_MISSING", &["LUN 7 (mount data)"])?;
    // The current session says nothing about another SAN.
    is_quiet(cli, &format!("{update} --san new --luns 5"))?;
    cli.run(&format!("san create files --uplink d1=file:{}/files", lab.run_dir().display()))?;
    warns(cli, &format!("{update} --san files --luns 1"), "LUN_MISSING", &["SAN files does not present LUN 1"])
}

fn directors(cli: &Cli) -> Result<()> {
    let home = cli.vhba(VHBA)?.home().to_owned();
    let other = if home == "d3" { "d2" } else { "d3" };
    is_quiet(cli, &format!("director drain {home} --dry-run"))?;
    cli.run(&format!("director drain {other}"))?;
    warns(cli, &format!("director remove {other} --dry-run"), "DIRECTOR_REMOVED", &["2 of 2, with 2 reachable"])?;
    cli.run(&format!("lan create single --uplink {home}=lan0"))?;
    cli.run(&format!("vnic create {PROFILE}/net0 --lan single --mac-pool macs --wait"))?;
    // The last preview is of a director that is already drained.
    for flag in ["--dry-run", "--no-wait", "--dry-run"] {
        warns(cli, &format!("director drain {home} {flag}"), "ADAPTER_STAYS", &["db-1/net0 stays"])?;
    }
    Ok(())
}
