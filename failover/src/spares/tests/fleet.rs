//! Dedicated spares, and what all choices of a server have in common.

use super::cluster::{Cluster, lost, show};
use crate::spares::{Decision, TOO_MANY_SERVERS_LOST, Verdict};
use crate::testing::name;

#[test]
fn a_profile_goes_only_to_a_spare_that_fits() {
    for (cluster, expected) in [
        ("x1, a s1, b s2", "a x1"),
        ("a s1", "a: the cluster has no spare server"),
        ("x1 off, a s1", "a: x1 is offline, or its agent is not attached"),
        ("x1 rack=r1, x2, a s1 rack=r2", "a: x1 lacks the label rack=r2; x2 lacks the label rack=r2"),
        ("x1 rack=r1, x2, a s1", "a x2"),
        ("x1 app=db, a s1 app=web", "a: x1 does not define the application web"),
        ("x1 diskless=os, a s1", "a: x1 is diskless, so it takes only a profile with a boot LUN and the service `os`"),
        ("x1 app=web, a s1 app=web, b s1 app=web", "a x1, b x1"),
        ("x1 exclusive=db, a s1 app=db, b s1 app=db", "a x1, b: x1 already runs the application db for profile a"),
        ("x1 room=1, a s1, b s1", "a x1, b: x1 would have 2 adapters, but allows 1"),
        ("x1 device=a, a s1", "a: x1 already has a device named a"),
        ("x1 gib=8, a s1 gib=16", "a: x1 would have profiles with 16 GiB of memory, but has 8 GiB"),
        ("x1 gib=8, x2 gib=16, a s1 gib=16", "a x2"),
        ("x1, a s1 gib=16", "a x1"),
        ("x1 room=1, a s1, b s1 high", "a: x1 would have 2 adapters, but allows 1, b x1"),
        ("x1, a s1, b x1 from=s2", "a: x1 is in use by profile b"),
        ("x1, a s1, b x1 unprotected", "a: x1 is in use by profile b"),
        ("x1, a s1, b s2 releasing=x1", "a: x1 is in use by profile b"),
        ("x1, x2, a s1, b x2 from=s1", "a x2"),
        ("x1, x2, a s1, b s1 releasing=x2", "a x2"),
        ("x1 room=1, x2, a s1, b s1", "a x2, b x2"),
        ("x1 room=1, x2 room=1, a s1, b s1", "a x1, b x2"),
        ("x1, a s1 unprotected, b s1 pending=s2, c s1 pending, d s1 releasing=s2", "b s2"),
        ("x1 app=db, a s1 app=db pending=s2", "a x1"),
        ("x1 off, x2, a s1 pending=x1", "a x2"),
        ("x1 mbps=99, x2 mbps=100, a s1 min50, b s1 min50", "a x2, b x2"),
        ("x1 mbps=80, x2 mbps=80, a s1 min50, b s1 min50", "a x1, b x2"),
        ("x1 device=a, x2, a s1", "a x2"),
        ("x1 app=db defect=gone, a s1 app=db", "a: x1 cannot run the application db: gone"),
        ("x1 app=db uid=7, x2 app=db uid=8, a s1 app=db uid=8", "a x2"),
        ("x1, x2, a s1 apart=g, b s1 apart=g, c s1 apart=h", "a x1, b x2, c x1"),
        ("x1, a s1 apart=g, b s1 apart=g", "a x1, b: x1 has profile a, from which it is kept apart"),
        ("x1, x2, a s1 failed=x1", "a x2"),
        ("x1, a s1 failed=x1", "a x1"),
        ("x1, a s1 prepared=s2", "a x1"),
        ("x1 mbps=80, a s1 min50, b s1 min50", "a x1, b x1"),
    ] {
        assert_eq!(
            show(Cluster::parse(cluster).fleet().decide(&lost("s1", Verdict::Lost), &[].into())),
            expected,
            "{cluster}"
        );
    }
}

