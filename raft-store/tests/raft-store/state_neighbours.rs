//! Profiles that need one subnet on two networks never come together on a server, whichever change would do that.

use super::state_support::{CLUSTER, Cluster};

const SEGMENTS: [&str; 3] = ["prod,macs", "prod,macs,vlan=99", "dev,macs"];
/// Each with the subnets, by number, that it overlaps.
const ADDRESSES: [(&str, &[usize]); 6] = [
    ("address=10.0.0.HOST/24", &[0, 1]),
    ("address=10.0.1.HOST/16", &[0, 1, 2]),
    ("address=10.0.2.HOST/24", &[1, 2]),
    ("address=fd00::HOST/64", &[3]),
    ("address=fd01::HOST/64", &[4]),
    ("address=fe80::HOST/64", &[]),
];

fn vnic(segment: usize, address: usize, host: u8) -> String {
    format!("{},{}", SEGMENTS[segment], ADDRESSES[address].0.replace("HOST", &host.to_string()))
}

fn cluster_with(lines: &str) -> Cluster {
    Cluster::new(&format!("{CLUSTER}\n{lines}"))
}

#[test]
fn every_way_onto_a_server_refuses_exactly_the_pairs_that_conflict() {
    let kinds = || (0..SEGMENTS.len()).flat_map(|segment| (0..ADDRESSES.len()).map(move |address| (segment, address)));
    for (one, other) in
        kinds().flat_map(|one| kinds().map(move |other| (one, other))).filter(|(one, other)| one <= other)
    {
        let conflicts = one.0 != other.0 && ADDRESSES[one.1].1.contains(&other.1);
        let (a, b) = (vnic(one.0, one.1, 40), vnic(other.0, other.1, 41));
        for (before, change) in [
            (format!("profile b vnic:b={b}"), "bind b s1".to_owned()),
            (format!("profile b vnic:b={b} own-network\nbind b s1"), "update-profile b".to_owned()),
            (format!("profile b vnic:b={b}\nbind b s2"), "release b s1".to_owned()),
            ("profile b\nbind b s1".to_owned(), format!("vnic b/b {b}")),
            ("profile b vnic:b=prod,macs\nbind b s1".to_owned(), format!("update-vnic b/b {b}")),
        ] {
            let mut cluster = cluster_with(&format!("profile a vnic:a={a}\nbind a s1\n{before}"));
            let refusal = cluster.tell_unchecked(&change).err().map(|rejection| rejection.reason());
            assert_eq!(refusal, conflicts.then_some("SUBNET_CONFLICT"), "{a}; {before}; {change}");
        }
    }
}

#[test]
fn a_conflict_from_an_earlier_release_blocks_no_change_but_does_not_spread() {
    let mut cluster =
        cluster_with(&format!("profile a vnic:a={}\nprofile b vnic:b={}\nbind a s1", vnic(0, 0, 40), vnic(1, 0, 40)));
    cluster.run("bind b s1 old-rules");
    cluster.run(&format!("update-vnic b/b {}", vnic(1, 0, 41)));
    cluster.run("rename profiles/b copy\nrelease copy s2");
    assert_eq!(cluster.tell("release a s2").unwrap_err().reason(), "SUBNET_CONFLICT");
}

#[test]
fn a_copy_stays_away_from_the_routed_clients_of_its_original_unless_one_has_its_own_network() {
    let [original, copy] = [0, 1].map(|segment| vnic(segment, 0, 40));
    for (holder, client, expected) in [
        ("db", "route=default@10.0.2.1", None),
        ("copy", "route=default@10.0.2.1", Some("SUBNET_CONFLICT")),
        ("copy", "route=10.0.0.0/25@10.0.2.1", Some("SUBNET_CONFLICT")),
        ("copy", "route=10.9.0.0/24@10.0.2.1", None),
        ("copy", "route=default@10.0.2.1 own-network", None),
        ("own", "route=default@10.0.2.1", None),
    ] {
        for [first, second] in [[holder, "client"], ["client", holder]] {
            let mut cluster = cluster_with(&format!(
                "profile db vnic:a={original}\nprofile copy vnic:a={copy}\nprofile own vnic:b={} own-network\n\
                 profile client vnic:b={},{client}\nbind {first} s1",
                vnic(1, 0, 40).replace("99", "98"),
                vnic(2, 2, 41)
            ));
            let refusal =
                cluster.tell_unchecked(&format!("bind {second} s1")).err().map(|rejection| rejection.reason());
            assert_eq!(refusal, expected, "{first}, {second}, {client}");
        }
    }
}
