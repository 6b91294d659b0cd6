use std::collections::{BTreeMap, BTreeSet};
use std::ops::{BitAnd, Sub};

use twinrail_proto::domain::{AdapterId, DirectorRole, Grade, HomeMove, MAX_DIRECTORS, Name};

use super::fitness::may_be_home;
use super::room::Room;
use super::view::{AdapterView, DirectorView, NetworkKey, Place, View};
use crate::Health;

/// The planner's working copy of a view, with the loads counted and names replaced by indexes, so that planning
/// thousands of adapters compares only numbers.
///
/// An adapter in the table is a [`Piece`]. To *seat* a piece assigns it to a director and counts its load there; to
/// *lift* it undoes that.
pub(super) struct LoadTable<'v> {
    view: &'v View<'v>,
    /// Sorted by name.
    directors: Vec<&'v DirectorView<'v>>,
    /// Sorted by name.
    servers: Vec<&'v Name>,
    /// Caches the index of the last server that was looked up, because a server's adapters are usually adjacent.
    last_server: usize,
    /// Which directors each server reaches.
    reached: Vec<DirectorSet>,
    networks: BTreeMap<NetworkKey<'v>, Network>,
    pub active: DirectorSet,
    /// The directors that are alive. They may get new adapters if they are also in `keeping`.
    pub fit: DirectorSet,
    /// The directors that may keep their adapters: not a witness, drained, failed or excluded.
    pub keeping: DirectorSet,
    pub room: Room<'v>,
    load: Vec<u32>,
    /// The number of each server's adapters on each director, indexed by `server * directors + director`.
    spread: Vec<u32>,
    /// The number of a home's adapters with a given first successor, indexed by `home * directors + successor`.
    first_successors: Vec<u32>,
}

/// The directors that have a port on a network. `meant` has all of them, whether the port works or not.
#[derive(Clone, Copy)]
struct Network {
    meant: DirectorSet,
    /// Those whose port is not known to be down.
    working: DirectorSet,
    /// Those whose port is neither down nor in doubt.
    reliable: DirectorSet,
}

/// An adapter in the [`LoadTable`], with the directors that are eligible for it.
#[derive(Clone, Debug)]
pub(super) struct Piece<'v> {
    pub adapter: &'v AdapterView<'v>,
    pub server: usize,
    /// The directors that may become its home now.
    pub candidates: DirectorSet,
    /// The spares that may become its home if its guarantee fits on no candidate.
    pub spares: DirectorSet,
    /// The directors that may remain its home. This includes suspect directors and spares.
    pub able: DirectorSet,
    /// The directors that are listed as successors. Those that are not `able` come last.
    pub listed: DirectorSet,
    /// The listed directors that cannot serve it at all.
    pub fallbacks: DirectorSet,
    /// The director at which it is seated. `None` if it is lifted or has no home.
    pub home: Option<Place>,
}

