//! Attributes the paths that are down to as few causes as possible: a rail, a machine's cable, or single paths.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Rail, ResourceKey, Severity};
use twinrail_proto::grpc::v1::Reason;

use super::findings::{CLUSTER, Findings};
use super::observed::{Observed, Path};

pub fn check(observed: &Observed, findings: &mut Findings) {
    for rail in Rail::ALL {
        let paths = observed.paths.iter().filter(|path| path.rail == rail);
        let (up, down): (Vec<&Path>, Vec<&Path>) = paths.partition(|path| path.up);
        let part = format!("rail {rail}");
        if up.is_empty() && down.len() > 1 {
            let text = format!("rail {rail} is down for all machines");
            findings.add_part(Severity::Warning, CLUSTER, &part, Reason::RailDown, text);
        } else if !down.is_empty() {
            for (machine, fault) in faults(&up, &down) {
                let text = format!("{} {} {fault} on rail {rail}", machine.kind.noun(), machine.name);
                findings.add_part(Severity::Warning, &machine.to_string(), &part, Reason::PathDown, text);
            }
        }
    }
}

fn faults<'a>(up: &[&Path], down: &[&'a Path]) -> BTreeMap<&'a ResourceKey, String> {
    let connected: BTreeSet<&ResourceKey> = up.iter().flat_map(|path| [&path.machine, &path.director]).collect();
    let mut faults = BTreeMap::new();
    for Path { machine, director, .. } in down {
        if let Some(disconnected) = [machine, director].into_iter().find(|end| !connected.contains(end)) {
            faults.insert(disconnected, "is unreachable".to_owned());
        } else {
            let entry = faults.entry(machine).and_modify(|text| *text += &format!(", {}", director.name));
            entry.or_insert_with(|| format!("has no path to {}", director.name));
        }
    }
    faults
}
