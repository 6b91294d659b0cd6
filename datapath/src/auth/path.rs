//! The authentication tags of the datagrams on one path.
//!
//! ```text
//!   greeting (hello, connection)   | message | challenge 8 | echo 8 | seen 8 | flags 1 | session 8 | counter 8 | tag 16 |
//!   records                        | header | counter 8 | tag 16 | records |
//! ```
//!
//! A sender draws a *session* at each start, and its key is derived from that. Within a session the counter shows a
//! replay. The receiver takes a new session only from a greeting that echoes its present *challenge*, and then draws
//! another challenge. So nothing that was recorded before a restart of either end is taken afterwards.
//!
//! A machine that goes on from a snapshot of its memory finds its counter behind what its peer has *seen*. It has
//! used nonces twice then, so it draws a new session.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwap;
use twinrail_proto::rail::AUTH_LENGTH;

use super::esp::{Agreement, Progress, Round, Stage};
use super::key::{Cipher, RailKey, TAG_LENGTH, Tag, TagKey};
use super::keyring::{Demands, Policy, Proof};
use super::window::Window;
use crate::Cause;

const FIELDS: usize = 41;
pub(super) const TRAILER_LENGTH: usize = FIELDS + TAG_LENGTH;
/// The sender of a greeting takes frames only with an authentication tag.
const DEMANDS_FRAMES: u8 = 1;
/// The tags of its session are AES-GCM's.
const AES_GCM: u8 = 2;
/// Two bits from here are its [`Stage`] in the round of `challenge` and `echo`.
const STAGE_SHIFT: u8 = 2;
/// More than a path carries between two hellos.
const LEAP: u64 = 1 << 24;

pub(crate) struct PathAuth {
    pub(super) key: RailKey,
    pub(super) policy: Policy,
    own: IpAddr,
    peer: IpAddr,
    /// This end's session, and its key.
    sending: ArcSwap<(u64, TagKey)>,
    counter: AtomicU64,
    /// The peer's last greeting had an authentication tag; and it demands one on frames.
    pub(super) peer_signs: AtomicBool,
    pub(super) peer_demands_frames: AtomicBool,
    /// Only the receiving thread takes it for more than a greeting.
    received: Mutex<Received>,
}

struct Received {
    challenge: u64,
    /// The peer's.
    echo: u64,
    session: Option<Session>,
    own_esp: Option<Progress>,
}

struct Session {
    id: u64,
    key: TagKey,
    window: Window,
    /// What its newest greeting said, and that one's counter.
    esp: Option<(u64, Progress)>,
}

impl PathAuth {
    pub(super) fn new(key: RailKey, policy: Policy, own: IpAddr, peer: IpAddr) -> Self {
        Self {
            key,
            policy,
            own,
            peer,
            sending: ArcSwap::from_pointee(new_session(&key, policy.cipher, (own, peer))),
            counter: AtomicU64::new(1),
            peer_signs: AtomicBool::new(false),
            peer_demands_frames: AtomicBool::new(false),
            received: Mutex::new(Received { challenge: rand::random(), echo: 0, session: None, own_esp: None }),
        }
    }

    pub fn own(&self) -> IpAddr {
        self.own
    }

    /// This end's. No key of ESP outlives it, unless its process ends.
    pub fn session(&self) -> u64 {
        self.sending.load().0
    }

    pub(super) fn sign_greeting(&self, message: &[u8], offers_esp: bool) -> [u8; TRAILER_LENGTH] {
        let received = self.received();
        let (challenge, echo) = (received.challenge, received.echo);
        let seen = received.session.as_ref().map_or(0, |it| it.window.newest());
        let stage = if offers_esp { received.own_stage(Round { own: challenge, peer: echo }) } else { Stage::Absent };
        let (counter, mut trailer) = (self.counter.fetch_add(1, Relaxed), [0; TRAILER_LENGTH]);
        drop(received);
        let (session, key) = &**self.sending.load();
        for (at, number) in [(0, challenge), (8, echo), (16, seen), (25, *session), (33, counter)] {
            trailer[at..at + 8].copy_from_slice(&number.to_be_bytes());
        }
        trailer[24] = (stage as u8) << STAGE_SHIFT
            | if self.policy.demands == Demands::Frames { DEMANDS_FRAMES } else { 0 }
            | if self.policy.cipher == Cipher::AesGcm { AES_GCM } else { 0 };
        let tag = key.tag(counter, &[message, &trailer[..FIELDS]]);
        trailer[FIELDS..].copy_from_slice(&tag);
        trailer
    }

