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
//!
//! A session outlasts a change of the [`RailKeys`]: only its tags are then made with another key.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwap;
use twinrail_proto::rail::AUTH_LENGTH;

use super::esp::{Agreement, Progress, Round, Stage};
use super::key::{Cipher, RailKey, RailKeys, TAG_LENGTH, Tag, TagKey};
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
    /// Changed only while `received` is locked.
    keys: ArcSwap<RailKeys>,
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
    cipher: Cipher,
    /// One for each accepted key.
    keys: Vec<(RailKey, TagKey)>,
    window: Window,
    newest: Option<Greeting>,
}

/// What is kept of the peer's newest greeting.
#[derive(Clone, Copy)]
struct Greeting {
    counter: u64,
    esp: Progress,
    signed_with: RailKey,
}

impl PathAuth {
    pub(super) fn new(keys: RailKeys, policy: Policy, own: IpAddr, peer: IpAddr) -> Self {
        Self {
            keys: ArcSwap::from_pointee(keys),
            policy,
            own,
            peer,
            sending: ArcSwap::from_pointee(new_session(&keys.signing, policy.cipher, (own, peer))),
            counter: AtomicU64::new(1),
            peer_signs: AtomicBool::new(false),
            peer_demands_frames: AtomicBool::new(false),
            received: Mutex::new(Received { challenge: rand::random(), echo: 0, session: None, own_esp: None }),
        }
    }

    pub fn own(&self) -> IpAddr {
        self.own
    }

    pub(super) fn keys(&self) -> RailKeys {
        **self.keys.load()
    }

    /// Returns whether the path can continue. It cannot if it has none of these keys, or if its peer signs with another.
    pub(super) fn change_keys(&self, keys: RailKeys) -> bool {
        let former = self.keys();
        if former == keys || !former.accepted().any(|key| keys.accepts(key)) {
            return former == keys;
        }
        let mut received = self.received();
        self.keys.store(keys.into());
        if keys.signing != former.signing {
            let session = self.session();
            let key = session_key(&keys.signing, self.policy.cipher, (self.own, self.peer), session);
            self.sending.store((session, key).into());
            // The keys of ESP change only with the round.
            received.challenge = rand::random();
        }
        let Some(session) = &mut received.session else { return true };
        session.keys = self.receiving_keys(session.cipher, session.id);
        session.newest.is_none_or(|greeting| keys.accepts(greeting.signed_with))
    }

    fn receiving_keys(&self, cipher: Cipher, session: u64) -> Vec<(RailKey, TagKey)> {
        self.keys().accepted().map(|key| (key, session_key(&key, cipher, (self.peer, self.own), session))).collect()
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
        let (session, key) = &**self.sending.load();
        drop(received);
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
        let (signed_with, session) = match &mut received.session {
            Some(known) if known.id == id => (known.admit(counter, &[signed], tag)?, known),
            other => {
                let cipher = if flags & AES_GCM == 0 { Cipher::Aegis } else { Cipher::AesGcm };
                let keys = self.receiving_keys(cipher, id);
                let signed_with = signing_key(&keys, counter, &[signed], tag)?;
                if echo != received.challenge {
                    received.echo = challenge;
                    return Err(Cause::OtherSession);
                }
                received.challenge = rand::random();
                (signed_with, other.insert(Session { id, cipher, keys, window: Window::after(counter), newest: None }))
            }
        };
        received.echo = challenge;
        if session.newest.is_none_or(|newest| newest.counter < counter) {
            let round = Round { own: echo, peer: challenge };
            let esp = Progress { round, stage: Stage::from_bits(flags >> STAGE_SHIFT) };
            session.newest = Some(Greeting { counter, esp, signed_with });
        }
        if seen >= self.counter.load(Relaxed) {
            self.counter.fetch_max(seen.saturating_add(LEAP), Relaxed);
            // In its first greeting the peer may speak of this machine's former process.
            if is_known {
                self.sending.store(new_session(&self.keys().signing, self.policy.cipher, (self.own, self.peer)).into());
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
            admitted => admitted.map(|_| Proof::Trusted),
        }
    }

    /// None: no greeting of the peer was taken yet.
    pub fn agreement(&self) -> Option<Agreement> {
        let received = self.received();
        let Greeting { esp: said, signed_with: peer_key, .. } = received.session.as_ref()?.newest?;
        let round = Round { own: received.challenge, peer: said.round.peer };
        let (own, peer) = (received.own_stage(round), said.stage_in(round));
        Some(Agreement { own_key: self.keys().signing, peer_key, addresses: (self.own, self.peer), round, own, peer })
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
    /// Returns the key that signed the message.
    fn admit(&mut self, counter: u64, parts: &[&[u8]], tag: &Tag) -> Result<RailKey, Cause> {
        let key = signing_key(&self.keys, counter, parts, tag)?;
        if self.window.admit(counter) { Ok(key) } else { Err(Cause::Replayed) }
    }
}

fn signing_key(keys: &[(RailKey, TagKey)], counter: u64, parts: &[&[u8]], tag: &Tag) -> Result<RailKey, Cause> {
    keys.iter().find(|(_, key)| key.verifies(counter, parts, tag)).map(|(key, _)| *key).ok_or(Cause::Forged)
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
