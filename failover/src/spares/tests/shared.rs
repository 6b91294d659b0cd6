//! Shared spares, memory and priorities.

use proptest::prelude::*;
use twinrail_proto::domain::Profile;

use super::cluster::{Cluster, lost, show};
use crate::spares::host::{memory_of, priority_of, server_of};
use crate::spares::{Decision, Verdict};
use crate::testing::name;

#[test]
fn the_profiles_of_a_lost_server_share_the_room_that_exists() {
    for (cluster, expected) in [
        ("y1, a s1, b y1", "a y1"),
        ("x1, y1, a s1", "a x1"),
        ("x1 room=1, y1, a s1, b s1", "a x1, b y1"),
        ("x1, y1, a s1 failed=x1", "a y1"),
        ("y1 gib=16, y2 gib=32, a s1, b y2 gib=20", "a y1"),
        ("y1, y2, a s1, b s1, c s1, d y1", "a y2, b y1, c y2"),
        ("y1 gib=8, y2 gib=6, a s1 gib=6, b s1 gib=8", "a y2, b y1"),
        (
            "y1 gib=8, a s1 gib=8, b s1 gib=2 high",
            "a: y1 would have profiles with 10 GiB of memory, but has 8 GiB, b y1",
        ),
        ("y1 gib=8, y2 gib=4, a s1 gib=4 high, b s1 gib=8", "a y2, b y1"),
        (
            "y1 gib=8, a s1 gib=8, b s2 gib=1 releasing=y1",
            "a: y1 would have profiles with 9 GiB of memory, but has 8 GiB",
        ),
        ("y1 gib=8, a s1, b y1 gib=9", "a y1"),
        ("y1 evacuated, a s1", "a: y1 is evacuated until you run `twinrail server refill y1`"),
        ("x1 maintenance, y1, a s1", "a y1"),
        ("y1 maintenance, a s1", "a: y1 is in maintenance"),
        ("x1 evacuated, a s1", "a x1"),
        ("y1 off, a s1", "a: y1 is offline, or its agent is not attached"),
        ("y1 diskless=os, a s1", "a: y1 is diskless, so it cannot be a shared spare"),
        ("y1, y2 rack=r1, a s1 rack=r1, b y2", "a y2"),
        ("y1, a s1 apart=g, b y1 apart=g", "a: y1 has profile b, from which it is kept apart"),
        ("y1 exclusive=db, a s1 app=db, b y1 app=db", "a: y1 already runs the application db for profile b"),
        ("y1, a s1 address=10.0.0.5/24, b y1 address=10.0.0.6/24", "a y1"),
        ("y1 ipv6=off, a s1 address=10.0.0.5/24", "a y1"),
        ("y1 ipv6=off, a s1 address=fd00::5/64", "a: y1 has no IPv6 in its kernel"),
        (
            "y1, a s1 address=10.0.0.5/24, b y1 guarded address=10.0.0.6/24",
            "a: y1 has a profile whose addresses clash: a/a is in 10.0.0.0/24 on LAN prod, and b/b is in 10.0.0.0/24 on \
             LAN guarded; give one of them --own-network",
        ),
        ("y1, a s1 own address=10.0.0.5/24, b y1 guarded address=10.0.0.5/24", "a y1"),
        ("y1 device=eth0, a s1 own device=eth0, b y1 own device=eth0", "a y1"),
        ("y1 app=db conf=1, y2 app=db conf=2, a s1 app=db conf=2, b y2", "a y2"),
        ("y1 agent=old, a s1 own, b s1", "a: y1 needs a newer agent for a profile with its own network, b y1"),
        ("y1 app=db, a s1 app=db conf=2", "a y1"),
        ("y1 app=db conf=1, a s1 app=db", "a y1"),
        ("y1 mbps=40, y2, a s1 min50, b y2", "a y2"),
        ("y1 mbps=40, a s1 min50", "a y1"),
        ("y1, y2, a s1 failed=y1, b y2", "a y2"),
    ] {
        let parsed = Cluster::parse(cluster);
        assert_eq!(show(parsed.fleet().decide(&lost("s1", Verdict::Lost), &[].into())), expected, "{cluster}");
    }
}

