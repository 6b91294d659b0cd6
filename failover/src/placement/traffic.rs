//! Rebalancing by measured traffic instead of the number of adapters.

use std::collections::BTreeMap;

use twinrail_proto::domain::AdapterId;

use super::load_table::{LoadTable, Piece};
use super::moves::moves;
use super::view::{Place, Plan, View};

/// Two directors count as balanced if their traffic differs by less than this share of the busier one's,
const TOLERATED_SHARE: u64 = 10;
/// or by less than this number of bits per second.
const TOLERATED_RATE: u64 = 1_000_000;
/// An adapter with less than this share of its director's traffic is not worth a move, which resets a vHBA's LUNs.
const NEGLIGIBLE_SHARE: u64 = 1_000;

/// Moves adapters from busy directors to idle ones, those first that even out the most. `rates` are in bits per second;
/// an adapter without a rate stays. Guarantees move only where they fit.
pub fn rebalance_traffic(view: &View, rates: &BTreeMap<AdapterId, u64>) -> Plan {
    let mut table = LoadTable::new(view, &[]);
    let mut pieces = table.carried();
    let rate = |piece: &Piece| rates.get(&piece.adapter.id).copied().unwrap_or(0);
    let mut traffic = vec![0; table.director_count()];
    for piece in &pieces {
        piece.home.inspect(|&home| traffic[home] += rate(piece));
    }
    pieces.retain(|piece| rate(piece) > 0 && piece.home.is_some_and(|home| (table.fit & piece.able).contains(home)));
    let rates: Vec<u64> = pieces.iter().map(rate).collect();
    // Each move reduces the sum of the squared loads, so the loop ends.
    while let Some((index, from, to)) = best_move(&table, &pieces, &rates, &traffic) {
        traffic[from] -= rates[index];
        traffic[to] += rates[index];
        table.lift(&mut pieces[index]);
        table.seat(&mut pieces[index], to);
    }
    Plan { moves: moves(&mut table, &pieces), ..Plan::default() }.sorted()
}

/// The piece's index, its home, and its target.
fn best_move(table: &LoadTable, pieces: &[Piece], rates: &[u64], traffic: &[u64]) -> Option<(usize, Place, Place)> {
    let mut best = None;
    for (index, (piece, &rate)) in pieces.iter().zip(rates).enumerate() {
        let Some(from) = piece.home.filter(|&home| rate >= traffic[home] / NEGLIGIBLE_SHARE) else { continue };
        let tolerated = TOLERATED_RATE.max(traffic[from] / TOLERATED_SHARE);
        for to in piece.candidates.iter() {
            let gap = traffic[from].saturating_sub(traffic[to]);
            // A move that merely reverses the gap gains nothing.
            if gap < tolerated.max(rate + rate / TOLERATED_SHARE + 1) || !table.room.fits(piece.adapter, to) {
                continue;
            }
            let gain = u128::from(rate) * u128::from(gap - rate);
            if best.is_none_or(|(most, _)| gain > most) {
                best = Some((gain, (index, from, to)));
            }
        }
    }
    best.map(|(_, chosen)| chosen)
}
