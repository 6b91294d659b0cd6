//! What the probes of uplinks use.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_raft_store::store::StateView;

use crate::cluster::core::Core;
use crate::machine::control::SharedControl;
use crate::machine::frame_path::FramePath;
use crate::machine::vhba::Vhbas;
use crate::reports::handle::Reports;

pub struct Uplinks {
    pub(super) own: Name,
    pub(super) own_id: u64,
    pub(super) rails: RailAddresses,
    pub(super) state: StateView,
    pub(super) control: Arc<SharedControl>,
    pub(super) reports: Arc<Reports>,
    pub(super) frames: Arc<dyn FramePath>,
    pub(super) vhbas: Arc<Vhbas>,
    /// The SANs whose pings or discovery have just failed, and whose portals are to be checked.
    pub(super) doubted_sans: Mutex<BTreeSet<Name>>,
}

impl Uplinks {
    pub fn new(core: &Core) -> Self {
        Self {
            own: core.own.clone(),
            own_id: core.own_id,
            rails: core.config.rails.addresses(),
            state: core.state.clone(),
            control: core.control.clone(),
            reports: core.reports.clone(),
            frames: core.frames.clone(),
            vhbas: core.vhbas.clone(),
            doubted_sans: Mutex::default(),
        }
    }
}
