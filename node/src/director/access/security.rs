//! A director's keys, and what it makes with them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_datapath::auth::{Keyring, RailKey};
use twinrail_proto::domain::{KeyId, Name, RailAddresses};
use twinrail_proto::grpc::v1;
use twinrail_security::{
    Authority, Certificate, Connector, DirectorCertificate, Kind, Principal, PublicKey, Seconds, SecurityError, Trust,
    now,
};

use super::login::Logins;
use super::permit::Permit;
use crate::config::{DirectorConfig, Mode};
use crate::link::Dial;

/// Cheap to clone.
#[derive(Clone)]
pub struct Security {
    pub mode: Mode,
    pub keyring: Keyring,
    /// None: the director is open.
    pub keys: Option<Arc<Keys>>,
    refusals: Arc<[AtomicU64; Refusal::ALL.len()]>,
}

pub struct Keys {
    pub authority: Arc<Authority>,
    pub own: Arc<DirectorCertificate>,
    connector: Connector,
    cluster: String,
    lifetime: Duration,
    /// Tokens for directors hold only at the process that has made them, which knows the unspent ones.
    pub token_scope: [u8; 16],
    /// With their ends, and the users who made them.
    pub(super) unspent_tokens: Mutex<BTreeMap<u64, (Seconds, Option<Permit>)>>,
    pub logins: Logins,
    /// Whose keys the keyring has; a director has no key id.
    peers: Mutex<Vec<(RailAddresses, Option<KeyId>)>>,
}

/// Why a caller was refused.
#[derive(Clone, Copy, Debug)]
pub enum Refusal {
    /// Its TLS handshake failed.
    Handshake,
    /// A TLS record was altered or repeated.
    Record,
    Unauthenticated,
    Denied,
    Token,
}

impl Refusal {
    const ALL: [&str; 5] = ["handshake", "record", "unauthenticated", "denied", "token"];
}

impl Security {
    pub fn open(mode: Mode) -> Self {
        Self { mode, keyring: Keyring::default(), keys: None, refusals: Arc::default() }
    }

    pub fn with(config: &DirectorConfig, authority: Authority) -> Result<Self, SecurityError> {
        let (authority, mode, settings) =
            (Arc::new(authority), config.mode(), config.security.clone().unwrap_or_default());
        let (cluster, lifetime) = (config.cluster.clone(), settings.certificate_lifetime);
        let principal = Principal { cluster: cluster.clone(), kind: Kind::Director, name: config.name.clone() };
        let hosts = hosts(config).chain(settings.names).collect();
        let own = Arc::new(DirectorCertificate::new(authority.clone(), principal, hosts, lifetime)?);
        let connector = Connector::new(Trust::Director(own.clone()))?.falling_back(mode == Mode::AcceptsOpen);
        let (token_scope, unspent_tokens, peers) = (rand::random(), Mutex::default(), Mutex::default());
        let logins = Logins::default();
        let keys = Keys { authority, own, connector, cluster, lifetime, token_scope, unspent_tokens, logins, peers };
        let keyring = Keyring::new(mode.policy(&config.rails));
        Ok(Self { keyring, keys: Some(Arc::new(keys)), ..Self::open(mode) })
    }

    /// How other directors are reached.
    pub fn dial(&self) -> Dial {
        self.keys.as_ref().map_or_else(Dial::tcp, |it| Dial::tls(it.connector.clone()))
    }

    /// Gives the rails the keys of these machines, and of no others.
    pub fn set_peers(&self, own: RailAddresses, peers: impl Iterator<Item = (RailAddresses, Option<KeyId>)>) {
        let Some(keys) = &self.keys else { return };
        let (peers, mut known) = (peers.collect::<Vec<_>>(), keys.peers.lock());
        if *known != peers {
            self.keyring.set(own, peers.iter().map(|&(rails, key)| (rails, keys.rail_key(key))));
            *known = peers;
        }
    }

    pub fn count(&self, refusal: Refusal) {
        self.refusals[refusal as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub fn refusals(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Refusal::ALL.into_iter().zip(self.refusals.iter().map(|it| it.load(Ordering::Relaxed)))
    }

    pub fn shown(&self) -> v1::Security {
        match self.mode {
            Mode::Open => v1::Security::Open,
            Mode::OpenOnPurpose => v1::Security::OpenOnPurpose,
            Mode::AcceptsOpen => v1::Security::AcceptsOpen,
            Mode::Secure => v1::Security::Secure,
        }
    }
}

impl Keys {
    pub fn principal(&self, kind: Kind, name: &Name) -> Principal {
        Principal { cluster: self.cluster.clone(), kind, name: name.clone() }
    }

    pub fn issue(&self, kind: Kind, name: &Name, key: &PublicKey) -> Result<Certificate, SecurityError> {
        self.authority.issue(&self.principal(kind, name), key, &[], now(), self.lifetime)
    }

    /// Of the server with this key, with every director: so a failover needs no new one. None: among the directors.
    pub fn rail_key(&self, server: Option<KeyId>) -> RailKey {
        RailKey(self.authority.derive(&[b"rails", self.cluster.as_bytes(), server.as_ref().map_or(&[], |it| &it.0)]))
    }
}

/// By which standard clients may call this director.
fn hosts(config: &DirectorConfig) -> impl Iterator<Item = String> {
    let api = config.own().and_then(|it| Some(it.api.rsplit_once(':')?.0.to_owned()));
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").ok().map(|it| it.trim().to_owned());
    let listening = Some(config.listen.api.ip()).filter(|it| !it.is_unspecified());
    let addresses = [config.rails.a, config.rails.b].into_iter().chain(listening).map(|it: IpAddr| it.to_string());
    let names = ["localhost", "127.0.0.1", "::1", config.name.as_str()].map(str::to_owned);
    names.into_iter().chain(addresses).chain(api).chain(machine)
}
