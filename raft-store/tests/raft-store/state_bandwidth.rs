//! Admission of bandwidth guarantees. `Cluster::tell` also checks that each preview has the same result.

use proptest::prelude::*;
use proptest::sample::select;
use twinrail_raft_store::packed::{decode, encode};
use twinrail_raft_store::state::{Link, Operation, Rejection, State};

use super::state_support::{CLUSTER, Cluster, random};

/// Profiles a and b are deployed with 50 Mb/s each, on different servers and directors.
const SITE: &str = "
    qos db min=50 enforced
    template t updating vnic:a=prod,macs,qos=db
    profile a template=t vnic:plain=prod,macs
    profile b vnic:b=dev,macs,qos=db
    profile c vhba:c=fast,wwns,qos=db
    update-server s2
    bind a s1 *=d1>d2
    bind b s2 *=d2>d1
";

fn site(more: &str) -> Cluster {
    Cluster::new(&format!("{CLUSTER}{SITE}{more}"))
}

fn suspended(cluster: &Cluster) -> Vec<&str> {
    cluster.state.suspended_guarantees().keys().map(|it| cluster.state.adapter(*it).unwrap().1.name.as_str()).collect()
}

#[test]
fn every_change_that_overcommits_a_link_is_refused() {
    let (server, directors) = ("speeds servers/s1=100", "speeds directors/d1=100 directors/d2=100");
    for (before, line, total, link) in [
        (server, "bind c s1", 100, "server 's1'"),
        (server, "release b s1", 100, "server 's1'"),
        (server, "defer b s1", 100, "server 's1'"),
        (server, "move b stop s1", 100, "server 's1'"),
        (server, "vhba a/new fast,wwns,qos=db", 100, "server 's1'"),
        (server, "update-vnic a/plain prod,macs,qos=db", 100, "server 's1'"),
        (server, "update-template t updating vnic:a=prod,macs,qos=db vhba:new=fast,wwns,qos=db", 100, "server 's1'"),
        (server, "update-qos db min=81", 81, "server 's1'"),
        (server, "update-server s1 speed=60", 50, "server 's1'"),
        ("speeds servers/s3=100\ndefer a s3", "release b s3", 100, "server 's3'"),
        (directors, "bind c s1 *=d2", 100, "rail of director 'd2'"),
        (directors, "homes a/a=d2 receipt=d1", 100, "rail of director 'd2'"),
        (directors, "vnic a/new prod,macs,qos=db", 100, "rail of director 'd1'"),
        (directors, "update-director d1 id=1 speed=60", 50, "rail of director 'd1'"),
        ("", "update-lan dev speed=60 d1=lan1 d2=lan1", 50, "port lan1 of director 'd2'"),
        ("speeds directors/d1/lan0=100\nhomes b/b=d1", "update-lan dev d1=lan0", 100, "port lan0 of director 'd1'"),
    ] {
        let Err(Rejection::BandwidthExceeded { load }) = site(before).tell(line) else { panic!("{line}") };
        assert!(load.guaranteed_mbps == total && load.to_string().contains(link), "{line}: {load}");
    }
}

#[test]
fn guarantees_that_fit_are_admitted() {
    for lines in [
        "update-qos db min=4000000000\nbind c s1 *=d1",
        "speeds servers/s1=100\nupdate-qos db min=80",
        "speeds servers/s1=100\nupdate-server s1 speed=125\nbind c s1",
        "speeds directors/d1=100 directors/d2=125\nvnic a/new prod,macs,qos=db",
        "speeds directors/d1/lan0=100\nbind c s1 *=d1",
    ] {
        assert!(suspended(&site(lines)).is_empty(), "{lines}");
    }
}

#[test]
fn after_a_loss_the_newcomer_has_no_guarantee_until_there_is_room() {
    for loss in [
        "speeds directors/d2=100\nhomes a/a=d2 receipt=d2 lost=d1",
        "update-server s2 speed=100\nmove a replace s2\ncomplete a .\nrename servers/s2 s9",
    ] {
        let mut cluster = site(loss);
        assert_eq!(suspended(&cluster), ["a"]);
        assert_eq!(decode::<State>(&encode(&cluster.state).unwrap()).unwrap(), cluster.state);
        assert!(cluster.tell("update-qos db min=51").is_err());
        cluster.run("update-qos db min=45\nvnic b/more dev,macs");
        assert_eq!(suspended(&cluster), ["a"]);
        cluster.run("delete-vnic b/b");
        assert_eq!((suspended(&cluster), cluster.state.qos_revision()), (vec![], cluster.state.revision()));
    }
}

#[test]
fn an_old_policy_has_no_effect_until_it_is_enforced() {
    let mut cluster = Cluster::new(CLUSTER);
    cluster.run("speeds servers/s1=100\nupdate-qos gold min=90 enforced\nprofile p template=web\nbind p s1");
    assert_eq!(cluster.tell("enforce").unwrap_err().reason(), "BANDWIDTH_EXCEEDED");
    assert!(!cluster.state.is_qos_active());
    cluster.run("update-qos gold min=80\nenforce");
    assert!(cluster.state.is_qos_active());
    assert_eq!(cluster.state.audit().last().unwrap().summary, "enforce qosPolicies");
    cluster.run("release p\ncomplete p .");
    assert!(!cluster.state.is_qos_active());
}

#[test]
fn detected_speeds_change_no_resource_and_outlast_a_link_that_is_down() {
    let mut cluster = site("");
    let newest = cluster.state.newest_change();
    assert_eq!(cluster.tell("speeds servers/s1=10 servers/s3=10").unwrap().events, []);
    assert_eq!((cluster.state.newest_change(), suspended(&cluster)), (newest, vec!["a"]));
    assert_eq!(cluster.state.speed_update(|_| None), None);
    cluster.run("delete-server s3");
    let update = cluster.state.speed_update(|it| (*it == Link::port(&"d1".parse().unwrap(), "lan1")).then_some(7));
    let speeds = [("servers/s1".into(), 10), ("directors/d1/lan1".into(), 7)];
    assert_eq!(update, Some(Operation::RecordLinkSpeeds(speeds.into())));
}

fn bandwidth_line() -> impl Strategy<Value = String> {
    let starts = ["update-qos gold min", "update-server s1 speed", "speeds directors/d1", "speeds directors/d2/lan1"];
    (select(starts.to_vec()), 1..100).prop_map(|(start, mbps)| format!("{start}={mbps}"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// The invariants compare the reservations with newly built ones, and check the suspended guarantees.
    #[test]
    fn granted_guarantees_always_fit(
        lines in proptest::collection::vec(prop_oneof![4 => random::line(), 1 => bandwidth_line()], 60),
    ) {
        let mut cluster = Cluster::new(&format!("{CLUSTER}{}enforce\nupdate-qos gold min=30", random::AT_WORK));
        for line in lines {
            _ = cluster.tell_unchecked(&line);
            prop_assert_eq!(cluster.state.validate(), Ok(()), "{}", line);
        }
    }
}
