//! All handles of a director. A task that needs only `Consensus`, `Reports` or `Uplinks` gets only that.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use twinrail_common::config::DirectorConfig;
use twinrail_common::link::{Identity, Links};
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_failover::Moment;
use twinrail_proto::domain::{Name, Revision};
use twinrail_proto::grpc::v1::Problem;
use twinrail_raft_store::store::{Counters, StateView};

use super::calls::lines::Lines;
use crate::machine::access::security::Security;
use crate::machine::control::SharedControl;
use crate::machine::frame_path::FramePath;
use crate::machine::members::Members;
use crate::machine::vhba::Vhbas;
use crate::raft::calls::CallError;
use crate::raft::consensus::Consensus;
use crate::raft::rounds::Rounds;
use crate::reports::handle::Reports;

pub type SharedCore = Arc<Core>;

/// Dereferences to [`Handles`]. The trait object only shortens the build: without it, the compiler proves again for each
/// gRPC method that every type below the handles is `Send` and `Sync`.
pub struct Core(Box<dyn Borrow<Handles> + Send + Sync>);

impl From<Handles> for Core {
    fn from(handles: Handles) -> Self {
        Self(Box::new(handles))
    }
}

impl Deref for Core {
    type Target = Handles;

    fn deref(&self) -> &Handles {
        (*self.0).borrow()
    }
}

pub struct Handles {
    pub config: DirectorConfig,
    pub own: Name,
    pub own_id: u64,
    pub started: Moment,
    /// When the first server reported to this director after a restore or recovery.
    pub first_report: OnceLock<Moment>,
    pub consensus: Arc<Consensus>,
    pub reports: Arc<Reports>,
    pub control: Arc<SharedControl>,
    pub state: StateView,
    pub store: Arc<Counters>,
    pub identity: Identity,
    pub security: Security,
    /// Which refused calls were noted lately.
    pub refused: LogThrottle,
    pub members: Members,
    pub links: Links,
    /// To the leaders that this director asks.
    pub lines: Lines,
    /// The revisions that linearizable reads wait for. No answer: no leader has confirmed one.
    pub reads: Rounds<(), Result<Revision, CallError>>,
    pub frames: Arc<dyn FramePath>,
    /// The vHBAs of which this director is the home.
    pub vhbas: Arc<Vhbas>,
    /// What this director waits for before it belongs to a cluster.
    pub waits_for: Mutex<Problem>,
    /// The operator has asked for a restart into the installed program.
    pub restart: tokio::sync::Notify,
}

impl Core {
    /// The reason why this machine's configuration is not followed.
    pub fn overruled_timing(&self) -> Option<String> {
        self.config.timing.overruled_by(&self.state.read().timing()?)
    }
}
