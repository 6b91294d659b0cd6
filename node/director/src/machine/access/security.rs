//! A director's keys, and what it makes with them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_common::config::{DirectorConfig, Mode};
use twinrail_common::link::Dial;
use twinrail_datapath::auth::{Keyring, RailKey, RailKeys};
use twinrail_proto::domain::{KeyId, Name, RailAddresses, Revision};
use twinrail_proto::grpc::v1;
use twinrail_security::{
    Authorities, Authority, Certificate, Connector, DirectorCertificate, Kind, Principal, PublicKey, Seconds,
    SecurityError, Trust, now,
};

use super::login::Logins;
use super::permission::Permission;
use super::waiting::WaitingMachines;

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
    pub own: Arc<DirectorCertificate>,
    connector: Connector,
    cluster: String,
    lifetime: Duration,
    /// Tokens for directors hold only at the process that has made them, which knows the unspent ones.
    pub token_scope: [u8; 16],
    /// With their ends, and the users who made them.
    pub(crate) unspent_tokens: Mutex<BTreeMap<u64, (Seconds, Option<Permission>)>>,
    pub logins: Logins,
    pub(crate) waiting: WaitingMachines,
    /// Whose keys the keyring has; a director has no key id.
    peers: Mutex<Vec<(RailAddresses, Option<KeyId>)>>,
    /// Held while the CAs and their files are changed.
    pub(crate) rotating: tokio::sync::Mutex<()>,
    /// The last revision, as servers are told it, at which the CAs agreed with the state.
    pub in_step_at: Mutex<Revision>,
    /// The number of CAs that this process has retired.
    pub(crate) retired: AtomicU64,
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

    pub fn with(config: &DirectorConfig, authorities: Authorities) -> Result<Self, SecurityError> {
        let mode = config.mode();
        let settings = config.security.clone().unwrap_or_default();
        let (cluster, lifetime) = (config.cluster.clone(), settings.certificate_lifetime);
        let principal = Principal { cluster: cluster.clone(), kind: Kind::Director, name: config.name.clone() };
        let hosts = hosts(config).chain(settings.names).collect();
        let own = Arc::new(DirectorCertificate::new(authorities, principal, hosts, lifetime)?);
        let connector = Connector::new(Trust::Director(own.clone()))?.falling_back(mode == Mode::AcceptsOpen);
        let keys = Keys {
            own,
            connector,
            cluster,
            lifetime,
            token_scope: rand::random(),
            unspent_tokens: Mutex::default(),
            logins: Logins::default(),
            waiting: WaitingMachines::default(),
            peers: Mutex::default(),
            rotating: Default::default(),
            in_step_at: Mutex::default(),
            retired: AtomicU64::new(0),
        };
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
            *known = peers;
            self.derive_rail_keys(keys, own, &known);
        }
    }

    /// Uses these CAs for TLS and on the rails.
    pub(crate) fn set_authorities(&self, own: RailAddresses, authorities: Authorities) -> Result<(), SecurityError> {
        let Some(keys) = &self.keys else { return Ok(()) };
        keys.own.set_authorities(authorities)?;
        self.derive_rail_keys(keys, own, &keys.peers.lock());
        Ok(())
    }

    fn derive_rail_keys(&self, keys: &Keys, own: RailAddresses, peers: &[(RailAddresses, Option<KeyId>)]) {
        let authorities = keys.authorities();
        self.keyring.set(own, peers.iter().map(|&(rails, key)| (rails, keys.rail_keys(&authorities, key))));
    }

    pub fn count(&self, refusal: Refusal) {
        self.refusals[refusal as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub fn refusals(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Refusal::ALL.into_iter().zip(self.refusals.iter().map(|it| it.load(Ordering::Relaxed)))
    }

    pub fn shown(&self) -> v1::Security {
        match self.mode {
            Mode::Open => v1::Security::OpenOnPurpose,
            Mode::AcceptsOpen => v1::Security::AcceptsOpen,
            Mode::Secure => v1::Security::Secure,
        }
    }
}

impl Keys {
    pub fn authorities(&self) -> Arc<Authorities> {
        self.own.authorities()
    }

    pub fn principal(&self, kind: Kind, name: &Name) -> Principal {
        Principal { cluster: self.cluster.clone(), kind, name: name.clone() }
    }

    /// The caller passes the CAs, so that what it sends along with the certificate is of the same step.
    pub fn issue(
        &self,
        authorities: &Authorities,
        kind: Kind,
        name: &Name,
        key: &PublicKey,
    ) -> Result<Certificate, SecurityError> {
        authorities.issuing().issue(&self.principal(kind, name), key, &[], now(), self.lifetime)
    }

    /// Of the server with this key, with every director: so a failover needs no new one. None: among the directors.
    pub fn rail_keys(&self, authorities: &Authorities, server: Option<KeyId>) -> RailKeys {
        let parts: [&[u8]; 3] = [b"rails", self.cluster.as_bytes(), server.as_ref().map_or(&[][..], |it| &it.0)];
        let derive = |authority: &Arc<Authority>| RailKey(authority.derive(&parts));
        RailKeys { signing: derive(authorities.presenting()), other: authorities.other().map(derive) }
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
