//! `twinrail cluster recover` and `restore`, and the checks before them. A stopped director becomes a cluster of its
//! own, from its store ([`twinrail_raft_store::store::go_on_alone`]) or from a backup.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, IsTerminal, Write};
use std::path::Path;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use serde_json::{Value, json};
use tonic::transport::Endpoint;
use twinrail_common::clock::unix_millis;
use twinrail_common::config::DirectorConfig;
use twinrail_common::link::Dial;
use twinrail_proto::domain::{Director, DirectorId, Name, api_address};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::director_service_client::DirectorServiceClient;
use twinrail_raft_store::store::{Backup, BackupError, Identity, Known, StoreError, go_on_alone, known_directors};
use twinrail_security::Authorities;

use super::backup::is_stream;
use super::ca_file::{CaFile, CaFileError};
use super::probe;
use super::report::Report;
use crate::machine::access::security::Security;
use crate::machine::access::start::{KeysError, read_keys};

const ANSWERS_WITHIN: Duration = Duration::from_secs(3);
const NEXT: &str =
    "Start it, wait until `twinrail cluster show` lists it as the leader, then start the other directors";
const PROFILES_STAY: &str = "A profile that was moved or deployed later stays on the server that reports it; \
                             `twinrail cluster audit` lists each one. Adapters return once all servers have \
                             reported, or 15 s after the first one has.";

/// Whether the operator has confirmed the operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    /// Prompt at the terminal.
    Ask,
    Given,
    /// Only report what would be done.
    DryRun,
}

