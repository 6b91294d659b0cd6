//! The engine of one vHBA's disks, without sockets or threads. It turns requests into commands and handles responses.

mod failures;
mod luns;
mod rules;
mod sending;
mod stalls;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use twinrail_datapath::Nanos;
use twinrail_proto::domain::LunRules;
use twinrail_proto::rail::command::{CommandNumber, Notice, RefusalCause};

use super::discovery::{Discovery, Question};
use super::disk::{Away, Disk};
use super::label::Access;
use super::limits;
use super::passthrough::Completion;
use super::prepared::{Probe, Probes, Requested, is_probe};
use super::reservation_memory::ReservationMemory;
use super::status::{Counts, DiskState, Path};
use super::unit::Unit;
use crate::block::{Errno, Request};
use crate::commands::Initiator;
use crate::commands::initiator::{Attachment, Effect, Timeouts, nobody_took_it, not_replayed, timed_out};
use crate::scsi::{Command, Response, SenseCode};
use crate::translate::{CommandTag, Patience};

/// Whose a command is, and since when it is under way.
#[derive(Clone, Copy, Debug)]
struct Sent {
    owner: Owner,
    since: Nanos,
    reads: u64,
    writes: u64,
    access: Access,
}

#[derive(Clone, Copy, Debug)]
enum Owner {
    Disk { lun: u16, generation: u64, tag: CommandTag },
    Passthrough { lun: u16, generation: u64, tag: u64 },
    Discovery { serial: u64, question: Question },
}

/// What a discovery has to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    Nothing,
    Now,
    At(Nanos),
}

pub(super) struct Engine<T> {
    disks: BTreeMap<u16, Disk<T>>,
    /// Since when the SAN's lists lack the LUNs of these disks.
    lacking: BTreeMap<u16, Nanos>,
    /// LUNs that the SAN shows and that are not served.
    problems: BTreeMap<u16, DiskState>,
    mask: BTreeSet<u16>,
    /// See [`Vhba::set_awaited`](super::Vhba::set_awaited).
    awaited: BTreeSet<u16>,
    rules: Option<LunRules>,
    /// Only a SCSI disk can register a key, so the other disks have no reservation to check in a new session.
    scsi_disks: bool,
    patience: Patience,
    /// For each disk.
    most_bytes_in_flight: u64,
    away: Away,
    discovery: Option<Discovery>,
    /// When the LUNs were last identified.
    discovered_at: Nanos,
    has_discovered: bool,
    serial: u64,
    due: Due,
    problem: String,
    /// See [`Path::skipped`].
    skipped: Vec<String>,
    attachment: Option<Attachment>,
    /// The target from which answers come. None: unknown.
    array: Option<u32>,
    /// See [`Initiator::session`].
    session: u64,
    sent: BTreeMap<CommandNumber, Sent>,
    generations: u64,
    /// The LUN that has its turn first.
    first: u16,
    closed_since: Option<Nanos>,
    refusal: String,
    counts: Counts,
    failures: failures::Failures,
    stalls: stalls::Stalls,
    /// See [`Path::stall`].
    stall: Option<String>,
    attached_at: Nanos,
    requested: Requested,
    /// Present while the vHBA is prepared for a live move.
    probes: Option<Probes<T>>,
    /// What there is to tell has changed.
    changed: bool,
}

impl<T> Engine<T> {
    /// `remembered`: units that were served before; they are served at once, and nothing is sent to them before they were
    /// seen to be the same ones.
    pub fn new(
        timeouts: Timeouts,
        mask: BTreeSet<u16>,
        remembered: BTreeMap<u16, Unit>,
        scsi_disks: bool,
        now: Nanos,
    ) -> Self {
        let hold = std::time::Duration::from_nanos(timeouts.longest());
        let mut engine = Self {
            disks: BTreeMap::new(),
            lacking: BTreeMap::new(),
            problems: BTreeMap::new(),
            mask,
            awaited: BTreeSet::new(),
            rules: None,
            scsi_disks,
            patience: Patience { hold, ..Patience::default() },
            most_bytes_in_flight: u64::MAX,
            away: Away { since: Some(now), fencing: None, timeouts },
            discovery: None,
            discovered_at: now,
            has_discovered: false,
            serial: 0,
            due: Due::Nothing,
            problem: String::new(),
            skipped: Vec::new(),
            attachment: None,
            array: None,
            session: 0,
            sent: BTreeMap::new(),
            generations: 0,
            first: 0,
            closed_since: None,
            refusal: String::new(),
            counts: Counts::default(),
            failures: Default::default(),
            stalls: Default::default(),
            stall: None,
            attached_at: now,
            requested: Requested::default(),
            probes: None,
            changed: true,
        };
        for (lun, unit) in remembered {
            if is_served(&engine.mask, lun) {
                engine.insert(lun, unit);
            }
        }
        engine
    }

