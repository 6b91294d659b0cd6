//! The server's thread that forwards frames from the devices to the homes of their adapters. It also steers.

use std::collections::BTreeSet;
use std::sync::Arc;

use twinrail_datapath_sys::{Epoll, Readiness};
use twinrail_proto::domain::AdapterId;
use twinrail_proto::rail::{ETHERNET_HEADER_LENGTH, MAX_BODY, OFFLOAD_LENGTH, RecordHeader};

use super::forwarding::{Adapter, Forwarding};
use super::further_macs::{Announcer, note_sent};
use super::ready::{Ready, Word};
use super::steering::{Changes, Steering};
use super::way::WayWord;
use crate::Cause;
use crate::announcement::announcement_behind;
use crate::arena::{Arena, Piece};
use crate::counters::MachineTally;
use crate::driver::Engine;
use crate::event::{Event, Events};
use crate::exchange::Adopted;
use crate::flow::flow_hash;
use crate::head::Head;
use crate::learned::Learned;
use crate::outbox::Outbox;
use crate::parts::Shared;
use crate::qos::Class;
use crate::rail::Nanos;

/// Frames of one device in one turn: then the others have theirs.
const FRAMES_A_TURN: usize = 64;
/// Bytes of one device in one turn: more would not stay in the processor's cache until they are sent.
const BYTES_A_TURN: usize = 256 << 10;

/// For so long after the agent's start frames wait in their devices for the first path to their director.
const MEETS_WITHIN: Nanos = 1_000_000_000;

pub(crate) struct FromDevices {
    adopted: Adopted<Forwarding>,
    arena: Arena,
    outbox: Outbox,
    ready: Ready,
    announcer: Announcer,
    learned: Arc<Learned>,
    steering: Steering,
    tally: Arc<MachineTally>,
    events: Arc<Events>,
    /// What the thread waits with; None: it is run by a simulation.
    wait: Option<Arc<Epoll>>,
    /// When the first turn was.
    started: Option<Nanos>,
    /// Their devices are not waited for, until their directors are met.
    parked: BTreeSet<AdapterId>,
}

impl Engine for FromDevices {
    fn begin(&mut self, now: Nanos) {
        self.started.get_or_insert(now);
        let mut changes = Changes::default();
        let adopted = self.adopted.refresh(|table| {
            self.outbox.adopt(&table.peers);
            self.steering.adopt(table);
            changes = self.steering.look(table, now);
        });
        let table = self.adopted.table();
        if self.steering.is_due(&table, now) {
            changes = self.steering.look(&table, now);
        }
        self.outbox.begin(&mut self.arena, &table.peers, &table.classes, None, now);
        // At once, not only at the next tick: a director may have frames waiting.
        if adopted || changes.ways {
            self.say_ready(now);
        }
        if adopted {
            self.unpark(now);
        }
        if changes.beacons {
            self.adopted.wake_other();
        }
        if changes.courses {
            (self.events)(Event::Steered);
        }
    }

    fn ready(&mut self, readiness: Readiness, now: Nanos) {
        let table = self.adopted.table();
        let Some(adapter) = table.of_token(readiness.token) else { return };
        let Some(device) = &adapter.device else { return };
        if self.awaits_director(&table, adapter, now) {
            return self.park(adapter);
        }
        if adapter.paused {
            return;
        }
        let mut bytes = 0;
        for _ in 0..FRAMES_A_TURN {
            let Some(slot) = self.free_slot(now) else { return };
            let length = match device.read(self.arena.bytes_mut(slot)) {
                Ok(length) => length,
                Err(error) => {
                    self.arena.release(slot);
                    if error.kind() != std::io::ErrorKind::WouldBlock {
                        self.give_up(adapter);
                    }
                    return;
                }
            };
            let body = Piece::new(slot, 0..length);
            note_sent(&self.learned, adapter, self.arena.piece(body));
            if let Err(cause) = self.send(&table, adapter, body) {
                self.tally.dropped(Some(&adapter.tally), cause);
            }
            self.arena.release(slot);
            bytes += length;
            if bytes > BYTES_A_TURN {
                return;
            }
        }
    }

    fn tick(&mut self, now: Nanos) {
        self.unpark(now);
        if self.ready.is_due(&self.adopted.table(), now) {
            self.say_ready(now);
        }
    }

    /// With a tunnel, steering wakes the thread often enough.
    fn is_resting(&self) -> bool {
        self.steering.watches_beacons() && self.parked.is_empty()
    }

    fn finish(&mut self, now: Nanos, _all_seen: bool) {
        if self.ready.deadline().is_some_and(|it| now >= it) {
            self.say_ready(now);
        }
        self.outbox.flush(&mut self.arena, now);
    }

    fn next_deadline(&self) -> Option<Nanos> {
        [self.ready.deadline(), self.steering.deadline(), self.outbox.next_deadline()].into_iter().flatten().min()
    }
}

impl FromDevices {
    pub(super) fn new(
        adopted: Adopted<Forwarding>,
        arena: Arena,
        outbox: Outbox,
        wait: Option<Arc<Epoll>>,
        steering: Steering,
        shared: &Shared,
    ) -> Self {
        let (tally, events) = (Arc::clone(&shared.tally), Arc::clone(&shared.events));
        let (ready, announcer, learned) =
            (Ready::new(Arc::clone(&shared.tempo)), Announcer::default(), Arc::clone(&shared.learned));
        Self {
            adopted,
            arena,
            outbox,
            ready,
            announcer,
            learned,
            steering,
            tally,
            events,
            wait,
            started: None,
            parked: BTreeSet::new(),
        }
    }