#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(
        "nothing was changed: the cluster is alive, and director {0} is a member. To replace a lost store, see \"One \
         director has lost its store\" in docs/how-to/recovery.md"
    )]
    Alive(Name),
    #[error(
        "nothing was changed: {left} of {all} directors have their stores, which is a majority. Start them, and the \
         cluster continues without data loss. Other directors that answered: {answering}"
    )]
    Enough { left: usize, all: usize, answering: String },
    #[error(
        "nothing was changed: directors with cluster state are still running: {0}. If their state is newer than the \
         backup, recover from it: see \"Most directors have lost their stores\" in docs/how-to/recovery.md. To \
         restore the backup anyway, stop all directors first"
    )]
    Running(String),
    #[error(
        "nothing was changed: a quorum grace is set, so these directors may still be serving profiles, even if they are \
         unreachable: {0}. Make sure that each is powered off, or was restarted since it last had a quorum, and then \
         pass --confirm-off"
    )]
    Unconfirmed(String),
    #[error("nothing was changed: cannot ask for confirmation without a terminal; pass --yes")]
    NobodyToAsk,
    #[error("nothing was changed")]
    Declined,
    #[error("cannot read the confirmation: {0}")]
    Ask(#[from] io::Error),
    #[error("nothing was changed: cannot use {file}: {source}")]
    Backup { file: String, source: BackupError },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Keys(#[from] KeysError),
    #[error("nothing was changed: {0}")]
    CaFile(#[from] CaFileError),
}

/// Makes the local director the only voter of its store and reports the next steps.
pub fn recover(
    mut config: DirectorConfig,
    consent: Consent,
    confirm_off: bool,
) -> LocalBoxFuture<'static, Result<Report, RecoverError>> {
    Box::pin(async move {
        let known = known_directors(&config.data_dir)?;
        config.follow_names(known.all.iter());
        let own = config.own().expect("the configuration was checked").id;
        let votes = usize::from(known.voters.contains(&own));
        refuse_where_enough_are_left(&config, &read_keys(&config)?.dial(), &known, votes).await?;
        check_confirmed_off(&known, confirm_off)?;
        let what = format!("the state in {}", config.data_dir.display());
        let mut fields = common_fields(&config, &known.all, consent);
        if !agreed(&config, &what, &known.all, consent)? {
            return Ok(Report::new(would(&config, &what), fields));
        }
        let survivor = go_on_alone(&config.data_dir, unix_millis())?;
        fields["revision"] = survivor.revision.0.to_string().into();
        fields["formerStore"] = survivor.kept.to_string_lossy().into();
        let text = format!(
            "recovered director {} at revision {} as the only voter. {NEXT}. They join automatically if their \
             data_dir is empty or has no newer changes. MACs and WWNs that they may have assigned since that revision \
             are quarantined for a day. The previous store is in {}.{}",
            config.name,
            survivor.revision.0,
            survivor.kept.display(),
            notes(&config, &known.all)
        );
        Ok(Report::new(text, fields))
    })
}

/// Creates a store from a backup and reports the next steps. The file `-` is standard input.
pub fn restore(
    mut config: DirectorConfig,
    file: &Path,
    ca: CaFile,
    consent: Consent,
    confirm_off: bool,
) -> LocalBoxFuture<'_, Result<Report, RecoverError>> {
    Box::pin(async move {
        let name = || file.display().to_string();
        let source = if file == Path::new("-") { Path::new("/dev/stdin") } else { file };
        let passphrase = ca.passphrase()?;
        let contents = passphrase.open(source)?;
        let unusable = |source| RecoverError::Backup { file: name(), source };
        let backup = Backup::read(&contents).map_err(unusable)?;
        let all: Vec<Director> = backup.directors().cloned().collect();
        config.follow_names(all.iter());
        let own = config.own().expect("the configuration was checked");
        // The others know this director by its store's id, and join it with their old stores.
        let store_id = all.iter().find(|it| it.id.0 == own.id).and_then(|it| it.store_id.clone());
        let store_id = store_id.unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
        let identity = Identity { cluster: config.cluster.clone(), director: DirectorId(own.id), store_id };
        let with_grace = backup.others_with_grace(&identity);
        let known = Known { voters: all.iter().map(|it| it.id.0).collect(), all, with_grace };
        let beside = Some(file).filter(|it| !is_stream(it));
        let authority = ca.path(beside, config.mode().has_keys())?.map(|path| passphrase.open_ca(path)).transpose()?;
        let (authority, ca_note) = authority.map(|it| newer_of(&config, it)).unzip();
        let security = security_with(&config, authority)?;
        let running = refuse_where_enough_are_left(&config, &security.dial(), &known, 0).await?;
        if !running.is_empty() {
            return Err(RecoverError::Running(running));
        }
        backup.fits(&config.data_dir, &identity).map_err(unusable)?;
        check_confirmed_off(&known, confirm_off)?;
        let made = humantime::format_rfc3339_seconds(std::time::UNIX_EPOCH + Duration::from_millis(backup.last_at()));
        let what = format!("the backup in {} (last changed {made})", name());
        let mut fields = common_fields(&config, &known.all, consent);
        fields["file"] = name().into();
        fields["revision"] = backup.revision().0.to_string().into();
        fields["lastChangeTime"] = made.to_string().into();
        if !agreed(&config, &what, &known.all, consent)? {
            return Ok(Report::new(would(&config, &what), fields));
        }
        if let Some(keys) = &security.keys {
            keys.authorities().write(&config.security_dir()).map_err(KeysError::from)?;
        }
        let tokens = backup.api_tokens(unix_millis());
        fields["apiTokens"] = tokens.clone().into();
        let restored = backup.restore(&config.data_dir, &identity, unix_millis()).map_err(unusable)?;
        let resting: Vec<String> =
            restored.resting.iter().map(|(pool, count)| format!("{count} in pool {pool}")).collect();
        fields["quarantinedIdentities"] =
            restored.resting.iter().map(|(pool, count)| (pool.as_str(), *count)).collect();
        let text = format!(
            "restored director {} at revision {} as the only voter. {NEXT} with an empty data_dir; they join \
             automatically. Changes made after the backup are lost. MACs and WWNs that may have been assigned since \
             are quarantined for a day: {}. If more than that were assigned, the rest may be assigned twice.{}{}{}",
            config.name,
            restored.revision.0,
            if resting.is_empty() { "there are no pools".to_owned() } else { resting.join(", ") },
            ca_note.unwrap_or_default(),
            token_note(&tokens),
            notes(&config, &known.all)
        );
        Ok(Report::new(text, fields))
    })
}

