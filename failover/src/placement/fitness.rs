use twinrail_proto::domain::{AdminState, DirectorRole, Name};

use super::view::{AdapterView, DirectorView, Reach};
use crate::Health;
use crate::vlan_probes::Probe;

/// Why a director cannot serve an adapter.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unfit {
    #[error("director {0} is a witness and cannot serve adapters")]
    Witness(Name),
    #[error("director {0} is drained; resume it first")]
    Drained(Name),
    #[error("director {0} is unreachable, or has only just recovered")]
    Silent(Name),
    #[error("director {director} has no uplink to {network}")]
    NoUplink { director: Name, network: Name },
    #[error("the port of director {director} on {network} does not work; see `twinrail director show {director}`")]
    UplinkDown { director: Name, network: Name },
    #[error("the port of director {director} on {network} does not pass {probe}; see `twinrail problem list`")]
    ProbeFailed { director: Name, network: Name, probe: Probe },
    #[error("director {0} passes this adapter's traffic badly, or did so recently; see `twinrail problem list`")]
    Degraded(Name),
    #[error("server {server} has no path to director {director}")]
    OutOfReach { server: Name, director: Name },
}

/// Whether the director's role and admin state allow it to be a home, regardless of its health and of the adapter.
pub(super) fn may_be_home(director: &DirectorView) -> Result<(), Unfit> {
    if director.role == DirectorRole::Witness {
        return Err(Unfit::Witness(director.name.clone()));
    }
    if director.admin_state == AdminState::Drained {
        return Err(Unfit::Drained(director.name.clone()));
    }
    Ok(())
}

/// Whether a director may be given this adapter now.
pub(super) fn may_get(director: &DirectorView, adapter: &AdapterView, reach: &Reach) -> Result<(), Unfit> {
    may_be_home(director)?;
    if director.health != Health::Alive {
        return Err(Unfit::Silent(director.name.clone()));
    }
    if adapter.needs_uplink && !director.uplinks.contains(&adapter.network) {
        return Err(Unfit::NoUplink { director: director.name.clone(), network: adapter.network.1.clone() });
    }
    let (down, in_doubt) = (&director.uplinks_down, &director.uplinks_in_doubt);
    if adapter.needs_uplink && (down.contains(&adapter.network) || in_doubt.contains(&adapter.network)) {
        return Err(Unfit::UplinkDown { director: director.name.clone(), network: adapter.network.1.clone() });
    }
    if let Some(&probe) = director.failed_probes.get(&adapter.id) {
        return Err(Unfit::ProbeFailed { director: director.name.clone(), network: adapter.network.1.clone(), probe });
    }
    if director.grades.contains_key(&adapter.id) {
        return Err(Unfit::Degraded(director.name.clone()));
    }
    match adapter.server() {
        Some(server) if !reach.allows(server, director.name) => {
            Err(Unfit::OutOfReach { server: server.clone(), director: director.name.clone() })
        }
        _ => Ok(()),
    }
}
