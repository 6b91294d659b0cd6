//! The errors that end a director.

use std::net::SocketAddr;

use twinrail_proto::domain::Name;
use twinrail_raft_store::store::StoreError;

use super::bootstrap::BootstrapError;
use super::recovery::backup::TakeError;
use crate::machine::access::start::KeysError;
use crate::raft::RaftSetupError;

#[derive(Debug, thiserror::Error)]
pub enum DirectorError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot start the datapath: {0}")]
    Datapath(#[from] twinrail_datapath::StartError),
    #[error(
        "cannot serve vHBAs on TCP port {} of both rails: {source}; check that this machine has the addresses in \
         [rails]",
        twinrail_proto::rail::command::COMMAND_PORT
    )]
    Vhbas { source: std::io::Error },
    #[error("cannot start threads: {source}")]
    Threads { source: std::io::Error },
    #[error(transparent)]
    Raft(#[from] RaftSetupError),
    #[error("cannot listen for {what} on {address}: {source}; {hint}")]
    Listen { what: &'static str, address: SocketAddr, source: std::io::Error, hint: &'static str },
    #[error(
        "cannot listen on the socket {path}: {source}; if another director runs on this machine, set a different \
         `socket` in [listen]"
    )]
    Socket { path: std::path::PathBuf, source: std::io::Error },
    #[error(transparent)]
    Keys(#[from] KeysError),
    #[error("cannot use the socket that systemd has passed: {0}")]
    PassedSocket(std::io::Error),
    /// Handled by restarting.
    #[error("the other directors have formed a cluster without this director")]
    OtherBranch,
    #[error("the operator has requested a restart")]
    RestartRequested,
    #[error("cannot restart: {0}")]
    StartAnew(std::io::Error),
    #[error(
        "director {living} leads a running cluster, but this store has diverged from it after `twinrail cluster \
         recover` or `restore`. The changes on one side must be discarded. To keep the running cluster, move this \
         director's data_dir away and see \"One director has lost its store\" in docs/how-to/recovery.md. To keep this \
         store, stop the other directors, run `twinrail cluster recover` here again, and start the others with an \
         empty data_dir"
    )]
    Alive { living: Name },
    #[error("cannot fetch the state from director {leader}, which leads a recovered or restored cluster: {source}")]
    Join { leader: Name, source: TakeError },
    #[error(
        "the cluster led by director {leader} has no director with this ID and address. If this director was removed, \
         stop it permanently or add it with a new ID. If its address changed, run `twinrail director update`"
    )]
    Removed { leader: Name },
    #[error(transparent)]
    Refused(#[from] BootstrapError),
    #[error("the cluster name or store ID is not valid in a gRPC header")]
    Identity,
    #[error("a component of the director stopped unexpectedly: {0}")]
    Ended(String),
}
