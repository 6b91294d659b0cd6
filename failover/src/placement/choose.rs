//! The choice of homes and successors for pieces, and load balancing.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, HomeMove, Name};

use super::load_table::{DirectorSet, LoadTable, Piece};
use super::view::{Place, Plan};

/// Gives each piece a new home among its candidates. A piece without a candidate stays where it was, and its adapter is
/// returned. All pieces are lifted before the first is seated, so that none counts as load twice.
pub(super) fn settle(table: &mut LoadTable, pieces: &mut [Piece]) -> Vec<AdapterId> {
    let before: Vec<Option<Place>> = pieces.iter().map(|it| it.home).collect();
    for piece in pieces.iter_mut() {
        table.lift(piece);
    }
    let stranded = seat_rest(table, pieces, &before);
    if !pieces.iter().any(|it| it.home.is_some_and(|home| table.room.is_overcommitted(it.adapter, home))) {
        return stranded;
    }
    // The usual order overcommits a link, so start again with the guarantees.
    pieces.iter_mut().for_each(|it| table.lift(it));
    for index in guaranteed(pieces) {
        let piece = &mut pieces[index];
        if let Some(director) = [piece.candidates, piece.spares].into_iter().find_map(|it| with_room(table, piece, it))
        {
            table.seat(piece, director);
        }
    }
    seat_rest(table, pieces, &before)
}

/// Seats the pieces that have no home, and returns those without a candidate.
fn seat_rest(table: &mut LoadTable, pieces: &mut [Piece], before: &[Option<Place>]) -> Vec<AdapterId> {
    let mut stranded = Vec::new();
    for (piece, &before) in pieces.iter_mut().zip(before).filter(|(it, _)| it.home.is_none()) {
        let chosen = choose(table, piece, |it| piece.candidates.contains(it));
        if chosen.is_none() {
            stranded.push(piece.adapter.id);
        }
        if let Some(director) = chosen.or(before) {
            table.seat(piece, director);
        }
    }
    stranded
}

/// The indexes of the pieces that have a guarantee. The largest come first, because they are the hardest to fit.
fn guaranteed(pieces: &[Piece]) -> Vec<usize> {
    let mut indexes: Vec<usize> = (0..pieces.len()).filter(|&it| pieces[it].adapter.guarantee > 0).collect();
    indexes.sort_by_key(|&it| (Reverse(pieces[it].adapter.guarantee), pieces[it].adapter.id));
    indexes
}

fn with_room(table: &LoadTable, piece: &Piece, among: DirectorSet) -> Option<Place> {
    choose(table, piece, |it| among.contains(it) && Some(it) != piece.home && table.room.fits(piece.adapter, it))
}

/// Moves guarantees from overcommitted links and from spares to candidates with room. Returns whether any moved.
pub(super) fn relieve(table: &mut LoadTable, pieces: &mut [Piece]) -> bool {
    let mut moved = false;
    for index in guaranteed(pieces) {
        let piece = &mut pieces[index];
        let must_leave = |home| piece.spares.contains(home) || table.room.is_overcommitted(piece.adapter, home);
        if piece.home.is_some_and(must_leave)
            && let Some(director) = with_room(table, piece, piece.candidates)
        {
            table.lift(piece);
            table.seat(piece, director);
            moved = true;
        }
    }
    moved
}

