//! Conversions between the types of the control core and those of the internal API and the datapath.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_common::link::PathTable;
use twinrail_control::{
    Admitted, CutOff, LastPermit, LeaseGrant, LeaseRequest, Path, Peer, Renewal, Report, ServerPath, Trouble, Troubles,
};
use twinrail_datapath::{Machine, PathState};
use twinrail_failover::Moment;
use twinrail_failover::spares::{Loss, Verdict};
use twinrail_proto::domain::{
    AdapterId, Name, PhaseTime, ResourceKey, ResourceKind, Revision, UnixMillis, UplinkState,
};
use twinrail_proto::grpc::internal::v1::{
    self as wire, AdapterPhases, AdapterTime, CutOffServer, DirectorUplinks, LostServer, MoveReport, PathReport,
    RenewLeaseRequest, RenewLeaseResponse, StoredChange, UplinkTrouble, path_report,
};
use twinrail_raft_store::state::Operation;

use crate::machine::vhba;
use crate::reports::agents::server_paths;

pub fn paths(table: &PathTable) -> Vec<Path> {
    let peer = |machine: &Machine| match machine.clone() {
        Machine::Director(name) => Peer::Director(name),
        Machine::Server(name) => Peer::Server(name),
    };
    let path = |it: &PathState| Path {
        peer: peer(&it.peer),
        rail: it.rail,
        up: it.up,
        last_heard: Moment::from_nanos(it.last_heard_ns),
        goodbye: it.goodbye,
        refused: it.refused_ns.map(Moment::from_nanos),
    };
    table.iter().map(path).collect()
}

pub fn admitted(vhbas: BTreeMap<AdapterId, vhba::Admitted>) -> BTreeMap<AdapterId, Admitted> {
    let admitted = |vhba::Admitted { admission, since }| {
        let phases = vhba::phase_times(&admission.phases).into_iter().map(read_phase).collect();
        Admitted { epoch: admission.epoch, since, phases }
    };
    vhbas.into_iter().map(|(adapter, it)| (adapter, admitted(it))).collect()
}

pub fn write_request(renewal: &Renewal, director_id: u64, newest: Option<StoredChange>) -> RenewLeaseRequest {
    let LeaseRequest { director: _, enforced, troubles, cut_off, lost_servers, last_permits } = &renewal.request;
    let [uplinks, san_uplinks] = write_troubles(troubles);
    RenewLeaseRequest {
        director_id,
        enforced_revision: enforced.0,
        newest,
        reports: renewal.reports.iter().map(write_report).collect(),
        uplinks,
        san_uplinks,
        cut_off: cut_off.iter().map(write_cut_off).collect(),
        lost_servers: lost_servers.iter().map(write_loss).collect(),
        last_permits: last_permits.iter().map(write_last_permit).collect(),
        may_wait: renewal.may_wait,
    }
}

pub fn read_request(director: Name, request: &RenewLeaseRequest) -> LeaseRequest {
    let cut_off = request.cut_off.iter().filter_map(|CutOffServer { server, paths, heard }| {
        let paths = paths.as_ref().map(server_paths).unwrap_or_default();
        Some(CutOff { server: Name::new(server).ok()?, paths, heard: *heard })
    });
    let troubles = read_troubles(&request.uplinks, &request.san_uplinks);
    let (enforced, lost_servers) =
        (Revision(request.enforced_revision), request.lost_servers.iter().filter_map(read_loss));
    let last_permits = request.last_permits.iter().filter_map(read_last_permit).collect();
    LeaseRequest {
        director,
        enforced,
        troubles,
        cut_off: cut_off.collect(),
        lost_servers: lost_servers.collect(),
        last_permits,
    }
}

fn write_last_permit((profile, last): (&Name, &LastPermit)) -> (String, wire::LastPermit) {
    (profile.to_string(), wire::LastPermit { revision: last.revision.0, age_ms: last.age.as_millis() as u64 })
}

fn read_last_permit((profile, last): (&String, &wire::LastPermit)) -> Option<(Name, LastPermit)> {
    let last = LastPermit { revision: Revision(last.revision), age: Duration::from_millis(last.age_ms) };
    Some((Name::new(profile).ok()?, last))
}

pub fn write_grant(grant: LeaseGrant, newest: Option<StoredChange>) -> RenewLeaseResponse {
    let LeaseGrant { commit, lease, troubles, gathering } = grant;
    let uplinks = troubles.iter().map(|(director, it)| {
        let [uplinks, san_uplinks] = write_troubles(it);
        DirectorUplinks { director: director.to_string(), uplinks, san_uplinks }
    });
    let (revision, lease_ms) = (commit.0, lease.as_millis() as u32);
    RenewLeaseResponse { revision, lease_ms, uplinks: uplinks.collect(), gathering, newest }
}

pub fn read_grant(response: RenewLeaseResponse) -> LeaseGrant {
    let RenewLeaseResponse { revision, lease_ms, uplinks, gathering, newest: _ } = response;
    let of = |it: &DirectorUplinks| Some((Name::new(&it.director).ok()?, read_troubles(&it.uplinks, &it.san_uplinks)));
    let (commit, lease) = (Revision(revision), Duration::from_millis(lease_ms.into()));
    LeaseGrant { commit, lease, troubles: uplinks.iter().filter_map(of).collect(), gathering }
}

