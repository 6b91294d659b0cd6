//! The prober's work at each tick: it judges the paths, and sends the hellos that are due.

use std::sync::atomic::Ordering::Relaxed;

use twinrail_proto::domain::Rail;
use twinrail_proto::rail::{Hello, Pacing};

use super::{Prober, send_probe};
use crate::arena::Arena;
use crate::beacon_watch::Watch;
use crate::config::Role;
use crate::head::Head;
use crate::outbox::Outbox;
use crate::pacing::{self, Allowance, Content};
use crate::path_mtu::SMALLEST_DATAGRAM;
use crate::peer::Machine;
use crate::rail::{Nanos, Outgoing};

/// A director examines the beacons of a server on slow paths this often. Several looks fit between two beacons.
const LOOK_EVERY: Nanos = 100_000_000;

/// The state of the rounds over all peers.
#[derive(Default)]
pub(super) struct Round {
    /// For each peer, when its paths next need attention. A tick reads only this for most servers.
    pub due_at: Vec<Nanos>,
    /// Where the last tick has spent its allowance.
    first: usize,
    /// The number of paths that seemed to lose packets at the last tick.
    suspects: u32,
    /// What all hellos state: the lack of a lease, the grants, and whether servers may be slow.
    common: (bool, [Option<u32>; 2], bool),
    /// A server's thread needs no ticks before this time. None: it needs them.
    pub rests_until: Option<Nanos>,
}

/// What one tick shares among the peers.
struct Turn<'a> {
    arena: &'a mut Arena,
    outbox: &'a mut Outbox,
    judge: bool,
    allowance: Allowance,
    suspects: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Inform,
    Ask,
    Goodbye,
}

impl Prober {
    /// The interval is over: judges the paths, and says hello on them. `judge`: everything that had come was seen.
    pub fn tick(&mut self, arena: &mut Arena, outbox: &mut Outbox, judge: bool, now: Nanos) {
        self.read_mtus(outbox, now);
        let grants = Rail::ALL.map(|rail| self.grants.kbps(rail));
        let common = (self.lacks_lease, grants, self.accepted_by_role() != 0);
        if std::mem::replace(&mut self.round.common, common) != common || self.role == Role::Server {
            self.round.due_at.fill(0);
        }
        let mut turn = Turn { arena, outbox, judge, allowance: Allowance::default(), suspects: 0 };
        let first = self.round.first.min(self.peers.len());
        for peer in (first..self.peers.len()).chain(0..first) {
            if now < self.round.due_at[peer] {
                continue;
            }
            if !turn.allowance.is_spent() {
                self.round.first = peer;
            }
            // Each hello states whether the other path is down.
            Rail::ALL.into_iter().for_each(|rail| self.judge(peer as u32, rail, turn.judge, now));
            let [a, b] = Rail::ALL.map(|rail| self.serve(peer as u32, rail, &mut turn, now));
            let look_at = if self.role == Role::Director { now + LOOK_EVERY } else { Nanos::MAX };
            self.round.due_at[peer] = a.min(b).min(look_at);
        }
        self.round.suspects = turn.suspects;
        let may_rest = self.role == Role::Server && grants == [None; 2];
        self.round.rests_until = self.round.due_at.iter().copied().min().filter(|due_at| may_rest && *due_at > now);
    }

    /// Tells every peer that this machine stops, so that nobody waits for the missed hellos.
    pub fn say_goodbye(&mut self, arena: &mut Arena, outbox: &mut Outbox, now: Nanos) {
        for peer in 0..self.peers.len() as u32 {
            for rail in Rail::ALL {
                self.say_hello((arena, outbox), peer, rail, Purpose::Goodbye, now);
            }
        }
    }

    fn judge(&mut self, peer: u32, rail: Rail, is_all_seen: bool, now: Nanos) {
        let is_slow = self.slow_interval(peer, rail) != 0;
        let (known, entry) = (&mut self.peers[peer as usize], &self.entries[peer as usize]);
        let (liveness, doubt) = (&mut known.paths[rail.index()], &mut known.doubts[rail.index()]);
        if is_slow && liveness.is_up() {
            let watch = match self.role {
                Role::Director => Watch::of_server(entry, rail, now),
                Role::Server => Watch::of_director(entry, rail, now),
            };
            doubt.on_beacons(watch.last, watch.is_overdue);
            if watch.has_gap || known.mtus[rail.index()].is_retrying() {
                known.losses[rail.index()].suspect(now);
            }
        } else {
            doubt.settle();
        }
        if is_all_seen {
            let change = if doubt.is_unanswered(now) { liveness.on_unanswered() } else { liveness.on_tick(now) };
            self.apply(peer, rail, change, now);
        }
        self.publish(peer, rail);
    }

