//! The part of a profile's record that a diskless server keeps when it boots. Without it, each restart of the operating
//! system would reset the limit on restarts.

use serde::{Deserialize, Serialize};
use twinrail_common::config::ServerConfig;
use twinrail_failover::application::Record;
use twinrail_proto::domain::Name;

use super::records;
use super::setup::Setup;
use crate::state::directory::known_machine_id;
use crate::state::system::Stay;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Continuity {
    pub stay: Stay,
    has_worked: bool,
    restarts: u32,
    started_at: u64,
}

impl Continuity {
    pub fn read(config: &ServerConfig, profile: Name) -> Self {
        let Record { bound_since, history, .. } = load(config, &profile).record;
        let stay = Stay { profile, bound_since };
        Self { stay, has_worked: history.has_worked, restarts: history.restarts, started_at: history.started_at }
    }

    /// Call it before the agent starts.
    pub fn restore(&self, config: &ServerConfig) {
        let mut setup = load(config, &self.stay.profile);
        let mut record = setup.record;
        record.bound_since = self.stay.bound_since;
        record.history.has_worked = self.has_worked;
        record.history.restarts = self.restarts;
        record.history.started_at = self.started_at;
        setup.keep_record(record);
    }
}

fn load(config: &ServerConfig, profile: &Name) -> Setup {
    Setup::load(&records(config, &known_machine_id(&config.state_dir).unwrap_or_default()), profile)
}
