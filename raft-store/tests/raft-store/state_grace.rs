//! The quorum grace: which value applies, and what a director that is cut off may still believe.

use twinrail_proto::domain::Name;

use super::state_support::{CLUSTER, Cluster};

fn cluster() -> Cluster {
    Cluster::new(&format!("{CLUSTER}\ngrace 1h\nprofile a vnic:eth0=prod,macs\nbind a s1 *=d1"))
}

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

/// The grace that each director may be using for the profile `a`.
fn possible(cluster: &Cluster) -> String {
    let state = &cluster.state;
    let profile = &state.profiles()[&name("a")].value;
    let at_each =
        state.directors().values().map(|director| state.possible_grace_for(&director.value, profile).to_string());
    at_each.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_protected_profile_has_no_grace_unless_it_sets_one() {
    let mut cluster = cluster();
    cluster.run("profile b spare\nprofile c spare grace=5m\nprofile d grace=0");
    let graces = cluster.state.profiles().values().map(|profile| cluster.state.grace_of(&profile.value).to_string());
    assert_eq!(graces.collect::<Vec<_>>(), ["1h", "0", "5m", "0"]);
}

#[test]
fn a_protected_profile_has_the_grace_while_the_cluster_cannot_lose_a_director() {
    let mut cluster = cluster();
    cluster.run("finalize 16\nprofile b spare vnic:eth0=prod,macs\nbind b s2 *=d1");
    let graces = |cluster: &Cluster| {
        let profile = &cluster.state.profiles()[&name("b")].value;
        [cluster.state.grace_of(profile), cluster.state.possible_grace(profile)].map(|grace| grace.to_string())
    };
    cluster.run("delete-director d4");
    assert_eq!(graces(&cluster), ["0", "0"]);
    cluster.run("confirm-off directors/d3\ndelete-director d3");
    assert_eq!(graces(&cluster), ["1h", "1h"]);
    cluster.run("director d5 id=5 role=witness");
    assert_eq!(graces(&cluster), ["0", "1h"], "d2 may not know of the third director");
}

#[test]
fn a_grace_of_zero_counts_as_chosen_only_if_it_was_set() {
    let mut cluster = Cluster::new(CLUSTER);
    assert!(!cluster.state.was_grace_chosen());
    cluster.run("grace 1h\ngrace 0");
    assert!(cluster.state.was_grace_chosen());
}

#[test]
fn a_lower_grace_counts_for_a_director_only_once_it_has_applied_it() {
    let mut cluster = cluster();
    assert_eq!(possible(&cluster), "1h 1h 1h 0", "d4 is a witness");
    cluster.run("grace 0");
    let revision = cluster.state.grace_revision().0;
    cluster.run(&format!("settle 1 {revision}\nsettle 2 {}", revision - 1));
    assert_eq!(possible(&cluster), "0 1h 1h 0");
    cluster.run("confirm-off directors/d3");
    assert_eq!(possible(&cluster), "0 1h 0 0");
}

#[test]
fn a_confirmation_ends_when_the_director_returns() {
    let mut cluster = cluster();
    cluster.run("confirm-off directors/d2");
    assert_eq!(possible(&cluster), "1h 0 1h 0");
    cluster.run(&format!("settle 2 {}", cluster.state.grace_revision().0));
    assert_eq!(possible(&cluster), "1h 1h 1h 0");
    assert!(cluster.tell("confirm-off lans/prod").is_err());
    assert!(cluster.tell("confirm-off servers/s9").is_err());
}

#[test]
fn a_director_is_removed_only_when_it_cannot_have_a_grace() {
    let mut cluster = cluster();
    let is_refused = |cluster: &mut Cluster, director: &str| {
        let outcome = cluster.tell(&format!("delete-director {director}"));
        outcome.is_err_and(|rejection| rejection.to_string().contains("confirm-off"))
    };
    assert!(is_refused(&mut cluster, "d2"));
    cluster.run("drain d2");
    assert!(is_refused(&mut cluster, "d2"), "it may not know that it is drained");
    cluster.run(&format!("settle 2 {}", cluster.state.grace_revision().0));
    cluster.run("delete-director d2\nconfirm-off directors/d3\ndelete-director d3\ndelete-director d4");
}

#[test]
fn the_quarantine_of_a_deployed_adapter_outlasts_the_grace() {
    let mut cluster = cluster();
    cluster.run("delete-vnic a/eth0 at=1000");
    let reuse = |at: u64| format!("profile b vnic:eth0=prod,02:00:00:00:00:01 at={at}");
    assert!(cluster.tell(&reuse(4_000_000)).is_err());
    cluster.run(&reuse(4_100_000));
}

#[test]
fn a_former_grace_counts_only_for_the_profiles_that_had_it() {
    for (lines, expected) in [
        ("update-profile long grace=5m", "a 1h, long 7d, none 0"),
        ("update-profile long grace=0\nrename profiles/long renamed", "a 1h, none 0, renamed 7d"),
        ("grace 0", "a 1h, long 7d, none 0"),
        (
            "grace 0\nupdate-profile long grace=0\nupdate-profile none spare grace=1m\nupdate-profile none spare",
            "a 1h, long 7d, none 1m",
        ),
        ("drain d2\ndrain d3\nupdate-profile long grace=0", "a 1h, long 7d, none 0"),
    ] {
        let mut cluster = cluster();
        cluster.run("profile long grace=7d\nbind long s1\nprofile none spare\nbind none s1");
        cluster.run(lines);
        let state = &cluster.state;
        let d2 = &state.directors()[&name("d2")].value;
        let graces =
            state.profiles().iter().map(|(name, it)| format!("{name} {}", state.possible_grace_for(d2, &it.value)));
        assert_eq!(graces.collect::<Vec<_>>().join(", "), expected, "{lines}");
    }
}
