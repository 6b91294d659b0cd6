//! Tests that the stored form of a state stays the same, byte by byte: disks must stay readable, and directors of
//! neighbouring releases compare their states. Only a new field that has a value may change the hash.

use bytes::Bytes;
use twinrail_proto::domain::{
    AllowedMacs, ChapSecret, KeyId, MacSource, Name, Pool, PoolRanges, Revision, SanSpec, Server, VnicSettings, Wwn,
};
use twinrail_raft_store::packed::{decode, encode};
use twinrail_raft_store::proposal::Proposal;
use twinrail_raft_store::state::{Operation, Rejection, State, VnicSpec, Vocabulary};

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
fn names_that_an_older_director_cannot_read_wait_for_its_upgrade() {
    let needed = |wwn: &str| {
        let (name, wwn): (Name, Wwn) = ("wwns".parse().unwrap(), wwn.parse().unwrap());
        let ranges = PoolRanges::Wwn(vec![(wwn, wwn)]);
        Operation::CreatePool(Pool { name, ranges, quarantine_seconds: 0, description: Default::default() })
            .vocabulary()
    };
    assert_eq!(needed("50:01:43:80:00:00:00:01"), Vocabulary::RELEASE_0_1);
    assert_eq!(needed("c0:03:ff:00:00:00:00:01"), Vocabulary::SAN_ADDRESSING);
}

#[test]
fn further_macs_wait_for_the_upgrade_of_all_directors_and_are_stored() {
    let name: Name = "web".parse().unwrap();
    for (allowed, needed) in [(&[][..], Vocabulary::RELEASE_0_1), (&["any"], Vocabulary::ALLOWED_MACS)] {
        let settings =
            VnicSettings { allowed_macs: AllowedMacs::parse(allowed).unwrap(), ..VnicSettings::on(name.clone()) };
        let spec = VnicSpec::new(settings, MacSource::Pool(name.clone()));
        let update = Operation::UpdateVnic { profile: name.clone(), name: name.clone(), spec, if_match: None };
        assert_eq!(update.vocabulary(), needed);
        assert_eq!(decode::<Operation>(&encode(&update).unwrap()).unwrap(), update);
    }
}

#[test]
fn mutual_chap_and_chap_of_a_vhba_wait_for_the_upgrade_of_all_directors_and_are_stored() {
    let chap = ChapSecret { user: "db".into(), secret: "long enough to be one".into() };
    let plain = SanSpec { chap: Some(chap.clone()), ..SanSpec::plain("array".parse().unwrap(), [].into()) };
    let mutual = SanSpec { target_chap: Some(chap.clone()), ..plain.clone() };
    let own = SanSpec { vhba_chap: [("5001438000000001".parse().unwrap(), chap)].into(), ..plain.clone() };
    for (san, needed) in
        [(plain, Vocabulary::RELEASE_0_1), (mutual, Vocabulary::EXTENDED_CHAP), (own, Vocabulary::EXTENDED_CHAP)]
    {
        let create = Operation::CreateSan(san);
        assert_eq!(create.vocabulary(), needed);
        assert_eq!(decode::<Operation>(&encode(&create).unwrap()).unwrap(), create);
    }
}

#[test]
fn an_operation_needs_the_highest_level_of_its_parts() {
    let cluster = Cluster::new(CLUSTER);
    let Operation::CreateServer(plain) = cluster.command("server s9").operation else { panic!("not a server") };
    let with_key = Server { key: Some(KeyId([7; 16])), ..plain.clone() };
    let with_speed = Server { rail_mbps: Some(10_000), ..with_key.clone() };
    let needed = |server: &Server| Operation::CreateServer(server.clone()).vocabulary();
    assert_eq!(needed(&plain), Vocabulary::RELEASE_0_1);
    assert_eq!(needed(&with_key), Vocabulary::ACCESS);
    assert_eq!(needed(&with_speed), Vocabulary::RELEASE_0_3);
    let update = Operation::UpdateServer { server: with_key, if_match: None };
    assert_eq!(update.vocabulary(), Vocabulary::RELEASE_0_1, "an update ignores the key");
}
