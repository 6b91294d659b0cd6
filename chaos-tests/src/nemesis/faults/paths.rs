//! Generated faults of single paths, as place × traffic × manner. A working alternative always remains.

use std::time::Duration;

use anyhow::{Context, Result};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use twinrail_harness::damage::{AVOIDED_WITHIN, Damage, Manner, Medium, Traffic};
use twinrail_lab::Segment;
use twinrail_lab::storage::VHBA;
use twinrail_proto::rail::TUNNEL_PORT;

use super::outages::MAJORITY_DOWN;
use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::Step;
use crate::nemesis::stage::{CARD_SERVERS, DISK_SERVER};
use crate::path_fault::{PathFault, impair, repair};

pub const ALL: [Fault; 2] = [BAD_RAIL, BAD_UPLINK];
pub const MINIMUM_HOLD: Duration = Duration::from_secs(21);

pub const BAD_RAIL: Fault = Fault {
    name: "bad-rail",
    means: "a rail's cable or switch drops, rejects or loses some traffic, also during a restart or without a quorum",
    inflict: |world, step| {
        let director = world.target(step)?;
        let machines = [Some(director.as_str()), Some(CARD_SERVERS[0]), Some(DISK_SERVER), None];
        let places = machines.into_iter().flat_map(|machine| Segment::RAILS.map(|rail| (machine, vec![rail])));
        let fault = draw(&Vec::from_iter(places), step)?;
        impair(&world.lab, &fault)?;
        match step.draw % 4 {
            0 => {
                let machine = fault.machine.clone().unwrap_or(director);
                world.lab.kill(&machine).and_then(|()| world.lab.start(&machine))?;
                Ok(struck(&fault, Some(Struck::seen(format!("{machine} restarts"), Interruption::Outage))))
            }
            1 if world.has_grace => Ok(struck(&fault, Some((MAJORITY_DOWN.inflict)(world, step)?))),
            _ => Ok(struck(&fault, None)),
        }
    },
    heal: |world, step, struck| repair(&world.lab).and_then(|()| (MAJORITY_DOWN.heal)(world, step, struck)),
};

pub const BAD_UPLINK: Fault = Fault {
    name: "bad-uplink",
    means: "a home's LAN or SAN cable drops or loses some traffic, or its port for disks is blocked on both rails",
    inflict: |world, step| {
        let of_vnic = world.homes()?.remove(0);
        let of_vhba = world.cli()?.vhba(VHBA)?.home().to_owned();
        let places =
            [(&of_vnic, vec![Segment::Lan]), (&of_vhba, vec![Segment::San]), (&of_vhba, Segment::RAILS.into())];
        let fault = draw(&places.map(|(home, segments)| (Some(home.as_str()), segments)), step)?;
        impair(&world.lab, &fault)?;
        Ok(struck(&fault, None))
    },
    heal: |world, _, _| repair(&world.lab),
};

/// What `uses-working-path` expects of a round, and what was measured for it.
#[derive(Clone, Debug, Default)]
pub struct Detour {
    pub within: Duration,
    /// The subject of the problem that must be listed.
    pub culprit: Option<String>,
    /// The disk's responses per second, before the fault and after `within`.
    pub disk_rate_before: f64,
    pub disk_rate_after: Option<f64>,
}

fn struck(fault: &PathFault, combined: Option<Struck>) -> Struck {
    let within = if combined.is_none() { fault.damage.avoided_within(medium(&fault.segments)) } else { AVOIDED_WITHIN };
    // Beacons fall back to unicast, and only servers with vNICs use the tunnel. One director cannot compare paths.
    let is_listed = !matches!(fault.damage.traffic, Traffic::Multicast | Traffic::Port(TUNNEL_PORT))
        && combined.as_ref().is_none_or(|other| other.away.is_empty());
    let culprit = match &fault.machine {
        Some(name) if name.starts_with('d') => format!("directors/{name}"),
        Some(name) => format!("servers/{name}"),
        None => "cluster".to_owned(),
    };
    let detour = Some(Detour { within, culprit: is_listed.then_some(culprit), ..Detour::default() });
    match combined {
        Some(other) => Struck { subject: format!("{fault}; {}", other.subject), detour, ..other },
        None => Struck { detour, ..Struck::seen(fault.to_string(), Interruption::Outage) },
    }
}

fn draw(places: &[(Option<&str>, Vec<Segment>)], step: &Step) -> Result<PathFault> {
    let mut faults = Vec::new();
    for (machine, segments) in places {
        for damage in Damage::avoidable(medium(segments), machine.is_none()) {
            faults.push(PathFault { machine: machine.map(str::to_owned), segments: segments.clone(), damage });
        }
    }
    // That would need netem, which not every kernel has.
    faults.retain(|fault| !matches!(fault.damage.manner, Manner::Delay(_)));
    faults.choose(&mut SmallRng::seed_from_u64(step.draw)).cloned().context("no fault fits these places")
}

fn medium(segments: &[Segment]) -> Medium {
    match segments {
        [Segment::Lan] => Medium::Lan,
        [Segment::San] => Medium::San,
        [_] => Medium::OneRail,
        _ => Medium::BothRails,
    }
}
