//! A server's keys: its certificate, which directors renew, and its key for the rails, which they hand out.

use std::collections::BTreeMap;
use std::sync::Arc;

use twinrail_datapath::auth::{Keyring, RailKey};
use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_proto::grpc::internal::v1::DirectorMessage;
use twinrail_security::{Connector, Credentials, Seconds, SecurityError, Trust, files, now};

use super::error::AgentError;
use crate::config::ServerConfig;
use crate::link::Dial;

/// Other programs refuse certificates from a clock that is further ahead.
const CLOCKS_DIFFER_BY: Seconds = 3_600;

pub struct Keys {
    pub keyring: Keyring,
    pub dial: Dial,
    /// None: the server is open.
    credentials: Option<Arc<Credentials>>,
    /// It is kept in a file too, so that hellos begin before a director has answered.
    pub rail_key: Option<RailKey>,
    own: RailAddresses,
    /// By how much this machine's clock was ahead of each director's.
    ahead: BTreeMap<String, i64>,
}

impl Keys {
    pub fn read(config: &ServerConfig) -> Result<Self, AgentError> {
        let (mode, folder, own) = (config.mode(), config.security_dir(), config.rails.addresses());
        mode.warn();
        let keyring = Keyring::new(mode.policy(&config.rails));
        let open = Self { keyring, dial: Dial::tcp(), credentials: None, rail_key: None, own, ahead: BTreeMap::new() };
        if !mode.has_keys() {
            return Ok(open);
        }
        if !Credentials::exist_in(&folder) {
            return Err(AgentError::NotJoined { folder, server: config.name.clone() });
        }
        let credentials = Arc::new(Credentials::read(&folder)?);
        let dial = Dial::tls(Connector::new(Trust::Client(credentials.clone()))?);
        let rail_key = std::fs::read(folder.join(files::RAIL_KEY)).ok().and_then(|it| it.try_into().ok()).map(RailKey);
        Ok(Self { dial, credentials: Some(credentials), rail_key, ..open })
    }

    /// Takes what a director sends beside an assignment. Returns whether the key for the rails is another one now.
    pub fn hear(&mut self, message: &DirectorMessage) -> bool {
        let Some(credentials) = &self.credentials else { return false };
        self.ahead.insert(message.director.clone(), now().cast_signed() - message.clock.cast_signed());
        if !message.certificate.is_empty() {
            match credentials.renew(&message.certificate) {
                Ok(()) => write(credentials, Credentials::save),
                Err(error) => tracing::error!(%error, "cannot use the renewed certificate from a director"),
            }
        }
        let sent = message.rail_key[..].try_into().ok().map(RailKey);
        let Some(key) = sent.filter(|it| Some(*it) != self.rail_key) else { return false };
        self.rail_key = Some(key);
        write(credentials, move |it| files::write(it.folder(), files::RAIL_KEY, &key.0));
        true
    }

    pub fn set_directors(&self, directors: &BTreeMap<Name, RailAddresses>) {
        self.keyring.set(self.own, directors.values().filter_map(|it| Some((*it, self.rail_key?))));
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

/// Aside, because a failover must not wait for a disk. What is not written comes again after the next start.
fn write(
    credentials: &Arc<Credentials>,
    write: impl FnOnce(&Credentials) -> Result<(), SecurityError> + Send + 'static,
) {
    let credentials = credentials.clone();
    tokio::task::spawn_blocking(move || {
        write(&credentials).inspect_err(|error| tracing::warn!(%error, "cannot write a key file"))
    });
}