    /// What a device kept while no agent ran would be dropped, if it were read before a path is up. The same
    /// goes for the first frames of a migrated guest, before its vNIC has a home.
    fn awaits_director(&self, table: &Forwarding, adapter: &Adapter, now: Nanos) -> bool {
        let is_unmet = |director| !table.peers.entry(director).was_ever_reachable();
        adapter.paused && adapter.home.is_none()
            || self.started.is_some_and(|it| now < it + MEETS_WITHIN)
                && self.steering.director(table, adapter).is_some_and(is_unmet)
    }

    fn park(&mut self, adapter: &Adapter) {
        if let Some((fd, wait)) = adapter.device.as_ref().and_then(|it| it.fd()).zip(self.wait.as_ref())
            && wait.remove(&fd).is_ok()
        {
            self.parked.insert(adapter.id);
        }
    }

    fn unpark(&mut self, now: Nanos) {
        let table = self.adopted.table();
        for adapter in std::mem::take(&mut self.parked).into_iter().filter_map(|it| table.find(it)) {
            if self.awaits_director(&table, adapter, now) {
                self.parked.insert(adapter.id);
            } else if let Some((fd, wait)) = adapter.device.as_ref().and_then(|it| it.fd()).zip(self.wait.as_ref())
                && let Err(error) = wait.add(&fd, adapter.token())
                // A device that was made anew is waited for already.
                && error.kind() != std::io::ErrorKind::AlreadyExists
            {
                tracing::error!(%error, adapter = adapter.id.0, "cannot poll a vNIC's device");
            }
        }
    }

    /// Somebody removed the device: it would be ready for ever, with nothing but its error.
    fn give_up(&self, adapter: &Adapter) {
        if let Some(fd) = adapter.device.as_ref().and_then(|it| it.fd())
            && let Some(wait) = &self.wait
            && let Err(error) = wait.remove(&fd)
        {
            tracing::warn!(%error, adapter = adapter.id.0, "cannot stop polling a removed device");
        }
        (self.events)(Event::DeviceFailed { adapter: adapter.id });
    }

    fn send(&mut self, table: &Forwarding, adapter: &Adapter, body: Piece) -> Result<(), Cause> {
        if body.len() < OFFLOAD_LENGTH + ETHERNET_HEADER_LENGTH {
            return Err(Cause::CutShort);
        }
        // A veth makes larger super-frames if somebody tells it to.
        if body.len() > MAX_BODY {
            return Err(Cause::TooLarge);
        }
        let home = self.steering.director(table, adapter).ok_or(Cause::NotConnected)?;
        let class = table.classes.of_adapter(adapter.id);
        let flow = class.flow(adapter.id, flow_hash(&self.arena.piece(body)[OFFLOAD_LENGTH..]));
        let heard = adapter.cell.as_ref().map_or(0, |it| WayWord::read(it).rails());
        let rail = table.peers.entry(home).rail_for(flow, heard)?;
        let record = RecordHeader::of_frame(adapter.id, adapter.epoch);
        let head = Head::EMPTY.with(&record.encode(body.len()));
        self.outbox.push(&mut self.arena, &table.peers, (home, rail, class), head, Some(body))?;
        adapter.tally.from_server.add(body.len() - OFFLOAD_LENGTH);
        Ok(())
    }

    /// A buffer; sends what is queued first when all are in use.
    fn free_slot(&mut self, now: Nanos) -> Option<crate::arena::Slot> {
        if self.arena.free_slots() < 4 {
            self.outbox.flush(&mut self.arena, now);
        }
        self.arena.take()
    }

    fn say_ready(&mut self, now: Nanos) {
        if !self.steering.is_in_force() {
            return;
        }
        let table = self.adopted.table();
        let Self { ready, arena, outbox, tally, steering, .. } = self;
        let words = |adapter: &Adapter| steering.words(&table, adapter);
        ready.tick(&table, now, words, |adapter, word| {
            if let Err(cause) = say(&table, adapter, word, arena, outbox) {
                tally.dropped(None, cause);
            }
        });
        self.announce(&table, now);
    }

    /// It runs with each report, and the server repeats those for as long as announcements last.
    fn announce(&mut self, table: &Forwarding, now: Nanos) {
        let director = |adapter: &Adapter| {
            self.steering.director(table, adapter).filter(|&it| table.peers.entry(it).is_reachable())
        };
        for station in self.announcer.due((table, &self.learned), now, director) {
            let Some((adapter, slot)) = table.find(AdapterId(station.place)).zip(self.free_slot(now)) else { return };
            let frame = announcement_behind(adapter.id, station.mac, station.vlan);
            self.arena.bytes_mut(slot)[..frame.len()].copy_from_slice(frame.bytes());
            if let Err(cause) = self.send(table, adapter, Piece::new(slot, 0..frame.len())) {
                self.tally.dropped(Some(&adapter.tally), cause);
            }
            self.arena.release(slot);
        }
    }
}

fn say(table: &Forwarding, adapter: &Adapter, word: Word, arena: &mut Arena, outbox: &mut Outbox) -> Result<(), Cause> {
    let rail = table.peers.entry(word.director).rail_for(adapter.id.0, word.choice.map_or(0, |it| it.rails))?;
    let record = RecordHeader::of_ready(adapter.id, adapter.epoch, word.choice);
    outbox.push(arena, &table.peers, (word.director, rail, Class::NONE), Head::EMPTY.with(&record.encode(0)), None)
}
