//! The prober, which sends and evaluates hellos on every path. It runs in the thread that receives from the rails.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use twinrail_proto::domain::{PathReading, Rail};
use twinrail_proto::rail::{HEADER_LENGTH, Header, Hello, Incarnation, Kind, Tunnel};

use crate::arena::{Arena, Piece};
use crate::auth::Keyring;
use crate::config::Role;
use crate::event::{Event, Events};
use crate::head::Head;
use crate::kernel::{Cell, KernelDatapath, LATELY, beacon_interval};
use crate::liveness::{Change, Liveness};
use crate::outbox::Outbox;
use crate::parts::Shared;
use crate::path_loss::PathLoss;
use crate::path_mtu::{PathMtu, SMALLEST_DATAGRAM};
use crate::peer::{PathCell, PeerEntry, PeerTable, TUNNEL_HEADER, TunnelState};
use crate::qos::OwnGrants;
use crate::rail::{Nanos, Outgoing, RailSender, udp};
use crate::tempo::SharedTempo;

/// Each hello to a machine that is off makes the kernel broadcast for its address, so hellos back off after this
/// silence. A path recovers from a shorter outage without delay.
const BACK_OFF_AFTER: Nanos = 5_000_000_000;

/// The interval of hellos after they have backed off.
pub const DORMANT_HELLO_INTERVAL: Duration = Duration::from_secs(1);

/// Of any vNIC: an MTU of 9000, its header and a tag.
const LONGEST_FRAME: u32 = 9018;

/// How often the MTUs of the rails' devices are read, since an operator may correct them at any time.
const MTU_EVERY: Nanos = 1_000_000_000;

/// Frames without an authentication tag show that a path lives for so long after its last authenticated message: hellos
/// get lost under load.
const FRAMES_COUNT_FOR: Nanos = 1_000_000_000;

/// The gap that an overflow leaves is seen only with a later hello.
const OVERLOAD_HELLOS: Nanos = 3;

pub(crate) struct Prober {
    header: Header,
    role: Role,
    tempo: Arc<SharedTempo>,
    keyring: Keyring,
    accepts_udp_super_frames: bool,
    grants: Arc<OwnGrants>,
    overloaded_until: Nanos,
    pub lacks_lease: bool,
    /// See [`Hello::forwards`].
    pub forwards: Option<bool>,
    peers: Vec<Peer>,
    entries: Vec<Arc<PeerEntry>>,
    events: Arc<Events>,
    /// With the machine's cell; None: the kernel does not carry.
    kernel: Option<(Arc<KernelDatapath>, Cell)>,
    /// When the rails' MTUs are looked at next, and what they were.
    mtus: (Nanos, [Option<u32>; 2]),
}

struct Peer {
    paths: [Liveness; 2],
    /// Which process spoke last, on either path.
    process: Option<Incarnation>,
    /// When each path last brought a message that is trusted.
    trusted_at: [Nanos; 2],
    /// For each path, if its last hello offered to forward.
    overdue_after: [Option<Nanos>; 2],
    mtus: [PathMtu; 2],
    losses: [PathLoss; 2],
    backoffs: [Backoff; 2],
}

/// The schedule of hellos on one path. Any sign that the peer's machine is on resets it to the default.
#[derive(Default)]
struct Backoff {
    unanswered_since: Option<Nanos>,
    next: Option<Nanos>,
}

impl Backoff {
    fn is_due(&mut self, now: Nanos) -> bool {
        let due = self.next.is_none_or(|it| now >= it);
        if due && now >= *self.unanswered_since.get_or_insert(now) + BACK_OFF_AFTER {
            self.next = Some(now + DORMANT_HELLO_INTERVAL.as_nanos() as Nanos);
        }
        due
    }
}

impl Prober {
    pub fn new(role: Role, shared: &Shared) -> Self {
        let header = Header { kind: Kind::Hello, ..shared.header };
        let (tempo, events) = (Arc::clone(&shared.tempo), Arc::clone(&shared.events));
        let kernel = shared.kernel.clone().ok().map(|it| (Arc::clone(&it), it.cells.machine()));
        Self {
            header,
            role,
            tempo,
            keyring: shared.keyring.clone(),
            accepts_udp_super_frames: shared.accepts_udp_super_frames,
            grants: Arc::clone(&shared.grants),
            overloaded_until: 0,
            lacks_lease: false,
            forwards: (role == Role::Director && kernel.is_none() && shared.stands_by).then_some(false),
            peers: Vec::new(),
            entries: Vec::new(),
            events,
            kernel,
            mtus: Default::default(),
        }
    }

