//! The CNI plugin hands a vNIC to a container and takes it back.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_V6};
use twinrail_lab::scenario::{network_lines, wait_until};
use twinrail_lab::{Lab, Layout, Namespace, shell};

use crate::harness::in_lab;

const WITHIN: Duration = Duration::from_secs(15);
const NETWORK: &str = r#"{"cniVersion": "1.0.0", "name": "prod", "type": "twinrail", "vnic": "shop/www"}"#;

#[test]
fn a_container_borrows_a_vnic() -> Result<()> {
    with_vnic(Layout::one_director(1).short_timeouts(), |lab| {
        bad_requests_change_nothing(lab)?;
        add_check_and_delete(lab)?;
        del_finds_a_namespace_without_a_path(lab)?;
        the_network_configuration_is_applied_or_refused(lab)
    })
}

#[test]
#[ignore = "takes a minute"]
fn faults_are_survived_with_both_datapaths() -> Result<()> {
    [Layout::with_servers(2).short_timeouts(), Layout::with_servers(2).in_user_space().short_timeouts()]
        .into_iter()
        .try_for_each(|layout| {
            with_vnic(layout, |lab| {
                add_check_and_delete(lab)?;
                del_finds_a_namespace_without_a_path(lab)?;
                the_vnic_returns_without_del(lab)?;
                the_container_keeps_the_vnic_until_the_profile_leaves(lab)
            })
        })
}

#[test]
#[ignore = "needs Podman and Go"]
fn cnitool_and_podman_use_the_plugin() -> Result<()> {
    let tools = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/tools");
    if !Path::new(tools).join("cnitool").exists() {
        let install = "PATH=$PATH:/usr/local/go/bin go install github.com/containernetworking/cni/cnitool@v1.1.2";
        shell::run(Command::new("sh").args(["-c", install]).env("GOBIN", tools))?;
    }
    with_vnic(Layout::with_servers(1), |lab| {
        // Unlike `ip netns exec`, this keeps /sys/fs/cgroup.
        let mut script = Command::new("nsenter");
        script.arg(format!("--net={}", path(lab.namespace("s1")?)));
        script.args(["unshare", "--mount", "sh", "-euxc", include_str!("containers.sh")]);
        script.current_dir(lab.run_dir()).env("TWINRAIL", lab.programs.twinrail()?).env("TOOLS", tools);
        shell::run(&mut script)?;
        is_on_host(lab, "s1")
    })
}

fn the_network_configuration_is_applied_or_refused(lab: &mut Lab) -> Result<()> {
    let container = container(lab, "options")?;
    for (code, key, value) in [
        (2, "runtimeConfig", json!({ "ips": ["10.70.0.20/24", "10.70.0.21/24"] })),
        (2, "runtimeConfig", json!({ "mac": "02:00:00:00:00:01" })),
        (2, "args", json!({ "cni": { "ips": ["10.70.0.21"] } })),
        (7, "runtimeConfig", json!({ "ips": "10.70.0.20" })),
        (7, "mtu", json!(9000)),
        (7, "mtu", json!("1400")),
        (7, "dns", json!("10.70.0.1")),
    ] {
        let config = network_with(key, value)?;
        fail(lab, &container, "ADD", &config, code)?;
        succeed(lab, &container, "DEL", &config)?;
    }
    let mut config: Value = network_with("mtu", json!(1400))?.parse()?;
    config["dns"] = json!({ "nameservers": [LAN_HOST], "search": ["example.com"] });
    config["runtimeConfig"] = json!({ "ips": ["10.70.0.20/24", "fd70::20"] });
    let result = succeed(lab, &container, "ADD", &config.to_string())?;
    ensure!(result["dns"] == config["dns"], "{result}");
    lab.kill("s1")?;
    lab.start("s1")?;
    lab.cli("s1")?.wait_until("server status", WITHIN, |it| it["ready"] == true)?;
    container.script("ip link show eth0 | grep 'mtu 1400'")?;
    reaches_lan(&container)
}

