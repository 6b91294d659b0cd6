//! Faults of paths that keep their link: a place, the traffic that is affected there, and what happens to it.

use std::fmt::{self, Write as _};
use std::path::Path;
use std::time::SystemTime;

use anyhow::{Result, bail};
use twinrail_harness::damage::{Damage, Direction, Manner, Traffic};
use twinrail_lab::{Lab, Namespace, Segment, port, shell};

const TABLE: &str = "path_fault";
/// A flapping fault ends by itself after this number of seconds.
const FLAPS_FOR_S: u64 = 1200;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathFault {
    /// The machine whose cables are affected. `None` is the whole switch.
    pub machine: Option<String>,
    pub segments: Vec<Segment>,
    pub damage: Damage,
}

impl PathFault {
    pub fn at(machine: &str, segments: &[Segment], traffic: Traffic, manner: Manner) -> Self {
        let damage = Damage { traffic, manner, direction: Direction::Both };
        Self { machine: Some(machine.to_owned()), segments: segments.to_vec(), damage }
    }

    /// The nftables rules for packets that these expressions select.
    fn rules(&self, selectors: impl Iterator<Item = String>) -> Result<String> {
        let matches = match self.damage.traffic {
            Traffic::All => vec![String::new()],
            Traffic::Tcp => vec!["meta l4proto tcp".to_owned()],
            Traffic::Udp => vec!["meta l4proto udp".to_owned()],
            // Without neighbour discovery, nothing would pass.
            Traffic::Multicast => vec!["meta pkttype multicast meta l4proto udp".to_owned()],
            Traffic::Large => vec!["meta length > 1000".to_owned()],
            Traffic::Port(port) => {
                [format!("meta l4proto {{ tcp, udp }} th dport {port}"), format!("tcp sport {port}")].into()
            }
        };
        let verdict = match self.damage.manner {
            Manner::Drop => "drop".to_owned(),
            Manner::Reject => "reject".to_owned(),
            Manner::Lose(percent) => format!("numgen random mod 100 < {percent} drop"),
            Manner::Delay(_) => bail!("the lab cannot delay packets; the simulator can"),
            Manner::Flap => "jump flap".to_owned(),
        };
        let mut rules = String::new();
        for selector in selectors {
            matches.iter().try_for_each(|traffic| writeln!(rules, "{selector} {traffic} {verdict}"))?;
        }
        Ok(rules)
    }
}

impl fmt::Display for PathFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { machine, segments, damage } = self;
        let segments: Vec<&str> = segments.iter().map(|segment| segment.bridge()).collect();
        let place = machine.as_deref().unwrap_or("switch");
        write!(formatter, "{place} {}: {damage}", segments.join("+"))
    }
}

/// Replaces any earlier such fault.
pub fn impair(lab: &Lab, fault: &PathFault) -> Result<()> {
    repair(lab)?;
    let machines = fault.machine.clone().map_or_else(|| lab.layout.directors_and_servers(), |name| vec![name]);
    // A bridge cannot answer, so the machines' own firewalls reject.
    if fault.damage.manner == Manner::Reject {
        let devices = fault.segments.iter().map(|segment| segment.device()).collect::<Vec<_>>().join(", ");
        let mut chains = String::new();
        for (hook, key) in fault.damage.direction.select(("input", "iifname"), ("output", "oifname")) {
            chains += &chain(hook, &fault.rules([format!("{key} {{ {devices} }}")].into_iter())?);
        }
        return machines.iter().try_for_each(|name| replace_table(lab.namespace(name)?, "inet", &chains));
    }
    let ports = machines.iter().flat_map(|name| fault.segments.iter().map(|segment| port(name, *segment)));
    let ports = ports.collect::<Vec<_>>().join(", ");
    let rules =
        fault.rules(fault.damage.direction.select("oifname", "iifname").map(|key| format!("{key} {{ {ports} }}")))?;
    let flap = if fault.damage.manner == Manner::Flap { flap_chain()? } else { String::new() };
    replace_table(&lab.fabric, "bridge", &(flap + &chain("forward", &rules)))
}

/// Ends the fault of [`impair`].
pub fn repair(lab: &Lab) -> Result<()> {
    replace_table(&lab.fabric, "bridge", "")?;
    lab.layout.directors_and_servers().iter().try_for_each(|name| replace_table(lab.namespace(name)?, "inet", ""))
}

fn chain(hook: &str, rules: &str) -> String {
    format!("chain {hook} {{\ntype filter hook {hook} priority 0;\n{rules}}}\n")
}

fn flap_chain() -> Result<String> {
    let start = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
    let mut rules = String::new();
    for second in 0..FLAPS_FOR_S {
        let verdict = if second % 2 == 0 { "drop" } else { "return" };
        writeln!(rules, "meta time < {} {verdict}", start + second + 1)?;
    }
    Ok(format!("chain flap {{\n{rules}}}\n"))
}

fn replace_table(namespace: &Namespace, family: &str, chains: &str) -> Result<()> {
    let table = format!("table {family} {TABLE}");
    let text = format!("add {table}\ndelete {table}\n{table} {{\n{chains}}}\n");
    shell::run_with_input(&mut namespace.command(Path::new("nft"), &["-f", "-"]), &text).map(drop)
}
