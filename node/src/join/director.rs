//! How a director's machine gets the cluster's CA.

use std::path::{Path, PathBuf};

use clap::Args;
use futures::future::LocalBoxFuture;
use twinrail_security::{Authority, Kind, files};

use super::redeem::{JoinError, TokenSource};
use crate::config::{DirectorConfig, load_director};

#[derive(Args)]
pub struct DirectorJoin {
    #[command(flatten)]
    token: TokenSource,
    /// The director's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

/// Answers what to do next.
pub fn join_director(arguments: DirectorJoin) -> LocalBoxFuture<'static, Result<String, JoinError>> {
    Box::pin(async move {
        let config = secure(&arguments.config)?;
        let (given, folder) = (arguments.token.read(Kind::Director)?, config.security_dir());
        let holder = &given.token.principal;
        if (&holder.cluster, &holder.name) != (&config.cluster, &config.name) {
            return Err(JoinError::Unfit(format!(
                "the token is for director {} of cluster {}, and the configuration is of director {} of cluster {}",
                holder.name, holder.cluster, config.name, config.cluster
            )));
        }
        files::create_folder(&folder)?;
        let had_one = folder.join(files::CA_KEY).exists();
        Authority::from_secret_pem(&given.redeem(Vec::new()).await?.authority)?.write(&folder)?;
        let next =
            if had_one { "Restart the director" } else { "Start the director; one that waits goes on by itself" };
        Ok(format!("{} has the CA of cluster {} now. {next}", folder.display(), config.cluster))
    })
}

/// For a cluster that has been open.
pub fn create_ca(path: &Path) -> Result<String, JoinError> {
    let config = secure(path)?;
    let folder = config.security_dir();
    if Authority::read(&folder)?.is_some() {
        return Err(JoinError::Unfit(format!("{} has a CA already", folder.display())));
    }
    Authority::create(&config.cluster, &folder)?;
    Ok(format!(
        "{} has a new CA. Restart this director; then `twinrail token create --director NAME` lets each other one in",
        folder.display()
    ))
}

fn secure(path: &Path) -> Result<DirectorConfig, JoinError> {
    let config = load_director(path)?;
    match config.mode().has_keys() {
        true => Ok(config),
        false => Err(JoinError::Unfit(format!(
            "{} is open: add [security] first, as node/docs/security.md says",
            path.display()
        ))),
    }
}