fn bad_requests_change_nothing(lab: &Lab) -> Result<()> {
    let (container, index) = (container(lab, "bad")?, lab.script("s1", "cat /sys/class/net/www/ifindex")?);
    container.ip("link add taken type bridge")?;
    lab.any_cli()?.run("profile create vm1 --vm --vnic net0,lan=prod,mac-pool=macs")?;
    lab.any_cli()?.run("profile deploy vm1 --server s1")?;
    for (code, variables, config) in [
        (1, "", NETWORK.replace("1.0.0", "0.2.0")),
        (2, "", network_with("ipam", json!({ "type": "dhcp" }))?),
        (2, "CNI_ARGS=IP=10.70.0.21", NETWORK.into()),
        (3, "CNI_NETNS=/dev/null", NETWORK.into()),
        (4, "CNI_NETNS=/proc/self/ns/net", NETWORK.into()),
        (4, "CNI_IFNAME=a\nlink", NETWORK.into()),
        (4, "CNI_IFNAME=taken", NETWORK.into()),
        (4, "CNI_CONTAINERID=", NETWORK.into()),
        (4, "CNI_ARGS=TWINRAIL_VNIC=other", NETWORK.into()),
        (6, "", "{".into()),
        (7, "", network_with("vnic", Value::Null)?),
        (7, "", NETWORK.to_owned() + &" ".repeat(1 << 20)),
        (101, "", network_with("vnic", "vm1".into())?),
    ] {
        let output = call(lab, &container, &format!("ADD {variables}"), &config)?;
        ensure!(output["code"] == code, "{variables} {config:.100}: {output}");
    }
    succeed(lab, &container, "DEL CNI_IFNAME=taken", NETWORK)?;
    container.ip("link show taken")?;
    ensure!(lab.script("s1", "cat /sys/class/net/www/ifindex")? == index, "the vNIC left the host");
    Ok(())
}

fn add_check_and_delete(lab: &Lab) -> Result<()> {
    let (first, second) = (container(lab, "first")?, container(lab, "second")?);
    let result = succeed(lab, &first, "ADD", NETWORK)?;
    let expected = json!({
        "cniVersion": "1.0.0",
        "interfaces": [{ "name": "eth0", "mac": lab.any_cli()?.vnic("shop", "www")?.mac, "sandbox": path(&first) }],
        "ips": [
            { "address": "10.70.0.20/24", "gateway": LAN_HOST, "interface": 0 },
            { "address": "fd70::20/64", "interface": 0 },
        ],
        "routes": [{ "dst": "0.0.0.0/0", "gw": LAN_HOST }],
    });
    ensure!(result == expected, "{result}");
    fail(lab, &second, "ADD", NETWORK, 100)?;
    succeed(lab, &second, "DEL", NETWORK)?;
    reaches_lan(&first)?;

    let with_result = network_with("prevResult", result)?;
    succeed(lab, &first, "CHECK", &with_result)?;
    first.script("ip -4 route flush table all exact 0/0; ip link set eth0 mtu 1300")?;
    fail(lab, &first, "CHECK", &with_result, 103)?;
    succeed(lab, &first, "DEL", NETWORK)?;
    succeed(lab, &first, "DEL", NETWORK)?;
    is_clean(&first)?;

    let chained = json!({ "cniVersion": "0.4.0", "name": "prod", "prevResult": { "interfaces": [{ "name": "lo" }] } });
    let result = succeed(lab, &second, "ADD CNI_ARGS=IgnoreUnknown=1;TWINRAIL_VNIC=shop", &chained.to_string())?;
    ensure!(result["ips"][1] == json!({ "address": "fd70::20/64", "interface": 1, "version": "6" }), "{result}");
    second.script("ip link show eth0 | grep 'mtu 1500'")?;
    reaches_lan(&second)?;
    succeed(lab, &second, "DEL", NETWORK)?;
    is_on_host(lab, "s1")
}

fn del_finds_a_namespace_without_a_path(lab: &Lab) -> Result<()> {
    let container = container(lab, "unnamed")?;
    succeed(lab, &container, "ADD", NETWORK)?;
    let _keeps_the_namespace = File::open(path(&container))?;
    succeed(lab, &container, "DEL CNI_NETNS= CNI_CONTAINERID=other", NETWORK)?;
    reaches_lan(&container)?;
    shell::run(Command::new("ip").args(["netns", "delete", container.name()]))?;
    succeed(lab, &container, "DEL", NETWORK)?;
    is_on_host(lab, "s1")
}

fn the_vnic_returns_without_del(lab: &Lab) -> Result<()> {
    let container = container(lab, "lost")?;
    container.script("echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6")?;
    fail(lab, &container, "ADD", NETWORK, 102)?;
    is_clean(&container)?;
    is_on_host(lab, "s1")?;

    container.script("echo 0 > /proc/sys/net/ipv6/conf/default/disable_ipv6")?;
    succeed(lab, &container, "ADD", NETWORK)?;
    shell::run(Command::new("ip").args(["netns", "delete", container.name()]))?;
    is_on_host(lab, "s1")?;
    succeed(lab, &container, "DEL", NETWORK)?;
    succeed(lab, &container, "DEL CNI_NETNS=", NETWORK).map(drop)
}

