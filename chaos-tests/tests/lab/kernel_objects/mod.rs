//! Every kernel object that an agent or a director creates is repaired or reported after its removal.
//!
//! The objects are the difference between two inventories, so the test also finds those of a new feature. Most repairs
//! take a second or two, so each round removes several unrelated objects: see [`Machine::next_round`].
//!
//! The set-up has no ESP, whose keys and policies `esp` removes, and no SCSI disks, RDMA or cgroups.

mod inventory;
mod traffic;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::scenario::{network_lines, wait_until};
use twinrail_lab::web::{self, Site};
use twinrail_lab::{Cli, Lab, Layout, storage};

use self::inventory::{Inventory, Kind, Object};
use self::traffic::Endpoint;
use super::harness::in_lab;
use super::recovery::runs_on;

const WITHIN: Duration = Duration::from_secs(10);
/// The profiles and their servers. Each has one vNIC, whose device has the profile's name.
const PROFILES: [(&str, &str); 5] = [("shop", "s1"), ("trunk", "s2"), ("vm2", "s2"), ("plain", "s3"), ("vm3", "s3")];

/// Why an object is not removed.
fn exemption(Object { kind, link, name }: &Object, value: &str) -> Option<&'static str> {
    let has = |words: &[&str]| words.iter().any(|word| name.contains(word));
    let is_internal = link.starts_with("twr_") && !link.starts_with("twr_v");
    Some(match kind {
        Kind::Attribute if name == "link" => "the peer of a veth is removed with the link",
        Kind::Attribute if name == "promiscuity" => "it counts open packet sockets, and no command resets it",
        Kind::Attribute if name == "address" && is_internal => "the kernel chooses this MAC, and no frame has it",
        Kind::Attribute if has(&["txqlen", "gso_max_size"]) => "an administrator may tune it; all frames still pass",
        Kind::Offload if value == "on" => "an administrator may switch an offload off; all frames still pass",
        Kind::Sysctl if name == "net.ipv6.conf.*.mtu" => "the kernel copies it from the link's MTU",
        Kind::Class if name.ends_with(" root") => "the kernel refuses to delete a class that has children",
        Kind::Route if has(&["table local", "fe80::/64"]) => "the kernel derives it from a link or an address",
        Kind::Route if has(&["proto ra", "expires"]) => "the kernel learns it from the LAN's router",
        Kind::Other if name.starts_with("33:33:") || name.starts_with("01:00:5e:00:00:01 ") => {
            "the kernel joins these multicast groups for a link or an address"
        }
        Kind::Other if name.starts_with("01:00:5e:7f:4a:") => {
            "a socket holds the beacons' multicast group, and without the group beacons are sent by unicast"
        }
        _ => return None,
    })
}

#[test]
fn every_kernel_object_is_repaired_or_reported() -> Result<()> {
    in_lab(Layout { san: true, applications: true, ..Layout::one_director(3).calm() }, |lab| {
        let names = lab.layout.directors_and_servers();
        let mut before = Vec::new();
        for name in &names {
            lab.script(name, inventory::REFERENCE_LINKS)?;
            before.push(inventory::take(lab, name)?);
        }
        let (cli, _array, site) = set_up(lab)?;
        let mut endpoints = endpoints(lab, &cli)?;
        wait_for_traffic(lab, &cli, &endpoints)?;
        let machines = names.into_iter().zip(&before).map(|(name, before)| Machine::compare(lab, name, before));
        let mut machines = machines.collect::<Result<Vec<_>>>()?;
        while machines.iter().any(|machine| !machine.pending.is_empty()) {
            let rounds: Vec<_> = machines.iter_mut().map(Machine::next_round).collect();
            for (machine, round) in machines.iter().zip(&rounds) {
                for (_, script) in round {
                    eprintln!("{}: {script}", machine.name);
                    lab.script(&machine.name, script)?;
                }
            }
            for (machine, round) in machines.iter_mut().zip(&rounds) {
                machine.wait_for_repair(lab, &cli, &endpoints)?;
                // A guest must be restarted after its own device was deleted, but not after any other removal.
                for (object, _) in round.iter().filter(|(object, _)| object.kind == Kind::Link) {
                    let is_deleted = |endpoint: &&mut Endpoint| endpoint.device == object.link;
                    let mut guests = endpoints.iter_mut().filter(is_deleted).filter(|it| it.guest.is_some());
                    guests.try_for_each(|endpoint| endpoint.start_guest(lab))?;
                }
            }
            wait_for_traffic(lab, &cli, &endpoints).with_context(|| format!("after the removal of {rounds:#?}"))?;
        }
        a_failed_repair_is_reported(lab, &cli, &endpoints)?;
        runs_on(&cli, "s1")?;
        site.wait_for(lab, |starts| !starts.is_empty())?;
        // Only the guests block the removal of the repaired devices.
        drop(endpoints);
        cli.run_all(PROFILES.map(|(profile, _)| format!("profile undeploy {profile}")))
    })
}

