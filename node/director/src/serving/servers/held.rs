//! Adapters that a server has and its cluster does not know: it was made of a backup, or of the one store that was left, and they came after that.
//! Before the server hears that it has them no longer, their MACs and WWNs are laid to rest.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;
use twinrail_proto::domain::{AdapterId, AdapterKind, MAX_ADAPTERS_PER_SERVER, MacAddress, Name, Wwn};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::internal::v1::HeldAdapter;
use twinrail_raft_store::state::{Former, Operation};

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::raft::calls::CallError;

/// How long an attaching agent waits until its server is registered: over an election, and not much longer.
pub const REGISTER_TIMEOUT: Duration = Duration::from_secs(5);
/// A director that has just come says within a second what it can read.
const ASK_AGAIN: Duration = Duration::from_millis(500);

pub async fn lay_to_rest(core: &SharedCore, server: &Name, has: &[HeldAdapter]) -> Result<(), Status> {
    let Identities { macs, wwns } = Identities::read(has);
    if core.state.read().rest_unknown(&macs, &wwns).is_none() {
        return Ok(());
    }
    let (cluster, deadline) = (Cluster::new(core.clone()), Instant::now() + REGISTER_TIMEOUT);
    let unavailable = |error: CallError| Status::unavailable(error.to_string());
    // This director may only be behind.
    let unknown = cluster.read(false, deadline).await.map_err(unavailable)?.rest_unknown(&macs, &wwns);
    let Some(operation) = unknown else { return Ok(()) };
    let adapters = adapters_in(&operation);
    let answer = loop {
        match cluster.apply(operation.clone(), format!("director {}", core.own), deadline).await {
            Err(CallError::InvalidTarget(_)) if Instant::now() + ASK_AGAIN < deadline => {
                tokio::time::sleep(ASK_AGAIN).await;
            }
            answer => break answer,
        }
    };
    match answer {
        Ok(_) => tracing::warn!(
            %server,
            adapters,
            "removing adapters from a server because they are not in the restored state. Their MACs and WWNs are \
             quarantined for a day; to get them back, recreate the adapters with the same profile and adapter names"
        ),
        // A director is too old to read the command, or the quarantine is full.
        Err(error @ (CallError::Rejected(_) | CallError::InvalidTarget(_))) => tracing::warn!(
            %server,
            adapters,
            %error,
            "cannot quarantine the MACs and WWNs of a server's unknown adapters; they may be allocated again"
        ),
        Err(error) => return Err(unavailable(error)),
    }
    Ok(())
}

/// Each with the adapter that had it.
#[derive(Default)]
struct Identities {
    macs: Vec<(MacAddress, Former)>,
    wwns: Vec<(Wwn, Former)>,
}

impl Identities {
    /// What cannot be read is left out.
    fn read(has: &[HeldAdapter]) -> Self {
        let mut all = Self::default();
        has.iter().take(MAX_ADAPTERS_PER_SERVER).for_each(|it| _ = all.add(it));
        all
    }

    fn add(
        &mut self,
        HeldAdapter { adapter, profile, name, mac, wwpn, wwnn, san, bound_since: _, own_network: _ }: &HeldAdapter,
    ) -> Option<()> {
        // No adapter has 0, and the numbers of new ones must not run out.
        if !(1..u32::MAX / 2).contains(adapter) {
            return None;
        }
        let (profile, name, id) = (Name::new(profile).ok()?, Name::new(name).ok()?, AdapterId(*adapter));
        let former = |kind, node, san| Former { adapter: adapter_name(&profile, kind, &name), id, node, san };
        if let Ok(bytes) = <[u8; 6]>::try_from(mac.as_slice()) {
            self.macs.push((MacAddress::new(bytes).ok()?, former(AdapterKind::Vnic, false, None)));
            return Some(());
        }
        let san = Name::new(san).ok()?;
        for (wwn, node) in [(*wwpn, false), (*wwnn, true)] {
            self.wwns.push((Wwn::new(wwn).ok()?, former(AdapterKind::Vhba, node, Some(san.clone()))));
        }
        Some(())
    }
}

fn adapters_in(operation: &Operation) -> String {
    let Operation::Rest { macs, wwns } = operation else { return String::new() };
    let all = macs.iter().map(|(_, it)| it).chain(wwns.iter().map(|(_, it)| it));
    let names: BTreeSet<&str> = all.map(|it| it.adapter.as_str()).collect();
    names.into_iter().collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_server_has_is_read_and_nonsense_is_left_out() {
        let vnic = |name: &str, mac: &[u8]| HeldAdapter {
            adapter: 7,
            profile: "web-1".to_owned(),
            name: name.to_owned(),
            mac: mac.to_vec(),
            ..Default::default()
        };
        let (wwpn, wwnn) = (0x5001_4380_0000_0001, 0x5001_4380_0000_0002);
        let vhba = HeldAdapter { wwpn, wwnn, san: "fast".to_owned(), ..vnic("hba0", &[]) };
        let has = [vnic("eth0", &[2, 0, 0, 0, 0, 1]), vnic("", &[2, 0, 0, 0, 0, 2]), vnic("eth1", &[1; 6]), vhba];
        let Identities { macs, wwns } = Identities::read(&has);
        let adapters = |all: Vec<&Former>| all.iter().map(|it| (it.adapter.clone(), it.node)).collect::<Vec<_>>();
        assert_eq!(adapters(macs.iter().map(|it| &it.1).collect()), [("profiles/web-1/vnics/eth0".to_owned(), false)]);
        let hba0 = "profiles/web-1/vhbas/hba0".to_owned();
        assert_eq!(adapters(wwns.iter().map(|it| &it.1).collect()), [(hba0.clone(), false), (hba0.clone(), true)]);
        assert_eq!(adapters_in(&Operation::Rest { macs, wwns }), format!("{hba0}, profiles/web-1/vnics/eth0"));
    }
}
