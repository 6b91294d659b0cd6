//! The changes of homes that follow from losses, drains and adapters without a home.

use std::collections::BTreeMap;

use twinrail_failover::placement::{self, AdapterView, Plan, View};
use twinrail_proto::domain::{
    AdapterKind, AdminState, Director, FailoverCause, HomeMove, Name, ReceiptMove, ResourceKey, ResourceKind,
    UnixMillis,
};
use twinrail_raft_store::state::{Operation, State};

use crate::receipt::{Loss, receipt, receipt_moves};
use crate::world::VlanFault;
use crate::{Impairment, World};

/// The losses that may require new homes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    pub(crate) directors: BTreeMap<Name, Loss>,
    /// The (server, director) pairs that have no path although the director is alive. Each is planned for once.
    pub(crate) paths: BTreeMap<(Name, Name), Loss>,
}

/// A plan that changes homes, with its cause.
#[derive(Clone, Debug)]
pub struct Change {
    pub cause: FailoverCause,
    loss: Option<Loss>,
    pub moves: Vec<HomeMove>,
    successors: Vec<HomeMove>,
    /// The moves for the receipt, described from the state on which they were planned.
    moved: Vec<ReceiptMove>,
}

impl Change {
    /// Plans the next change that is due. The caller must commit and apply it before calling again, because the next
    /// plan builds on it.
    pub fn next(state: &State, world: &World, losses: &mut Losses) -> Option<Self> {
        world.view(state, |view| {
            let director_lost = |(director, loss): (&Name, &Loss)| {
                let plan = placement::on_director_lost(view, director);
                Self::of(state, FailoverCause::DirectorLost(director.clone()), Some(*loss), plan)
            };
            let port_lost = |(director, network, since): (&Name, &ResourceKey, UnixMillis)| {
                let (at, name) = (director.clone(), network.name.clone());
                let (kind, cause) = match network.kind {
                    ResourceKind::San => (AdapterKind::Vhba, FailoverCause::SanLost { director: at, san: name }),
                    _ => (AdapterKind::Vnic, FailoverCause::UplinkLost { director: at, lan: name }),
                };
                let plan = placement::on_uplink_lost(view, director, (kind, &network.name));
                Self::of(state, cause, Some(Loss { last_seen: since, detected: since }), plan)
            };
            let probes_failed = |fault: &VlanFault| {
                let (director, _) = state.directors().iter().find(|(_, stored)| stored.value.id == fault.director)?;
                let plan = placement::on_probes_failed(view, director, (AdapterKind::Vnic, &fault.lan));
                let cause = FailoverCause::UplinkLost { director: director.clone(), lan: fault.lan.clone() };
                Self::of(state, cause, Some(Loss { last_seen: fault.changed, detected: fault.changed }), plan)
            };
            let drain = |Director { name, .. }: &Director| {
                Self::of(state, FailoverCause::Drain(name.clone()), None, placement::drain(view, name))
            };
            let paths_lost = |((server, director), loss)| {
                let plan = placement::on_paths_lost(view, &server, &director);
                Self::of(state, FailoverCause::PathsLost { server, director }, Some(loss), plan)
            };
            let directors = state.directors().values().map(|it| &it.value);
            let change = losses.directors.iter().find_map(director_lost);
            change
                .or_else(|| lost_ports(state, world).into_iter().find_map(port_lost))
                .or_else(|| world.vlan_faults.iter().find_map(probes_failed))
                .or_else(|| Self::for_impairments(state, world, view))
                .or_else(|| directors.filter(|it| it.admin_state == AdminState::Drained).find_map(drain))
                .or_else(|| std::iter::from_fn(|| losses.paths.pop_first()).find_map(paths_lost))
                .or_else(|| Self::of(state, FailoverCause::Homeless, None, placement::refresh(view)))
        })
    }