#[test]
fn a_takeover_stops_profiles_of_a_lower_priority_if_nothing_else_fits() {
    for (cluster, expected) in [
        ("y1 gib=8, a s1 gib=8, b y1 gib=4 low, c y1 gib=4 low", "a y1 without b c"),
        ("y1 gib=8, a s1 gib=4, b y1 gib=5 low, c y1 gib=1 low", "a y1 without b"),
        ("y1 gib=8, y2 gib=8, a s1 gib=8 high, b y1 gib=1, c y2 gib=1 low", "a y2 without c"),
        ("y1, a s1 apart=g, b y1 apart=g low", "a y1 without b"),
        ("y1 gib=8, y2 gib=8, a s1 gib=8, b y1 gib=1 low", "a y2"),
        ("y1 gib=8, a s1 gib=8, b y1 gib=1", "stays"),
        ("y1 gib=8, a s1 gib=8, b y1 gib=1 low, c y1 gib=1", "stays"),
        ("y1 gib=8, a s1 gib=8, b y1 gib=1 low maintenance", "stays"),
        ("y1 gib=8, a s1 gib=8, b y1 gib=1 low vm", "stays"),
        ("y1 gib=8, a s1 gib=8, b y1 gib=1 low, c s2 after=b", "stays"),
    ] {
        let parsed = Cluster::parse(cluster);
        let decisions = parsed.fleet().decide(&lost("s1", Verdict::Lost), &[].into());
        let found = if decisions[0].target.is_err() { "stays".to_owned() } else { show(decisions) };
        assert_eq!(found, expected, "{cluster}");
    }
}

#[test]
fn a_clash_of_device_names_is_reported_with_its_remedy() {
    let cluster = Cluster::parse("y1, y2, a y1 device=eth0, b y2 device=eth0");
    let text = &cluster.fleet().coverage(&[].into(), |_| None).unwrap().uncovered[0].problem.text;
    assert!(
        text.contains("y2 has the device eth0 of profile b") && text.contains("--device-name {profile}-0"),
        "{text}"
    );
}

#[test]
fn only_an_operator_moves_a_profile_to_other_files() {
    let cluster = Cluster::parse("x1 app=db conf=1, a s1 app=db conf=2");
    let (fleet, profile) = (cluster.fleet(), &cluster.profiles[0]);
    let cover = fleet.coverage(&[].into(), |_| None).unwrap().uncovered.remove(0).problem.text;
    let takeover = show(fleet.decide(&lost("s1", Verdict::Lost), &[].into()));
    for refusal in [cover, takeover, show(fleet.evacuate(&[profile], None)), fleet.relocate(profile).unwrap_err().text]
    {
        assert!(refusal.contains("x1 differs from the profile's server in /etc/db.conf"), "{refusal}");
    }
    assert_eq!(show(fleet.evacuate(&[profile], Some(&name("x1")))), "a x1");
}

#[test]
fn a_profile_with_restrictions_shares_a_kernel_only_by_consent() {
    for (cluster, fits) in [
        ("y1, a s1 restricted", true),
        ("y1, a s1 restricted, b s1", true),
        ("y1, a s1 restricted, b y1", false),
        ("y1, a s1 guarded, b y1", false),
        ("y1, a s1, b y1 restricted", false),
        ("y1, a s1 restricted vm, b y1", true),
        ("y1, a s1 restricted own, b y1", true),
        ("y1, a s1 restricted, b y1 own", true),
        ("y1 zone=a, a s1 restricted zone=a, b y1", true),
        ("y1 zone=a, a s1, b y1 restricted zone=a", true),
        ("y1 zone=a, a s1, b y1 restricted zone=b", false),
    ] {
        let parsed = Cluster::parse(cluster);
        let decisions = parsed.fleet().decide(&lost("s1", Verdict::Lost), &[].into());
        assert_eq!(decisions.iter().all(|decision| decision.target.is_ok()), fits, "{cluster}");
    }
}

