//! Obtains the CA at startup: reads it, creates one for a new cluster, or waits for `director join`.

use std::time::{Duration, Instant};

use twinrail_common::config::DirectorConfig;
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_security::{Authorities, Authority, SecurityError, now};

use super::probe::director_with_another_ca;
use super::security::Security;

const LOOK_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
pub enum KeysError {
    #[error(transparent)]
    Files(#[from] SecurityError),
    #[error("{0}")]
    Missing(String),
}

/// `is_new`: the director's store is empty. The first director then creates a CA, unless another director already has
/// one: in that case this machine was reinstalled, and it waits for a token like any other director.
pub async fn wait_for_keys(config: &DirectorConfig, is_new: bool) -> Result<Security, KeysError> {
    let is_first = config.directors.iter().map(|it| it.id).min() == config.own().map(|it| it.id);
    let (throttle, mut has_ca) = (LogThrottle::default(), None);
    loop {
        match read_keys(config) {
            Err(KeysError::Missing(_)) if is_new && is_first && !config.join && has_ca.is_none() => {
                has_ca = director_with_another_ca(config, None).await;
                // `director join` may have run during the probe.
                if has_ca.is_none() && Authorities::read(&config.security_dir())?.is_none() {
                    Authority::create(&config.cluster, &config.security_dir())?;
                    tracing::info!(
                        "created a CA, because no reachable director has one. In a new cluster, run `twinrail token \
                         create --director NAME` here for each other director. If this machine was reinstalled, see \
                         docs/how-to/recovery.md"
                    );
                }
            }
            Err(KeysError::Missing(problem)) => {
                let problem = has_ca.as_ref().map_or(problem, |other| {
                    format!(
                        "this director has no CA, but director {other} already has a CA. Run `twinrail token create \
                         --director {}` there, then `twinrail director join --config FILE` here. If this machine was \
                         reinstalled, see docs/how-to/recovery.md",
                        config.name
                    )
                });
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
    let Some(authorities) = Authorities::read(&folder)? else {
        return Err(KeysError::Missing(format!(
            "{} does not have the cluster's CA. Run `twinrail token create --director {}` on a director that has it, and `twinrail director \
             join --config FILE` here. Only if an open cluster is being secured and no director has a CA yet: `twinrail director \
             create-ca --config FILE`",
            folder.display(),
            config.name
        )));
    };
    if let Some(flaw) = authorities.newest().flaw(now()) {
        tracing::warn!("grpcurl and other standard clients will refuse the cluster's CA: {flaw}");
    }
    Ok(Security::with(config, authorities)?)
}