#[test]
fn servers_that_are_lost_together_get_a_maximum_matching() {
    for (cluster, servers, silent, expected) in [
        ("x1 app=db, x2, a s1, b s2 app=db", "s1 s2", "s3", "a x2, b x1"),
        ("x1 app=db, x2, a s1, b s2 app=db", "s1", "s2", "a x2"),
        ("x1 app=db, a s1, b s2 app=db", "s1", "s2", "a x1"),
        ("x1 room=1, x2 room=1, a s1, b s1, c s2", "s1", "s2", "a x1, b x2"),
        ("x1, a s1, b s2", "s1 s2", "s3", "a x1, b: x1 is in use by profile a"),
        (
            "x1 app=db room=1, x2, a s1, b s2 app=db, c s2 app=db",
            "s1 s2",
            "s3",
            "a x2, b x1, c: x1 would have 2 adapters, but allows 1; x2 is in use by profile a",
        ),
        (
            "x1 app=k app=l, x2 app=l app=m, x3 app=m, a s1 app=l, b s2 app=m, c s3 app=k",
            "s1 s2 s3",
            "s3",
            "a x2, b x3, c x1",
        ),
        ("x1, a s1, b s2 high", "s1 s2", "s3", "a: x1 is in use by profile b, b x1"),
        ("x1 off, x2, a x1 from=s1", "x1", "s3", "a x2"),
    ] {
        let parsed = Cluster::parse(cluster);
        assert_eq!(
            show(parsed.fleet().decide(&lost(servers, Verdict::Lost), &[name(silent)].into())),
            expected,
            "{cluster}"
        );
    }
}

#[test]
fn a_profile_that_stays_has_a_reason_of_bounded_length() {
    let problem = |cluster: &str, verdict| {
        Cluster::parse(cluster).fleet().decide(&lost("s1", verdict), &[].into()).remove(0).target.unwrap_err()
    };
    let too_many = problem("x1, a s1", Verdict::TooMany { vanished: 6, running: 10 });
    assert!(too_many.reason == TOO_MANY_SERVERS_LOST && too_many.text.starts_with("6 of 10 servers"), "{too_many:?}");
    let spares: String = (1..=50).map(|it| format!("x{it} off, ")).collect();
    assert!(problem(&(spares + "a s1"), Verdict::Lost).text.ends_with("attached; and 46 more"));
}

#[test]
fn an_evacuation_takes_all_profiles_to_a_spare_or_to_any_given_server() {
    for (cluster, target, expected) in [
        ("x1, a s1 unprotected, b s1", None, "a x1, b x1"),
        ("x1, a s1 pending=s2, b s1 pending", None, "a s2, b x1"),
        ("x1, a s1 rack=r1, b s1 pending=x1, c s2", Some("s2"), "a s2, b s2"),
        ("a s1, b s1 app=db", Some("s2"), "a s2, b: s2 does not define the application db"),
        ("x1 room=2, a s1 pending=x1, b s1, c s1", Some("x1"), "a x1, b x1, c: x1 would have 3 adapters, but allows 2"),
        ("a s1", Some("s1"), "a: s1 is the profile's current server"),
    ] {
        let parsed = Cluster::parse(cluster);
        let profiles = parsed.profiles.iter().filter(|it| it.binding.as_ref().unwrap().server == name("s1"));
        let decisions = parsed.fleet().evacuate(&profiles.collect::<Vec<_>>(), target.map(name).as_ref());
        assert_eq!(show(decisions), expected, "{cluster}");
    }
}

