//! The datapath of a director or a server with a hand-written table, for tests and measurements that need real
//! processes in network namespaces. It grants itself its lease, and sends by the first director that it hears.
//!
//! ```text
//!   static-machine director|server NAME A,B [--recorder FILE] [--missed-hellos N] [--carrier kernel|user]
//!                  [--hello-ms N] [--lease-ms N] [--overlap-ms N] [--patient yes] [--udp-super-frames no]
//! ```
//!
//! It reads one command per line from standard input, answers each with one line, and exits when the input ends.
//!
//! ```text
//!   peer director|server NAME A,B          lan NAME DEVICE
//!   adapter ID EPOCH MAC LAN VLAN SERVER carry|hold|standby [MAC…|any]  (director; VLAN: native, access-10, trunk-10-20)
//!   adapter ID EPOCH MAC MTU DEVICE HOME[+SUCCESSOR…]|- [further]        (server)
//!   qos LINK_MBPS|off          policy ID MIN MAX PRIORITY          qos-status
//!   address ID LAN VLAN IP          (director; after `adapter`)          claims
//!   server-lease ID          (for three seconds)
//!   remove ID          publish          lease on|off          paths          counters          events          carried
//! ```

use std::collections::BTreeMap;
use std::io::BufRead;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use twinrail_datapath::edge::tap::{OpenTaps, TapDevices};
use twinrail_datapath::{
    AdapterQos, Carried, Carry, Counters, DatapathChoice, DirectorAdapter, DirectorConfig, DirectorDatapath,
    DirectorTable, Event, Grant, LanPort, OwnedAddress, PathState, Peer, QosTable, RailsConfig, RefusedClaim,
    ServerAdapter, ServerConfig, ServerDatapath, ServerTable, monotonic_ns,
};
use twinrail_proto::domain::{AdapterId, AllowedMacs, Epoch, MacAddress, Mtu, Name, RailAddresses, VlanId, VlanMode};

type Failure = Box<dyn std::error::Error>;

/// With `--patient` no pause of a busy machine counts as a failure.
const PATIENCE: Duration = Duration::from_secs(60);
const SERVER_LEASE: Duration = Duration::from_secs(3);

const USAGE: &str = "usage: static-machine director|server NAME A,B [OPTION VALUE]…";

/// Events that nobody has asked for yet. A test machine has few of them.
static EVENTS: Mutex<Vec<String>> = Mutex::new(Vec::new());

enum Machine {
    Director(Arc<DirectorDatapath>),
    Server(Box<ServerDatapath>),
}

/// The table that the commands build up.
#[derive(Default)]
struct Table {
    directors: Vec<Peer>,
    servers: Vec<Peer>,
    lans: Vec<LanPort>,
    addresses: Vec<OwnedAddress>,
    carried: BTreeMap<AdapterId, DirectorAdapter>,
    used: BTreeMap<AdapterId, ServerAdapter>,
    qos: Option<QosTable>,
}

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let [role, _, addresses, options @ ..] = &words[..] else { return Err(USAGE.into()) };
    let mut rails = RailsConfig::new("static", rail_addresses(addresses)?);
    let (mut recorder, mut lease_time) = (None, Duration::from_millis(300));
    for option in options.chunks(2) {
        match option {
            ["--recorder", file] => recorder = Some(file.into()),
            ["--missed-hellos", number] => rails.tempo.missed_hellos = number.parse()?,
            ["--hello-ms", number] => {
                let interval = Duration::from_millis(number.parse()?);
                rails.tempo.hello_interval = interval;
                rails.tempo.longest_pause = rails.tempo.longest_pause.max(6 * interval);
            }
            ["--overlap-ms", number] => rails.overlap = Duration::from_millis(number.parse()?),
            ["--lease-ms", number] => lease_time = Duration::from_millis(number.parse()?),
            ["--patient", "yes"] => {
                (rails.tempo.missed_hellos, rails.tempo.longest_pause, lease_time) = (6_000, PATIENCE, PATIENCE);
            }
            ["--udp-super-frames", "no"] => rails.accepts_udp_super_frames = false,
            ["--carrier", "kernel"] => rails.datapath = DatapathChoice::Kernel,
            ["--carrier", "user"] => rails.datapath = DatapathChoice::User,
            _ => return Err(USAGE.into()),
        }
    }
    let lease = Arc::new(AtomicBool::new(true));
    let mut lease_thread = None;
    let machine = match *role {
        "director" => {
            let datapath = Arc::new(DirectorDatapath::start(
                DirectorConfig { rails, threads: 3, recorder },
                Box::new(note_event),
            )?);
            lease_thread = Some(grant_leases(Arc::downgrade(&datapath), Arc::clone(&lease), lease_time));
            Machine::Director(datapath)
        }
        "server" => {
            let choose =
                |current, heard: &[Option<Duration>]| heard.iter().position(Option::is_some).unwrap_or(current);
            let (config, devices) =
                (ServerConfig { rails, choose, recorder }, Box::new(TapDevices::new(OpenTaps::new(), |_| {})));
            Machine::Server(Box::new(ServerDatapath::start(config, devices, Box::new(note_event))?))
        }
        other => return Err(format!("unknown role {other:?}; expected director or server").into()),
    };
    let mut table = Table::default();
    for line in std::io::stdin().lock().lines() {
        match obey(&machine, &mut table, &lease, &line?) {
            Ok(answer) => println!("{answer}"),
            Err(error) => println!("error {error}"),
        }
    }
    drop(machine);
    // If the lease thread holds the last reference, the datapath is removed from the kernel on that thread.
    if let Some(thread) = lease_thread {
        thread.join().map_err(|_| "the lease thread panicked")?;
    }
    Ok(())
}