/// Servers switch to the first successor ahead of the commit. So for each adapter with a guarantee, this moves an
/// active director to the front of the list that has room even if all adapters of the same home fail over together.
pub(super) fn promote_successors(table: &LoadTable, pieces: &[Piece], plan: &mut Plan) {
    let (mut rooms, mut added) = (BTreeMap::new(), Vec::new());
    let planned = plan.moves.iter_mut().chain(&mut plan.successors);
    let mut planned: BTreeMap<AdapterId, &mut HomeMove> = planned.map(|it| (it.adapter, it)).collect();
    for piece in guaranteed(pieces).into_iter().map(|it| &pieces[it]).filter(|it| it.home.is_some()) {
        let room = rooms.entry(piece.home).or_insert_with(|| table.room.clone());
        let mut unplanned = piece.adapter.home.successors.clone();
        let list = planned.get_mut(&piece.adapter.id).map_or(&mut unplanned, |it| &mut it.successors);
        let mut places = list.iter().enumerate().filter_map(|(rank, it)| Some((rank, table.place_of(it)?)));
        if let Some((rank, place)) =
            places.find(|&(_, it)| (table.active & piece.able).contains(it) && room.fits(piece.adapter, it))
        {
            room.reserve(piece.adapter, place);
            list[..=rank].rotate_right(1);
        }
        added.extend((unplanned != piece.adapter.home.successors).then(|| table.home_move(piece, unplanned)));
    }
    plan.successors.extend(added);
}

/// An adapter that loses its home goes to its first allowed successor. If there is no such successor, or the adapter
/// had no home, it goes to the director with the fewest adapters of its server, then the lowest load, then the first
/// name.
fn choose(table: &LoadTable, piece: &Piece, is_allowed: impl Fn(Place) -> bool) -> Option<Place> {
    let is_allowed = |it| is_allowed(it) && table.room.has_port(piece.adapter, it);
    let home = &piece.adapter.home;
    let listed = home.successors.iter().filter(|_| home.director.is_some());
    let successor = listed.filter_map(|it| table.place_of(it)).find(|&it| is_allowed(it));
    let least = || {
        let score = |&it: &Place| (table.spread(piece, it), table.load(it), it);
        piece.able.iter().filter(|&it| is_allowed(it)).min_by_key(score)
    };
    successor.or_else(least)
}

/// Moves pieces from busier directors to less busy ones. A move requires that the loads differ by at least two, and
/// that the target has fewer adapters of the piece's server than the source.
///
/// The second condition is no restriction if the directors are equivalent: if one has two adapters more than another,
/// then some server has more adapters on the first than on the second, and one of those can move.
///
/// The loop terminates because each move reduces the sum of the squared loads. Each move is between the two directors
/// whose loads differ most, which minimises the number of moves. Each pair of directors has a cursor into the busier
/// director's pieces, and each search resumes there, so a round is linear in the pieces, not quadratic.
pub(super) fn even_out(table: &mut LoadTable, pieces: &mut [Piece]) {
    loop {
        let mut round = Round::new(table, pieces);
        let mut moved = false;
        while let Some((from, to)) = round.widest_gap(table) {
            match round.find(table, pieces, from, to) {
                Some(index) => {
                    round.shift(table, pieces, index, to);
                    moved = true;
                }
                None => round.give_up(from, to),
            }
        }
        if !moved {
            return;
        }
    }
}

struct Round {
    directors: usize,
    /// For each director, the indexes of the pieces that have been there at any time in this round.
    at: Vec<Vec<usize>>,
    cursors: Vec<usize>,
    exhausted: Vec<bool>,
}

impl Round {
    fn new(table: &LoadTable, pieces: &[Piece]) -> Self {
        let directors = table.director_count();
        let mut at = vec![Vec::new(); directors];
        for (index, piece) in pieces.iter().enumerate() {
            if let Some(home) = piece.home {
                at[home].push(index);
            }
        }
        let pairs = directors * directors;
        Self { directors, at, cursors: vec![0; pairs], exhausted: vec![false; pairs] }
    }

    /// The pair of directors whose loads differ most, by at least two. Pairs without a movable piece are skipped.
    fn widest_gap(&self, table: &LoadTable) -> Option<(Place, Place)> {
        let pairs = (0..self.directors).flat_map(|from| (0..self.directors).map(move |to| (from, to)));
        let gap = |&(from, to): &(Place, Place)| table.load(from).saturating_sub(table.load(to));
        let open = pairs.filter(|it| gap(it) >= 2 && !self.exhausted[self.pair(it.0, it.1)]);
        open.max_by_key(|it| (gap(it), Reverse(*it)))
    }

