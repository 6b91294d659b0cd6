//! The errors that end a director.

use std::net::SocketAddr;

use twinrail_proto::domain::Name;
use twinrail_raft_store::store::StoreError;

use super::access::start::KeysError;
use super::founding::backup::TakeError;
use super::founding::bootstrap::BootstrapError;
use super::raft::RaftSetupError;

#[derive(Debug, thiserror::Error)]
pub enum DirectorError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the datapath cannot start: {0}")]
    Datapath(#[from] twinrail_datapath::StartError),
    #[error(
        "cannot carry vHBAs on TCP port {} of both rails: {source}; are the addresses of `rails` configured on this machine?",
        twinrail_proto::rail::command::COMMAND_PORT
    )]
    Vhbas { source: std::io::Error },
    #[error(transparent)]
    Raft(#[from] RaftSetupError),
    #[error("cannot listen for {what} on {address}: {source}; {hint}")]
    Listen { what: &'static str, address: SocketAddr, source: std::io::Error, hint: &'static str },
    #[error(
        "cannot listen on the socket {path}: {source}; does another director run here? `socket` in [listen] names another one"
    )]
    Socket { path: std::path::PathBuf, source: std::io::Error },
    #[error(transparent)]
    Keys(#[from] KeysError),
    /// Handled by starting anew.
    #[error("the other directors have gone on without this one")]
    OtherBranch,
    #[error("cannot start anew: {0}")]
    StartAnew(std::io::Error),
    #[error(
        "director {living} leads a living cluster, and this store was made a cluster of its own (`twinrail cluster recover` or `restore`). It \
         has changes that the other one lacks, and one side has to be given up. To keep the living cluster move this director's data_dir away, and \
         see \"One director has lost its store\" in node/docs/recovery.md. To keep this store's state stop the others, run `twinrail cluster \
         recover` here once more, and start the others with an empty data_dir"
    )]
    Alive { living: Name },
    #[error("director {leader} leads a cluster that was recovered or restored, and its state cannot be had: {source}")]
    Join { leader: Name, source: TakeError },
    #[error(
        "director {leader} has gone on with this cluster, and knows no director with this id and address. Where it was removed: stop it for good, \
         or add it under a new id. Where its machine has another address: `twinrail director update`"
    )]
    Removed { leader: Name },
    #[error(transparent)]
    Refused(#[from] BootstrapError),
    #[error("the cluster's name or the store's id cannot be sent in a header")]
    Identity,
    #[error("a part of the director ended: {0}")]
    Ended(String),
}