fn token_note(tokens: &[String]) -> String {
    if tokens.is_empty() {
        return String::new();
    }
    format!(" These API tokens are valid, even if they were deleted after the backup: {}.", tokens.join(", "))
}

/// The new cluster may not know what the others are serving, so it cannot wait for their graces.
fn check_confirmed_off(known: &Known, confirm_off: bool) -> Result<(), RecoverError> {
    if confirm_off || known.with_grace.is_empty() {
        return Ok(());
    }
    Err(RecoverError::Unconfirmed(known.with_grace.iter().map(Name::as_str).collect::<Vec<_>>().join(", ")))
}

fn common_fields(config: &DirectorConfig, known: &[Director], consent: Consent) -> Value {
    json!({
        "cluster": config.cluster,
        "director": config.name.as_str(),
        "dataDir": config.data_dir.to_string_lossy(),
        "addressUpdates": address_updates(config, known),
        "dryRun": consent == Consent::DryRun,
    })
}

/// The lines that follow the summary of a recovery or a restore.
fn notes(config: &DirectorConfig, known: &[Director]) -> String {
    let mut notes = format!("\n{PROFILES_STAY}");
    if config.mode().has_keys() {
        notes += "\nA director that has lost the CA waits for a token: run `twinrail token create --director NAME` \
                  here, and `twinrail director join --config FILE` there.";
    }
    let commands = address_updates(config, known);
    if !commands.is_empty() {
        notes += &format!(
            "\nThe addresses in [[directors]] of {}'s configuration differ from the cluster state. If the \
             configuration is correct, run these commands once this director is the leader, before you start the \
             others:\n  {}",
            config.name,
            commands.join("\n  ")
        );
    }
    notes
}

/// A backup from before a rotation must not bring back the old CA, which the servers no longer trust. Also returns a note.
fn newer_of(config: &DirectorConfig, of_backup: Authorities) -> (Authorities, &'static str) {
    let folder = config.security_dir();
    let present = Authorities::read(&folder).ok().flatten().filter(|it| it.has_used(of_backup.newest(), &folder));
    match present {
        Some(present) if present.newest().fingerprint() != of_backup.newest().fingerprint() => {
            (present, "\nThe CA was replaced after this backup, so the director keeps its present one.")
        }
        Some(present) => (present, ""),
        None => (of_backup, ""),
    }
}

fn security_with(config: &DirectorConfig, authority: Option<Authorities>) -> Result<Security, KeysError> {
    Ok(authority.map_or(Ok(Security::open(config.mode())), |it| Security::with(config, it))?)
}

/// Fails if the cluster is running or a majority still has its stores. `votes` is 1 if the local store counts as a
/// voter. Returns the names of the other running directors that have state.
async fn refuse_where_enough_are_left(
    config: &DirectorConfig,
    dial: &Dial,
    known: &Known,
    votes: usize,
) -> Result<String, RecoverError> {
    let own = config.own().expect("the configuration was checked");
    let listed = config.directors.iter().map(|it| (it.name.clone(), it.api.clone()));
    let others: BTreeMap<Name, String> =
        listed.chain(known.all.iter().map(|it| (it.name.clone(), it.api_address.clone()))).collect();
    let mut answering = BTreeSet::new();
    for (name, api) in others.iter().filter(|(_, api)| **api != own.api) {
        match list_directors(api, dial, true).await {
            Some(state) if !state.is_empty() => _ = answering.insert(name.clone()),
            _ => continue,
        }
        if list_directors(api, dial, false).await.is_some() {
            return Err(RecoverError::Alive(name.clone()));
        }
    }
    // Only the probe shows which store a director has. It comes last, so that it reaches one that has just started.
    let summary = probe::ask(&config.cluster, own.id, &others_of(config, &known.all), dial).await;
    if let Some(name) = summary.leads.or(summary.settled) {
        return Err(RecoverError::Alive(name));
    }
    answering.extend(summary.with_state);
    // A director counts only if it is a voter and still has the store that claimed its id.
    let another_votes = |it: &Director| it.name != config.name && known.voters.contains(&it.id.0);
    let counts = |name: &&Name| {
        !summary.with_another_store.contains(*name) && known.all.iter().any(|it| it.name == **name && another_votes(it))
    };
    let (left, all) = (answering.iter().filter(counts).count() + votes, known.voters.len());
    let names = answering.iter().map(Name::as_str).collect::<Vec<_>>().join(", ");
    if !answering.is_empty() && left > all / 2 {
        return Err(RecoverError::Enough { left, all, answering: names });
    }
    Ok(names)
}