#[test]
fn a_silent_server_takes_nothing_and_keeps_room_only_for_a_higher_priority() {
    for (cluster, expected) in [
        ("y1 gib=8, y2 gib=99, a s1 gib=8, b y2 gib=8", "a y1"),
        ("y1 gib=8, y2 off, a s1 gib=8, b y2 gib=8 high", "stays"),
        ("y1 gib=8 app=db, y2 off, x1, a s1 gib=8 app=db, b y2 gib=8 high", "a y1"),
    ] {
        let parsed = Cluster::parse(cluster);
        let decisions = parsed.fleet().decide(&lost("s1", Verdict::Lost), &[name("y2")].into());
        let found = if decisions[0].target.is_err() { "stays".to_owned() } else { show(decisions) };
        assert_eq!(found, expected, "{cluster}");
    }
}

#[test]
fn only_the_choice_of_an_operator_may_exceed_the_memory() {
    let mut cluster = Cluster::parse("x1, y1 gib=4, y2 gib=8, a y1 gib=6, b y2 gib=6");
    let fleet = cluster.fleet();
    let [a, b] = [0, 1].map(|index| &cluster.profiles[index]);
    assert_eq!(show(fleet.evacuate(&[a], Some(&name("y2")))), "a y2");
    assert_eq!([a, b].map(|profile| fleet.overcommitment(profile).is_some()), [true, false]);

    cluster.profiles.iter_mut().for_each(|profile| profile.binding = None);
    assert_eq!(cluster.fleet().first_server(&cluster.profiles[0]), Ok(&name("y2")));
}

const SERVERS: [&str; 5] = ["s1", "x1", "y1", "y2", "y3"];

fn any_cluster() -> impl Strategy<Value = String> {
    let option = |options: &'static [&'static str]| prop::sample::select(options);
    let server = (1..=12, option(&["", " evacuated", " off", " mbps=60", " room=2"]));
    let traits = option(&["", " high", " low", " apart=g", " apart=g high", " min50", " failed=y1", " restricted"]);
    let profile = (option(&SERVERS), 0..=6, traits);
    (prop::collection::vec(server, 4), prop::collection::vec(profile, 1..9)).prop_map(|(servers, profiles)| {
        let servers = SERVERS[1..].iter().zip(servers).map(|(name, (gib, more))| format!("{name} gib={gib}{more}"));
        let profiles = (1..).zip(profiles).map(|(number, (on, gib, more))| format!("p{number} {on} gib={gib}{more}"));
        servers.chain(profiles).collect::<Vec<_>>().join(", ")
    })
}

proptest! {
    #[test]
    fn properties_of_a_takeover(text in any_cluster(), victim in prop::sample::select(&SERVERS[..])) {
        let cluster = Cluster::parse(&text);
        let fleet = cluster.fleet();
        let decisions = fleet.decide(&lost(victim, Verdict::Lost), &[].into());
        let uncovered = fleet.coverage(&[].into(), |_| None).unwrap().uncovered;
        let is_preempted = |other: &Profile| decisions.iter().any(|decision| decision.preempts.contains(&other));
        for Decision { profile, target, preempts } in &decisions {
            let beside = || decisions.iter().filter(|other| other.target == *target).map(|other| priority_of(other.profile));
            prop_assert!(preempts.iter().all(|victim| Some(priority_of(victim)) > beside().min()));
            let Ok(target) = *target else {
                prop_assert!(uncovered.iter().any(|entry| entry.profile == profile.name), "{} was covered", profile.name);
                continue;
            };
            let residents = cluster.profiles.iter().filter(|other| server_of(other) == Some(target) && !is_preempted(other));
            let arrivals = decisions.iter().filter(|other| other.target == Ok(target)).map(|other| other.profile);
            let together: Vec<&Profile> = residents.chain(arrivals).collect();
            let declared: u64 = together.iter().copied().map(memory_of).sum();
            prop_assert!(memory_of(profile) == 0 || Some(declared) <= cluster.agents[target].memory);
            let settings = &profile.application.settings;
            prop_assert!(together.iter().filter(|other| settings.is_apart_from(&other.application.settings)).count() <= 1);
        }
    }
}