    /// Takes the peers of a new table. Those that stay keep what is known of their paths.
    pub fn adopt(&mut self, peers: &PeerTable, outbox: &mut Outbox) {
        for (entry, rail) in self.entries.iter().flat_map(|it| Rail::ALL.map(|rail| (it, rail))) {
            let address = entry.addresses.on(rail);
            if peers.at(rail, address).is_none() {
                outbox.sender(rail).forget(address);
            }
        }
        let known = std::mem::take(&mut self.entries).into_iter().zip(std::mem::take(&mut self.peers));
        let mut known: BTreeMap<*const [PathCell; 2], Peer> =
            known.map(|(entry, peer)| (Arc::as_ptr(&entry.paths), peer)).collect();
        let new = || Peer {
            paths: [self.new_path(), self.new_path()],
            process: None,
            trusted_at: [0; 2],
            overdue_after: [None; 2],
            mtus: Default::default(),
            losses: Default::default(),
            backoffs: Default::default(),
        };
        self.peers =
            peers.entries().iter().map(|it| known.remove(&Arc::as_ptr(&it.paths)).unwrap_or_else(new)).collect();
        self.entries = peers.entries().to_vec();
        // A restarted agent uses the tunnel before the first hello.
        let own = outbox.sender(Rail::A).limit().min(outbox.sender(Rail::B).limit());
        peers.cells().filter(|it| it.0.room() == 0).for_each(|it| it.0.set_room(own - self.overhead()));
    }

    /// A packet came from the peer's address. It need not be authentic: a restarted peer needs a hello to start a session.
    pub fn on_packet(&mut self, peer: u32, rail: Rail) {
        self.peers[peer as usize].backoffs[rail.index()] = Backoff::default();
    }

    pub fn on_probe(&mut self, peer: u32, rail: Rail, size: usize, now: Nanos) {
        self.peers[peer as usize].mtus[rail.index()].on_probe(size, now);
        self.peers[peer as usize].losses[rail.index()].on_probe();
    }

    /// This machine cannot keep up with what it receives.
    pub fn on_overload(&mut self, now: Nanos) {
        self.overloaded_until = now + OVERLOAD_HELLOS * self.tempo.hello_interval();
    }

    /// Frames came that anybody may have sent.
    pub fn on_frames(&mut self, peer: u32, rail: Rail, from: Incarnation, now: Nanos) {
        let known = &mut self.peers[peer as usize];
        let path = &mut known.paths[rail.index()];
        if path.hears() == Some(from) && now < known.trusted_at[rail.index()] + FRAMES_COUNT_FOR {
            path.on_message(from, now);
        }
    }

    /// Any other message came.
    pub fn on_message(&mut self, peer: u32, rail: Rail, from: Incarnation, now: Nanos) {
        let known = &mut self.peers[peer as usize];
        known.trusted_at[rail.index()] = now;
        if known.process.replace(from).is_some_and(|it| it != from) {
            known.losses.iter_mut().for_each(PathLoss::on_restart);
            (self.events)(Event::Restarted { peer: self.entries[peer as usize].machine.clone() });
        }
        let change = known.paths[rail.index()].on_message(from, now);
        self.apply(peer, rail, change, now);
    }

    pub fn on_hello(
        &mut self,
        peer: u32,
        rail: Rail,
        hello: &Hello,
        (arena, outbox): (&mut Arena, &mut Outbox),
        now: Nanos,
    ) {
        let path = &mut self.peers[peer as usize].paths[rail.index()];
        if self.role == Role::Director && path.was_set_back(hello, now) {
            (self.events)(Event::SetBack);
        }
        let interval = u64::from(hello.interval_us) * 1_000;
        let factor = self.entries[peer as usize].paths[rail.index()].patience_factor();
        path.set_patience(factor * self.tempo.patience(interval));
        let change = path.on_hello(hello, now);
        if change == Some(Change::Up) {
            outbox.sender(rail).refresh();
        }
        self.probe(peer, rail, hello, (arena, outbox), now);
        self.entries[peer as usize].paths.iter().for_each(|it| it.goodbye.store(hello.going, Relaxed));
        let cell = &self.entries[peer as usize].paths[rail.index()];
        cell.accepts_udp_super_frames.store(hello.udp_super_frames, Relaxed);
        cell.lacks_lease.store(hello.lacks_lease, Relaxed);
        cell.stands_by.store(hello.forwards.is_some(), Relaxed);
        cell.has_fixed_beacons.store(!hello.paced_beacons, Relaxed);
        let beacons_every = if hello.paced_beacons { beacon_interval(self.tempo.expected_of(interval)) } else { 0 };
        cell.beacon_interval.store(beacons_every, Relaxed);
        self.peers[peer as usize].overdue_after[rail.index()] =
            (hello.forwards == Some(true)).then(|| factor * self.tempo.overdue_after(interval));
        cell.grant_kbps.store(hello.grant_kbps.unwrap_or(0), Relaxed);
        let ignores_mtu = hello.probed.is_none() && outbox.sender(rail).limit() != hello.receives;
        cell.set_tunnel(match hello.tunnel {
            Tunnel::Absent => TunnelState::Absent,
            _ if ignores_mtu && cell.limit() < LONGEST_FRAME + self.overhead() => TunnelState::OtherMtu,
            Tunnel::Deaf => TunnelState::Deaf,
            Tunnel::Hears => TunnelState::Hears,
        });
        self.measure(peer, rail, hello, now);
        self.apply(peer, rail, change, now);
    }