/// The operation that adds a director's report to the receipt of its failover.
pub fn complete_receipt(director: &Name, report: MoveReport) -> Option<Operation> {
    let MoveReport { failover, carrying, announced, phases, committed } = report;
    let times = |times: Vec<AdapterTime>| times.into_iter().map(|it| (AdapterId(it.adapter), it.at)).collect();
    let fence = |it: AdapterPhases| (AdapterId(it.adapter), it.phases.into_iter().map(read_phase).collect());
    Some(Operation::CompleteReceipt {
        failover: Name::new(failover).ok()?,
        director: director.clone(),
        carrying: times(carrying),
        announced: times(announced),
        phases: phases.into_iter().map(fence).collect(),
        committed,
    })
}

fn write_report(Report { failover, carrying, announced, phases, committed }: &Report) -> MoveReport {
    let time = |&(AdapterId(adapter), at): &(AdapterId, UnixMillis)| AdapterTime { adapter, at };
    let phase = |it: &PhaseTime| wire::PhaseTime { phase: it.phase.clone(), ms: it.ms };
    let fences = phases.iter().map(|(id, it)| AdapterPhases { adapter: id.0, phases: it.iter().map(phase).collect() });
    MoveReport {
        failover: failover.to_string(),
        carrying: carrying.iter().map(time).collect(),
        announced: announced.iter().map(time).collect(),
        phases: fences.collect(),
        committed: *committed,
    }
}

fn read_phase(wire::PhaseTime { phase, ms }: wire::PhaseTime) -> PhaseTime {
    PhaseTime { phase, ms }
}

fn write_cut_off(CutOff { server, paths, heard }: &CutOff) -> CutOffServer {
    let path = |(director, rail, up): &ServerPath| path_report::Path {
        director: director.to_string(),
        rail: rail.index() as u32,
        up: *up,
        quality: None,
    };
    let paths = PathReport { paths: paths.iter().map(path).collect(), ..PathReport::default() };
    CutOffServer { server: server.to_string(), paths: Some(paths), heard: *heard }
}

fn write_loss((server, &Loss { verdict, silent, was_heard }): (&Name, &Loss)) -> LostServer {
    let (confirmed, vanished, running) = match verdict {
        Verdict::Unconfirmed => (false, 0, 0),
        Verdict::Lost => (true, 0, 0),
        Verdict::TooMany { vanished, running } => (true, vanished as u32, running as u32),
    };
    let (server, silent_ms) = (server.to_string(), silent.as_millis() as u64);
    LostServer { server, silent_ms, was_heard, confirmed, vanished, running }
}

fn read_loss(lost: &LostServer) -> Option<(Name, Loss)> {
    let &LostServer { ref server, silent_ms, was_heard, confirmed, vanished, running } = lost;
    let verdict = match (confirmed, vanished) {
        (false, _) => Verdict::Unconfirmed,
        (true, 0) => Verdict::Lost,
        (true, _) => Verdict::TooMany { vanished: vanished as usize, running: running as usize },
    };
    Some((Name::new(server).ok()?, Loss { verdict, silent: Duration::from_millis(silent_ms), was_heard }))
}

/// Those of LANs, and those of SANs.
fn write_troubles(troubles: &Troubles) -> [Vec<UplinkTrouble>; 2] {
    let trouble = |(network, it): (&ResourceKey, &Trouble)| UplinkTrouble {
        network: network.name.to_string(),
        state: it.state.as_str().to_owned(),
        since: it.since,
    };
    let of = |kind| troubles.iter().filter(|(it, _)| it.kind == kind).map(trouble).collect();
    [of(ResourceKind::Lan), of(ResourceKind::San)]
}

/// A state that this release does not know counts as down.
fn read_troubles(lans: &[UplinkTrouble], sans: &[UplinkTrouble]) -> Troubles {
    let trouble = |(kind, it): (ResourceKind, &UplinkTrouble)| {
        let state = UplinkState::parse(&it.state).unwrap_or(UplinkState::Down);
        Some((ResourceKey { kind, name: Name::new(&it.network).ok()? }, Trouble { state, since: it.since }))
    };
    let lans = lans.iter().map(|it| (ResourceKind::Lan, it));
    lans.chain(sans.iter().map(|it| (ResourceKind::San, it))).filter_map(trouble).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_verdict_about_a_server_survives_the_wire() {
        for verdict in [Verdict::Unconfirmed, Verdict::Lost, Verdict::TooMany { vanished: 6, running: 10 }] {
            let (server, loss) =
                (Name::new("s1").unwrap(), Loss { verdict, silent: Duration::from_secs(11), was_heard: true });
            assert_eq!(read_loss(&write_loss((&server, &loss))), Some((server, loss)));
        }
    }

    #[test]
    fn troubles_keep_their_kinds_and_an_unknown_state_is_down() {
        let prod = |state: &str| vec![UplinkTrouble { network: "prod".to_owned(), state: state.to_owned(), since: 7 }];
        let troubles = read_troubles(&prod("no carrier"), &prod("melted"));
        assert_eq!(write_troubles(&troubles), [prod("no carrier"), prod("down")]);
    }
}