fn note_event(event: Event) {
    let line = format!("{} {event:?}", monotonic_ns());
    EVENTS.lock().unwrap_or_else(PoisonError::into_inner).push(line);
}

fn grant_leases(datapath: std::sync::Weak<DirectorDatapath>, on: Arc<AtomicBool>, time: Duration) -> JoinHandle<()> {
    std::thread::spawn(move || {
        while let Some(datapath) = datapath.upgrade() {
            let asked_at = monotonic_ns();
            if on.load(Ordering::Relaxed) {
                datapath.extend_lease(Grant { asked_at, until: asked_at + time.as_nanos() as u64 });
            }
            drop(datapath);
            std::thread::sleep(Duration::from_millis(20));
        }
    })
}

fn obey(machine: &Machine, table: &mut Table, lease: &AtomicBool, line: &str) -> Result<String, Failure> {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words[..] {
        ["peer", "director", name, rails] => table.directors.push(peer(name, rails)?),
        ["peer", "server", name, rails] => table.servers.push(peer(name, rails)?),
        ["lan", lan, device] => table.lans.push(LanPort { lan: Name::new(lan)?, device: device.into() }),
        ["adapter", id, epoch, mac, lan, mode, server, state @ ("carry" | "hold" | "standby"), ref macs @ ..] => {
            let state = match state {
                "hold" => Carry::Hold,
                "standby" => Carry::Standby,
                _ => Carry::Carry,
            };
            let (id, epoch, mac) = identity(id, epoch, mac)?;
            let (lan, vlan, server) = (Name::new(lan)?, vlan(mode)?, Name::new(server)?);
            let allowed_macs = AllowedMacs::parse(macs)?;
            let filter = Default::default();
            let may_claim = Vec::new();
            table.carried.insert(
                id,
                DirectorAdapter { id, epoch, mac, allowed_macs, lan, vlan, filter, may_claim, server, state },
            );
        }
        ["adapter", id, epoch, mac, mtu, name, home, ref more @ ..] => {
            let (id, epoch, mac) = identity(id, epoch, mac)?;
            let mut directors = home.split('+').filter(|it| *it != "-").map(Name::new);
            let (home, successors) = (directors.next().transpose()?, directors.collect::<Result<_, _>>()?);
            let (mtu, name) = (Mtu::new(mtu.parse()?)?, Name::new(name)?);
            let further_macs = !more.is_empty();
            table.used.insert(
                id,
                ServerAdapter {
                    id,
                    epoch,
                    mac,
                    further_macs,
                    mtu,
                    name,
                    home,
                    successors,
                    avoided: Vec::new(),
                    vm: None,
                    network: None,
                    paused: false,
                },
            );
        }
        ["address", id, lan, vlan, address] => {
            let (owner, address) = (AdapterId(id.parse()?), address.parse()?);
            table.addresses.push(OwnedAddress { lan: Name::new(lan)?, vlan: vlan.parse()?, address, owner });
            table.carried.entry(owner).and_modify(|adapter| adapter.may_claim.push(address));
        }
        ["claims"] => {
            let Machine::Director(datapath) = machine else { return Err("only a director checks claims".into()) };
            let describe = |claim: &RefusedClaim| format!("{}:{}:{}", claim.claimant.0, claim.address, claim.owner.0);
            return Ok(datapath.refused_claims().iter().map(describe).collect::<Vec<_>>().join(" "));
        }
        ["qos", "off"] => table.qos = None,
        ["qos", mbps] => {
            let (qos, mbps) = (table.qos.get_or_insert_default(), mbps.parse()?);
            qos.rail_mbps = Some(mbps);
            qos.port_mbps = table.lans.iter().map(|it| (it.device.clone(), mbps)).collect();
        }
        ["policy", id, min, max, priority] => {
            let policy = AdapterQos {
                min_mbps: min.parse()?,
                max_mbps: max.parse()?,
                burst_kib: 0,
                priority: priority.parse()?,
            };
            table.qos.get_or_insert_default().policies.insert(AdapterId(id.parse()?), policy);
        }
        ["qos-status"] => {
            return Ok(match machine {
                Machine::Director(datapath) => format!("{:?}", datapath.qos_status()),
                Machine::Server(datapath) => format!("{:?}", datapath.qos_status()),
            });
        }
        ["remove", id] => {
            let id = AdapterId(id.parse()?);
            table.carried.remove(&id);
            table.used.remove(&id);
        }
        ["publish"] => return Ok(publish(machine, table)),
        ["lease", state] => lease.store(state == "on", Ordering::Relaxed),
        ["server-lease", id] => {
            let Machine::Director(datapath) = machine else { return Err("only a director has leases".into()) };
            let asked_at = monotonic_ns();
            let grant = Grant { asked_at, until: asked_at + SERVER_LEASE.as_nanos() as u64 };
            datapath.extend_server_lease(grant, &[AdapterId(id.parse()?)]);
        }
        ["paths"] => return Ok(paths(machine)),
        ["events"] => {
            return Ok(std::mem::take(&mut *EVENTS.lock().unwrap_or_else(PoisonError::into_inner)).join("; "));
        }
        ["carried"] => return carried(machine),
        ["counters"] => return Ok(counters(machine)),
        _ => return Err(format!("no such command: {line:?}").into()),
    }
    Ok("ok".into())
}