#[test]
fn coverage_counts_the_losses_that_are_certainly_covered() {
    // Available spares, protected profiles, losses covered, and the uncovered profiles.
    for (cluster, expected) in [
        ("a s1 unprotected", None),
        ("x1, a s1 unprotected", Some((1, 0, 0, ""))),
        ("x1, x2, a s1, b s2, c s3", Some((2, 3, 2, ""))),
        ("x1, x2 off, a s1, b s2", Some((1, 2, 1, ""))),
        ("x1, x2, a x1 from=s1, b s2, c s3", Some((1, 3, 1, ""))),
        ("x1 app=db, x2, a s1 app=db, b s2, c s3", Some((2, 3, 2, ""))),
        ("x1 app=db, x2, a s1 app=db, b s2 app=db, c s3", Some((2, 3, 1, ""))),
        ("x1 room=1, x2 room=1, a s1, b s1", Some((2, 2, 1, ""))),
        ("x1, a s1, b s2 app=db", Some((1, 2, 0, "b"))),
        ("x1 device=a, a s1", Some((1, 1, 0, "a"))),
        ("x1, a s1 failed=x1", Some((1, 1, 0, "a"))),
        ("x1, a s1, b s2 maintenance", Some((1, 2, 0, "b"))),
        ("x1, a x1 from=s1", Some((0, 1, 0, "a"))),
        ("y1, y2, y3, a y1, b y2", Some((0, 2, 1, ""))),
        ("y1 gib=8, y2 gib=16, a y1 gib=8, b y2 gib=8", Some((0, 2, 0, "b"))),
    ] {
        let parsed = Cluster::parse(cluster);
        let found = parsed.fleet().coverage(&[].into(), |_| None).map(|it| {
            let uncovered = it.uncovered.first().map_or(String::new(), |first| first.profile.to_string());
            (it.available_spares, it.protected_profiles, it.losses_covered, uncovered)
        });
        let found =
            found.as_ref().map(|(spares, profiles, losses, first)| (*spares, *profiles, *losses, first.as_str()));
        assert_eq!(found, expected, "{cluster}");
    }
}

#[test]
fn a_guarantee_blocks_an_evacuation_but_never_costs_a_lost_server_its_spare() {
    let cluster = Cluster::parse("x1 mbps=40, x2 mbps=80 rack=r1, a s1 min50, b s2 rack=r1");
    assert_eq!(show(cluster.fleet().decide(&lost("s1 s2", Verdict::Lost), &[].into())), "a x1, b x2");
    let evacuate = |target| show(cluster.fleet().evacuate(&[&cluster.profiles[0]], target));
    assert_eq!(evacuate(None), "a x2");
    let slow = &cluster.servers[3].name;
    assert_eq!(evacuate(Some(slow)), "a: x1 would have guarantees of 50 Mb/s, but one rail allows 40 Mb/s");
}

#[test]
fn maintenance_stops_a_takeover_but_not_an_evacuation() {
    let cluster = Cluster::parse("x1, a s1 maintenance apart=g, b s2 apart=g");
    let takeover = cluster.fleet().decide(&lost("s1", Verdict::Lost), &[].into()).remove(0);
    assert_eq!(takeover.target.unwrap_err().reason, "REASON_MAINTENANCE");
    let evacuate = |target| show(cluster.fleet().evacuate(&[&cluster.profiles[0]], target));
    assert_eq!(evacuate(None), "a x1");
    assert_eq!(evacuate(Some(&name("s2"))), "a: s2 has profile b, from which it is kept apart");
}

#[test]
fn a_silent_server_has_the_first_claim_on_a_spare() {
    for (text, expected) in [
        ("x1, web s2", "web x1"),
        ("s4 off, x1, web s2, db s4", "web: the spare x1 is kept for profile db, whose server is silent"),
        ("s4 off, x1, x2, web s2, db s4", "web x2"),
        ("s4 off, x1 rack=r1, x2, web s2 rack=r1, db s4", "web x1"),
        ("s4 off, x1, web s2, db s4 rack=r1", "web x1"),
        ("s4 off, x1, web s2, db s4 maintenance", "web x1"),
        ("s4 off, y1 gib=8, web s2 gib=4, db s4 gib=4", "web y1"),
        (
            "s4 off, y1 gib=8, web s2 gib=6, db s4 gib=4",
            "web: the spare y1 is kept for profile db, whose server is silent",
        ),
    ] {
        let cluster = Cluster::parse(text);
        let profile = &cluster.profiles[0];
        assert_eq!(show(vec![Decision::new(profile, cluster.fleet().relocate(profile))]), expected, "{text}");
    }
}
