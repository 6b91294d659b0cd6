//! The limits that the administrators of LANs and SANs set, and the references to access lists.

use super::state_support::{CLUSTER, Cluster};

/// `edge` and `fast` have limits, and no adapters yet.
fn cluster() -> Cluster {
    Cluster::new(&format!(
        "{CLUSTER}
         pool other mac=02:00:00:00:01:01-02:00:00:00:01:08
         pool hosts wwn=50:00:00:00:00:00:01:01-50:00:00:00:00:00:01:08
         pool ips ip=10.9.0.5/24-10.9.0.9/24
         list web rules=allow_in_tcp_port_443
         lan edge vlans=10-20 pools=macs prefixes=10.0.0.0/24 d1=lan2
         update-san fast pools=wwns d1=fc0 d2=fc0
         profile a"
    ))
}

#[track_caller]
fn assert_refused(cluster: &mut Cluster, line: &str, reason: &str, text: &str) {
    let rejection = cluster.tell(line).expect_err(line);
    assert_eq!(rejection.reason().to_string(), reason, "{line}: {rejection}");
    assert!(rejection.to_string().contains(text), "{line}: {rejection}");
}

#[test]
fn no_command_puts_an_adapter_outside_the_limits() {
    let mut cluster = cluster();
    cluster.run("vnic a/eth0 edge,macs,vlan=20,address=10.0.0.5/16\nvhba a/hba0 fast,wwns");
    cluster.run("template t updating vnic:eth0=edge,macs,vlan=10\ntemplate u vnic:eth0=edge,macs,vlan=10,ip-pool=ips");
    for (line, text) in [
        ("vnic a/eth1 edge,macs", "allowed VLANs are 10-20"),
        ("vnic a/eth1 edge,macs,trunk=10+21", "allowed VLANs are 10-20"),
        ("update-vnic a/eth0 edge,macs,vlan=21", "allowed VLANs are 10-20"),
        ("profile b vnic:eth0=edge,other,vlan=10", "outside the allowed pools macs"),
        ("vnic a/eth1 edge,02:aa:00:00:00:01,vlan=10", "outside the allowed pools macs"),
        ("vnic a/eth1 edge,macs,vlan=10,macs=02:aa:00:00:00:01", "outside the allowed pools macs"),
        ("vnic a/eth1 edge,macs,vlan=10,macs=any", "may use any MAC"),
        ("vnic a/eth1 edge,macs,vlan=10,address=10.0.1.5/24", "outside the allowed prefixes"),
        ("vnic a/eth1 edge,macs,vlan=10,sources=10.0.0.0/23", "outside the allowed prefixes"),
        ("profile b template=u", "outside the allowed prefixes"),
        ("update-template t updating vnic:eth0=edge,macs,vlan=9", "allowed VLANs are 10-20"),
        ("vhba a/hba1 fast,hosts", "outside the allowed pools wwns"),
        ("vhba a/hba1 fast,50:00:00:00:00:00:09:01+50:00:00:00:00:00:00:08", "outside the allowed pools wwns"),
        ("template v vhba:hba0=fast,hosts", "the allowed pools are wwns"),
    ] {
        assert_refused(&mut cluster, line, "NOT_ALLOWED_ON_NETWORK", text);
    }
}

#[test]
fn a_vnic_cannot_escape_the_restrictions_of_its_lan() {
    let mut cluster = cluster();
    cluster.run("update-lan edge enforce peers=02:aa:00:00:00:01 d1=lan2");
    for (vnic, text) in [
        ("macs,sources=0.0.0.0/0", "it has allowed sources"),
        ("macs,macs=any", "it has additional MACs"),
        ("02:aa:00:00:00:01", "one of the LAN's peers"),
    ] {
        assert_refused(&mut cluster, &format!("vnic a/eth0 edge,{vnic}"), "NOT_ALLOWED_ON_NETWORK", text);
    }
}

#[test]
fn a_limit_that_would_exclude_adapters_lists_them() {
    let mut cluster = cluster();
    cluster.run("vnic a/eth0 edge,macs,vlan=20\nvhba a/hba0 fast,wwns");
    for (line, adapter) in [
        ("update-lan edge vlans=10 d1=lan2", "profiles/a/vnics/eth0"),
        ("update-lan dev vlans=11 d1=lan1 d2=lan1", "templates/web/vnics/eth1"),
        ("update-san fast pools=hosts d1=fc0 d2=fc0", "profiles/a/vhbas/hba0"),
    ] {
        assert_refused(&mut cluster, line, "ADAPTERS_EXCLUDED", adapter);
    }
}

#[test]
fn limits_and_restrictions_follow_a_rename_and_prevent_a_deletion() {
    let mut cluster = cluster();
    cluster.run("update-lan edge pools=other list=web d1=lan2\nvnic a/eth0 prod,macs,list=web");
    cluster.run("rename accessLists/web www\nrename pools/other second\nrename pools/wwns ours");
    assert_refused(&mut cluster, "delete pools/second", "RESOURCE_IN_USE", "lans/edge");
    assert_refused(&mut cluster, "delete pools/ours", "RESOURCE_IN_USE", "sans/fast");
    assert_refused(&mut cluster, "delete accessLists/www", "RESOURCE_IN_USE", "eth0, lans/edge");
    cluster.run("delete lans/edge\ndelete-vnic a/eth0\ndelete accessLists/www");
    assert!(cluster.tell("vnic a/eth0 prod,macs,list=www").is_err());
}

#[test]
fn an_access_list_has_at_most_64_rules() {
    let mut cluster = cluster();
    cluster.run(&format!("update-list web rules={}", "allow_in+".repeat(64)));
    let rejection = cluster.tell(&format!("update-list web rules={}", "allow_in+".repeat(65))).unwrap_err();
    assert!(rejection.to_string().contains("at most 64"), "{rejection}");
}