fn the_container_keeps_the_vnic_until_the_profile_leaves(lab: &mut Lab) -> Result<()> {
    let container = container(lab, "kept")?;
    succeed(lab, &container, "ADD", NETWORK)?;
    lab.any_cli()?.run(&format!("vnic update shop/www --route default@{LAN_HOST} --route 192.0.2.0/24"))?;
    lab.kill("s1")?;
    lab.start("s1")?;
    let is_running = |it: &Value| it["ready"] == true && it["applications"][0]["state"] == "APPLICATION_STATE_RUNNING";
    lab.cli("s1")?.wait_until("server status", WITHIN, is_running)?;
    reaches_lan(&container)?;

    lab.kill("s1")?;
    succeed(lab, &container, "DEL", NETWORK)?;
    lab.start("s1")?;
    is_on_host(lab, "s1")?;
    let with_result = network_with("prevResult", succeed(lab, &container, "ADD", NETWORK)?)?;
    container.script("ip route | grep 192.0.2.0/24")?;

    lab.power_cut(lab.any_cli()?.vnic("shop", "www")?.home())?;
    reaches_lan(&container)?;
    lab.any_cli()?.run("profile move shop --server s2")?;
    is_on_host(lab, "s2")?;
    wait_until(WITHIN, "the device's removal", || Ok(container.ip("link show eth0").is_err()))?;
    fail(lab, &container, "CHECK", &with_result, 103)?;
    succeed(lab, &container, "DEL", NETWORK)?;
    fail(lab, &container, "ADD", NETWORK, 11)
}

/// s1 has the vNIC shop/www, and an eth0 of its own.
fn with_vnic(layout: Layout, test: impl FnOnce(&mut Lab) -> Result<()>) -> Result<()> {
    in_lab(layout, |lab| {
        let cli = lab.start_cluster()?;
        lab.script("s1", "ip link add eth0 type bridge")?;
        cli.run_all(network_lines())?;
        let addresses = format!("address=10.70.0.20/24+fd70::20/64,route=default@{LAN_HOST}");
        cli.run(&format!("profile create shop --vnic www,lan=prod,mac-pool=macs,{addresses}"))?;
        cli.run("profile deploy shop --server s1")?;
        test(lab)?;
        lab.script("s1", "ip link show eth0").map(drop)
    })
}

fn container(lab: &Lab, name: &str) -> Result<Namespace> {
    Namespace::create(lab.id().namespace(name))
}

fn path(namespace: &Namespace) -> String {
    format!("/run/netns/{}", namespace.name())
}

fn network_with(key: &str, value: Value) -> Result<String> {
    let mut config: Value = NETWORK.parse()?;
    config[key] = value;
    Ok(config.to_string())
}

/// Runs the plugin on s1. `line` is the CNI command, followed by variables that replace the defaults.
fn call(lab: &Lab, container: &Namespace, line: &str, config: &str) -> Result<Value> {
    let input = lab.run_dir().join("cni.json");
    std::fs::write(&input, config)?;
    let variables = format!("CNI_CONTAINERID=c1 CNI_IFNAME=eth0 CNI_NETNS={} CNI_COMMAND={line}", path(container));
    let mut plugin = lab.command("s1", lab.programs.twinrail()?, &[])?;
    plugin.envs(variables.split(' ').filter_map(|it| it.split_once('='))).stdin(File::open(input)?);
    let output = plugin.output()?;
    let json = if output.stdout.is_empty() { Value::Null } else { serde_json::from_slice(&output.stdout)? };
    ensure!(output.status.success() == json["code"].is_null(), "{line}: {output:?}");
    Ok(json)
}

fn succeed(lab: &Lab, container: &Namespace, line: &str, config: &str) -> Result<Value> {
    let output = call(lab, container, line, config)?;
    ensure!(output["code"].is_null(), "{line} in {}: {output}", container.name());
    Ok(output)
}

fn fail(lab: &Lab, container: &Namespace, line: &str, config: &str, code: u32) -> Result<()> {
    let output = call(lab, container, line, config)?;
    ensure!(output["code"] == code, "{line} in {}: expected error {code}, got {output}", container.name());
    Ok(())
}

fn reaches_lan(namespace: &Namespace) -> Result<()> {
    let pings = format!("ping -c1 -W1 -I 10.70.0.20 {LAN_HOST}; ping -c1 -W1 -I fd70::20 {LAN_HOST_V6}");
    let script = format!("ip route | grep 'default via {LAN_HOST}'; {pings}");
    wait_until(WITHIN, &format!("{} to reach the LAN", namespace.name()), || Ok(namespace.script(&script).is_ok()))
}

fn is_on_host(lab: &Lab, server: &str) -> Result<()> {
    reaches_lan(lab.namespace(server)?)?;
    lab.namespace(server)?.ip("link show www")
}

fn is_clean(container: &Namespace) -> Result<()> {
    let left = container.script("ip link; ip -4 rule; ip -6 rule")?;
    ensure!(!left.contains("eth0") && !left.contains("7405:"), "left in {}:\n{left}", container.name());
    Ok(())
}
