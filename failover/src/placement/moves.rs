//! Placement plans: one function for each occasion.

use twinrail_proto::domain::{AdapterId, HomeMove, Name};

use super::choose::{even_out, fresh, kept, promote_successors, relieve, settle, succession};
use super::fitness::{Unfit, may_get};
use super::load_table::{LoadTable, Piece};
use super::view::{AdapterView, NetworkKey, Plan, View};

/// Why one adapter cannot be moved to the director that the operator named.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoveRefused {
    #[error("there is no adapter {0}")]
    UnknownAdapter(AdapterId),
    #[error("there is no director {0}")]
    UnknownDirector(Name),
    #[error("adapter {0} is not in use by a server; it gets a home when its profile is bound")]
    NotCarried(AdapterId),
    #[error("director {0} is a spare: it takes adapters only while no active director can serve them")]
    Spare(Name),
    #[error("director {0} has no NPIV port left on this SAN; move another vHBA away, or raise max-ports in the uplink")]
    NoNpivPort(Name),
    #[error("the adapter cannot be moved there: {0}")]
    Unfit(#[from] Unfit),
}

/// Chooses homes for the adapters of a profile that is being bound. `adapters` describes them as they will be after the
/// binding; they need not be in the view. An adapter that no director can serve is omitted, until [`super::refresh`]
/// finds it a home.
pub fn place(view: &View, adapters: &[AdapterView]) -> Vec<HomeMove> {
    let mut table = LoadTable::new(view, adapters);
    let mut pieces = table.pieces(adapters);
    settle_new(&mut table, &mut pieces);
    named(&mut table, pieces)
}

/// Chooses homes for adapters that move to another server. `adapters` describes them as they will be after the move. An
/// adapter keeps its home if that director can also serve the new server, because the home is buffering its frames. The
/// others get new homes. The result includes the adapters that stay.
pub fn keep_or_place(view: &View, adapters: &[AdapterView]) -> Vec<HomeMove> {
    let mut table = LoadTable::new(view, adapters);
    let pieces = table.pieces(adapters);
    let stays = |it: &Piece| it.home.is_some_and(|home| (it.able & table.fit).contains(home));
    let (mut staying, mut leaving): (Vec<Piece>, Vec<Piece>) = pieces.into_iter().partition(stays);
    for piece in &mut staying {
        let home = piece.home.take().expect("it stays where it is");
        table.seat(piece, home);
    }
    settle_new(&mut table, &mut leaving);
    staying.append(&mut leaving);
    named(&mut table, staying)
}

/// Moves one adapter to the director that the operator named. If that is already its home, the result names that home.
pub fn move_to(view: &View, adapter: AdapterId, to: &Name) -> Result<HomeMove, MoveRefused> {
    let found = view.adapters.iter().find(|it| it.id == adapter).ok_or(MoveRefused::UnknownAdapter(adapter))?;
    let director =
        view.directors.iter().find(|it| it.name == to).ok_or_else(|| MoveRefused::UnknownDirector(to.clone()))?;
    let mut table = LoadTable::new(view, std::slice::from_ref(found));
    let piece = table.piece(found).filter(|_| found.is_carried());
    let mut piece = piece.ok_or(MoveRefused::NotCarried(adapter))?;
    let place = table.place_of(to).expect("the director is in the view");
    if !piece.candidates.contains(place) {
        may_get(director, found, view.reach)?;
        return Err(MoveRefused::Spare(to.clone()));
    }
    if piece.home != Some(place) && !table.room.has_port(found, place) {
        return Err(MoveRefused::NoNpivPort(to.clone()));
    }
    piece.home = None;
    table.seat(&mut piece, place);
    Ok(move_of(&mut table, &piece))
}

/// Places pieces that the table does not count yet. Their old homes are cleared first: there is no load to subtract,
/// and no home to fall back to.
fn settle_new(table: &mut LoadTable, pieces: &mut [Piece]) {
    pieces.iter_mut().for_each(|it| it.home = None);
    settle(table, pieces);
    even_out(table, pieces);
}

fn named(table: &mut LoadTable, mut pieces: Vec<Piece>) -> Vec<HomeMove> {
    pieces.retain(|it| it.home.is_some());
    pieces.sort_by_key(|it| it.adapter.id);
    pieces.iter().map(|it| move_of(table, it)).collect()
}

fn move_of(table: &mut LoadTable, piece: &Piece) -> HomeMove {
    let successors = succession(table, piece);
    table.home_move(piece, successors)
}

/// Moves all adapters away from a lost director. This plan is urgent and therefore minimal: [`super::refresh`] later
/// removes the director from other adapters' successor lists.
pub fn on_director_lost(view: &View, director: &Name) -> Plan {
    leave(view, director, |_| true)
}

/// Moves all adapters away from a director. It is treated as drained, whatever its admin state in the view.
pub fn drain(view: &View, director: &Name) -> Plan {
    leave(view, director, |_| true)
}

/// Moves a director's adapters on a LAN or SAN that it no longer reaches to directors whose port works. If there is no
/// such director, the adapters stay.
pub fn on_uplink_lost(view: &View, director: &Name, network: NetworkKey<'_>) -> Plan {
    leave(view, director, |piece| piece.adapter.needs_uplink && piece.adapter.network == network)
}