    /// `greeting` ends with its trailer.
    pub(super) fn open_greeting(&self, greeting: &[u8]) -> Result<(), Cause> {
        let (signed, tag) = greeting.split_last_chunk().ok_or(Cause::CutShort)?;
        let fields = signed.last_chunk::<FIELDS>().ok_or(Cause::CutShort)?;
        let [challenge, echo, seen, id, counter] = [0, 8, 16, 25, 33].map(|at| number(&fields[at..]));
        let (flags, received) = (fields[24], &mut *self.received());
        let is_known = received.session.as_ref().is_some_and(|it| it.id == id);
        let session = match &mut received.session {
            Some(known) if known.id == id => known.admit(counter, &[signed], tag).map(|()| known)?,
            other => {
                let cipher = if flags & AES_GCM == 0 { Cipher::Aegis } else { Cipher::AesGcm };
                let key = session_key(&self.key, cipher, (self.peer, self.own), id);
                if !key.verifies(counter, &[signed], tag) {
                    return Err(Cause::Forged);
                }
                if echo != received.challenge {
                    received.echo = challenge;
                    return Err(Cause::OtherSession);
                }
                received.challenge = rand::random();
                other.insert(Session { id, key, window: Window::after(counter), esp: None })
            }
        };
        received.echo = challenge;
        if session.esp.is_none_or(|(newest, _)| newest < counter) {
            let round = Round { own: echo, peer: challenge };
            session.esp = Some((counter, Progress { round, stage: Stage::from_bits(flags >> STAGE_SHIFT) }));
        }
        if seen >= self.counter.load(Relaxed) {
            self.counter.fetch_max(seen.saturating_add(LEAP), Relaxed);
            // In its first greeting the peer may speak of this machine's former process.
            if is_known {
                self.sending.store(new_session(&self.key, self.policy.cipher, (self.own, self.peer)).into());
                received.challenge = rand::random();
            }
        }
        self.peer_signs.store(true, Relaxed);
        self.peer_demands_frames.store(flags & DEMANDS_FRAMES != 0, Relaxed);
        Ok(())
    }

    /// `records` may be in two parts.
    pub(super) fn sign_records(&self, header: &[u8], records: [&[u8]; 2]) -> [u8; AUTH_LENGTH] {
        let (counter, mut auth) = (self.counter.fetch_add(1, Relaxed), [0; AUTH_LENGTH]);
        auth[..8].copy_from_slice(&counter.to_be_bytes());
        auth[8..].copy_from_slice(&self.sending.load().1.tag(counter, &[header, records[0], records[1]]));
        auth
    }

    pub(super) fn open_records(&self, header: &[u8], authenticated: &[u8]) -> Result<Proof, Cause> {
        let (counter, rest) = authenticated.split_first_chunk().ok_or(Cause::CutShort)?;
        let (tag, records) = rest.split_first_chunk().ok_or(Cause::CutShort)?;
        let (counter, mut received) = (u64::from_be_bytes(*counter), self.received());
        let session = received.session.as_mut().ok_or(Cause::OtherSession)?;
        match session.admit(counter, &[header, records], tag) {
            Err(Cause::Replayed) if session.window.admit_late(counter) => Ok(Proof::FramesOnly),
            admitted => admitted.map(|()| Proof::Trusted),
        }
    }

    /// None: no greeting of the peer was taken yet.
    pub fn agreement(&self) -> Option<Agreement> {
        let received = self.received();
        let (_, said) = received.session.as_ref()?.esp?;
        let round = Round { own: received.challenge, peer: said.round.peer };
        let (own, peer) = (received.own_stage(round), said.stage_in(round));
        Some(Agreement { key: self.key, addresses: (self.own, self.peer), round, own, peer })
    }

    /// The next greetings say so.
    pub fn reach(&self, round: Round, stage: Stage) {
        self.received().own_esp = Some(Progress { round, stage });
    }

    pub fn begin_round(&self) {
        self.received().challenge = rand::random();
    }

    #[cfg(test)]
    pub fn set_back(&self) {
        self.counter.store(1, Relaxed);
    }

    fn received(&self) -> MutexGuard<'_, Received> {
        self.received.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Received {
    fn own_stage(&self, round: Round) -> Stage {
        self.own_esp.map_or(Stage::Offers, |it| it.stage_in(round))
    }
}

impl Session {
    fn admit(&mut self, counter: u64, parts: &[&[u8]], tag: &Tag) -> Result<(), Cause> {
        if !self.key.verifies(counter, parts, tag) {
            return Err(Cause::Forged);
        }
        if self.window.admit(counter) { Ok(()) } else { Err(Cause::Replayed) }
    }
}

fn new_session(key: &RailKey, cipher: Cipher, ends: (IpAddr, IpAddr)) -> (u64, TagKey) {
    let session = rand::random();
    (session, session_key(key, cipher, ends, session))
}

fn session_key(key: &RailKey, cipher: Cipher, (from, to): (IpAddr, IpAddr), session: u64) -> TagKey {
    TagKey::new(cipher, key.derive(from, to, &[b"datagrams", &session.to_be_bytes()]))
}

fn number(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| bytes[at]))
}