    /// A client's request for this generation of a disk. If that is gone the token is dropped, and a ticket answers with an error.
    pub fn submit(&mut self, lun: u16, generation: u64, request: Request, token: T, now: Nanos) {
        self.identify_if_idle(now);
        self.changed |= self.requested.note(&request);
        if self.requested.write {
            self.set_prepared(false, now);
        }
        let is_write = matches!(request, Request::Write { .. }) && is_served(&self.mask, lun);
        if is_write {
            self.failures.on_write_request(lun);
        }
        if let Some(probes) = self.probes.as_mut().filter(|_| is_probe(&request)) {
            probes.0.push_back(Probe { lun, generation, request, token, came: now });
        } else if let Some(disk) = self.disks.get_mut(&lun).filter(|it| it.generation == generation) {
            disk.submit(request, token, now);
        } else if is_write && !self.disks.contains_key(&lun) {
            self.changed |= self.failures.on_error(lun);
        }
    }

    /// An application's SCSI command for this generation of a disk.
    pub fn pass_through(&mut self, lun: u16, generation: u64, command: Command, completion: Completion, now: Nanos) {
        self.identify_if_idle(now);
        if let Some(disk) = self.disks.get_mut(&lun).filter(|it| it.generation == generation) {
            disk.passthrough.submit(command, completion, now);
        }
    }

    pub fn remember_key(&mut self, lun: u16, generation: u64, memory: ReservationMemory) {
        if let Some(disk) = self.disks.get_mut(&lun).filter(|disk| disk.generation == generation) {
            disk.passthrough.remember_in(memory);
            self.changed = true;
        }
    }

    pub fn set_timeouts(&mut self, timeouts: Timeouts) {
        self.away.timeouts = timeouts;
        self.patience.hold = std::time::Duration::from_nanos(timeouts.longest());
        self.disks.values_mut().for_each(|disk| disk.translator.set_hold(self.patience.hold));
    }

    /// A migration takes any time, so the timeout for a home starts only when the guest resumes.
    pub fn set_prepared(&mut self, prepared: bool, now: Nanos) {
        if prepared && !self.requested.write {
            self.probes.get_or_insert(Probes(Default::default()));
            self.away.since = None;
        } else if let Some(probes) = self.probes.take() {
            self.away.since = self.attachment.is_none().then_some(now);
            probes.0.into_iter().for_each(|it| self.submit(it.lun, it.generation, it.request, it.token, now));
        }
    }

    /// Adapts the queue depth to the vHBA's limit; 0: it has none.
    pub fn set_limit(&mut self, mbps: u32) {
        self.most_bytes_in_flight = if mbps == 0 { u64::MAX } else { u64::from(mbps) * limits::IN_FLIGHT_PER_MBPS };
    }

    /// From now on no request begins; what was begun ends.
    pub fn close(&mut self, now: Nanos) {
        self.closed_since = self.closed_since.or(Some(now));
    }

    /// Nothing is under way, as far as can be waited for.
    pub fn has_ended(&self, now: Nanos) -> bool {
        let over = self.farewell().is_some_and(|it| now >= it);
        self.closed_since.is_some()
            && (over || self.sent.is_empty() && self.disks.values().all(|it| it.translator.is_idle()))
    }

    /// Until when a closed vHBA waits for a home.
    fn farewell(&self) -> Option<Nanos> {
        Some(self.away.since?.max(self.closed_since?).saturating_add(limits::FAREWELL))
    }

    /// The initiator is attached otherwise than when it was last looked at.
    pub fn is_behind(&self, initiator: &Initiator) -> bool {
        initiator.attachment() != self.attachment || initiator.session() != self.session
    }

    /// Gives the initiator what it may have now.
    pub fn feed(&mut self, initiator: &mut Initiator, now: Nanos) {
        self.look_at(initiator.attachment(), now);
        self.array = initiator.array();
        let is_new_session = std::mem::replace(&mut self.session, initiator.session()) != self.session;
        if is_new_session {
            self.doubt(now);
        }
        for (&lun, Disk { passthrough, unit, .. }) in &mut self.disks {
            if is_new_session && self.scsi_disks {
                passthrough.on_new_session();
            }
            initiator.withhold_replays(unit.facts.lun, true);
            let expired = passthrough.expire(&self.away, now);
            self.counts.errors += expired;
            self.changed |= expired > 0 && self.failures.on_error(lun);
        }
        for disk in self.disks.values_mut() {
            self.changed |= disk.check_writes(now);
            self.changed |= disk.label.take_change();
        }
        self.note_stall(now);
        self.begin_discovery(now);
        self.ask(initiator, now);
        let later: Vec<u16> = self.disks.range(self.first..).map(|it| *it.0).collect();
        let earlier: Vec<u16> = self.disks.range(..self.first).map(|it| *it.0).collect();
        for lun in later.into_iter().chain(earlier) {
            if !self.feed_passthrough(lun, initiator, now) || !self.feed_disk(lun, initiator, now) {
                self.first = lun;
                break;
            }
        }
    }