    fn measure(&mut self, peer: u32, rail: Rail, hello: &Hello, now: Nanos) {
        let has_tunnel = hello.tunnel == Tunnel::Hears && self.tunnel(peer, rail, now) == Tunnel::Hears;
        let known = &mut self.peers[peer as usize];
        let loss = &mut known.losses[rail.index()];
        loss.on_hello(hello, now < self.overloaded_until, now);
        self.entries[peer as usize].paths[rail.index()].offer_reading(PathReading {
            up: true,
            process: loss.outgoing.and(known.process).map(Incarnation::get),
            incoming: loss.incoming,
            outgoing: loss.outgoing.unwrap_or_default(),
            round_trip: known.paths[rail.index()].round_trip().map(Duration::from_nanos),
            has_tunnel,
        });
    }

    /// Sends the probes that are due, and updates the path's limit.
    fn probe(&mut self, peer: u32, rail: Rail, hello: &Hello, (arena, outbox): (&mut Arena, &mut Outbox), now: Nanos) {
        let (known, entry) = (&mut self.peers[peer as usize], &self.entries[peer as usize]);
        let (mtu, to, sender) = (&mut known.mtus[rail.index()], entry.addresses.on(rail), outbox.sender(rail));
        let limit = sender.limit().min(hello.receives.max(SMALLEST_DATAGRAM));
        match hello.probed {
            Some(reported) if known.paths[rail.index()].is_up() => {
                for size in mtu.on_hello(reported, (limit, udp::headers(to)), now) {
                    send_probe(arena, sender, self.header, to, size);
                }
            }
            Some(_) => mtu.on_down(),
            None => *mtu = PathMtu::default(),
        }
        entry.paths[rail.index()].set_limit(limit, mtu.reduced());
    }

    fn overhead(&self) -> u32 {
        self.kernel.as_ref().map_or(TUNNEL_HEADER, |it| it.0.overhead)
    }

    pub fn process_of(&self, peer: u32) -> Option<Incarnation> {
        self.peers[peer as usize].process
    }

    pub fn on_refused(&mut self, peer: u32, rail: Rail, now: Nanos) {
        self.on_packet(peer, rail);
        self.entries[peer as usize].paths[rail.index()].refused.store(now, Relaxed);
        let change = self.peers[peer as usize].paths[rail.index()].on_refused();
        self.apply(peer, rail, change, now);
    }

    /// The interval is over: judges every path, and says hello on it. `judge`: everything that had come was seen.
    pub fn tick(&mut self, arena: &mut Arena, outbox: &mut Outbox, judge: bool, now: Nanos) {
        self.read_mtus(outbox, now);
        for peer in 0..self.peers.len() as u32 {
            for rail in Rail::ALL {
                if judge {
                    let change = self.peers[peer as usize].paths[rail.index()].on_tick(now);
                    self.apply(peer, rail, change, now);
                }
                self.publish(peer, rail);
                if self.peers[peer as usize].backoffs[rail.index()].is_due(now) {
                    self.say_hello(arena, outbox, peer, rail, false, now);
                }
            }
        }
    }

    /// Updates [`PathCell::prompt`], and returns whether it has changed for any path. With a `backlog`, silence proves nothing.
    pub fn judge_promptness(&self, backlog: bool, now: Nanos) -> bool {
        let mut changed = false;
        for (known, entry) in self.peers.iter().zip(&self.entries) {
            for (rail, path) in entry.paths.iter().enumerate() {
                let excused = backlog && path.prompt.load(Relaxed);
                let prompt =
                    known.overdue_after[rail].is_some_and(|it| excused || now < known.paths[rail].last_heard() + it);
                changed |= path.prompt.swap(prompt, Relaxed) != prompt;
            }
        }
        changed
    }

    /// Tells every peer that this machine stops, so that nobody waits for the missed hellos.
    pub fn say_goodbye(&mut self, arena: &mut Arena, outbox: &mut Outbox, now: Nanos) {
        for peer in 0..self.peers.len() as u32 {
            for rail in Rail::ALL {
                self.say_hello(arena, outbox, peer, rail, true, now);
            }
        }
    }