/// Commands that apply the configuration's addresses to the state. Either may be outdated, so the operator decides
/// whether to run them.
fn address_updates(config: &DirectorConfig, known: &[Director]) -> Vec<String> {
    let listed = config.directors.iter().map(|it| it.record());
    let elsewhere = listed.filter(|listed| {
        let same = |it: &Director| it.rails == listed.rails && it.api_address == listed.api_address;
        known.iter().any(|it| it.name == listed.name && !same(it))
    });
    elsewhere
        .map(|Director { name, rails, api_address, .. }| {
            format!("twinrail director update {name} --rail-a {} --rail-b {} --api {api_address}", rails.a, rails.b)
        })
        .collect()
}

/// The other directors, from both the state and the configuration, because either may be outdated.
fn others_of(config: &DirectorConfig, known: &[Director]) -> Vec<Director> {
    let listed = config.directors.iter().map(|it| it.record());
    listed.chain(known.iter().cloned()).filter(|it| it.name != config.name).collect()
}

/// Lists directors through the public API, which needs a quorum unless `stale_ok`. `None` if the call fails.
async fn list_directors(api: &str, dial: &Dial, stale_ok: bool) -> Option<Vec<v1::Director>> {
    let endpoint = Endpoint::from_shared(format!("http://{}", api_address::with_port(api)?)).ok()?;
    let asked = async {
        let mut client = DirectorServiceClient::new(dial.channel(endpoint));
        let request = v1::ListDirectorsRequest { stale_ok, ..Default::default() };
        Some(client.list_directors(request).await.ok()?.into_inner().directors)
    };
    tokio::time::timeout(ANSWERS_WITHIN, asked).await.ok().flatten()
}

/// Warns and asks for confirmation. Returns false for a dry run.
fn agreed(config: &DirectorConfig, what: &str, all: &[Director], consent: Consent) -> Result<bool, RecoverError> {
    match consent {
        Consent::Ask if !io::stdin().is_terminal() => return Err(RecoverError::NobodyToAsk),
        Consent::Ask | Consent::Given => warn(config, what, all),
        Consent::DryRun => return Ok(false),
    }
    if consent == Consent::Ask {
        confirm(config)?;
    }
    Ok(true)
}

fn would(config: &DirectorConfig, what: &str) -> String {
    format!("dry run, nothing was changed: would use {what} to rebuild cluster {}.\n{PROFILES_STAY}", config.cluster)
}

fn warn(config: &DirectorConfig, what: &str, all: &[Director]) {
    eprintln!(
        "This uses {what} to rebuild cluster {}. Any acknowledged change that it does not contain will be lost. An \
         upgrade that is not finalised can no longer be rolled back.",
        config.cluster
    );
    // From here, a network partition looks the same as lost directors.
    let others: Vec<&str> = all.iter().filter(|it| it.name != config.name).map(|it| it.name.as_str()).collect();
    if !others.is_empty() {
        eprintln!(
            "This machine may only be partitioned from a running majority. Check these directors first: {}.",
            others.join(", ")
        );
    }
}

fn confirm(config: &DirectorConfig) -> Result<(), RecoverError> {
    eprintln!("{PROFILES_STAY}");
    eprint!("Type the cluster name to continue: ");
    io::stderr().flush()?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer)?;
    if answer.trim() == config.cluster { Ok(()) } else { Err(RecoverError::Declined) }
}
