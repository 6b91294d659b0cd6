//! Tests that the stored form of a state stays the same, octet by octet: disks must stay readable, and directors of
//! neighbouring releases compare their states. Only a new field that has a value may change the hash.

use twinrail_proto::domain::{Name, Pool, PoolRanges, Wwn};
use twinrail_raft_store::state::{Operation, Vocabulary};

use super::state_support::{CLUSTER, Cluster};

#[test]
fn a_state_is_written_as_before() {
    let mut cluster = Cluster::new(CLUSTER);
    for line in [
        "template base initial vnic:eth0=prod,macs,mtu=9000,vlan=10,qos=gold vnic:eth1=prod,macs,trunk=10+20 vhba:hba0=fast,wwns,qos=gold",
        "profile stored template=base vnic:eth2=prod,02:aa:00:00:00:01 vhba:hba1=fast,wwns",
        "profile plain vnic:eth0=prod,macs",
    ] {
        cluster.tell(line).expect(line);
    }
    assert_eq!(format!("{:016x}", cluster.state.hash()), "889b6d5775ec05bf");
}

#[test]
fn names_that_an_older_director_cannot_read_wait_for_its_upgrade() {
    let needed = |wwn: &str| {
        let (name, wwn): (Name, Wwn) = ("wwns".parse().unwrap(), wwn.parse().unwrap());
        let ranges = PoolRanges::Wwn(vec![(wwn, wwn)]);
        Operation::CreatePool(Pool { name, ranges, quarantine_seconds: 0 }).vocabulary()
    };
    assert_eq!(needed("50:01:43:80:00:00:00:01"), Vocabulary::FIRST_RELEASE);
    assert_eq!(needed("c0:03:ff:00:00:00:00:01"), Vocabulary::RESTS);
}
