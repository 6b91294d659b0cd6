//! Attributes the paths that work badly to as few causes as possible. The texts have no figures, which would change the
//! list all the time.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_control::Impairment;
use twinrail_proto::domain::Severity::Warning;
use twinrail_proto::domain::{Name, PathGrades, Rail, ResourceKey, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;

use super::findings::{CLUSTER, Findings};
use super::observed::{Observed, Path};

/// More machines than this with the same fault on one rail point to the rail itself.
const MAX_CULPRITS: usize = 2;

pub(super) fn check(observed: &Observed, findings: &mut Findings) {
    check_links(observed, findings);
    check_ports(observed, findings);
    check_uplinks(observed, findings);
}

fn check_links(observed: &Observed, findings: &mut Findings) {
    for rail in Rail::ALL {
        for culprit in culprits(observed, rail, |grades| grades.link.is_fault()) {
            let text = format!("rail {rail} loses or delays packets {}", culprit.place());
            findings.add_part(Warning, &culprit.subject(), &format!("rail {rail}"), Reason::PathDegraded, text);
        }
    }
}

/// One firewall usually blocks several ports, or both rails.
fn check_ports(observed: &Observed, findings: &mut Findings) {
    let mut blocked: BTreeMap<Culprit<'_>, Vec<String>> = BTreeMap::new();
    for (index, (protocol, number, _)) in PathGrades::default().ports().into_iter().enumerate() {
        // A lossy link also makes some connections fail.
        let is_bad = |grades: &PathGrades| grades.ports()[index].2.is_fault() && !grades.link.is_fault();
        for rail in Rail::ALL {
            for culprit in culprits(observed, rail, is_bad) {
                blocked.entry(culprit).or_default().push(format!("{protocol} port {number} on rail {rail}"));
            }
        }
    }
    for (culprit, ports) in blocked {
        let text = format!("ports are blocked or unreliable {}: {}", culprit.place(), ports.join(", "));
        let part = if let Culprit::Between(_, other) = culprit { other.to_string() } else { String::new() };
        findings.add_part(Warning, &culprit.subject(), &part, Reason::PortBlocked, text);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Culprit<'a> {
    Rail,
    Machine(&'a ResourceKey),
    /// One path does not show which of its ends is at fault.
    Between(&'a ResourceKey, &'a ResourceKey),
}

impl Culprit<'_> {
    fn subject(self) -> String {
        match self {
            Self::Rail => CLUSTER.to_owned(),
            Self::Machine(machine) | Self::Between(machine, _) => machine.to_string(),
        }
    }

    fn place(self) -> String {
        let describe = |machine: &ResourceKey| format!("{} {}", machine.kind.noun(), machine.name);
        match self {
            Self::Rail => "for many machines".to_owned(),
            Self::Machine(machine) => format!("at {}", describe(machine)),
            Self::Between(one, other) => format!("between {} and {}", describe(one), describe(other)),
        }
    }
}

/// Repeatedly blames the machine that has bad paths to the most others.
fn culprits(observed: &Observed, rail: Rail, is_bad: impl Fn(&PathGrades) -> bool) -> Vec<Culprit<'_>> {
    let mut peers: BTreeMap<&ResourceKey, BTreeSet<&ResourceKey>> = BTreeMap::new();
    let bad = observed.graded_paths.iter().filter(|(path, grades)| path.rail == rail && is_bad(grades));
    for (Path { machine, director, .. }, _) in bad {
        peers.entry(machine).or_default().insert(director);
        peers.entry(director).or_default().insert(machine);
    }
    let mut found = Vec::new();
    while let Some((&machine, others)) = peers.iter().max_by_key(|(_, others)| others.len()) {
        let Some(other) = others.first() else { break };
        if found.len() == MAX_CULPRITS {
            return vec![Culprit::Rail];
        }
        found.push(if others.len() == 1 { Culprit::Between(machine, other) } else { Culprit::Machine(machine) });
        peers.remove(machine);
        peers.values_mut().for_each(|others| _ = others.remove(machine));
    }
    found
}

fn check_uplinks(observed: &Observed, findings: &mut Findings) {
    for ((director, impairment), _) in observed.impairments.iter().filter(|(_, grade)| grade.is_fault()) {
        let Some(network) = network_of(impairment) else { continue };
        let name = format!("{} {}", network.kind.noun(), network.name);
        let (reason, text) = match impairment {
            Impairment::Refused { .. } => (
                Reason::ArrayRefusesDirector,
                format!("the array of {name} shows its target to other directors, but not to {director}"),
            ),
            _ => (Reason::UplinkDegraded, format!("the uplink of director {director} to {name} loses packets")),
        };
        findings.add_part(
            Warning,
            &resource_name(ResourceKind::Director, director),
            &network.to_string(),
            reason,
            text,
        );
    }
    for network in observed.unexplained_losses.iter().filter_map(network_of) {
        let name = format!("{} {}", network.kind.noun(), network.name);
        let text =
            format!("{name} loses packets. No director is clearly worse than the others, so no adapter is moved");
        findings.add(Warning, &network.to_string(), Reason::UplinkDegraded, text);
    }
    for ((san, portal), directors) in &observed.lossy_portals {
        let directors = directors.iter().map(Name::as_str).collect::<Vec<_>>().join(", ");
        let text = format!("portal {portal} of SAN {san} loses packets of {directors}");
        findings.add_part(Warning, &format!("sans/{san}"), portal, Reason::UplinkDegraded, text);
    }
}

fn network_of(impairment: &Impairment) -> Option<ResourceKey> {
    match impairment.clone() {
        Impairment::LanLoss { lan } => Some(ResourceKey { kind: ResourceKind::Lan, name: lan }),
        Impairment::SanLoss { san } | Impairment::Refused { san } => {
            Some(ResourceKey { kind: ResourceKind::San, name: san })
        }
        Impairment::DiskPort { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Grade;

    use super::*;

    /// The texts for three directors and two servers, whose selected paths on rail A have these grades.
    fn texts(grades: PathGrades, is_affected: impl Fn([&str; 2]) -> bool) -> Vec<String> {
        let key = |name: &str| {
            let kind = if name.starts_with('d') { ResourceKind::Director } else { ResourceKind::Server };
            ResourceKey { kind, name: name.parse().unwrap() }
        };
        let mut observed = Observed::default();
        for from in ["d1", "d2", "d3", "s1", "s2"] {
            for to in ["d1", "d2", "d3"].into_iter().filter(|to| *to != from && is_affected([from, to])) {
                observed
                    .graded_paths
                    .push((Path { machine: key(from), director: key(to), rail: Rail::A, up: true }, grades));
            }
        }
        let mut findings = Findings::default();
        check(&observed, &mut findings);
        findings.into_causes().into_values().map(|finding| finding.text).collect()
    }

    #[test]
    fn each_fault_has_one_culprit() {
        let firewall = PathGrades { control_port: Grade::Blocked, disk_port: Grade::Poor, ..PathGrades::default() };
        let cable = PathGrades { link: Grade::Marginal, ..firewall };
        let places: [(&[&str], _); 4] = [
            (&["s1"], "at server s1"),
            (&["d2"], "at director d2"),
            (&["s1", "d2"], "between server s1 and director d2"),
            (&[], "for many machines"),
        ];
        for (machines, place) in places {
            let is_affected = |ends: [&str; 2]| machines.iter().all(|machine| ends.contains(machine));
            assert_eq!(texts(cable, is_affected), [format!("rail A loses or delays packets {place}")]);
            let ports = "TCP port 7402 on rail A, TCP port 7404 on rail A";
            assert_eq!(texts(firewall, is_affected), [format!("ports are blocked or unreliable {place}: {ports}")]);
        }
    }
}
