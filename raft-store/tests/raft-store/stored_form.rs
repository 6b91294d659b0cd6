//! Tests that the stored form of a state stays the same, byte by byte: disks must stay readable, and directors of
//! neighbouring releases compare their states. Only a new field that has a value may change the hash.

use bytes::Bytes;
use twinrail_proto::domain::{LunNumber, Revision};
use twinrail_raft_store::packed::{decode, encode};
use twinrail_raft_store::proposal::Proposal;
use twinrail_raft_store::state::{Operation, Rejection, State, Vocabulary};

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

/// An entry of a log, and the encoded rejection that it got.
type Entry = (Revision, Proposal, Option<Bytes>);

/// The file has the commands of the golden scripts of `f83b268`, as that release encoded them: a log for each script, with the
/// encoded profiles at its end. Never write it anew.
#[test]
fn logs_of_the_first_release_are_read_and_applied_alike() {
    let logs: Vec<(Vec<Entry>, Bytes)> = rmp_serde::from_slice(include_bytes!("f83b268.msgpack")).unwrap();
    assert_eq!(logs.len(), 7);
    for (log, profiles) in logs {
        let mut state = State::default();
        for (revision, proposal, rejected) in log {
            let command = proposal.command().unwrap().into_owned();
            assert!(Proposal::new(command.clone()).unwrap() == proposal, "{command:?} is written in another way");
            let then = rejected.as_ref().map(|it| decode::<Rejection>(it).unwrap());
            assert_eq!(then.as_ref().map(|it| encode(it).unwrap().into()), rejected, "{then:?}");
            let now = state.apply(revision, &command).err();
            assert_eq!(now.map(|it| it.reason()), then.map(|it| it.reason()), "{command:?}");
        }
        assert_eq!(encode(state.profiles()).unwrap(), profiles);
    }
}

#[test]
fn an_operation_needs_the_highest_level_of_its_parts() {
    let cluster = Cluster::new(CLUSTER);
    let create = cluster.command("profile p vhba:hba0=fast,wwns").operation;
    assert_eq!(create.vocabulary(), Vocabulary::OLDEST);
    let Operation::CreateProfile { name, mut spec } = create else { panic!("not a profile") };
    spec.vhbas.values_mut().for_each(|vhba| _ = vhba.luns.shared.insert(LunNumber::new(1).unwrap()));
    assert_eq!(Operation::CreateProfile { name, spec }.vocabulary(), Vocabulary::RELEASE_0_6);
}
