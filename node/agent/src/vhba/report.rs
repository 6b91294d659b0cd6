//! A vHBA's report to the directors.

use std::collections::BTreeMap;
use std::path::PathBuf;

use twinrail_common::status::reason::reason_if;
use twinrail_proto::domain::{AdapterId, DirectorId, Name};
use twinrail_proto::grpc::internal::v1 as wire;
use twinrail_proto::grpc::v1::Reason;
use twinrail_storage::disks::{Counts, DiskState, Outage, Path};
use twinrail_storage::translate::UnitFacts;

use super::exporter::Told;
use super::exports::Place;
use super::{Assigned, memory};

pub fn device(
    (adapter, assigned): (AdapterId, &Assigned),
    told: &Told,
    path: &Path,
    counts: Counts,
    names: &BTreeMap<DirectorId, Name>,
) -> wire::device_report::Device {
    let problem = [&path.problem, &told.problem].into_iter().find(|it| !it.is_empty()).cloned().unwrap_or_default();
    let no_place = Place::default();
    let luns = told
        .disks
        .iter()
        .map(|(&lun, state)| self::lun(lun, state, told.places.get(&lun).unwrap_or(&no_place), assigned));
    wire::device_report::Device {
        carrier: None,
        adapter: adapter.0,
        reason: reason_if(Reason::LunDiscoveryFailed, &problem),
        problem,
        luns: luns.collect(),
        vhba: Some(wire::VhbaPath {
            awaits_luns: told.disks.is_empty() && !told.has_discovered,
            ..vhba_path(path, counts, names, assigned.bound_since)
        }),
    }
}

fn lun(lun: u16, state: &DiskState, place: &Place, assigned: &Assigned) -> wire::Lun {
    let DiskState { generation: _, unit, confirmed: _, problem, outage, awaits_claim, was_refused, has_key, label: _ } =
        state;
    let Place { socket, device, problem: place_problem } = place;
    let text = |path: &Option<PathBuf>| path.as_ref().map_or_else(String::new, |it| it.display().to_string());
    let facts = unit.as_ref().map(|it| &it.facts);
    let advice = match outage {
        // The agent knows a renamed profile only by its former name, so the command must not name it.
        Some(Outage::OtherVolume) => ". Map that volume again, or accept this one with `twinrail vhba accept-volume`",
        _ => "",
    };
    wire::Lun {
        awaits_claim: *awaits_claim,
        was_refused: *was_refused,
        has_key: *has_key,
        lacks_discard: text(device).starts_with("/dev/loop") && facts.is_some_and(UnitFacts::unmaps_without_zeroing),
        lun: lun.into(),
        octets: facts.map_or(0, |it| it.export("").size),
        block_length: facts.map_or(0, |it| it.block_length),
        export: text(socket),
        device: text(device),
        problem: [problem, place_problem].into_iter().find(|it| !it.is_empty()).cloned().unwrap_or_default() + advice,
        reason: match outage {
            Some(Outage::Missing) => Reason::LunMissing.into(),
            Some(Outage::OtherVolume) => Reason::VolumeChanged.into(),
            Some(Outage::Unclaimed) => Reason::ClaimPending.into(),
            None if problem.is_empty() => reason_if(Reason::LunExportFailed, place_problem),
            Some(Outage::Unidentified) | None => Reason::LunUnusable.into(),
        },
        read_only: facts.is_some_and(|it| it.write_protected),
        product: unit.as_ref().map_or_else(String::new, |it| it.product.clone()),
        identity: unit.as_ref().map_or_else(String::new, |it| it.identity.clone()),
        fingerprint: unit.as_ref().map_or_else(String::new, |unit| unit.fingerprint.clone()),
        description: assigned.vm_user.and(unit.as_ref()).map(memory::describe).unwrap_or_default(),
    }
}

fn vhba_path(path: &Path, counts: Counts, names: &BTreeMap<DirectorId, Name>, bound_since: u64) -> wire::VhbaPath {
    let Path {
        attached,
        refusal,
        problem: _,
        has_discovered: _,
        requested,
        rdma_failure,
        failing_luns,
        stall,
        failure,
        skipped,
    } = path;
    let Counts { held, commands, read_octets, written_octets, replayed, errors } = counts;
    let director = attached.and_then(|(home, _)| names.get(&home.director)).map_or_else(String::new, Name::to_string);
    wire::VhbaPath {
        director,
        rail: attached.map_or(0, |(_, rail)| rail.index() as u32),
        refusal: refusal.clone(),
        held,
        commands,
        read_octets,
        written_octets,
        replayed,
        errors,
        write_requested: requested.write,
        read_requested: requested.read,
        bound_since,
        rdma_failure: rdma_failure.clone(),
        failing_luns: failing_luns.iter().copied().map(u32::from).collect(),
        awaits_luns: false,
        stall: stall.clone().unwrap_or_default(),
        failure: failure.clone().unwrap_or_default(),
        skipped_luns: skipped.clone(),
    }
}
