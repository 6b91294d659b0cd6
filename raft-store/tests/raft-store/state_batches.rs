//! Batches: what they allow beyond single commands, and what a source may prune. `state_properties` has random ones too.

use proptest::prelude::*;
use twinrail_raft_store::state::limits::{MAX_LANS, MAX_PROFILES};

use super::state_support::{CLUSTER, Cluster, random};

fn finalised(lines: &str) -> Cluster {
    let mut cluster = Cluster::new(CLUSTER);
    cluster.run("finalize 16");
    cluster.run(lines);
    cluster
}

#[test]
fn only_the_resulting_configuration_is_checked() {
    const CHAIN: &str = "profile b\nprofile a after=b";
    for (before, batch, refusal) in [
        ("", "profile p template=t | template t vnic:eth0=edge,macs | lan edge", None),
        ("profile p", "update-profile p mount=data:hba0:1 | vhba p/hba0 fast,wwns", None),
        ("", "profile a after=b | profile b", None),
        (CHAIN, "update-profile b after=a | update-profile a", None),
        (CHAIN, "delete profiles/b | delete profiles/a", None),
        ("lan edge\nprofile p vnic:a=edge,macs", "delete lans/edge | update-vnic p/a prod,macs", None),
        ("", "profile a vnic:a=prod,macs | profile b vnic:b=prod,02:00:00:00:00:01", None),
        (CHAIN, "lan edge | update-profile b after=a", Some("b after a after b")),
        (CHAIN, "lan edge | delete profiles/b", Some("profiles/a")),
        ("", "lan edge | profile p vnic:a=egde,macs", Some("profiles/p: there is no LAN 'egde'")),
        ("", "lan edge | lan edge", Some("changed twice")),
        ("profile p\nbind p s1", "lan edge | delete profiles/p", Some("the deletion of profiles/p")),
        ("profile p\nevacuate s1", "lan edge | bind p s1", Some("server refill s1")),
    ] {
        let found = finalised(before).tell(&format!("batch {batch} |")).err().map(|rejection| rejection.to_string());
        assert_eq!(found.is_some(), refusal.is_some(), "{batch}: {found:?}");
        assert!(found.iter().zip(refusal).all(|(found, refusal)| found.contains(refusal)), "{batch}: {found:?}");
    }
}

#[test]
fn a_batch_beyond_a_limit_is_refused_as_a_whole() {
    for (verb, count) in [("lan", MAX_LANS - 1), ("profile", MAX_PROFILES + 1)] {
        let parts: Vec<String> = (0..count).map(|number| format!("{verb} x{number}")).collect();
        let mut cluster = finalised("");
        assert_eq!(cluster.tell(&random::batch(&parts)).unwrap_err().reason(), "LIMIT_REACHED");
        cluster.tell_unchecked(&random::batch(&parts[1..])).unwrap();
    }
}

#[test]
fn a_long_chain_of_dependencies_is_walked_once() {
    let profile = |number: usize| format!("profile x{number} after=x{} after=x{}", number + 1, number + 2);
    let mut parts: Vec<String> = (0..2_000).map(profile).collect();
    parts.extend(["profile x2000", "profile x2001"].map(str::to_owned));
    assert_eq!(finalised("").tell_unchecked(&random::batch(&parts)).unwrap().events.len(), parts.len());
}

/// Applies a batch without changes that prunes. Returns what it deletes, and why it keeps the LANs `a` to `d`.
fn prune(cluster: &mut Cluster, options: &str) -> String {
    let line = format!("batch  | prune {options}");
    let command = cluster.command(&line);
    let events = cluster.state.preview(&command).unwrap().events;
    let kept = cluster.state.kept_by(command.operation.batch().unwrap(), &events);
    let kept =
        kept.iter().filter(|(key, _)| key.name.as_str().len() == 1).map(|(key, cause)| format!("{key} {cause:?}"));
    let deleted = cluster.tell(&line).unwrap().events.into_iter().map(|event| format!("-{}", event.key));
    deleted.chain(kept).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_source_prunes_only_what_it_alone_has_listed() {
    let cluster = &mut finalised(
        "batch lan a | lan b | lan c | source=red listed=lans/a,lans/b,lans/c
         batch  | source=blue listed=lans/b
         lan d
         profile user vnic:eth0=c,macs",
    );
    assert_eq!(prune(cluster, "source=red"), r#"-lans/a, lans/b OtherSource("blue"), lans/c InUse, lans/d NoSource"#);
    assert_eq!(prune(cluster, "source=blue"), r#"-lans/b, lans/c OtherSource("red"), lans/d NoSource"#);
    cluster.run("delete-profile user\nlan a");
    assert_eq!(prune(cluster, "source=red"), "-lans/c, lans/a NoSource, lans/d NoSource");
}

proptest! {
    #[test]
    fn the_order_of_the_changes_does_not_matter(batches in prop::collection::vec(random::parts(), 20)) {
        let mut cluster = finalised(random::AT_WORK);
        for mut parts in batches {
            let mut twin = cluster.clone();
            let outcome = cluster.tell(&random::batch(&parts));
            parts.reverse();
            prop_assert_eq!(twin.tell_unchecked(&random::batch(&parts)).is_ok(), outcome.is_ok());
            prop_assert_eq!(twin.state.hash(), cluster.state.hash());
        }
    }
}
