//! `twinrail cluster backup`: the director's side, and the command that runs on the same machine. It uses the internal
//! API, not the public one, because a backup contains the SANs' secrets.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use futures::StreamExt;
use futures::future::LocalBoxFuture;
use futures::stream::{self, BoxStream};
use serde_json::json;
use tokio::time::Instant;
use tonic::transport::Endpoint;
use tonic::{Request, Response, Status};
use twinrail_common::config::{DirectorConfig, INTERNAL_PORT};
use twinrail_common::link::{Dial, Identity, broken_connection};
use twinrail_proto::domain::{Rail, Revision};
use twinrail_proto::grpc::internal::v1::backup_service_client::BackupServiceClient;
use twinrail_proto::grpc::internal::v1::backup_service_server::BackupService;
use twinrail_proto::grpc::internal::v1::{Payload, ReadBackupRequest};
use twinrail_raft_store::store::{Backup, BackupError};

use super::ca_file::{CaFile, CaFileError};
use super::report::Report;
use crate::cluster::calls::cluster::Cluster;
use crate::machine::access::caller::Caller;
use crate::machine::access::start::{KeysError, read_keys};

const PIECE: usize = 1 << 20;
const PING_EVERY: Duration = Duration::from_secs(2);
/// The timeout for the director to apply all acknowledged changes.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(10);

pub struct BackupEndpoint {
    pub cluster: Cluster,
}

#[tonic::async_trait]
impl BackupService for BackupEndpoint {
    type ReadStream = BoxStream<'static, Result<Payload, Status>>;

