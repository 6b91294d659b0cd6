//! Errors that stop the agent or the device daemon.

use crate::state::directory::{FileError, StateError};

#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("cannot start the datapath: {0}")]
    Datapath(#[from] twinrail_datapath::StartError),
    #[error(
        "this server has not joined a cluster: there is no key in {folder}. Run `twinrail token create --server \
         {server}` on a director, then `twinrail server join --config FILE` here"
    )]
    NotJoined { folder: std::path::PathBuf, server: twinrail_proto::domain::Name },
    #[error(transparent)]
    Keys(#[from] twinrail_security::SecurityError),
    #[error("the cluster name is not valid in a gRPC header")]
    ClusterName,
    #[error("cannot start the device daemon: {0}")]
    DeviceDaemon(std::io::Error),
    #[error("the datapath stopped unexpectedly")]
    Closed,
}
