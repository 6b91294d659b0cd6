//! Steering: which director and which rails each vNIC of a server uses from one millisecond to the next. It listens to
//! the beacons, or without the kernel datapath to the hellos, asks [`Choose`], and writes the answer to the vNIC's cell.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use twinrail_proto::domain::{AdapterId, MAX_DIRECTORS, Rail};

use super::course::Course;
use super::forwarding::{Adapter, Forwarding};
use super::hearing::{CONFIRM_AFTER, Hearing, Signs, Way};
use super::ready::{Word, Words};
use super::way::{ANY_DIRECTOR, WayWord, begin_handover, end_handover};
use crate::beacon_watch::{self, BeaconSource, Watch, director_interval, multicast_interval};
use crate::config::{Choose, RailsConfig};
use crate::edge::pair::Pairs;
use crate::fast_map::FastMap;
use crate::kernel::{Beacon, BeaconSockets, Cell, LATELY, MISSED_BEACONS, SERVER_BEACON_INTERVAL};
use crate::parts::Shared;
use crate::rail::Nanos;
use crate::tempo::SharedTempo;

pub(super) struct Steering {
    choose: Choose,
    tempo: Arc<SharedTempo>,
    overlap: Nanos,
    /// None without the kernel datapath.
    tunnel: Option<Tunnel>,
    /// The [`digest_of_hellos`] at the last look.
    hellos: u64,
    /// By the directors' cells.
    hearings: FastMap<u32, Hearing>,
    courses: FastMap<u32, Course>,
    trusted_until: Nanos,
    next_beacon: Nanos,
    next_look: Option<Nanos>,
    /// Each vNIC is at a home that is heard, and has been for a while. Only a change of a way or of the table moves one.
    at_rest: bool,
}

pub(super) struct Tunnel {
    pub sockets: BeaconSockets,
    pub receiver: BeaconReceiver,
}

pub(super) enum BeaconReceiver {
    Kernel(Arc<Pairs>),
    StandIn(Arc<dyn BeaconSource>),
}

impl Tunnel {
    fn has_taken_over(&self) -> bool {
        !matches!(&self.receiver, BeaconReceiver::Kernel(pairs) if !pairs.have_taken_over())
    }
}

/// What a look has changed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Changes {
    /// Directors must hear of it at once.
    pub ways: bool,
    /// A vNIC has another director or another datapath.
    pub courses: bool,
    /// Beacons are missing on a slow path, which the prober must examine.
    pub beacons: bool,
}

impl Steering {
    pub fn new(config: &RailsConfig, choose: Choose, tunnel: Option<Tunnel>, shared: &Shared) -> Self {
        let now = shared.clock.now();
        let (hearings, courses) = Default::default();
        let trusted_until = if tunnel.as_ref().is_none_or(Tunnel::has_taken_over) { 0 } else { now + LATELY };
        Self {
            choose,
            tempo: Arc::clone(&shared.tempo),
            overlap: config.overlap.as_nanos() as Nanos,
            tunnel,
            hellos: 0,
            hearings,
            courses,
            trusted_until,
            next_beacon: 0,
            next_look: None,
            at_rest: false,
        }
    }

    pub fn adopt(&mut self, table: &Forwarding) {
        self.at_rest = false;
        self.hearings.retain(|slot, _| table.peers.cells().any(|(cell, _)| cell.slot() == *slot));
        self.courses.retain(|id, _| table.find(AdapterId(*id)).is_some());
    }

    /// Until then the programs of an earlier agent carry. They would refuse what a director sends after a word of this one.
    pub fn is_in_force(&self) -> bool {
        self.tunnel.as_ref().is_none_or(Tunnel::has_taken_over)
    }

    pub fn deadline(&self) -> Option<Nanos> {
        self.next_look
    }

    pub fn watches_beacons(&self) -> bool {
        self.tunnel.is_some() && self.next_look.is_some()
    }

    pub fn is_due(&self, table: &Forwarding, now: Nanos) -> bool {
        self.next_look.is_some_and(|it| now >= it)
            || match self.tunnel {
                None => self.hellos != digest_of_hellos(table),
                Some(_) => self.stand_in().is_some() || self.next_look.is_none() && table.peers.slow_interval() != 0,
            }
    }

    fn stand_in(&self) -> Option<&dyn BeaconSource> {
        match &self.tunnel.as_ref()?.receiver {
            BeaconReceiver::Kernel(_) => None,
            BeaconReceiver::StandIn(source) => Some(&**source),
        }
    }

