//! The speed of a link. A configured speed overrides the detected one.

use twinrail_proto::domain::{Director, Lan, Server};

use super::{Link, LinkSpeeds};
use crate::state::stored_resource::Resources;

impl Link {
    pub(super) fn speed(&self, resources: &impl Resources, detected: &LinkSpeeds) -> Option<u32> {
        self.configured_speed(resources).or_else(|| detected.get(&self.key()).copied())
    }

    pub(super) fn configured_speed(&self, resources: &impl Resources) -> Option<u32> {
        match self {
            Self::ServerRail(server) => resources.get::<Server>(server)?.rail_mbps,
            Self::DirectorRail(director) => resources.get::<Director>(director)?.rail_mbps,
            Self::Port { director, device } => {
                let speed = |lan: &Lan| lan.port_mbps.filter(|_| lan.uplinks.get(director) == Some(device));
                resources.all().filter_map(speed).min()
            }
        }
    }
}
