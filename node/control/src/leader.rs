//! The choice of the next leader.

use twinrail_proto::domain::{AdminState, Director, DirectorRole, Name};
use twinrail_raft_store::state::State;

/// The director that should lead instead of `own`: one that is `fit` and not drained. A witness is the last choice.
pub fn best_leader<'s>(state: &'s State, own: &Name, fit: impl Fn(&Director) -> bool) -> Option<&'s Director> {
    let others = state.directors().values().map(|it| &it.value);
    let fit = others.filter(|it| it.name != *own && it.admin_state == AdminState::Enabled && fit(it));
    fit.min_by_key(|it| (it.role == DirectorRole::Witness, it.id))
}

/// Whether `own` should transfer the leadership to `successor` automatically. The successor must be strictly better, or
/// two equal directors would pass the leadership back and forth for ever.
pub fn leads_better(successor: &Director, own: &Director) -> bool {
    let flaws = |it: &Director| (it.admin_state == AdminState::Drained, it.role == DirectorRole::Witness);
    flaws(successor) < flaws(own)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use twinrail_proto::domain::{DirectorId, RailAddresses};

    use super::*;

    fn director(role: DirectorRole, admin_state: AdminState) -> Director {
        let rails = RailAddresses { a: Ipv4Addr::LOCALHOST.into(), b: Ipv4Addr::LOCALHOST.into() };
        let name = Name::new("d").unwrap();
        Director {
            name,
            id: DirectorId(1),
            role,
            admin_state,
            rails,
            api_address: String::new(),
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Default::default(),
        }
    }

    #[test]
    fn the_leadership_goes_only_to_who_leads_better() {
        use AdminState::{Drained, Enabled};
        use DirectorRole::{Active, Spare, Witness};
        for (own, successor, goes) in [
            ((Witness, Enabled), (Active, Enabled), true),
            ((Witness, Enabled), (Spare, Enabled), true),
            ((Witness, Enabled), (Witness, Enabled), false),
            ((Active, Enabled), (Spare, Enabled), false),
            ((Active, Drained), (Witness, Enabled), true),
            ((Witness, Drained), (Witness, Enabled), true),
            ((Active, Drained), (Active, Drained), false),
        ] {
            let better = leads_better(&director(successor.0, successor.1), &director(own.0, own.1));
            assert_eq!(better, goes, "from {own:?} to {successor:?}");
        }
    }
}