    /// A director has one impairment for each server if its port for disks is blocked, so one plan covers them all.
    /// The cause is that of the first adapter.
    fn for_impairments(state: &State, world: &World, view: &View<'_>) -> Option<Self> {
        view.directors.iter().filter(|director| !director.grades.is_empty()).find_map(|director| {
            let plan = placement::on_degraded(view, director.name, |adapter| director.grades.contains_key(&adapter.id));
            let moved = plan.moves.first()?.adapter;
            let first @ AdapterView { network: (kind, network), .. } =
                view.adapters.iter().find(|adapter| adapter.id == moved)?;
            let grade = |impairment: &Impairment| world.impairments.get(&(director.name.clone(), impairment.clone()));
            let worst = Impairment::affecting(*kind, network, first.server()).into_iter().max_by_key(grade)?;
            Self::of(state, worst.cause(director.name.clone()), None, plan)
        })
    }

    fn of(state: &State, cause: FailoverCause, loss: Option<Loss>, plan: Plan) -> Option<Self> {
        let moved = receipt_moves(state, &plan.moves);
        let is_due = !plan.is_empty();
        is_due.then_some(Self { cause, loss, moves: plan.moves, successors: plan.successors, moved })
    }

    /// The operations to commit. The moves come first, with a receipt if any of their adapters had a home. New
    /// successors follow in a separate operation, because they do not affect traffic.
    pub fn operations(self, decided_by: &Name, now: UnixMillis, trace_id: Option<String>) -> Vec<Operation> {
        let Self { cause, loss, moves, successors, moved } = self;
        let cause_note = note(&cause);
        let receipt = receipt(decided_by, cause, loss, moved, now, trace_id);
        let moves = (!moves.is_empty()).then_some(Operation::ChangeHomes { cause_note, moves, receipt });
        let cause_note = "succession".to_owned();
        let successors =
            (!successors.is_empty()).then_some(Operation::ChangeHomes { cause_note, moves: successors, receipt: None });
        moves.into_iter().chain(successors).collect()
    }
}

/// The operation for moves that an operator asked for.
pub fn planned_change(
    state: &State,
    moves: Vec<HomeMove>,
    cause: FailoverCause,
    decided_by: &Name,
    now: UnixMillis,
    trace_id: Option<String>,
) -> Operation {
    let (cause_note, moved) = (note(&cause), receipt_moves(state, &moves));
    Operation::ChangeHomes { cause_note, moves, receipt: receipt(decided_by, cause, None, moved, now, trace_id) }
}

/// The lost ports of running directors, as (director, LAN or SAN, since when). A settling port does not count: its
/// adapters have already moved, and any that were placed on it since had no better port.
fn lost_ports<'a>(state: &State, world: &'a World) -> Vec<(&'a Name, &'a ResourceKey, UnixMillis)> {
    let sans_off = world.sans_off(state);
    let is_off = |network: &ResourceKey| network.kind == ResourceKind::San && sans_off.contains(&network.name);
    let all = world.troubles.iter().flat_map(|(director, ports)| ports.iter().map(move |it| (director, it)));
    let lost = all.filter(|(_, (network, it))| it.is_loss() && !is_off(network));
    lost.map(|(director, (network, it))| (director, network, it.since)).collect()
}

/// The text for a cause in the audit trail.
pub fn note(cause: &FailoverCause) -> String {
    match cause {
        FailoverCause::DirectorLost(director) => format!("director {director} lost"),
        FailoverCause::PathsLost { server, director } => {
            format!("server {server} lost its paths to director {director}")
        }
        FailoverCause::UplinkLost { director, lan } => format!("uplink lost: director {director} to LAN {lan}"),
        FailoverCause::SanLost { director, san } => format!("uplink lost: director {director} to SAN {san}"),
        FailoverCause::Drain(director) => format!("director {director} drained"),
        FailoverCause::Rebalance => "rebalance".to_owned(),
        FailoverCause::Operator => "operator".to_owned(),
        FailoverCause::Homeless => "adapters without a home".to_owned(),
        FailoverCause::ProfileMove { profile, .. } => format!("move of profile {profile}"),
    }
}
