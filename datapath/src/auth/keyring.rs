//! The keys of a machine's peers, by their addresses, and the rules by which its messages are authenticated and taken.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use arc_swap::ArcSwap;
use twinrail_proto::domain::{Rail, RailAddresses};
use twinrail_proto::rail::{AUTH_LENGTH, HEADER_LENGTH};

use super::key::{Cipher, RailKeys};
use super::path::{PathAuth, TRAILER_LENGTH};
use super::stream::Handshake;
use crate::Cause;
use crate::fast_map::FastMap;
use crate::head::Head;

/// What a machine takes only with an authentication tag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Demands {
    /// It signs what it sends to a peer whose key it has.
    #[default]
    Nothing,
    /// Hellos, connection messages, a server's choices, and command streams.
    Control,
    /// Frames too. Its commands' data all travel in their streams.
    Frames,
}

/// How a machine signs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    pub demands: Demands,
    pub cipher: Cipher,
}

/// What a message that was taken proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// It has an authentication tag, or this machine demands none.
    Trusted,
    /// It is not authenticated, or it was delayed for long: only its frames count.
    FramesOnly,
}

/// Clones share the keys. The default has no keys and demands nothing: an open machine.
#[derive(Clone, Default)]
pub struct Keyring {
    policy: Policy,
    offers_esp: Arc<AtomicBool>,
    paths: Arc<ArcSwap<FastMap<IpAddr, Arc<PathAuth>>>>,
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keyring({:?})", self.policy)
    }
}

impl Keyring {
    pub fn new(policy: Policy) -> Self {
        Self { policy, ..Self::default() }
    }

    pub fn policy(&self) -> Policy {
        self.policy
    }

    pub fn demands(&self) -> Demands {
        self.policy.demands
    }

    /// It holds for the keys that are set from now on, also in clones.
    pub fn set_policy(&mut self, policy: Policy) {
        self.policy = policy;
    }

    /// Replaces all keys. A path that keeps one of its keys continues its session and its streams.
    pub fn set<K: Into<RailKeys>>(&self, own: RailAddresses, peers: impl IntoIterator<Item = (RailAddresses, K)>) {
        let (former, mut paths) = (self.paths.load(), FastMap::default());
        for (addresses, keys) in peers {
            let keys = keys.into();
            for (own, peer) in Rail::ALL.map(|rail| (own.on(rail), addresses.on(rail))) {
                let same = former.get(&peer).filter(|it| (it.policy, it.own()) == (self.policy, own));
                let new = || Arc::new(PathAuth::new(keys, self.policy, own, peer));
                paths
                    .entry(peer)
                    .or_insert_with(|| same.filter(|it| it.change_keys(keys)).cloned().unwrap_or_else(new));
            }
        }
        self.paths.store(Arc::new(paths));
    }

    /// For a command stream. None: the peer has no key.
    pub fn handshake(&self, peer: IpAddr) -> Option<Handshake> {
        self.paths.load().get(&peer).map(|path| Handshake::new(Arc::clone(path), peer))
    }

    /// Greetings tell the peers that this machine wants keys for ESP.
    pub(crate) fn offer_esp(&self) {
        self.offers_esp.store(true, Relaxed);
    }

    /// By the peers' addresses.
    pub(crate) fn paths(&self) -> Arc<FastMap<IpAddr, Arc<PathAuth>>> {
        self.paths.load_full()
    }

    /// A hello or a connection message as it is sent. None: nothing is said to this address.
    pub(crate) fn sign_greeting(&self, to: IpAddr, message: Head) -> Option<Head> {
        match self.with(to, |path| path.sign_greeting(message.bytes(), self.offers_esp.load(Relaxed))) {
            Some(trailer) => Some(message.with(&trailer)),
            None => (self.demands() == Demands::Nothing).then_some(message),
        }
    }

    /// `length`: of such a message without its authentication tag.
    pub(crate) fn open_greeting(&self, from: IpAddr, greeting: &[u8], length: usize) -> Result<Proof, Cause> {
        let opened = self.with(from, |path| {
            let has_auth = greeting.len() >= length + TRAILER_LENGTH;
            if !has_auth && self.demands() == Demands::Nothing {
                path.peer_signs.store(false, Relaxed);
            }
            has_auth.then(|| path.open_greeting(greeting))
        });
        match opened.flatten() {
            Some(opened) => opened.map(|()| Proof::Trusted),
            None if self.demands() == Demands::Nothing => Ok(Proof::Trusted),
            None => Err(Cause::Unauthenticated),
        }
    }

    /// The authentication tag, if these records need one. `control`: a server's choice is among them.
    pub(crate) fn sign_records(
        &self,
        to: IpAddr,
        control: bool,
        header: &[u8],
        records: [&[u8]; 2],
    ) -> Option<[u8; AUTH_LENGTH]> {
        let needs_auth =
            |path: &PathAuth| path.peer_signs.load(Relaxed) && (control || self.authenticates_frames(path));
        self.with(to, |path| needs_auth(path).then(|| path.sign_records(header, records)))?
    }

    /// `message` begins with its header, which the caller has parsed.
    pub(crate) fn open_records(&self, from: IpAddr, message: &[u8], is_authenticated: bool) -> Result<Proof, Cause> {
        if is_authenticated {
            let (header, authenticated) = message.split_at(HEADER_LENGTH);
            return self.with(from, |path| path.open_records(header, authenticated)).ok_or(Cause::Forged)?;
        }
        match self.demands() {
            Demands::Nothing => Ok(Proof::Trusted),
            _ if self.with(from, |path| self.authenticates_frames(path)) == Some(false) => Ok(Proof::FramesOnly),
            _ => Err(Cause::Unauthenticated),
        }
    }

    fn authenticates_frames(&self, path: &PathAuth) -> bool {
        self.demands() == Demands::Frames || path.peer_demands_frames.load(Relaxed)
    }

    pub(super) fn with<T>(&self, peer: IpAddr, work: impl FnOnce(&PathAuth) -> T) -> Option<T> {
        self.paths.load().get(&peer).map(|path| work(path))
    }
}
