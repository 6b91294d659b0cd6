use std::collections::BTreeSet;

use twinrail_proto::domain::Rail;

use super::label::Label;
use super::prepared::Requested;
use super::unit::Unit;
use crate::commands::initiator::Home;

/// One LUN of a vHBA, as it stands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskState {
    /// Another one than before: another unit has this LUN, and what is served of the former one has to go.
    pub generation: u64,
    /// None: there is nothing to serve.
    pub unit: Option<Unit>,
    /// The current session has shown that the LUN is this unit.
    pub confirmed: bool,
    /// What is wrong with it. Empty: nothing.
    pub problem: String,
    pub outage: Option<Outage>,
    /// A write waits until the profile has claimed the LUN.
    pub awaits_claim: bool,
    /// A write has failed because the claim was refused.
    pub was_refused: bool,
    /// An application has registered a key for persistent reservations.
    pub has_key: bool,
    /// What the volume must contain to be recognised.
    pub label: Option<Label>,
}

/// Why a disk's requests wait, although a director serves its vHBA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    Missing,
    OtherVolume,
    /// The LUN is listed, but does not say which volume it is.
    Unidentified,
    /// The cluster has not answered the claim for writing.
    Unclaimed,
}

/// By which way the vHBA's commands go.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Path {
    /// None: no home has attached it.
    pub attached: Option<(Home, Rail)>,
    /// What the home said last when it did not. Empty: nothing.
    pub refusal: String,
    /// Why it is not known which LUNs there are. Empty: it is.
    pub problem: String,
    /// A discovery has ended, so a vHBA without disks really has none.
    pub has_discovered: bool,
    pub requested: Requested,
    /// Why the data use TCP instead of RDMA. Empty if they use what is configured.
    pub rdma_failure: String,
    /// The LUNs that have failed a read or a write, and have not completed one of that kind since.
    pub failing_luns: BTreeSet<u16>,
    /// Which LUN's requests wait for the array, and what that answers.
    pub stall: Option<String>,
    /// The array's last answer for the first of `failing_luns`.
    pub failure: Option<String>,
    /// The LUNs that the SAN lists and that cannot be served, as `LUNS: cause`.
    pub skipped: Vec<String>,
}

/// What a vHBA has carried since it began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Requests and commands that wait now because no home is attached, or their LUN has an outage.
    pub held: u64,
    /// Commands for disks that were answered.
    pub commands: u64,
    pub read_octets: u64,
    pub written_octets: u64,
    /// Commands that were sent once more, by another connection or to another home.
    pub replayed: u64,
    /// Requests of clients that were answered with an error.
    pub errors: u64,
}

impl DiskState {
    pub(super) fn absent(problem: String, outage: Option<Outage>) -> Self {
        Self { problem, outage, ..Self::default() }
    }
}
