//! How a director comes to the CA: from its folder, by making one for a new cluster, or by waiting for `director join`.

use std::time::{Duration, Instant};

use twinrail_security::{Authority, SecurityError, now};

use super::security::Security;
use crate::config::DirectorConfig;
use crate::log_throttle::LogThrottle;

const LOOK_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
pub enum KeysError {
    #[error(transparent)]
    Files(#[from] SecurityError),
    #[error("{0}")]
    Missing(String),
}

/// `is_new`: the director's store is empty.
pub async fn wait_for_keys(config: &DirectorConfig, is_new: bool) -> Result<Security, KeysError> {
    let is_first = config.directors.iter().map(|it| it.id).min() == config.own().map(|it| it.id);
    let throttle = LogThrottle::default();
    loop {
        match read_keys(config) {
            Err(KeysError::Missing(_)) if is_new && is_first && !config.join => {
                Authority::create(&config.cluster, &config.security_dir())?;
                tracing::info!(
                    "a new cluster has a new CA: `twinrail token create --director NAME` lets each other director in"
                );
            }
            Err(KeysError::Missing(problem)) => {
                if throttle.due(&problem, Instant::now()) {
                    tracing::warn!("waiting: {problem}");
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
            read => return read,
        }
    }
}

pub fn read_keys(config: &DirectorConfig) -> Result<Security, KeysError> {
    if !config.mode().has_keys() {
        return Ok(Security::open(config.mode()));
    }
    let folder = config.security_dir();
    let Some(authority) = Authority::read(&folder)? else {
        return Err(KeysError::Missing(format!(
            "{} does not have the cluster's CA. Run `twinrail token create --director {}` on a director that has it, and `twinrail director \
             join --config FILE` here. If no director has one yet: `twinrail director create-ca --config FILE`",
            folder.display(),
            config.name
        )));
    };
    if let Some(flaw) = authority.flaw(now()) {
        tracing::warn!("grpcurl and other standard clients will refuse the cluster's CA: {flaw}");
    }
    Ok(Security::with(config, authority)?)
}
