//! How a director's machine gets the cluster's CA.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use futures::future::LocalBoxFuture;
use twinrail_cli::Options;
use twinrail_common::config::{self, DirectorConfig, InitialDirector, load_director};
use twinrail_director::{Membership, director_with_another_ca, membership};
use twinrail_security::{Authorities, Authority, Kind, files};

use super::config_file::missing_entries;
use super::new_director::Joining;
use super::redeem::{Done, JoinError, TokenSource, cannot};
use crate::namespace::Visit;

#[derive(Args)]
pub struct DirectorJoin {
    #[command(flatten)]
    token: TokenSource,
    #[command(flatten)]
    new: Joining,
}

/// Sets up a new director, or only fetches the CA for a configured one.
pub fn join_director(arguments: DirectorJoin, options: &Options) -> LocalBoxFuture<'static, Result<Done, JoinError>> {
    let is_confirmed = options.skips_confirmation();
    let if_needed = options.if_needed();
    Box::pin(async move {
        let path = &arguments.new.setup.config;
        if !path.exists() {
            return arguments.new.run(arguments.token.read(Kind::Director)?, is_confirmed).await.map(Done::Changed);
        }
        if arguments.new.has_settings() && !if_needed {
            return Err(JoinError::Unfit(format!(
                "{} exists: edit it instead of giving settings as options",
                path.display()
            )));
        }
        let (config, _visit) = secure(path)?;
        let (given, folder) = (arguments.token.read(Kind::Director)?, config.security_dir());
        let holder = &given.token.principal;
        if (&holder.cluster, &holder.name) != (&config.cluster, &config.name) {
            return Err(JoinError::Unfit(format!(
                "the token is for director {} of cluster {}, but the configuration is for director {} of cluster {}",
                holder.name, holder.cluster, config.name, config.cluster
            )));
        }
        if given.token.authority.conflicts_with(&folder) {
            let issuer = &given.token.directors[0].0;
            let problem = format!(
                "the token is from director {issuer}, which has another CA. If you ran `director init` here by mistake, \
                 stop this director, and move its data_dir and configuration away. If {issuer} was reinstalled, run `twinrail token create \
                 --director {issuer}` here and `twinrail director join` on {issuer}"
            );
            refuse_if_member(&config, &problem).await?;
        } else if if_needed && folder.join(files::CA_KEY).exists() {
            return Ok(Done::Unchanged(format!(
                "director {} has already joined cluster {}",
                config.name, config.cluster
            )));
        }
        files::check_writable(&folder)?;
        let had_one = folder.join(files::CA_KEY).exists();
        let answer = given.redeem(Default::default()).await?;
        let authority = Authority::from_secret_pem(&answer.authority)?;
        // Before the CA is written: a director that waits for the CA then reads the list again.
        if let Err(error) = complete_director_list(&config, &answer.directors) {
            eprintln!("warning: cannot complete [[directors]]: {error}. Correct that list, and restart this director");
        }
        Authorities::from(Arc::new(authority)).write(&folder)?;
        let next = if had_one {
            "Restart the director"
        } else {
            "Start the director, unless it is already running and waiting for the CA"
        };
        Ok(Done::Changed(format!("{} now contains the CA of cluster {}. {next}", folder.display(), config.cluster)))
    })
}

/// Adds the directors that joined after this one to its configuration. With an empty store, it knows only the listed
/// ones, and could not rejoin a cluster that was recovered on another.
fn complete_director_list(config: &DirectorConfig, members: &str) -> Result<(), JoinError> {
    let members: Vec<InitialDirector> = serde_json::from_str(members).unwrap_or_default();
    let missing = missing_entries(&config.directors, &members);
    let path = &config.path;
    let completed = config::parse_director(path, &(config::read(path)? + &missing))?;
    super::server::append(path, &missing).map_err(cannot("write", path))?;
    let is_listed = |member: &InitialDirector| completed.directors.iter().any(|entry| entry.rails() == member.rails());
    match members.iter().find(|member| !is_listed(member)) {
        Some(moved) => Err(JoinError::Unfit(format!("the entry of director {} has outdated addresses", moved.name))),
        None => Ok(()),
    }
}

/// Creates the CA of a cluster that has so far run without security.
pub fn create_ca(path: PathBuf) -> LocalBoxFuture<'static, Result<Done, JoinError>> {
    Box::pin(async move {
        let (config, _visit) = secure(&path)?;
        let folder = config.security_dir();
        if Authority::read(&folder)?.is_some() {
            return Err(JoinError::Unfit(format!("{} already contains a CA", folder.display())));
        }
        let advice = format!(
            "To get the cluster's CA, run `twinrail token create --director {}` on a director that has it, and `twinrail director \
             join` here",
            config.name
        );
        if let Some(other) = director_with_another_ca(&config, None).await {
            let problem = format!("director {other} already has a CA. {advice}");
            refuse_if_member(&config, &problem).await?;
            eprintln!("warning: {problem}");
        } else if folder.join(files::CA_CERTIFICATE).exists() {
            let problem = format!("{} has a CA certificate without its key. {advice}", folder.display());
            refuse_if_member(&config, &problem).await?;
        }
        Authority::create(&config.cluster, &folder)?;
        Ok(Done::Changed(format!(
            "created a CA in {}. Restart this director, then run `twinrail token create --director NAME` for each \
             other director",
            folder.display()
        )))
    })
}

/// With another CA a member would lose its peers and its servers. A director with an empty store has nothing to lose.
async fn refuse_if_member(config: &DirectorConfig, problem: &str) -> Result<(), JoinError> {
    let DirectorConfig { name, cluster, .. } = config;
    let refusal = match membership(config).await? {
        Membership::Empty => return Ok(()),
        Membership::Member => format!("director {name} is a member of cluster {cluster}, and {problem}"),
        Membership::Unknown => format!(
            "director {name} may be a member of cluster {cluster} (its store is in use, and it does not answer), and {problem}"
        ),
    };
    Err(JoinError::Unfit(format!("{refusal}. See \"A director has lost the CA\" in docs/how-to/recovery.md")))
}

fn secure(path: &Path) -> Result<(DirectorConfig, Visit), JoinError> {
    let config = load_director(path)?;
    let visit = Visit::to(&config).map_err(|error| JoinError::Unfit(error.to_string()))?;
    match config.mode().has_keys() {
        true => Ok((config, visit)),
        false => Err(JoinError::Unfit(format!(
            "security is disabled in {}: remove `insecure = true` first; see docs/how-to/security.md",
            path.display()
        ))),
    }
}
