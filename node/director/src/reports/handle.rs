//! The table of all reports.

use std::sync::Arc;

use parking_lot::Mutex;
use twinrail_common::config::Mode;
use twinrail_common::link::Links;
use twinrail_failover::vlan_probes::Findings;
use twinrail_proto::domain::Name;

use super::agents::AgentHub;
use super::clones::ClaimBook;
use super::coverage::CoverageCache;
use super::directors::{DirectorReport, DirectorReports};
use super::problems::Monitor;
use super::rates::Rates;
use super::remembering::Remembering;
use super::shutdowns::Shutdowns;
use super::timeline::Timeline;
use crate::machine::control::SharedControl;
use crate::machine::members::Members;

/// It has no handle of the replicated state, so a caller may hold that lock during any query.
pub struct Reports {
    pub own: Name,
    pub security_mode: Mode,
    pub members: Members,
    pub links: Links,
    pub control: Arc<SharedControl>,
    pub agents: AgentHub,
    pub directors: Arc<DirectorReports>,
    /// What this director concludes from the VLAN probes of all directors.
    pub vlan_findings: Mutex<Arc<Findings>>,
    /// Machines that ask for the names of others.
    pub claims: ClaimBook,
    /// Servers that hinder a bootstrap.
    pub remembering: Remembering,
    pub coverage: CoverageCache,
    pub rates: Rates,
    pub timeline: Timeline,
    pub monitor: Monitor,
    pub shutdowns: Shutdowns,
}

impl Reports {
    pub fn director(&self, name: &Name) -> Arc<DirectorReport> {
        if *name == self.own {
            return self.directors.own();
        }
        self.members.id_of(name).map(|id| self.directors.of(id)).unwrap_or_default()
    }
}