    fn read_mtus(&mut self, outbox: &mut Outbox, now: Nanos) {
        if now < self.mtus.0 {
            return;
        }
        let mtus = Rail::ALL.map(|rail| self.kernel.as_ref()?.0.rail_mtu(rail));
        let changed = std::mem::replace(&mut self.mtus, (now + MTU_EVERY, mtus)).1 != mtus;
        for rail in Rail::ALL {
            let is_reduced = || self.peers.iter().any(|it| it.mtus[rail.index()].reduced().is_some());
            if changed || mtus[rail.index()].is_none() && is_reduced() {
                outbox.sender(rail).refresh();
            }
        }
    }

    fn tunnel(&self, peer: u32, rail: Rail, now: Nanos) -> Tunnel {
        let cell = self.kernel.as_ref().filter(|it| !it.1.is_bypassed()).and(self.entries[peer as usize].cell.as_ref());
        match cell.map(|it| it.heard_any(rail)) {
            None => Tunnel::Absent,
            Some(heard) if heard != 0 && now < heard + LATELY => Tunnel::Hears,
            Some(_) => Tunnel::Deaf,
        }
    }

    fn new_path(&self) -> Liveness {
        Liveness::new(self.header.incarnation, self.tempo.patience(0))
    }

    fn say_hello(&mut self, arena: &mut Arena, outbox: &mut Outbox, peer: u32, rail: Rail, going: bool, now: Nanos) {
        let to = self.entries[peer as usize].addresses.on(rail);
        let (sequence, is_probe_due) = self.peers[peer as usize].losses[rail.index()].next_hello(now);
        let liveness = &self.peers[peer as usize].paths[rail.index()];
        let wants_probe = is_probe_due && liveness.is_up() && outbox.sender(rail).needs_probes();
        let follows_probe = wants_probe && send_probe(arena, outbox.sender(rail), self.header, to, SMALLEST_DATAGRAM);
        let (echo, held_us) = liveness.echo(now);
        let hello = Hello {
            sequence,
            interval_us: (self.tempo.hello_interval() / 1_000) as u32,
            hears: liveness.hears(),
            going,
            forwards: self.forwards,
            director: self.role == Role::Director,
            tunnel: self.tunnel(peer, rail, now),
            sent: now,
            echo,
            held_us,
            receives: outbox.sender(rail).limit(),
            probed: outbox
                .sender(rail)
                .needs_probes()
                .then(|| self.peers[peer as usize].mtus[rail.index()].report(now)),
            grant_kbps: self.grants.kbps(rail),
            udp_super_frames: self.accepts_udp_super_frames,
            paced_beacons: true,
            counts: Some(self.peers[peer as usize].losses[rail.index()].incoming),
            follows_probe,
            lacks_lease: self.lacks_lease,
        };
        let head = Head::EMPTY.with(&self.header.encode()).with(&hello.encode());
        if let Some(head) = self.keyring.sign_greeting(to, head) {
            outbox
                .sender(rail)
                .post_control(arena, Outgoing { to, limit: SMALLEST_DATAGRAM, class: 0, head, body: None });
        }
    }

    fn publish(&self, peer: u32, rail: Rail) {
        let (known, entry) = (&self.peers[peer as usize], &self.entries[peer as usize]);
        let (liveness, path) = (&known.paths[rail.index()], &entry.paths[rail.index()]);
        path.note(liveness.last_heard(), liveness.round_trip());
        path.dormant.store(known.backoffs[rail.index()].next.is_some(), Relaxed);
        let usable = entry.usable_rails();
        let limit = (0..2).filter(|at| usable >> at & 1 != 0).map(|at| entry.paths[at].limit()).min();
        entry.cell.as_ref().zip(limit).inspect(|(cell, limit)| cell.set_room(limit - self.overhead()));
    }

    fn apply(&self, peer: u32, rail: Rail, change: Option<Change>, now: Nanos) {
        let Some(change) = change else { return };
        let entry = &self.entries[peer as usize];
        entry.paths[rail.index()].change(change, now);
        self.publish(peer, rail);
        let peer = entry.machine.clone();
        (self.events)(match change {
            Change::Up => Event::PathUp { peer, rail },
            Change::Down(cause) => Event::PathDown { peer, rail, cause },
        });
    }
}

/// Returns false if no buffer is free.
fn send_probe(arena: &mut Arena, sender: &mut dyn RailSender, header: Header, to: IpAddr, size: u32) -> bool {
    let Some(slot) = arena.take() else { return false };
    let padding = Piece::new(slot, 0..size as usize - HEADER_LENGTH);
    // The buffer still holds an earlier frame.
    arena.bytes_mut(slot)[padding.range()].fill(0);
    let head = Head::EMPTY.with(&Header { kind: Kind::Probe, ..header }.encode());
    sender.post_control(arena, Outgoing { to, limit: size, class: 0, head, body: Some(padding) });
    arena.release(slot);
    true
}
