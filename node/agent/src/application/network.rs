//! The network of a profile's vNICs: the server's, or a namespace of its own.
//!
//! The namespace is a file among the records, so it outlives the agent. Whatever needs it first creates it, and the
//! profile's task removes it.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tokio::process::Command;
use twinrail_datapath::{create_namespace, in_namespace, interface_index, namespace_id, remove_namespace};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::AssignedProfile;

use crate::message::MessageError;

/// The default is the network of the calling thread.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network(Option<PathBuf>);

impl Network {
    pub fn own(records: &Path, profile: &Name) -> Self {
        Self(Some(records.join(format!("{profile}.net"))))
    }

    pub fn of(profile: &AssignedProfile, records: &Path) -> Result<Self, MessageError> {
        Ok(if profile.own_network { Self::own(records, &profile.name.parse()?) } else { Self::default() })
    }

    pub fn is_own(&self) -> bool {
        self.0.is_some()
    }

    pub fn file(&self) -> Option<&Path> {
        self.0.as_deref()
    }

    /// Changes if the namespace is removed and created again while a process uses the old one.
    pub fn id(&self) -> Option<u64> {
        namespace_id(self.file()?)
    }

    pub fn create(&self) -> Result<(), String> {
        let created = self.file().map_or(Ok(()), create_namespace);
        created.map_err(|error| format!("cannot create a network namespace: {error}"))
    }

    pub fn remove(&self) {
        if let Some(file) = self.file() {
            remove_namespace(file).unwrap_or_else(|error| tracing::warn!(?file, %error, "cannot remove a namespace"));
        }
    }

    /// See [`in_namespace`].
    pub fn enter<T>(&self, work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        match self.file() {
            Some(file) => in_namespace(file, work),
            None => work(),
        }
    }

    pub fn index_of(&self, device: &Name) -> io::Result<i32> {
        self.enter(|| interface_index(device.as_str()))
    }

    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let Some(file) = self.file() else { return Command::new(program) };
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", file.display())).arg("--").arg(program);
        command
    }
}