    /// Something that the owner of the commands has to know.
    pub fn effect(&mut self, effect: Effect, now: Nanos) {
        match effect {
            Effect::Completed { number, response } => self.completed(number, &response, now),
            Effect::Notice(Notice::LunsChanged) | Effect::OtherArray => self.doubt(now),
            Effect::Notice(Notice::ArraySlow(ms)) => tracing::warn!(ms, "the SAN is responding slowly"),
            Effect::Notice(Notice::HomeLeaving) | Effect::Managed { .. } => {}
            Effect::Refused(refused) => {
                let refusal = refused.cause.name();
                self.changed |= self.refusal != refusal;
                self.refusal = refusal.into();
                if refused.cause == RefusalCause::Fencing {
                    self.away.fencing = Some(now);
                }
            }
            Effect::Connect { .. } | Effect::Send { .. } | Effect::Close { .. } => {
                unreachable!("the transport handles connection effects")
            }
        }
    }

    /// Ends requests that have waited for too long. Their tokens with errors, and those that the units have answered.
    pub fn next_finished(&mut self, now: Nanos) -> Option<(T, Result<Bytes, Errno>)> {
        let away = self.away;
        let finished = self.disks.iter_mut().find_map(|(&lun, disk)| {
            // The directors report a refusal with its cause, so it does not count as a failure of the LUN.
            if let Some(token) = disk.refused.pop() {
                return Some((token, Err(Errno::Permission)));
            }
            disk.give_up(&away, now);
            let expired = |disk: &mut Disk<T>| disk.expired(&away, now).map(|token| (token, Err(Errno::Io)));
            let (token, result) = disk.translator.next_finished().or_else(|| expired(disk))?;
            if matches!(result, Err(Errno::Io | Errno::NoSpace | Errno::Permission)) {
                self.changed |= self.failures.on_error(lun);
            }
            Some((token, result))
        });
        // A client whose fast zeroing is declined writes the zeros itself.
        self.counts.errors += u64::from(matches!(finished, Some((_, Err(errno))) if errno != Errno::NotSupported));
        finished.or_else(|| self.probes.as_mut()?.next_finished(now))
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        let away = &self.away;
        let of_disk = |it: &Disk<T>| {
            [
                it.expiry(away),
                it.commands_expiry(away),
                it.gives_up_at(away),
                it.gate.next_deadline(),
                it.translator.next_deadline(),
                it.passthrough.next_deadline(away),
            ]
        };
        let disks = self.disks.values().flat_map(of_disk).flatten();
        let discovery = match (&self.discovery, self.due, self.attachment) {
            (Some(discovery), ..) => discovery.next_deadline(),
            (None, Due::At(at), Some(_)) => Some(at),
            _ => None,
        };
        let stall = self.stall.as_ref().and(self.stalls.next_deadline());
        disks
            .chain(discovery)
            .chain(stall)
            .chain(self.farewell())
            .chain(self.probes.as_ref().and_then(Probes::deadline))
            .min()
    }

    pub fn in_flight(&self) -> usize {
        self.sent.len()
    }