    async fn read(&self, request: Request<ReadBackupRequest>) -> Result<Response<Self::ReadStream>, Status> {
        let own = self.cluster.core().config.rails.addresses();
        let is_own =
            |from: SocketAddr| from.ip().is_loopback() || Rail::ALL.into_iter().any(|rail| own.on(rail) == from.ip());
        // A director that rejoins with an outdated store fetches the whole state.
        let is_director = |from: SocketAddr| {
            let state = self.cluster.core().state.read();
            state.directors().values().any(|it| Rail::ALL.into_iter().any(|rail| it.value.rails.on(rail) == from.ip()))
        };
        if !Caller::of(request.extensions()).from.is_some_and(|from| is_own(from) || is_director(from)) {
            return Err(Status::permission_denied("a backup can only be requested from a director's machine"));
        }
        let deadline = Instant::now() + CATCHES_UP_WITHIN;
        let caught_up = self.cluster.read(request.get_ref().stale_ok, deadline).await.map(drop);
        caught_up.map_err(|error| Status::unavailable(error.to_string()))?;
        let state = self.cluster.core().state.clone();
        let written = tokio::task::spawn_blocking(move || state.backup()).await;
        let file = written.map_err(io::Error::other).and_then(|it| it.map_err(io::Error::other));
        let file = file.map_err(|error| Status::internal(error.to_string()))?;
        let pieces: Vec<_> = file.chunks(PIECE).map(|piece| Ok(Payload { data: piece.to_vec() })).collect();
        Ok(Response::new(stream::iter(pieces).boxed()))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum TakeError {
    #[error("the cluster name is not valid in a request header; correct `cluster` in the configuration")]
    Identity,
    #[error("cannot reach the director at {address}: {}. Check that it is running", status.message())]
    Connect { address: SocketAddr, status: Box<Status> },
    #[error(transparent)]
    Keys(#[from] KeysError),
    #[error(transparent)]
    CaFile(#[from] CaFileError),
    #[error("the director did not provide a backup: {0}")]
    Refused(#[from] Box<Status>),
    #[error("the director sent an unusable backup, so no file was written: {0}")]
    Unusable(#[from] BackupError),
    #[error("cannot write {file}: {source}")]
    Write { file: String, source: io::Error },
}

/// Writes a backup to `file`. `-` is standard output.
pub fn back_up(
    config: DirectorConfig,
    file: &Path,
    ca: CaFile,
    dry_run: bool,
) -> LocalBoxFuture<'_, Result<Report, TakeError>> {
    Box::pin(async move {
        let security = read_keys(&config)?;
        let beside = Some(file).filter(|it| !is_stream(it));
        let ca_path = ca.path(beside, security.keys.is_some())?;
        let passphrase = ca.passphrase()?;
        if ca_path.is_some() && !passphrase.is_given() {
            return Err(CaFileError::NoPassphrase.into());
        }
        let contents = fetch(&config.cluster, &security.dial(), config.rails.addresses().on(Rail::A), false).await?;
        let Revision(revision) = Backup::read(&contents)?.revision();
        let (cluster, name) = (&config.cluster, file.display().to_string());
        check_target(file).map_err(|source| TakeError::Write { file: name.clone(), source })?;
        let contents = passphrase.encrypt(contents);
        let ca_path = ca_path.as_deref();
        let to_stderr = is_stream(file) || ca_path.is_some_and(is_stream);
        let fields = json!({
            "cluster": cluster,
            "revision": revision.to_string(),
            "file": name,
            "sizeBytes": contents.len(),
            "caFile": ca_path.map(Path::to_string_lossy),
            "dryRun": dry_run,
        });
        if dry_run {
            let text = format!(
                "dry run, nothing was written: would back up cluster {cluster} at revision {revision} to {name}"
            );
            return Ok(Report::new(text, fields));
        }
        write(file, &contents)?;
        let mut done = format!("backed up cluster {cluster} at revision {revision} to {name}. ");
        done += match passphrase.is_given() {
            true => "The backup is encrypted, so keep the passphrase",
            false => "The backup contains SAN secrets, so keep it private",
        };
        if let Some((path, keys)) = ca_path.zip(security.keys) {
            write(path, &passphrase.encrypt(keys.authorities().backup()))?;
            done += &format!(". The encrypted CA key is in {}; `restore` needs both files", path.display());
        }
        Ok(Report { text: done, fields, to_stderr })
    })
}

fn write(file: &Path, contents: &[u8]) -> Result<(), TakeError> {
    let written = if is_stream(file) { write_stream(file, contents) } else { write_private(file, contents) };
    written.map_err(|source| TakeError::Write { file: file.display().to_string(), source })
}

/// Standard output, a pipe or a device: only a regular file can be replaced.
pub(super) fn is_stream(file: &Path) -> bool {
    file == Path::new("-") || std::fs::metadata(file).is_ok_and(|it| !it.is_file() && !it.is_dir())
}

fn write_stream(file: &Path, contents: &[u8]) -> io::Result<()> {
    if file == Path::new("-") {
        let mut output = io::stdout().lock();
        output.write_all(contents)?;
        return output.flush();
    }
    OpenOptions::new().write(true).open(file)?.write_all(contents)
}

/// Fetches a backup from the director at this address.
pub(crate) async fn fetch(cluster: &str, dial: &Dial, director: IpAddr, stale_ok: bool) -> Result<Vec<u8>, TakeError> {
    let identity = Identity::agent(cluster).ok_or(TakeError::Identity)?;
    let address = SocketAddr::new(director, INTERNAL_PORT);
    let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("a socket address makes a URI");
    // Keepalives detect a peer that has lost power.
    let endpoint =
        endpoint.http2_keep_alive_interval(PING_EVERY).keep_alive_timeout(PING_EVERY).keep_alive_while_idle(true);
    let mut client = BackupServiceClient::new(dial.channel(endpoint)).max_decoding_message_size(2 * PIECE);
    let answer = client.read(identity.request(ReadBackupRequest { stale_ok })).await.map_err(|status| {
        if broken_connection(&status) {
            TakeError::Connect { address, status: status.into() }
        } else {
            TakeError::Refused(status.into())
        }
    })?;
    let (mut pieces, mut contents) = (answer.into_inner(), Vec::new());
    while let Some(piece) = pieces.message().await.map_err(Box::new)? {
        contents.extend(piece.data);
    }
    Ok(contents)
}

/// Checks the destination before anything is written.
fn check_target(file: &Path) -> io::Result<()> {
    let folder = file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if file.is_dir() {
        return Err(io::Error::other("it is a directory; specify a file name"));
    }
    if file.is_symlink() && !file.exists() {
        return Err(io::Error::other("it is a dangling symbolic link"));
    }
    // The directory must exist, but need not be readable.
    std::fs::metadata(folder).map(drop)
}

/// Replaces the file atomically, with mode 0600. Follows a symbolic link.
pub(super) fn write_private(file: &Path, contents: &[u8]) -> io::Result<()> {
    let file = &std::fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    // Not derived from the file's name, which may already have the maximum length.
    let unfinished = file.with_file_name(format!("twinrail-backup-{}.unfinished", std::process::id()));
    let _ = std::fs::remove_file(&unfinished);
    let mut output = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished)?;
    let written = output.write_all(contents).and_then(|()| output.sync_all());
    let done = written.and_then(|()| std::fs::rename(&unfinished, file));
    if done.is_err() {
        let _ = std::fs::remove_file(&unfinished);
    }
    done?;
    // Until the directory is synced, a power cut can undo the rename.
    std::fs::File::open(file.with_file_name("."))?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{FileTypeExt, symlink};

    use super::*;

    #[test]
    fn what_is_no_file_is_written_into_and_a_link_stays_one() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::write(at("old"), "old").unwrap();
        symlink(at("old"), at("link")).unwrap();
        write_private(&at("link"), b"new").unwrap();
        assert!(at("link").is_symlink());
        assert_eq!(std::fs::read(at("old")).unwrap(), b"new");
        write_private(&at(&"n".repeat(255)), b"the longest name").unwrap();

        rustix::fs::mkfifoat(rustix::fs::CWD, at("pipe"), 0o600.into()).unwrap();
        assert!(
            is_stream(&at("pipe")) && is_stream(Path::new("-")) && !is_stream(&at("old")) && !is_stream(&at("none"))
        );
        let reader = std::thread::spawn({
            let pipe = at("pipe");
            move || std::fs::read(pipe).unwrap()
        });
        write_stream(&at("pipe"), b"all of it").unwrap();
        assert_eq!(reader.join().unwrap(), b"all of it");
        assert!(std::fs::metadata(at("pipe")).unwrap().file_type().is_fifo());
    }
}
