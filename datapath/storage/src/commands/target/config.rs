//! What a target is started with.

use std::collections::BTreeSet;

use twinrail_proto::domain::{AdapterId, Epoch, Name};
use twinrail_proto::rail::ClusterTag;
use twinrail_proto::rail::command::Credits;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetConfig {
    pub cluster: ClusterTag,
    pub adapter: AdapterId,
    pub epoch: Epoch,
    /// The server that the adapter is bound to.
    pub server: Name,
    /// Drawn at random for each target: an agent that meets another one in the same epoch knows that its commands are
    /// not remembered.
    pub instance: u64,
    /// See [`crate::san::San::array`].
    pub array: u32,
    pub credits: Credits,
    /// The numbers of the LUNs that the server gets; empty: of all that the SAN shows. Of the others the home wants nothing, not even a reset,
    /// which would end what other initiators do there.
    pub mask: BTreeSet<u16>,
    /// For tests of the checkers: do not wait for the commands of a replaced agent.
    pub skip_fence: bool,
}

impl TargetConfig {
    /// As deep a queue as disks have, with requests of 256 KiB.
    pub const DEFAULT_CREDITS: Credits = Credits { commands: 128, bytes: 32 << 20 };
}