    /// A server without vNICs sends no beacons, so its directors send none to it. Slow paths always need them.
    pub fn look(&mut self, table: &Forwarding, now: Nanos) -> Changes {
        self.hellos = digest_of_hellos(table);
        let is_slow = table.peers.slow_interval() != 0;
        if table.adapters().is_empty() && now >= self.trusted_until && !is_slow {
            self.next_look = None;
            return Changes::default();
        }
        if let Some(source) = self.stand_in() {
            beacon_watch::copy_from(source, &table.peers, now);
        }
        let (ways, fell_silent) = self.listen(table, now);
        if fell_silent || now >= self.next_beacon {
            self.send_beacons(table, now);
        }
        let mut courses = false;
        if ways || fell_silent || !self.at_rest {
            courses = table.adapters().iter().fold(false, |any, it| any | self.steer(table, it, now));
            let is_heard = |director| self.hearings.get(&director).is_none_or(|it| it.heard_for(now).is_some());
            self.at_rest = table.adapters().iter().all(|adapter| adapter.avoided.is_empty())
                && self.courses.values().all(|it| it.chosen == it.home && it.before.is_none() && is_heard(it.home));
        }
        self.next_look = self.plan_look(now);
        let has_gap = |director| Rail::ALL.into_iter().any(|rail| Watch::of_director(director, rail, now).has_gap);
        let beacons = is_slow && (ways || fell_silent || table.peers.entries().iter().any(|entry| has_gap(entry)));
        Changes { ways: ways || courses, courses, beacons }
    }

    fn plan_look(&self, now: Nanos) -> Option<Nanos> {
        // Only a look notices that a director's beacons have stopped or returned, unless a stand-in reports that.
        let polls = self.stand_in().is_none();
        let poll = (polls && (self.tunnel.is_some() || !self.at_rest)).then(|| now + self.tempo.poll_interval());
        let silences = self.hearings.values().filter_map(Hearing::next_look);
        let silences = silences.filter(|time| polls || *time <= now + CONFIRM_AFTER);
        let beacon = self.tunnel.is_some().then_some(self.next_beacon);
        let overlaps = self.courses.values().filter_map(|course| Some(course.before?.1)).filter(|end| now < *end);
        silences.chain(overlaps).chain(poll).chain(beacon).min()
    }

    /// The place in the table of the director that the vNIC sends by.
    pub fn director(&self, table: &Forwarding, adapter: &Adapter) -> Option<u32> {
        let chosen = self.courses.get(&adapter.id.0).map(|it| it.chosen);
        adapter.candidates().find(|&it| Some(slot(table, it)) == chosen).or(adapter.home)
    }

    /// The report for each candidate, which it names by its place in the table.
    pub fn words(&self, table: &Forwarding, adapter: &Adapter) -> Words {
        let sent_by = self.director(table, adapter);
        let course = self.courses.get(&adapter.id.0).copied().unwrap_or(Course::at_home(adapter.epoch, 0));
        let word = |director| {
            let cell = slot(table, director);
            let word = course.word(cell, Some(director) == sent_by, self.way(adapter, cell))?;
            table.peers.entry(director).is_reachable().then_some(Word { director, ..word })
        };
        adapter.candidates().filter_map(word).collect()
    }

    /// Returns whether a way has changed, and whether a rail or a director has fallen silent.
    fn listen(&mut self, table: &Forwarding, now: Nanos) -> (bool, bool) {
        let (mut changed, mut fell_silent) = (false, false);
        for peer in table.peers.entries() {
            let Some(cell) = &peer.cell else { continue };
            let hearing = self.hearings.entry(cell.slot()).or_insert_with(|| Hearing::new(self.trusted_until, now));
            let (way, heard) = (hearing.way, hearing.heard_for(now).is_some());
            let signs = |rail: Rail| {
                let path = &peer.paths[rail.index()];
                Signs {
                    up: peer.usable_rails() & 1 << rail.index() != 0,
                    is_best: peer.best_rails() & 1 << rail.index() != 0,
                    lacks_lease: path.lacks_lease.load(Relaxed),
                    tunnel: path.tunnel(),
                    beacon: cell.heard_any(rail),
                    hello: path.last_heard.load(Relaxed),
                    interval: director_interval(peer, rail),
                }
            };
            match self.tunnel {
                Some(_) => hearing.look(Rail::ALL.map(signs), now),
                // In this order, a path that goes down in between counts as silent.
                None => hearing.look_at_hellos(peer.prompt_rails(), peer.is_reachable(), now),
            }
            changed |= hearing.way != way;
            fell_silent |= heard && hearing.heard_for(now).is_none() || way == Way::Steered(3) && hearing.way != way;
        }
        (changed, fell_silent)
    }

    fn send_beacons(&mut self, table: &Forwarding, now: Nanos) {
        self.next_beacon = now + SERVER_BEACON_INTERVAL;
        let Some(Tunnel { sockets, .. }) = &mut self.tunnel else { return };
        sockets.open();
        for (peer, cell) in table.peers.entries().iter().filter_map(|it| Some((it, it.cell.as_ref()?))) {
            for rail in Rail::ALL.into_iter().filter(|it| !peer.paths[it.index()].dormant.load(Relaxed)) {
                let patience = MISSED_BEACONS * multicast_interval(peer, rail);
                let by_group = now < cell.heard(rail, Beacon::Multicast) + patience;
                sockets.send(
                    rail,
                    Some(peer.addresses.on(rail)),
                    if by_group { Beacon::Multicast } else { Beacon::Unicast },
                );
            }
        }
    }

