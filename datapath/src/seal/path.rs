//! The seals of the datagrams on one path.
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
//! A machine that goes on from a snapshot of its memory finds its counter behind what its peer has *seen*, and leaps.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use twinrail_proto::rail::SEAL_LENGTH;

use super::key::{RailKey, TAG_LENGTH, TagKey};
use super::window::Window;
use crate::Cause;

const FIELDS: usize = 41;
pub(super) const TRAILER_LENGTH: usize = FIELDS + TAG_LENGTH;
/// The sender of a greeting takes frames only with a seal.
const DEMANDS_FRAMES: u8 = 1;
/// More than a path carries between two hellos.
const LEAP: u64 = 1 << 24;

pub(super) struct PathSeal {
    pub key: RailKey,
    own: IpAddr,
    peer: IpAddr,
    session: u64,
    sending: TagKey,
    counter: AtomicU64,
    /// The peer's last greeting had a seal; and it demands one on frames.
    pub peer_seals: AtomicBool,
    pub peer_demands_frames: AtomicBool,
    /// Only the receiving thread takes it for more than a greeting.
    received: Mutex<Received>,
}

struct Received {
    challenge: u64,
    /// The peer's.
    echo: u64,
    session: Option<Session>,
}

struct Session {
    id: u64,
    key: TagKey,
    window: Window,
}

impl PathSeal {
    pub fn new(key: RailKey, own: IpAddr, peer: IpAddr) -> Self {
        let session = rand::random();
        Self {
            key,
            own,
            peer,
            session,
            sending: session_key(&key, own, peer, session),
            counter: AtomicU64::new(1),
            peer_seals: AtomicBool::new(false),
            peer_demands_frames: AtomicBool::new(false),
            received: Mutex::new(Received { challenge: rand::random(), echo: 0, session: None }),
        }
    }

    pub fn own(&self) -> IpAddr {
        self.own
    }

    pub fn seal_greeting(&self, message: &[u8], demands_frames: bool) -> [u8; TRAILER_LENGTH] {
        let (challenge, echo, seen) = {
            let received = self.received();
            (received.challenge, received.echo, received.session.as_ref().map_or(0, |it| it.window.newest()))
        };
        let (counter, mut trailer) = (self.counter.fetch_add(1, Relaxed), [0; TRAILER_LENGTH]);
        for (at, number) in [(0, challenge), (8, echo), (16, seen), (25, self.session), (33, counter)] {
            trailer[at..at + 8].copy_from_slice(&number.to_be_bytes());
        }
        trailer[24] = if demands_frames { DEMANDS_FRAMES } else { 0 };
        let tag = self.sending.tag(counter, &[message, &trailer[..FIELDS]]);
        trailer[FIELDS..].copy_from_slice(&tag);
        trailer
    }

    /// `greeting` ends with its trailer.
    pub fn open_greeting(&self, greeting: &[u8]) -> Result<(), Cause> {
        let (signed, tag) = greeting.split_last_chunk().ok_or(Cause::CutShort)?;
        let fields = signed.last_chunk::<FIELDS>().ok_or(Cause::CutShort)?;
        let [challenge, echo, seen, id, counter] = [0, 8, 16, 25, 33].map(|at| number(&fields[at..]));
        let received = &mut *self.received();
        let known = received.session.as_mut().filter(|it| it.id == id);
        let key = known.as_ref().map_or_else(|| session_key(&self.key, self.peer, self.own, id), |it| it.key);
        if !key.verifies(counter, &[signed], tag) {
            return Err(Cause::Forged);
        }
        match known.map(|it| it.window.admit(counter)) {
            Some(true) => {}
            Some(false) => return Err(Cause::Replayed),
            None if echo == received.challenge => {
                received.session = Some(Session { id, key, window: Window::after(counter) });
                received.challenge = rand::random();
            }
            None => {
                received.echo = challenge;
                return Err(Cause::OtherSession);
            }
        }
        received.echo = challenge;
        if seen >= self.counter.load(Relaxed) {
            self.counter.fetch_max(seen.saturating_add(LEAP), Relaxed);
        }
        self.peer_seals.store(true, Relaxed);
        self.peer_demands_frames.store(fields[24] & DEMANDS_FRAMES != 0, Relaxed);
        Ok(())
    }

    /// `records` may be in two parts.
    pub fn seal_records(&self, header: &[u8], records: [&[u8]; 2]) -> [u8; SEAL_LENGTH] {
        let (counter, mut seal) = (self.counter.fetch_add(1, Relaxed), [0; SEAL_LENGTH]);
        seal[..8].copy_from_slice(&counter.to_be_bytes());
        seal[8..].copy_from_slice(&self.sending.tag(counter, &[header, records[0], records[1]]));
        seal
    }

    pub fn open_records(&self, header: &[u8], sealed: &[u8]) -> Result<(), Cause> {
        let (counter, rest) = sealed.split_first_chunk().ok_or(Cause::CutShort)?;
        let (tag, records) = rest.split_first_chunk().ok_or(Cause::CutShort)?;
        let (counter, mut received) = (u64::from_be_bytes(*counter), self.received());
        let session = received.session.as_mut().ok_or(Cause::OtherSession)?;
        if !session.key.verifies(counter, &[header, records], tag) {
            return Err(Cause::Forged);
        }
        if session.window.admit(counter) { Ok(()) } else { Err(Cause::Replayed) }
    }

    #[cfg(test)]
    pub fn set_back(&self) {
        self.counter.store(1, Relaxed);
    }

    fn received(&self) -> MutexGuard<'_, Received> {
        self.received.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn session_key(key: &RailKey, from: IpAddr, to: IpAddr, session: u64) -> TagKey {
    key.derive(from, to, &[b"datagrams", &session.to_be_bytes()])
}

fn number(octets: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| octets[at]))
}