    /// Whether there is something new to tell since the last time that this was asked.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    pub fn disks(&self) -> BTreeMap<u16, DiskState> {
        let disks = self.disks.iter().map(|(&lun, disk)| (lun, disk.state()));
        self.problems.clone().into_iter().chain(disks).collect()
    }

    pub fn path(&self) -> Path {
        let attached = self.attachment.map(|it| (it.home, it.rail));
        Path {
            attached,
            refusal: self.refusal.clone(),
            problem: self.problem.clone(),
            has_discovered: self.has_discovered,
            requested: self.requested,
            failing_luns: self.failures.luns(),
            stall: self.stall.clone(),
            failure: self.failures.luns().first().and_then(|lun| self.stalls.bad_answer(*lun)),
            skipped: self.skipped.clone(),
            ..Path::default()
        }
    }

    pub fn counts(&self) -> Counts {
        let held = match self.attachment {
            None => self.disks.values().map(Disk::waiting).sum::<usize>() + self.sent.len(),
            Some(_) => self.disks.values().map(Disk::held_by_outage).sum(),
        };
        Counts { held: held as u64, ..self.counts }
    }

    /// The time without a home does not count against the array.
    fn note_stall(&mut self, now: Nanos) {
        let oldest = self.sent.values().find_map(|sent| match sent.owner {
            Owner::Disk { lun, .. } | Owner::Passthrough { lun, .. } if sent.reads + sent.writes > 0 => {
                Some((lun, sent.since.max(self.attached_at)))
            }
            _ => None,
        });
        let stall = self.attachment.and_then(|_| self.stalls.describe(oldest, now));
        self.changed |= std::mem::replace(&mut self.stall, stall) != self.stall;
    }

    fn look_at(&mut self, attachment: Option<Attachment>, now: Nanos) {
        if attachment == self.attachment {
            return;
        }
        self.changed = true;
        if attachment.is_some() {
            self.away.since = None;
            self.attached_at = now;
            self.refusal.clear();
            self.rescan();
        } else {
            self.away.since = self.away.since.or(Some(now));
        }
        self.attachment = attachment;
    }

    fn completed(&mut self, number: CommandNumber, response: &Response, now: Nanos) {
        let Some(Sent { owner, since, reads, writes, access }) = self.sent.remove(&number) else { return };
        // The initiator's own word: there is no reason to try once more for as long.
        let ran_out = now >= since.saturating_add(self.away.timeouts.director)
            && (*response == nobody_took_it() || *response == timed_out());
        if response.sense_code().is_some_and(means_change) {
            self.rescan();
        }
        match owner {
            Owner::Disk { lun, generation, .. } | Owner::Passthrough { lun, generation, .. } => {
                // Such a command waits for the volume's identification. That does not use up one of its attempts.
                let is_returned =
                    *response == not_replayed() || response.sense_code() == Some(SenseCode::LUN_NOT_SUPPORTED);
                if !is_returned {
                    self.count(lun, response, reads, writes, now);
                }
                if matches!(owner, Owner::Passthrough { .. }) && reads + writes > 0 && failures::is_final(response) {
                    self.changed |= self.failures.on_error(lun);
                }
                let Some(disk) = self.disks.get_mut(&lun).filter(|it| it.generation == generation) else { return };
                disk.bytes_in_flight -= reads + writes;
                disk.label.on_completed(access, response);
                match owner {
                    Owner::Disk { tag, .. } if is_returned => disk.translator.returned(tag),
                    Owner::Passthrough { tag, .. } if is_returned => disk.passthrough.refused(tag),
                    Owner::Disk { tag, .. } if ran_out => disk.translator.lost(tag),
                    Owner::Disk { tag, .. } => disk.translator.completed(tag, response, now),
                    Owner::Passthrough { tag, .. } => {
                        let had_key = disk.passthrough.reservation.has_key();
                        disk.passthrough.completed(tag, response, now);
                        self.changed |= had_key != disk.passthrough.reservation.has_key();
                    }
                    Owner::Discovery { .. } => {}
                }
                if response.sense_code().is_some_and(may_mean_another_unit) {
                    // Nothing is sent again before that. An array may say it for one unit and mean all.
                    self.doubt(now);
                }
            }
            Owner::Discovery { serial, .. } if serial != self.serial => {}
            Owner::Discovery { question, .. } => self.answered(question, response, now),
        }
    }

    fn count(&mut self, lun: u16, response: &Response, reads: u64, writes: u64, now: Nanos) {
        self.counts.commands += 1;
        if reads + writes > 0 {
            self.changed |= self.failures.on_response(lun, writes > 0, response.is_good());
            self.stalls.on_response(lun, writes > 0, response, now);
        }
        if response.is_good() {
            self.counts.read_octets += reads;
            self.counts.written_octets += writes;
        }
    }
}

fn is_served(mask: &BTreeSet<u16>, lun: u16) -> bool {
    mask.is_empty() || mask.contains(&lun)
}

/// The array may have given numbers to other volumes. A new unit reports a changed medium (28h) or a power-on (29h).
fn may_mean_another_unit(code: SenseCode) -> bool {
    means_change(code)
        || code == SenseCode::LUN_NOT_SUPPORTED
        || matches!((code.asc, code.ascq), (0x28, 0) | (0x29, 0 | 1))
}

/// What a unit said of itself may be true no longer.
fn means_change(code: SenseCode) -> bool {
    [SenseCode::REPORTED_LUNS_CHANGED, SenseCode::CAPACITY_CHANGED, SenseCode::INQUIRY_DATA_CHANGED].contains(&code)
}