/// Like [`on_uplink_lost`], but only for the vNICs whose VLAN probes the director fails.
pub fn on_probes_failed(view: &View, director: &Name, network: NetworkKey<'_>) -> Plan {
    let Some(found) = view.directors.iter().find(|candidate| candidate.name == director) else {
        return Plan::default();
    };
    let is_affected = |piece: &Piece| found.failed_probes.contains_key(&piece.adapter.id);
    leave(view, director, |piece| piece.adapter.network == network && is_affected(piece))
}

/// Moves the `affected` adapters of a director to directors that have a better grade for them, if there are any.
pub fn on_degraded(view: &View, director: &Name, affected: impl Fn(&AdapterView) -> bool) -> Plan {
    let mut table = LoadTable::new(view, &[]);
    let Some(place) = table.place_of(director) else { return Plan::default() };
    let mut pieces = table.carried();
    pieces.retain(|piece| piece.home == Some(place) && !piece.able.contains(place) && affected(piece.adapter));
    resettle(&mut table, &mut pieces)
}

/// Moves a server's adapters from a director that it cannot reach to directors that it can. Nothing moves if the server
/// reaches no director or its paths are unknown, since no other home would be better. Nor does anything move if the
/// path is back: a new leader may learn of a loss that has already healed.
pub fn on_paths_lost(view: &View, server: &Name, director: &Name) -> Plan {
    match view.reach.directors_of(server) {
        Some(reached) if !reached.is_empty() && !reached.contains(director) => {
            leave(view, director, |piece| piece.adapter.server() == Some(server))
        }
        _ => Plan::default(),
    }
}

fn leave(view: &View, director: &Name, which: impl Fn(&Piece) -> bool) -> Plan {
    let mut table = LoadTable::new(view, &[]);
    table.exclude(director);
    let mut pieces = table.carried();
    pieces.retain(|it| it.adapter.home.director.as_ref() == Some(director) && which(it));
    resettle(&mut table, &mut pieces)
}

fn resettle(table: &mut LoadTable, pieces: &mut [Piece]) -> Plan {
    let stranded = settle(table, pieces);
    even_out(table, pieces);
    Plan { moves: moves(table, pieces), successors: Vec::new(), stranded }.sorted()
}

/// The moves of the pieces whose planned home differs from the committed one.
pub(super) fn moves(table: &mut LoadTable, pieces: &[Piece]) -> Vec<HomeMove> {
    let moved: Vec<&Piece> = pieces.iter().filter(|it| table.has_moved(it)).collect();
    moved.into_iter().map(|it| move_of(table, it)).collect()
}

/// Evens out the loads with as few moves as possible, and returns adapters from spares to active directors. This is the
/// only way in which adapters fail back to a recovered director. Adapters on a director that is not alive are left
/// alone, because failover handles those.
pub fn rebalance(view: &View) -> Plan {
    let mut table = LoadTable::new(view, &[]);
    let mut pieces = table.carried();
    pieces.retain(|it| it.home.is_some_and(|home| (table.fit & it.able).contains(home)));
    let active = table.active;
    let in_order = |it: &Piece| it.home.is_some_and(|home| it.candidates.contains(home) || active.contains(home));
    // A guarantee leaves a spare only for a director that has room for it.
    let (mut staying, mut on_spares): (Vec<Piece>, Vec<Piece>) =
        pieces.into_iter().partition(|it| in_order(it) || it.adapter.guarantee > 0);
    settle(&mut table, &mut on_spares);
    staying.append(&mut on_spares);
    staying.sort_by_key(|it| (it.server, it.adapter.id));
    relieve(&mut table, &mut staying);
    even_out(&mut table, &mut staying);
    while relieve(&mut table, &mut staying) {
        even_out(&mut table, &mut staying);
    }
    Plan { moves: moves(&mut table, &staying), ..Plan::default() }.sorted()
}

/// Brings the placement up to date. An adapter gets a new home, if any director can serve it, when it has none or its
/// home is unusable (failed, drained, without an uplink, or unreachable from the server). Outdated successor lists are
/// rewritten. Nothing else changes, so a second refresh after this plan is applied finds nothing to do.
pub fn refresh(view: &View) -> Plan {
    let mut table = LoadTable::new(view, &[]);
    let serves = |it: &Piece| it.home.is_some_and(|home| it.able.contains(home));
    let (mut staying, mut leaving): (Vec<Piece>, Vec<Piece>) = table.carried().into_iter().partition(serves);
    let stranded = settle(&mut table, &mut leaving);
    even_out(&mut table, &mut leaving);
    let moves = moves(&mut table, &leaving);
    staying.extend(leaving.extract_if(.., |it| it.home.is_some() && !table.has_moved(it)));
    let mut plan = Plan { moves, successors: renewed_lists(&mut table, &staying), stranded };
    staying.append(&mut leaving);
    promote_successors(&table, &staying, &mut plan);
    plan.sorted()
}

/// Handles lists that only shrink first, so that lists needing a new order are balanced around them.
fn renewed_lists(table: &mut LoadTable, pieces: &[Piece]) -> Vec<HomeMove> {
    let mut renewed = Vec::new();
    let mut out_of_order = Vec::new();
    for piece in pieces {
        let home = piece.adapter.home;
        match kept(table, piece) {
            Some(list) if list == home.successors && table.fallbacks(piece, &list) == home.fallbacks => {}
            Some(list) => renewed.push(table.home_move(piece, list)),
            None => {
                table.forget_first_successor(piece);
                out_of_order.push(piece);
            }
        }
    }
    for piece in out_of_order {
        let list = fresh(table, piece);
        renewed.push(table.home_move(piece, list));
    }
    renewed
}
