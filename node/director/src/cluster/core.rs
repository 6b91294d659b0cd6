//! The handles that all parts of a director share.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use twinrail_common::config::DirectorConfig;
use twinrail_common::link::{Identity, Links};
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_failover::Moment;
use twinrail_proto::domain::{Name, Revision, UnixMillis};
use twinrail_proto::grpc::v1::Problem;
use twinrail_raft_store::raft::{Raft, Vote};
use twinrail_raft_store::store::{Counters, StateView};

use super::calls::lines::Lines;
use crate::machine::access::security::Security;
use crate::machine::control::SharedControl;
use crate::machine::frame_path::FramePath;
use crate::machine::members::Members;
use crate::machine::vhba::Vhbas;
use crate::raft::peers::Peers;
use crate::reports::agents::AgentHub;
use crate::reports::clones::ClaimBook;
use crate::reports::coverage::CoverageCache;
use crate::reports::problems::Monitor;
use crate::reports::rates::Rates;
use crate::reports::remembering::Remembering;
pub use twinrail_common::clock::unix_millis;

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
    pub store_id: String,
    pub started: Moment,
    /// When the first server reported to this director after a restore or recovery.
    pub first_report: OnceLock<Moment>,
    pub raft: Raft,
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
    pub frames: Arc<dyn FramePath>,
    /// The vHBAs of which this director is the home.
    pub vhbas: Vhbas,
    pub rates: Rates,
    pub monitor: Monitor,
    pub control: SharedControl,
    /// The newest leadership whose process has ended.
    pub ended_leadership: Mutex<Option<Vote>>,
    /// What the other directors say of their stores.
    pub peers: Peers,
    pub agents: AgentHub,
    pub coverage: CoverageCache,
    /// Machines that ask for the names of others.
    pub claims: ClaimBook,
    /// What this director waits for before it belongs to a cluster.
    pub waits_for: Mutex<Problem>,
    /// Servers that hinder a founding.
    pub remembering: Remembering,
    /// The operator has asked for a restart into the installed program.
    pub restart: tokio::sync::Notify,
    /// Held while the voters of the Raft group change.
    pub voters: tokio::sync::Mutex<()>,
}

impl Core {
    /// Who leads, as far as this director knows.
    pub fn leader(&self) -> Option<Name> {
        let id = self.raft.server_metrics().borrow_watched().current_leader?;
        self.members.name_of(id)
    }

    /// Handles the exit of a director's process. If it was the leader, an election is needed, even if the process
    /// restarts before any timeout expires.
    pub(crate) fn process_ended(&self, director: &Name) {
        let (leader, vote) = {
            let metrics = self.raft.server_metrics();
            let metrics = metrics.borrow_watched();
            (metrics.current_leader, metrics.vote)
        };
        if leader.is_some_and(|id| self.members.name_of(id).as_ref() == Some(director)) {
            *self.ended_leadership.lock() = Some(vote);
            self.control.announce_verdict();
        }
    }

    pub fn term(&self) -> u64 {
        self.raft.server_metrics().borrow_watched().vote.leader_id.term
    }

    pub fn leads(&self) -> bool {
        self.raft.is_leader()
    }

    /// Whether bootstrap is complete. Until then the list of directors is partial, and no client is served.
    pub fn founded(&self) -> bool {
        self.state.read().cluster().is_some()
    }

    /// Returns when this director has applied the revision.
    pub(crate) async fn applied(&self, revision: Revision) {
        let mut applied = self.state.applied();
        // The sender lives as long as the state view, which this director holds.
        let _ = applied.wait_for(|&it| it >= revision).await;
    }

    /// When the cluster was founded. Waits for that.
    pub(crate) async fn founded_at(&self) -> UnixMillis {
        let mut applied = self.state.applied();
        loop {
            if let Some(founded) = self.state.read().founded_at() {
                return founded;
            }
            let _ = applied.changed().await;
        }
    }
}
