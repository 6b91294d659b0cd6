use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use twinrail_proto::domain::{LunRules, Name};

/// What a vHBA is called, and what it shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assigned {
    pub profile: Name,
    pub name: Name,
    /// The LUNs that are served; empty: all that the SAN shows.
    pub mask: BTreeSet<u16>,
    /// The revision at which its profile came to this server; 0: not known.
    pub bound_since: u64,
    /// Its profile mounts one of its LUNs, so it needs device nodes.
    pub mounted: bool,
    /// Set for a virtual machine: the user who owns the sockets.
    pub vm_user: Option<u32>,
    /// `None`: the cluster does not record the volumes and writers of LUNs yet.
    pub lun_rules: Option<LunRules>,
}

impl Assigned {
    /// `by_default`: the server's `device_nodes`. The server must not scan a guest's disks.
    pub fn has_device_nodes(&self, by_default: bool) -> bool {
        (by_default || self.mounted) && self.vm_user.is_none()
    }

    /// Under the same path.
    pub(super) fn same_place(&self, other: &Self) -> bool {
        (&self.profile, &self.name) == (&other.profile, &other.name)
    }

    /// Its profile has not been elsewhere between the two. Otherwise another server may have written to the disks, and what waits
    /// here must not reach them.
    pub(super) fn same_stay(&self, other: &Self) -> bool {
        self.same_place(other) && self.bound_since == other.bound_since
    }

    /// The directory of its exports.
    pub(super) fn folder(&self, run_dir: &Path) -> PathBuf {
        run_dir.join(self.profile.as_str()).join(self.name.as_str())
    }
}