    /// Finds a piece that may move from `from` to `to`. The search starts at the cursor and wraps around, because moves
    /// since the last search may have made a skipped piece eligible.
    fn find(&mut self, table: &LoadTable, pieces: &[Piece], from: Place, to: Place) -> Option<usize> {
        let pair = self.pair(from, to);
        let fits = |index: usize| {
            let piece = &pieces[index];
            let may_go = piece.home == Some(from) && piece.candidates.contains(to);
            may_go && table.spread(piece, from) > table.spread(piece, to) && table.room.fits(piece.adapter, to)
        };
        let list = &self.at[from];
        let start = self.cursors[pair];
        let found = (start..list.len()).chain(0..start).find(|&it| fits(list[it]))?;
        self.cursors[pair] = found + 1;
        Some(list[found])
    }

    fn shift(&mut self, table: &mut LoadTable, pieces: &mut [Piece], index: usize, to: Place) {
        table.lift(&mut pieces[index]);
        table.seat(&mut pieces[index], to);
        self.at[to].push(index);
    }

    fn give_up(&mut self, from: Place, to: Place) {
        let pair = self.pair(from, to);
        self.exhausted[pair] = true;
    }

    fn pair(&self, from: Place, to: Place) -> usize {
        from * self.directors + to
    }
}

/// The successors of a piece that has just been seated: the committed order if it is still valid, otherwise a new one.
pub(super) fn succession(table: &mut LoadTable, piece: &Piece) -> Vec<Name> {
    kept(table, piece).unwrap_or_else(|| fresh(table, piece))
}

/// The committed successor order, without directors that are no longer eligible. `None` if a new order is needed,
/// because a candidate is missing or the order contradicts [`rank`].
///
/// Keeping the order matters: if it depended on the current load, creating one adapter would rewrite the lists of
/// thousands.
pub(super) fn kept(table: &LoadTable, piece: &Piece) -> Option<Vec<Name>> {
    let wanted = candidates(piece);
    let mut order: Vec<Place> = Vec::with_capacity(wanted.len());
    for place in piece.adapter.home.successors.iter().filter_map(|it| table.place_of(it)) {
        if wanted.contains(place) && !order.contains(&place) {
            order.push(place);
        }
    }
    let complete = order.len() == wanted.len();
    let is_ranked = order.is_sorted_by_key(|&it| rank(table, piece, it));
    (complete && is_ranked).then(|| names(table, &order))
}

/// Orders successors so that a home's adapters fail over evenly. The sort keys are: the [`rank`], fewest
/// adapters of this server, first successor for the fewest of this home's adapters, lowest load, name.
pub(super) fn fresh(table: &mut LoadTable, piece: &Piece) -> Vec<Name> {
    let mut order: Vec<Place> = candidates(piece).iter().collect();
    if let Some(home) = piece.home {
        order.sort_by_key(|&it| {
            (rank(table, piece, it), table.spread(piece, it), table.first_successors(home, it), table.load(it), it)
        });
        if let Some(&first) = order.first() {
            table.add_first_successor(home, first);
        }
    }
    names(table, &order)
}

/// Fallbacks come last. Of the others, able directors come first, and then active directors before spares.
fn rank(table: &LoadTable, piece: &Piece, director: Place) -> (bool, bool, bool) {
    (piece.fallbacks.contains(director), !piece.able.contains(director), !table.active.contains(director))
}

fn candidates(piece: &Piece) -> DirectorSet {
    piece.home.map_or(piece.listed, |home| piece.listed - DirectorSet::one(home))
}

fn names(table: &LoadTable, order: &[Place]) -> Vec<Name> {
    order.iter().map(|&it| table.name_of(it).clone()).collect()
}