/// Another filter takes the priority of a virtual machine's filter, while the agent is paused.
fn a_failed_repair_is_reported(lab: &Lab, cli: &Cli, endpoints: &[Endpoint]) -> Result<()> {
    let agent = lab.pid("s2")?;
    let place = "dev vm2 ingress pref 7405";
    let replace = format!("tc filter delete {place}; tc filter add {place} protocol ip bpf bytecode '1,6 0 0 0'");
    lab.script("s2", &format!("kill -STOP {agent}; trap 'kill -CONT {agent}' EXIT; {replace}"))?;
    cli.wait_until("vnic show vm2/www", WITHIN, |vnic| vnic["device"]["reason"] == "REASON_DEVICE_FAILED")?;
    lab.script("s2", &format!("tc filter delete {place}"))?;
    wait_for_traffic(lab, cli, endpoints)
}

/// s1 and s2 use the kernel datapath, and s3 uses the user-space datapath.
fn set_up(lab: &mut Lab) -> Result<(Cli, Array, Site)> {
    let cli = lab.start_directors()?;
    for (server, datapath) in [("s1", "kernel"), ("s2", "kernel"), ("s3", "user")] {
        lab.start_with(server, |config| _ = config.insert("carrier".into(), datapath.into()))?;
    }
    cli.wait_until("server list", WITHIN, |servers| servers[2].is_object())?;
    cli.run_all(network_lines())?;
    cli.run_all([storage::POOL_LINE, web::POOL_LINE, "qos create gold --min 100Mbps --max 1Gbps"])?;
    cli.set_access_list("create", "all", &["allow in", "allow out"])?;
    let mut array = Array::start(lab, None)?;
    let site = Site::create(&cli, &mut array, "shop")?.format()?;
    let vnic = "lan=prod,mac-pool=macs,device-name={profile}";
    cli.run_all([
        &format!("vnic update shop/www --address fd70::99/64 --route default@{LAN_HOST} --route default@fd70::1"),
        "vnic update shop/www --qos gold --access-list all",
        &format!("profile create trunk --vnic www,{vnic}"),
        "vnic update trunk/www --trunk 10,20",
        &format!("profile create plain --vnic www,{vnic}"),
        &format!("profile create vm2 --vm --vnic www,{vnic}"),
        &format!("profile create vm3 --vm --vnic www,{vnic}"),
    ])?;
    cli.run_all(PROFILES.map(|(profile, server)| format!("profile deploy {profile} --server {server}")))?;
    site.wait_for_starts(lab, &["s1"])?;
    Ok((cli, array, site))
}

fn endpoints(lab: &Lab, cli: &Cli) -> Result<Vec<Endpoint>> {
    let endpoint = |(device, machine)| {
        let mac = cli.vnic(device, "www")?.mac.parse()?;
        let mut endpoint = Endpoint { machine, device, mac, vlan: (device == "trunk").then_some(10), guest: None };
        if device.starts_with("vm") {
            endpoint.start_guest(lab)?;
        }
        Ok(endpoint)
    };
    PROFILES.into_iter().map(endpoint).collect()
}

