//! A server's keys: its certificate, which directors renew, the CAs, and its keys for the rails, which directors hand out.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use twinrail_common::config::ServerConfig;
use twinrail_common::link::Dial;
use twinrail_datapath::auth::{Keyring, RailKeys};
use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_proto::grpc::internal::v1::{Authorities, CaProgress, DirectorMessage};
use twinrail_security::{Connector, Credentials, Seconds, SecurityError, Trust, files, now};

use crate::error::AgentError;
use crate::message::read_rail_keys;

/// Other programs refuse certificates from a clock that is further ahead.
const CLOCKS_DIFFER_BY: Seconds = 3_600;

pub struct Keys {
    pub keyring: Keyring,
    pub dial: Dial,
    /// None: the server is open.
    credentials: Option<Arc<Credentials>>,
    /// They are kept in files too, so that hellos begin before a director has answered.
    pub rail_keys: Option<RailKeys>,
    /// The revision of the message that last changed the CAs or the rail keys.
    changed_at: u64,
    files: Arc<KeyFiles>,
    own: RailAddresses,
    /// By how much this machine's clock was ahead of each director's.
    ahead: BTreeMap<String, i64>,
}

#[derive(Default)]
struct KeyFiles {
    /// What the next write stores besides the credentials.
    wanted: Mutex<(Option<RailKeys>, Option<CaProgress>)>,
    writing: Mutex<()>,
    stored: Mutex<Option<CaProgress>>,
}

impl Keys {
    #[expect(clippy::disallowed_methods, reason = "the agent's state directory")]
    pub fn read(config: &ServerConfig) -> Result<Self, AgentError> {
        let (mode, folder) = (config.mode(), config.security_dir());
        mode.warn();
        let open = Self {
            keyring: Keyring::new(mode.policy(&config.rails)),
            dial: Dial::tcp(),
            credentials: None,
            rail_keys: None,
            changed_at: 0,
            files: Arc::default(),
            own: config.rails.addresses(),
            ahead: BTreeMap::new(),
        };
        if !mode.has_keys() {
            return Ok(open);
        }
        Self::check_joined(config)?;
        let credentials = Arc::new(Credentials::read(&folder)?);
        let dial = Dial::tls_for_agent(Connector::new(Trust::Client(credentials.clone()))?);
        let read = |name| std::fs::read(folder.join(name)).unwrap_or_default();
        let rail_keys = read_rail_keys(&read(files::RAIL_KEY), &read(files::OTHER_RAIL_KEY));
        Ok(Self { dial, credentials: Some(credentials), rail_keys, ..open })
    }

    /// Fails if the configuration needs keys that the server does not have yet.
    pub fn check_joined(config: &ServerConfig) -> Result<(), AgentError> {
        let folder = config.security_dir();
        if config.mode().has_keys() && !Credentials::exist_in(&folder) {
            return Err(AgentError::NotJoined { folder, server: config.name.clone() });
        }
        Ok(())
    }

    /// Takes what a director sends beside an assignment. Returns whether the keys for the rails have changed.
    pub fn hear(&mut self, message: &DirectorMessage) -> bool {
        let Some(credentials) = self.credentials.clone() else { return false };
        self.ahead.insert(message.director.clone(), now().cast_signed() - message.clock.cast_signed());
        let Authorities { revision, certificates, other_rail_key, progress } =
            message.authorities.clone().unwrap_or_default();
        let rail_keys = read_rail_keys(&message.rail_key, &other_rail_key).or(self.rail_keys);
        let has_new_rail_keys = rail_keys != self.rail_keys;
        let has_new_cas = !certificates.is_empty() && !credentials.trusts(&certificates);
        if has_new_rail_keys || has_new_cas {
            // Directors take the steps of a rotation at different times.
            if revision < self.changed_at && message.authorities.is_some() {
                return false;
            }
            self.changed_at = revision;
        }
        self.rail_keys = rail_keys;
        let trusted = if has_new_cas { credentials.trust(&certificates).map(drop) } else { Ok(()) };
        let is_renewed = !message.certificate.is_empty();
        let renewed = trusted.and_then(|()| if is_renewed { credentials.renew(&message.certificate) } else { Ok(()) });
        if let Err(error) = &renewed {
            tracing::error!(%error, "cannot use the certificates from a director");
        }
        if has_new_rail_keys || has_new_cas || is_renewed {
            self.files.write(credentials, rail_keys, progress.filter(|_| renewed.is_ok()));
        }
        has_new_rail_keys
    }

    /// The step of a CA rotation whose keys are in use and on disk.
    pub fn ca_progress(&self) -> Option<CaProgress> {
        self.files.stored.lock().clone()
    }

    pub fn set_directors(&self, directors: &BTreeMap<Name, RailAddresses>) {
        self.keyring.set(self.own, directors.values().filter_map(|it| Some((*it, self.rail_keys?))));
    }

    /// Where only some directors differ, their own clocks are wrong.
    pub fn problem(&self) -> Option<String> {
        let ahead = self.ahead.values().min_by_key(|it| it.unsigned_abs())?;
        (ahead.unsigned_abs() > CLOCKS_DIFFER_BY).then(|| {
            let way = if *ahead > 0 { "ahead of" } else { "behind" };
            format!(
                "its clock was {} h {way} the directors' clocks at the last contact; set the correct time",
                (ahead.abs() + 1_800) / 3_600
            )
        })
    }
}

impl KeyFiles {
    /// Writes on another thread, because a failover must not wait for a disk. Directors send again what is lost.
    fn write(
        self: &Arc<Self>,
        credentials: Arc<Credentials>,
        rail_keys: Option<RailKeys>,
        progress: Option<CaProgress>,
    ) {
        {
            let mut wanted = self.wanted.lock();
            *wanted = (rail_keys, later(wanted.1.take(), progress));
        }
        let files = Arc::clone(self);
        tokio::task::spawn_blocking(move || {
            let _writing = files.writing.lock();
            let (rail_keys, progress) = files.wanted.lock().clone();
            match credentials.save().and_then(|()| write_rail_keys(credentials.folder(), rail_keys)) {
                Ok(()) => *files.stored.lock() = progress,
                Err(error) => tracing::warn!(%error, "cannot write a key file"),
            }
        });
    }
}

/// Two steps can have the same keys, so the report of a lagging director must not replace a later one.
fn later(known: Option<CaProgress>, given: Option<CaProgress>) -> Option<CaProgress> {
    match (known, given) {
        (Some(known), Some(given)) if known.fingerprint == given.fingerprint && known.step > given.step => Some(known),
        (known, given) => given.or(known),
    }
}

fn write_rail_keys(folder: &Path, keys: Option<RailKeys>) -> Result<(), SecurityError> {
    let Some(RailKeys { signing, other }) = keys else { return Ok(()) };
    files::write(folder, files::RAIL_KEY, &signing.0)?;
    match other {
        Some(other) => files::write(folder, files::OTHER_RAIL_KEY, &other.0),
        None => files::remove(folder, files::OTHER_RAIL_KEY),
    }
}
