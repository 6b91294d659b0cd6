//! Whatever a running profile loses through a change, the impact of its preview has listed. `Cluster::tell` checks that the
//! preview is refused exactly when the change is.

use std::collections::BTreeSet;

use proptest::prelude::*;
use twinrail_proto::domain::{AdapterId, BindingPhase, MountSource, Profile, VlanMode};

use super::state_support::{CLUSTER, Cluster, random};
use crate::control::inspection::impact::Impact;

/// What the traffic of an adapter relies on. It is empty if the adapter is gone.
fn supports(profile: &Profile, id: AdapterId) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    for vnic in profile.vnics.values().filter(|vnic| vnic.id == id) {
        let (settings, own_network) = (&vnic.settings, profile.application.settings.own_network);
        facts.insert(format!("{} on {} with own network {own_network}", vnic.mac, settings.lan));
        facts.extend(vnic.addresses.iter().map(ToString::to_string));
        facts.extend((settings.mtu.get() > 1500).then(|| "jumbo frames".to_owned()));
        match &settings.vlan {
            VlanMode::Trunk(vlans) => facts.extend(vlans.iter().map(|vlan| format!("tagged {vlan}"))),
            untagged => facts.extend([untagged.to_string()]),
        }
    }
    let vhbas = profile.vhbas.values().filter(|vhba| vhba.id == id);
    facts.extend(vhbas.map(|vhba| format!("{} on {}", vhba.wwpn, vhba.san)));
    facts
}

/// An agent stops a service before it changes its mounts or its network.
fn is_interrupted(before: &Profile, after: &Profile) -> bool {
    let mounts = |profile: &Profile| {
        let sources = profile.mount_sources().into_iter();
        let with_wwpn = |(name, source): (&str, MountSource)| {
            format!("{name} {source:?} {:?}", profile.vhba_with_id(source.adapter).map(|vhba| vhba.wwpn))
        };
        sources.map(with_wwpn).collect::<BTreeSet<_>>()
    };
    let setup = |profile: &Profile| {
        (profile.application.service.clone(), profile.application.settings.own_network, mounts(profile))
    };
    match before.application.service {
        Some(_) => setup(before) != setup(after),
        None => !mounts(before).is_subset(&mounts(after)),
    }
}

fn is_running(profile: &&Profile) -> bool {
    profile.binding.as_ref().is_some_and(|binding| binding.phase == BindingPhase::Active)
}

proptest! {
    #[test]
    fn every_restart_and_removal_was_listed(batches in prop::collection::vec(random::parts(), 40)) {
        let mut cluster = Cluster::new(CLUSTER);
        cluster.run("finalize 16");
        cluster.run(random::AT_WORK);
        cluster.run("update-profile p2 service=web mount=data:hba0:1");
        for parts in batches {
            let line = if let [only] = &parts[..] { only.clone() } else { random::batch(&parts) };
            let state = cluster.state.clone();
            let preview = state.preview(&cluster.command(&line));
            let (Ok(preview), Ok(_)) = (preview, cluster.tell(&line)) else { continue };
            let impact = Impact::of(&state, &preview.events);
            let stops = impact.servers.values().flat_map(|server| &server.stops);
            let listed: BTreeSet<AdapterId> = stops.map(|(adapter, ..)| *adapter).collect();
            for before in state.profiles().values().map(|stored| &stored.value).filter(is_running) {
                let after = &cluster.state.profiles()[&before.name].value;
                prop_assert_eq!(impact.interrupted.contains(&before.name), is_interrupted(before, after), "{}", line);
                for adapter in before.adapters() {
                    let keeps_all = supports(before, adapter.id).is_subset(&supports(after, adapter.id));
                    prop_assert!(keeps_all || listed.contains(&adapter.id), "{}: {}", line, adapter.name);
                }
            }
        }
    }
}