fn publish(machine: &Machine, table: &Table) -> String {
    let (directors, servers) = (table.directors.clone(), table.servers.clone());
    let report = match machine {
        Machine::Director(datapath) => {
            let adapters = table.carried.values().cloned().collect();
            datapath.publish(DirectorTable {
                directors,
                servers,
                lans: table.lans.clone(),
                adapters,
                addresses: table.addresses.clone(),
                qos: table.qos.clone(),
            })
        }
        Machine::Server(datapath) => datapath.publish(ServerTable {
            directors,
            adapters: table.used.values().cloned().collect(),
            assigned: true,
            qos: table.qos.clone(),
        }),
    };
    let problems: Vec<String> = report.problems.iter().map(ToString::to_string).collect();
    if problems.is_empty() { "ok".into() } else { format!("problems {}", problems.join("; ")) }
}

fn paths(machine: &Machine) -> String {
    let paths = match machine {
        Machine::Director(datapath) => datapath.paths(),
        Machine::Server(datapath) => datapath.paths(),
    };
    let show = |PathState { peer, rail, up, low_mtu, .. }: &PathState| {
        let mtu = low_mtu.map(|it| format!(":{}", it.passes)).unwrap_or_default();
        format!("{}/{rail}={}{mtu}", peer.name(), if *up { "up" } else { "down" })
    };
    paths.iter().map(show).collect::<Vec<_>>().join(" ")
}

fn carried(machine: &Machine) -> Result<String, Failure> {
    let Machine::Server(datapath) = machine else { return Err("this command is only available on a server".into()) };
    let show = |(id, it): (AdapterId, Carried)| {
        let by = it.successor.map(|it| format!(" by {it}")).unwrap_or_default();
        format!("{id}: {:?}{by}", it.datapath)
    };
    Ok(datapath.carried().into_iter().map(show).collect::<Vec<_>>().join("; "))
}

fn counters(machine: &Machine) -> String {
    let Counters { drops, adapters, messages_sent, messages_received, messages_fragmented } = match machine {
        Machine::Director(datapath) => datapath.counters(),
        Machine::Server(datapath) => datapath.counters(),
    };
    let mut words = vec![format!("sent={messages_sent} received={messages_received} fragmented={messages_fragmented}")];
    words.extend(drops.iter().filter(|it| *it.1 > 0).map(|(cause, count)| format!("{}={count}", cause.name())));
    for (id, it) in adapters {
        words.push(format!("{id}:from={} {id}:to={}", it.from_server.frames, it.to_server.frames));
        words.push(format!("{id}:from-octets={} {id}:to-octets={}", it.from_server.bytes, it.to_server.bytes));
        words.extend(it.drops.iter().map(|(cause, count)| format!("{id}:{}={count}", cause.name())));
    }
    words.join(" ")
}

fn identity(id: &str, epoch: &str, mac: &str) -> Result<(AdapterId, Epoch, MacAddress), Failure> {
    Ok((AdapterId(id.parse()?), Epoch(epoch.parse()?), mac.parse()?))
}

fn vlan(text: &str) -> Result<VlanMode, Failure> {
    let ids = |text: &str| text.split('-').map(|it| Ok(VlanId::new(it.parse()?)?)).collect::<Result<_, Failure>>();
    match text.split_once('-') {
        None if text == "native" => Ok(VlanMode::Native),
        Some(("access", id)) => Ok(VlanMode::Access(VlanId::new(id.parse()?)?)),
        Some(("trunk", list)) => Ok(VlanMode::Trunk(ids(list)?)),
        _ => Err(format!("no VLAN mode: {text:?}").into()),
    }
}

fn peer(name: &str, rails: &str) -> Result<Peer, Failure> {
    Ok(Peer { name: Name::new(name)?, rails: rail_addresses(rails)? })
}

fn rail_addresses(text: &str) -> Result<RailAddresses, Failure> {
    let (a, b) = text.split_once(',').ok_or("expected two addresses: A,B")?;
    Ok(RailAddresses { a: a.parse()?, b: b.parse()? })
}