impl<'v> LoadTable<'v> {
    /// Counts all adapters of the view at their homes, except the `lifted` ones. Those are about to be placed, and may
    /// be in the view or new.
    pub fn new(view: &'v View<'v>, lifted: &'v [AdapterView<'v>]) -> Self {
        let mut table = Self::empty(view, lifted);
        let apart: BTreeSet<AdapterId> = lifted.iter().map(|it| it.id).collect();
        for adapter in view.adapters.iter().filter(|it| !apart.contains(&it.id)) {
            if let Some(piece) = table.piece(adapter) {
                table.count(&piece);
            }
        }
        table
    }

    fn empty(view: &'v View<'v>, lifted: &'v [AdapterView<'v>]) -> Self {
        assert!(view.directors.len() <= MAX_DIRECTORS, "a cluster has at most {MAX_DIRECTORS} directors");
        let mut directors: Vec<&DirectorView> = view.directors.iter().collect();
        directors.sort_by_key(|it| it.name);
        let mut servers: Vec<&Name> = view.adapters.iter().chain(lifted).filter_map(AdapterView::server).collect();
        // A server's adapters are usually adjacent, so removing duplicates first leaves little to sort.
        servers.dedup();
        servers.sort();
        servers.dedup();
        let keeping = pick(&directors, |it| may_be_home(it).is_ok() && it.health != Health::Failed);
        let count = directors.len();
        Self {
            view,
            reached: servers.iter().map(|it| reached(view, &directors, it)).collect(),
            networks: BTreeMap::new(),
            active: pick(&directors, |it| it.role == DirectorRole::Active),
            fit: keeping & pick(&directors, |it| it.health == Health::Alive),
            keeping,
            room: Room::new(&directors),
            load: vec![0; count],
            spread: vec![0; count * servers.len()],
            first_successors: vec![0; count * count],
            directors,
            servers,
            last_server: 0,
        }
    }

    /// Makes the director ineligible for all adapters, whatever its state in the view.
    pub fn exclude(&mut self, director: &Name) {
        if let Some(place) = self.place_of(director) {
            self.keeping = self.keeping - DirectorSet::one(place);
        }
    }

    /// The piece for an adapter that is in the view or lifted. `None` if no server uses it.
    pub fn piece(&mut self, adapter: &'v AdapterView<'v>) -> Option<Piece<'v>> {
        let server = self.number_of(adapter.server()?);
        let network = self.network(adapter);
        let passing = pick(&self.directors, |director| !director.failed_probes.contains_key(&adapter.id));
        let usable = self.keeping & network.working & passing & self.reached[server];
        let home = adapter.home.director.as_ref().and_then(|it| self.place_of(it));
        let grade = |director: &DirectorView| director.grades.get(&adapter.id).copied().unwrap_or_default();
        let graded = |worst: Grade| pick(&self.directors, |director| grade(director) <= worst);
        let ready = self.fit & usable & network.reliable;
        let best = ready.iter().map(|place| grade(self.directors[place])).min().unwrap_or(Grade::Blocked);
        // A director that is recovering gets no adapters, but keeps those that it has.
        let able = usable & graded(best.max(Grade::Recovering));
        let ready = ready & graded(best);
        let serving = usable & graded(Grade::Poor);
        let listed = if adapter.lists_fallbacks { self.keeping & network.meant } else { serving };
        let candidates = self.with_spares_last(ready, network.meant);
        let spares = if home.is_none() || candidates.is_empty() { DirectorSet::default() } else { ready - candidates };
        Some(Piece { adapter, server, candidates, spares, able, listed, fallbacks: listed - serving, home })
    }

    fn number_of(&mut self, server: &'v Name) -> usize {
        if self.servers.get(self.last_server) != Some(&server) {
            self.last_server = self.servers.binary_search(&server).expect("all servers were collected");
        }
        self.last_server
    }

    /// The pieces for the view's adapters that are in service, which excludes idle adapters and those being released.
    pub fn carried(&mut self) -> Vec<Piece<'v>> {
        self.pieces(self.view.adapters.iter().filter(|it| it.is_carried()))
    }

    /// The pieces for these adapters, sorted by server and id so that the input order does not matter.
    pub fn pieces(&mut self, adapters: impl IntoIterator<Item = &'v AdapterView<'v>>) -> Vec<Piece<'v>> {
        let mut pieces: Vec<Piece> = adapters.into_iter().filter_map(|it| self.piece(it)).collect();
        pieces.sort_by_key(|it| (it.server, it.adapter.id));
        pieces
    }

    /// Narrows `able` to its active directors. If it has none, the spares qualify, but only if some active director has
    /// a port on the network (`meant`).
    fn with_spares_last(&self, able: DirectorSet, meant: DirectorSet) -> DirectorSet {
        let active = able & self.active;
        match active.is_empty() {
            true if (meant & self.active).is_empty() => DirectorSet::default(),
            true => able,
            false => active,
        }
    }

    fn network(&mut self, adapter: &AdapterView<'v>) -> Network {
        let directors = &self.directors;
        if !adapter.needs_uplink {
            let all = pick(directors, |_| true);
            return Network { meant: all, working: all, reliable: all };
        }
        let look = || {
            let meant = pick(directors, |it| it.uplinks.contains(&adapter.network));
            let down = pick(directors, |it| it.uplinks_down.contains(&adapter.network));
            let in_doubt = pick(directors, |it| it.uplinks_in_doubt.contains(&adapter.network));
            Network { meant, working: meant - down, reliable: meant - down - in_doubt }
        };
        *self.networks.entry(adapter.network).or_insert_with(look)
    }

    pub fn place_of(&self, director: &Name) -> Option<Place> {
        self.directors.binary_search_by_key(&director, |it| it.name).ok()
    }

    pub fn name_of(&self, director: Place) -> &'v Name {
        self.directors[director].name
    }

    fn count(&mut self, piece: &Piece) {
        let Some(home) = piece.home else { return };
        self.load[home] += 1;
        self.room.reserve(piece.adapter, home);
        *self.spread_mut(piece.server, home) += 1;
        if let Some(successor) = self.first_successor(piece) {
            *self.first_successors_mut(home, successor) += 1;
        }
    }

    fn first_successor(&self, piece: &Piece) -> Option<Place> {
        piece.adapter.home.successors.first().and_then(|it| self.place_of(it))
    }

    fn spread_mut(&mut self, server: usize, director: Place) -> &mut u32 {
        &mut self.spread[server * self.directors.len() + director]
    }

    fn first_successors_mut(&mut self, home: Place, successor: Place) -> &mut u32 {
        &mut self.first_successors[home * self.directors.len() + successor]
    }

    pub fn load(&self, director: Place) -> u32 {
        self.load[director]
    }

    /// How many adapters of the piece's server this director has.
    pub fn spread(&self, piece: &Piece, director: Place) -> u32 {
        self.spread[piece.server * self.directors.len() + director]
    }

    pub fn first_successors(&self, home: Place, successor: Place) -> u32 {
        self.first_successors[home * self.directors.len() + successor]
    }

    pub fn add_first_successor(&mut self, home: Place, successor: Place) {
        *self.first_successors_mut(home, successor) += 1;
    }

    /// Stops counting the committed first successor of a piece that keeps its home but is about to get a new list.
    pub fn forget_first_successor(&mut self, piece: &Piece) {
        if let (Some(home), Some(successor)) = (piece.home, self.first_successor(piece)) {
            *self.first_successors_mut(home, successor) -= 1;
        }
    }

    /// Removes a piece, and its load, from its director.
    pub fn lift(&mut self, piece: &mut Piece) {
        if let Some(home) = piece.home.take() {
            self.load[home] -= 1;
            self.room.release(piece.adapter, home);
            *self.spread_mut(piece.server, home) -= 1;
        }
    }

    pub fn seat(&mut self, piece: &mut Piece, director: Place) {
        assert!(piece.home.is_none(), "a piece is lifted before it is seated");
        piece.home = Some(director);
        self.load[director] += 1;
        self.room.reserve(piece.adapter, director);
        *self.spread_mut(piece.server, director) += 1;
    }

    /// The change to the replicated state that records the piece's planned home.
    pub fn home_move(&self, piece: &Piece, successors: Vec<Name>) -> HomeMove {
        let to = piece.home.map(|it| self.name_of(it).clone());
        let fallbacks = self.fallbacks(piece, &successors);
        HomeMove { adapter: piece.adapter.id, expected: piece.adapter.home.epoch, to, successors, fallbacks }
    }

    pub fn fallbacks(&self, piece: &Piece, successors: &[Name]) -> Vec<Name> {
        let is_fallback = |name: &&Name| self.place_of(name).is_some_and(|place| piece.fallbacks.contains(place));
        successors.iter().filter(is_fallback).cloned().collect()
    }

    pub fn has_moved(&self, piece: &Piece) -> bool {
        piece.home.is_some_and(|it| piece.adapter.home.director.as_ref() != Some(self.name_of(it)))
    }

    pub fn director_count(&self) -> usize {
        self.directors.len()
    }
}

/// A server that reaches no director is probably unplugged, so its reachability is treated as unknown.
fn reached<'v>(view: &View<'v>, directors: &[&DirectorView<'v>], server: &Name) -> DirectorSet {
    let set = pick(directors, |it| view.reach.allows(server, it.name));
    if set.is_empty() { pick(directors, |_| true) } else { set }
}

fn pick(directors: &[&DirectorView], wanted: impl Fn(&DirectorView) -> bool) -> DirectorSet {
    DirectorSet((0..directors.len()).filter(|&it| wanted(directors[it])).map(|it| 1 << it).sum())
}

/// A set of directors, small enough to be copied: one bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DirectorSet(u16);

const _: () = assert!(MAX_DIRECTORS <= u16::BITS as usize, "one bit for each director");

impl DirectorSet {
    pub fn one(director: Place) -> Self {
        Self(1 << director)
    }

    pub fn contains(self, director: Place) -> bool {
        self.0 & (1 << director) != 0
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    pub fn iter(self) -> impl Iterator<Item = Place> {
        (0..u16::BITS as usize).filter(move |&it| self.contains(it))
    }
}

impl BitAnd for DirectorSet {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl Sub for DirectorSet {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}