    /// Sends a hello if one is due, and returns when the path next needs attention.
    fn serve(&mut self, peer: u32, rail: Rail, turn: &mut Turn<'_>, now: Nanos) -> Nanos {
        let interval = self.slow_interval(peer, rail);
        let content = self.content(peer, rail, now);
        let known = &mut self.peers[peer as usize];
        let (schedule, doubt) = (&mut known.schedules[rail.index()], &known.doubts[rail.index()]);
        schedule.set_content(content);
        // The director asks and the server answers, so the director's budget covers both directions.
        let measures = self.role == Role::Director && interval != 0 && known.paths[rail.index()].is_up();
        let is_suspect = measures && known.losses[rail.index()].is_suspect(now);
        turn.suspects += u32::from(is_suspect);
        let factor = self.entries[peer as usize].paths[rail.index()].patience_factor() as u32;
        let asks = doubt.must_ask(factor * self.tempo.missed_hellos())
            || is_suspect && schedule.is_due_as_suspect(self.round.suspects, now);
        if (asks || now >= schedule.due_at(interval)) && (interval == 0 || turn.allowance.take()) {
            let purpose = if asks { Purpose::Ask } else { Purpose::Inform };
            self.say_hello((turn.arena, turn.outbox), peer, rail, purpose, now);
        }
        let known = &self.peers[peer as usize];
        if is_suspect || known.doubts[rail.index()].is_open() {
            return 0;
        }
        known.schedules[rail.index()].due_at(interval).min(known.paths[rail.index()].deadline().unwrap_or(Nanos::MAX))
    }

    fn content(&self, peer: u32, rail: Rail, now: Nanos) -> Content {
        let known = &self.peers[peer as usize];
        let is_slow = self.slow_interval(peer, rail) != 0;
        let reports = self.role == Role::Server && is_slow;
        Content {
            hears: known.paths[rail.index()].hears(),
            tunnel: self.tunnel(peer, rail, now),
            lacks_lease: self.lacks_lease,
            grant_kbps: self.grants.kbps(rail),
            is_slow,
            other_rail_down: reports && !known.paths[rail.other().index()].is_up(),
            suspects_loss: reports && known.losses[rail.index()].is_suspect(now),
        }
    }

    pub(super) fn slow_interval(&self, peer: u32, rail: Rail) -> Nanos {
        self.peers[peer as usize].schedules[rail.index()].slow_interval(self.accepted(peer))
    }

    /// The longest interval that this machine accepts with this peer; 0: only the configured one.
    fn accepted(&self, peer: u32) -> Nanos {
        let entry = &self.entries[peer as usize];
        let is_between_directors = self.role == Role::Director && matches!(entry.machine, Machine::Director(_));
        if is_between_directors || entry.cell.is_none() { 0 } else { self.accepted_by_role() }
    }

    fn accepted_by_role(&self) -> Nanos {
        match self.role {
            _ if !self.receives_beacons() => 0,
            Role::Director => pacing::offer(self.servers, self.tempo.hello_interval()),
            Role::Server => pacing::LONGEST_INTERVAL,
        }
    }

    pub(super) fn say_hello(
        &mut self,
        (arena, outbox): (&mut Arena, &mut Outbox),
        peer: u32,
        rail: Rail,
        purpose: Purpose,
        now: Nanos,
    ) {
        let content = self.content(peer, rail, now);
        let accepted = self.accepted(peer);
        let promised = self.slow_interval(peer, rail);
        let (known, entry) = (&mut self.peers[peer as usize], &self.entries[peer as usize]);
        let (to, sender) = (entry.addresses.on(rail), outbox.sender(rail));
        known.schedules[rail.index()].set_content(content);
        known.schedules[rail.index()].on_sent(promised, now);
        if purpose == Purpose::Ask {
            let factor = entry.paths[rail.index()].patience_factor() as u32;
            let timing = (self.tempo.interval_with(0), factor * self.tempo.missed_hellos());
            known.doubts[rail.index()].on_asked(timing, promised, now);
        }
        if self.role == Role::Director {
            entry.paths[rail.index()].slow_interval.store(promised, Relaxed);
        }
        let (sequence, is_probe_due) = known.losses[rail.index()].next_hello(now);
        let liveness = &known.paths[rail.index()];
        let wants_probe = is_probe_due && liveness.is_up() && sender.needs_probes();
        let follows_probe = wants_probe && send_probe(arena, sender, self.header, to, SMALLEST_DATAGRAM);
        let (echo, held_us) = liveness.echo(now);
        let hello = Hello {
            sequence,
            interval_us: (self.tempo.hello_interval() / 1_000) as u32,
            hears: content.hears,
            going: purpose == Purpose::Goodbye,
            forwards: self.forwards,
            director: self.role == Role::Director,
            tunnel: content.tunnel,
            sent: now,
            echo,
            held_us,
            receives: sender.limit(),
            probed: sender.needs_probes().then(|| known.mtus[rail.index()].report(now)),
            grant_kbps: content.grant_kbps,
            udp_super_frames: self.accepts_udp_super_frames,
            paced_beacons: true,
            counts: Some(known.losses[rail.index()].incoming),
            follows_probe,
            lacks_lease: content.lacks_lease,
            pacing: Pacing {
                accepted_ns: accepted,
                promised_ns: promised,
                asks: purpose == Purpose::Ask,
                other_rail_down: content.other_rail_down,
                suspects_loss: content.suspects_loss,
            },
        };
        let head = Head::EMPTY.with(&self.header.encode()).with(&hello.encode());
        if let Some(head) = self.keyring.sign_greeting(to, head) {
            sender.post_control(arena, Outgoing { to, limit: SMALLEST_DATAGRAM, class: 0, head, body: None });
        }
    }
}
