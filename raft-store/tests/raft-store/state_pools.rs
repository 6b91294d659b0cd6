//! What pools do with the values that adapters had.

use twinrail_proto::domain::{Name, Profile};

use super::state_support::{CLUSTER, Cluster};

/// Long after the quarantines of `CLUSTER`.
const LATER: &str = "at=900000";

fn profile<'a>(cluster: &'a Cluster, name: &str) -> &'a Profile {
    &cluster.state.profiles()[&Name::new(name).unwrap()].value
}

/// The last digit of the WWPN that a new profile gets.
fn next_wwpn(cluster: &mut Cluster, name: &str) -> Result<u64, String> {
    cluster.tell(&format!("profile {name} vhba:hba0=fast,wwns {LATER}")).map_err(|rejection| rejection.to_string())?;
    Ok(profile(cluster, name).vhbas.values().next().unwrap().wwpn.to_u64() % 16)
}

#[test]
fn a_wwn_is_allocated_again_only_after_a_release() {
    for removal in [
        "delete-profile a",
        "delete-vhba a/hba0",
        "update-vhba a/hba0 fast,50:00:00:00:00:00:01:01+50:00:00:00:00:00:01:02",
        "delete-profile a\ndelete pools/wwns\npool wwns wwn=50:00:00:00:00:00:00:01-50:00:00:00:00:00:00:08",
    ] {
        let mut cluster = Cluster::new(&format!("{CLUSTER}profile a vhba:hba0=fast,wwns\n{removal}"));
        assert_eq!(["b", "c", "d"].map(|name| next_wwpn(&mut cluster, name)), [Ok(3), Ok(5), Ok(7)], "{removal}");
        let refusal = next_wwpn(&mut cluster, "e").unwrap_err();
        assert!(refusal.contains("2 of its WWNs") && refusal.contains("pool release wwns"), "{refusal}");
        let pool = &cluster.state.pools()[&Name::new("wwns").unwrap()].value;
        let usage = cluster.state.pool_usage(pool, 900_000);
        assert_eq!((usage.used, usage.retired, usage.free()), (6, 2, 0));
        cluster.run("release-pool wwns");
        assert_eq!(next_wwpn(&mut cluster, "e"), Ok(1), "{removal}");
    }
}

#[test]
fn the_upgrade_retires_the_wwns_that_an_earlier_release_has_allocated() {
    let earlier = "
        profile a vhba:hba0=fast,wwns old-rules
        profile b vhba:hba0=fast,wwns old-rules
        profile c vhba:hba0=fast,wwns old-rules
        delete-profile a old-rules
        delete-profile c old-rules at=100000
        finalize 16 old-rules at=100000
    ";
    assert_eq!(next_wwpn(&mut Cluster::new(&format!("{CLUSTER}{earlier}")), "d"), Ok(7));
}

#[test]
fn macs_and_ip_addresses_are_unused_ones_and_then_the_longest_unused() {
    let mut cluster = Cluster::new(&format!("{CLUSTER}pool ips ip=10.0.0.1/24-10.0.0.8/24"));
    let create = |cluster: &mut Cluster, name: &str, at: &str| {
        cluster.run(&format!("profile {name} vnic:eth0=prod,macs,ip-pool=ips {at}"));
        let vnic = profile(cluster, name).vnics.values().next().unwrap();
        let number = vnic.mac.to_u64() % 16;
        assert_eq!(vnic.addresses[0].to_string(), format!("10.0.0.{number}/24"));
        number
    };
    assert_eq!(["a", "b", "c", "d", "e", "f"].map(|name| create(&mut cluster, name, "")), [1, 2, 3, 4, 5, 6]);
    cluster.run("rename profiles/d renamed\ndelete-profile e\ndelete-profile a\ndelete-profile c");
    assert_eq!(["g", "h", "i", "j", "k"].map(|name| create(&mut cluster, name, LATER)), [7, 8, 5, 1, 3]);
}