fn wait_for_traffic(lab: &Lab, cli: &Cli, endpoints: &[Endpoint]) -> Result<()> {
    endpoints.iter().try_for_each(|endpoint| {
        let works = || Ok(status(cli, endpoint)?["state"] == "DEVICE_STATE_UP" && endpoint.has_traffic(lab)?);
        wait_until(WITHIN, &format!("{} to be up and pass traffic", endpoint.device), works)
    })
}

fn status(cli: &Cli, endpoint: &Endpoint) -> Result<serde_json::Value> {
    Ok(cli.poll(&format!("profile show {}", endpoint.device))?["vnics"]["www"]["device"].take())
}

struct Machine {
    name: String,
    /// What Twinrail has created or changed.
    created: Inventory,
    /// The objects that are yet to be removed, with their scripts.
    pending: Vec<(Object, String)>,
}

impl Machine {
    fn compare(lab: &Lab, name: String, before: &Inventory) -> Result<Self> {
        let after = inventory::take(lab, &name)?;
        let default = |object: &Object| inventory::default_value(object, before, &after);
        let mut created = after.clone();
        created.retain(|object, value| default(object) != Some(value) && exemption(object, value).is_none());
        ensure!(!created.is_empty(), "the inventories of {name} do not differ");
        let removal = |object: &Object| object.removal(default(object));
        let unknown: Vec<_> = created.iter().filter(|(object, _)| removal(object).is_none()).collect();
        ensure!(unknown.is_empty(), "this test cannot remove {unknown:?} from {name}; add commands or exemptions");
        let pending = created.keys().filter_map(|object| Some((object.clone(), removal(object)?))).collect();
        Ok(Self { name, created, pending })
    }

    /// Takes one object of each group. A link and its state have a round to themselves, since all else depends on them.
    fn next_round(&mut self) -> Vec<(Object, String)> {
        if self.pending.first().is_some_and(|(object, _)| matches!(object.kind, Kind::Link | Kind::Flag)) {
            return vec![self.pending.remove(0)];
        }
        // Within a group, the removal or the repair of one object may affect another.
        let group = |object: &Object| match object.kind {
            Kind::Qdisc if object.name.ends_with("clsact") => (Kind::Filter, None),
            Kind::Qdisc | Kind::Class => (Kind::Class, object.name.split(' ').nth(1).map(str::to_owned)),
            Kind::Route | Kind::Rule => (Kind::Address, None),
            Kind::Sysctl if object.name.contains("arp_") => (Kind::Address, None),
            Kind::Loop => (Kind::Mount, None),
            kind => (kind, None),
        };
        let mut groups = BTreeSet::new();
        self.pending.extract_if(.., |(object, _)| groups.insert(group(object))).collect()
    }

    /// Waits until all objects are back. If a vNIC is reported as down instead, it undoes the change of that device, as
    /// an administrator would.
    fn wait_for_repair(&mut self, lab: &Lab, cli: &Cli, endpoints: &[Endpoint]) -> Result<()> {
        let mut missing = Inventory::new();
        let is_repaired = || {
            let present = inventory::take(lab, &self.name)?;
            missing.clone_from(&self.created);
            missing.retain(|object, value| present.get(object) != Some(value));
            for (object, value) in &missing {
                let reason = match (object.kind, object.name.as_str()) {
                    (Kind::Flag, "UP") => "REASON_LINK_DOWN",
                    (Kind::Attribute, "address") => "REASON_WRONG_MAC",
                    _ => continue,
                };
                let Some(endpoint) = endpoints.iter().find(|it| it.device == object.link) else { continue };
                if status(cli, endpoint)?["reason"] == reason {
                    eprintln!("{}: {} is reported with {reason}", self.name, object.link);
                    lab.script(&self.name, &object.assignment(value).context("a setting")?)?;
                }
            }
            Ok(missing.is_empty())
        };
        let waited = wait_until(WITHIN, "a repair or a report", is_repaired);
        waited.with_context(|| format!("{} lacks {missing:#?}", self.name))
    }
}