    /// Returns whether the vNIC has another director or another datapath now.
    fn steer(&mut self, table: &Forwarding, adapter: &Adapter, now: Nanos) -> bool {
        let Some(cell) = &adapter.cell else { return false };
        let (epoch, home) = (adapter.epoch, adapter.home.map_or(0, |it| slot(table, it)));
        let inherited = (!self.is_in_force()).then_some((ANY_DIRECTOR, now + LATELY));
        let first = Course { before: inherited, ..Course::at_home(epoch, home) };
        let former = self.courses.get(&adapter.id.0).copied().unwrap_or(first);
        let next = former.in_epoch(epoch, home);
        let chosen = self.choose(table, adapter, &next, now);
        let hands_over = former.hands_over_to(&next, adapter.paused);
        let course = former.change_to(Course { chosen, ..next }, adapter.paused, self.overlap, now);
        self.courses.insert(adapter.id.0, course);
        if hands_over {
            begin_handover(cell, former.chosen, former.epoch);
        } else if epoch != former.epoch || course.before != former.before || course.before.is_none() {
            end_handover(cell);
        }
        let is_heard = || self.hearings.get(&former.chosen).is_some_and(|it| it.heard_for(now).is_some());
        if chosen != former.chosen && (hands_over || is_heard()) {
            self.say_farewell(table, (adapter, cell), former.chosen);
        }
        let rails = if let Way::Steered(rails) = self.way(adapter, chosen) { rails } else { 0 };
        let directors = (chosen, course.before.map_or(0, |it| it.0));
        WayWord::new(epoch, directors, rails, adapter.paused).write(cell, epoch)
    }

    /// The vNIC enters its epoch at the director that it leaves. Otherwise a frame of the next director could end the
    /// former epoch before that one has the farewell.
    fn say_farewell(&self, table: &Forwarding, (adapter, cell): (&Adapter, &Cell), director: u32) {
        let Some(Tunnel { sockets, .. }) = &self.tunnel else { return };
        let addresses = table.peers.cells().find(|(cell, _)| cell.slot() == director).map(|it| it.1);
        let (Way::Steered(rails), Some(addresses)) = (self.way(adapter, director), addresses) else { return };
        WayWord::new(adapter.epoch, (director, director), rails, adapter.paused).write(cell, adapter.epoch);
        for rail in Rail::ALL.into_iter().filter(|it| rails & 1 << it.index() != 0) {
            sockets.send_farewell(rail, addresses.on(rail), adapter.id, adapter.epoch);
        }
    }

    /// A director with a fixed way does not stand by. Such a home would not announce the vNIC's return, so it is left
    /// only if no commit replaces it.
    fn choose(&self, table: &Forwarding, adapter: &Adapter, course: &Course, now: Nanos) -> u32 {
        let is_steered = |director| self.way(adapter, director) != Way::Fixed;
        let is_given_up = self.hearings.get(&course.home).is_some_and(|home| home.is_given_up(now));
        // The epoch of a paused vNIC has ended, so another choice in it would only mislead the LAN's switches.
        if adapter.paused || course.chosen == course.home && !is_steered(course.home) && !is_given_up {
            return course.chosen;
        }
        let candidates = || adapter.candidates().map(|it| slot(table, it));
        let mut heard_for: [Option<Duration>; MAX_DIRECTORS] = [None; MAX_DIRECTORS];
        let mut count = 0;
        let offered = |&director: &u32| director == course.home || is_steered(director);
        let heard = |director| self.hearings.get(&director).and_then(|hearing| hearing.heard_for(now));
        let is_avoided = |director| adapter.avoided.iter().any(|&avoided| slot(table, avoided) == director);
        for (heard_for, director) in heard_for.iter_mut().zip(candidates().filter(offered)) {
            *heard_for = heard(director).filter(|_| !is_avoided(director));
            count += 1;
        }
        let current = candidates().filter(offered).position(|it| it == course.chosen).unwrap_or(count);
        let place = (self.choose)(current, &heard_for[..count]);
        candidates().filter(offered).nth(place).unwrap_or(course.home)
    }

    fn way(&self, adapter: &Adapter, director: u32) -> Way {
        self.hearings.get(&director).filter(|_| adapter.has_label).map_or(Way::Fixed, |it| it.way)
    }
}

/// Changes whenever the input of [`Hearing::look_at_hellos`] does, for any director.
fn digest_of_hellos(table: &Forwarding) -> u64 {
    let states = table.peers.entries().iter().map(|it| it.prompt_rails().unwrap_or(4 + u8::from(it.is_reachable())));
    states.fold(0, |digest, it| digest << 3 | u64::from(it))
}

fn slot(table: &Forwarding, director: u32) -> u32 {
    table.peers.entry(director).cell.as_ref().map_or(0, Cell::slot)
}
