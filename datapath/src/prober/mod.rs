//! The prober, which sends and evaluates hellos on every path. It runs in the thread that receives from the rails.

mod sending;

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
use crate::pacing::{Doubt, Schedule};
use crate::parts::Shared;
use crate::path_loss::PathLoss;
use crate::path_mtu::{PathMtu, SMALLEST_DATAGRAM};
use crate::peer::{Machine, PathCell, PeerEntry, PeerTable, TUNNEL_HEADER, TunnelState};
use crate::qos::OwnGrants;
use crate::rail::{Nanos, Outgoing, RailSender, udp};
use crate::tempo::SharedTempo;
use sending::{Purpose, Round};

/// How often the MTUs of the rails' devices are read, since an operator may correct them at any time.
const MTU_EVERY: Nanos = 1_000_000_000;

/// Frames without an authentication tag show that a path lives for so long after its last authenticated message: hellos
/// get lost under load.
const FRAMES_COUNT_FOR: Nanos = 1_000_000_000;

/// The gap that an overflow leaves is seen only with a later hello.
const OVERLOAD_HELLOS: Nanos = 3;

/// Between the hellos to neighbouring servers. It is prime, so that they spread over any interval.
const PHASE_STEP: Nanos = 618_033_989;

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
    has_beacon_source: bool,
    /// The number of servers for which a director's budget must suffice, and the least that it assumes.
    servers: usize,
    assumed_servers: usize,
    round: Round,
    /// A path has gone up or down since [`Self::take_change`].
    has_changed: bool,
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
    schedules: [Schedule; 2],
    doubts: [Doubt; 2],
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
            has_beacon_source: shared.beacon_source.is_some(),
            servers: 0,
            assumed_servers: shared.assumed_servers,
            round: Round::default(),
            has_changed: false,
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
        // A server sends all its hellos together, and so wakes up only once.
        let step = if self.role == Role::Director { PHASE_STEP } else { 0 };
        let phase = |index: usize| self.header.incarnation.get().wrapping_add(index as Nanos * step);
        let new = |index| Peer {
            paths: [self.new_path(), self.new_path()],
            process: None,
            trusted_at: [0; 2],
            overdue_after: [None; 2],
            mtus: Default::default(),
            losses: Default::default(),
            schedules: Rail::ALL.map(|_| Schedule::new(phase(index))),
            doubts: Default::default(),
        };
        let peer = |(index, entry): (usize, &Arc<PeerEntry>)| {
            known.remove(&Arc::as_ptr(&entry.paths)).unwrap_or_else(|| new(index))
        };
        self.peers = peers.entries().iter().enumerate().map(peer).collect();
        let servers = peers.entries().iter().filter(|entry| matches!(entry.machine, Machine::Server(_)));
        self.servers = servers.count().max(self.assumed_servers);
        self.round.due_at = vec![0; self.peers.len()];
        self.entries = peers.entries().to_vec();
        // A restarted agent uses the tunnel before the first hello.
        let own = outbox.sender(Rail::A).limit().min(outbox.sender(Rail::B).limit());
        peers.cells().filter(|it| it.0.room() == 0).for_each(|it| it.0.set_room(own - self.overhead()));
    }

    /// A packet came from the peer's address. It need not be authentic: a restarted peer needs a hello to start a session.
    pub fn on_packet(&mut self, peer: u32, rail: Rail) {
        self.peers[peer as usize].schedules[rail.index()].on_packet();
        self.round.due_at[peer as usize] = 0;
    }

    /// A hello was not authentic, as the first of a restarted peer never is.
    pub fn on_rejected(&mut self, peer: u32, rail: Rail) {
        self.peers[peer as usize].schedules[rail.index()].prompt();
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
            known.doubts[rail.index()].settle();
        }
    }

    /// Any other message came.
    pub fn on_message(&mut self, peer: u32, rail: Rail, from: Incarnation, now: Nanos) {
        let known = &mut self.peers[peer as usize];
        known.trusted_at[rail.index()] = now;
        known.doubts[rail.index()].settle();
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
        path.set_patience(factor * self.tempo.patience(interval.max(hello.pacing.promised_ns)));
        let change = path.on_hello(hello, now);
        self.peers[peer as usize].schedules[rail.index()].on_hello(hello.pacing.accepted_ns);
        // A refresh waits for the kernel's network configuration lock, and hundreds of slow paths may come up together.
        // Their machines have the kernel datapath, so `read_mtus` notices a change.
        if change == Some(Change::Up) && self.slow_interval(peer, rail) == 0 {
            outbox.sender(rail).refresh();
        }
        self.probe(peer, rail, hello, (arena, outbox), now);
        self.entries[peer as usize].paths.iter().for_each(|it| it.goodbye.store(hello.going, Relaxed));
        let cell = &self.entries[peer as usize].paths[rail.index()];
        cell.accepts_udp_super_frames.store(hello.udp_super_frames, Relaxed);
        cell.lacks_lease.store(hello.lacks_lease, Relaxed);
        cell.stands_by.store(hello.forwards.is_some(), Relaxed);
        cell.beacon_interval.store(beacon_interval(self.tempo.expected_of(interval)), Relaxed);
        self.peers[peer as usize].overdue_after[rail.index()] =
            (hello.forwards == Some(true)).then(|| factor * self.tempo.overdue_after(interval));
        cell.grant_kbps.store(hello.grant_kbps.unwrap_or(0), Relaxed);
        cell.set_tunnel(match hello.tunnel {
            Tunnel::Absent => TunnelState::Absent,
            Tunnel::Deaf => TunnelState::Deaf,
            Tunnel::Hears => TunnelState::Hears,
        });
        self.measure(peer, rail, hello, now);
        self.apply(peer, rail, change, now);
        self.follow_pacing(peer, rail, hello, now);
        if hello.pacing.asks {
            self.say_hello((arena, outbox), peer, rail, Purpose::Inform, now);
        }
    }

    fn follow_pacing(&mut self, peer: u32, rail: Rail, hello: &Hello, now: Nanos) {
        let known = &mut self.peers[peer as usize];
        if hello.hears != Some(self.header.incarnation) && !hello.pacing.asks {
            known.schedules[rail.index()].prompt();
        }
        if self.role == Role::Server {
            let cell = &self.entries[peer as usize].paths[rail.index()];
            cell.slow_interval.store(hello.pacing.promised_ns, Relaxed);
            return;
        }
        // The report may be older than the other path's return, so that path is asked.
        if hello.pacing.other_rail_down {
            known.doubts[rail.other().index()].raise();
        }
        if hello.pacing.suspects_loss {
            known.losses[rail.index()].suspect(now);
        }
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
        mtu.set_slow_interval(hello.pacing.promised_ns);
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

    /// Until when a server's thread needs no ticks, because its paths are slow and nothing is in doubt.
    pub fn rests_until(&self) -> Option<Nanos> {
        self.round.rests_until
    }

    /// Whether a path has gone up or down since the last call.
    pub fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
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

    fn receives_beacons(&self) -> bool {
        self.has_beacon_source || self.kernel.as_ref().is_some_and(|(_, machine)| !machine.is_bypassed())
    }

    fn tunnel(&self, peer: u32, rail: Rail, now: Nanos) -> Tunnel {
        let cell = self.entries[peer as usize].cell.as_ref().filter(|_| self.receives_beacons());
        match cell.map(|it| it.heard_any(rail)) {
            None => Tunnel::Absent,
            Some(heard) if heard != 0 && now < heard + LATELY => Tunnel::Hears,
            Some(_) => Tunnel::Deaf,
        }
    }

    fn new_path(&self) -> Liveness {
        Liveness::new(self.header.incarnation, self.tempo.patience(0))
    }

    fn publish(&self, peer: u32, rail: Rail) {
        let (known, entry) = (&self.peers[peer as usize], &self.entries[peer as usize]);
        let (liveness, path) = (&known.paths[rail.index()], &entry.paths[rail.index()]);
        path.note(liveness.last_heard(), liveness.round_trip());
        path.dormant.store(known.schedules[rail.index()].is_dormant(), Relaxed);
        let usable = entry.usable_rails();
        let limit = (0..2).filter(|at| usable >> at & 1 != 0).map(|at| entry.paths[at].limit()).min();
        entry.cell.as_ref().zip(limit).inspect(|(cell, limit)| cell.set_room(limit - self.overhead()));
    }

    fn apply(&mut self, peer: u32, rail: Rail, change: Option<Change>, now: Nanos) {
        let Some(change) = change else { return };
        self.has_changed = true;
        self.peers[peer as usize].doubts[rail.index()].settle();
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
