//! Tests of every rejection: its reason, kind, field, resource and part of its text. `state_support` checks for each
//! line that the state is unchanged and that a preview gives the same result.

use std::collections::BTreeSet;

use super::state_support::{CLUSTER, Cluster};
use RejectionKind::*;
use twinrail_proto::domain::SanDisk;
use twinrail_raft_store::state::{Operation, RejectionKind};

/// What was done before, the line that is refused, and how.
struct Case {
    before: &'static str,
    line: &'static str,
    expected: (RejectionKind, &'static str, Option<&'static str>, Option<&'static str>),
    says: &'static str,
}

const WEB: &str = "profile web-1 template=web";
const BOUND: &str = "profile web-1 template=web\nbind web-1 s1 eth0=d1>d2 eth1=d1>d2";
const RELEASING: &str = "profile web-1 template=web\nbind web-1 s1 eth0=d1>d2\nrelease web-1 s2";
const VM: &str = "profile v vnic:eth0=prod,macs vm\nbind v s1 eth0=d1";
const STORED: &str = "profile db vhba:hba0=fast,wwns\nbind db s1 hba0=d1>d2";

macro_rules! case {
    ($before:expr, $line:expr => $kind:ident, $reason:literal, $field:expr, $resource:expr, $says:literal) => {
        Case { before: $before, line: $line, expected: ($kind, $reason, $field, $resource), says: $says }
    };
}

/// About requests, references and values.
const VALUES: &[Case] = &[
    case!("", "lan x request=" => InvalidArgument, "REQUEST_ID_MALFORMED", Some("request_id"), None, "empty"),
    case!("lan x request=r intent=1", "lan y request=r intent=2" => InvalidArgument, "REQUEST_ID_REUSED",
        Some("request_id"), None, "another operation"),
    case!("", "recall request=r" => Aborted, "REQUEST_NOT_REMEMBERED", Some("request_id"), None, "'r'"),
    case!("", "cancel-upgrade" => FailedPrecondition, "TASK_REFUSED", None, None, "no upgrade is running"),
    case!(STORED, "snapshot db s" => FailedPrecondition, "STORAGE_REFUSED", None, None, "no writable mount"),
    case!("", "found other" => FailedPrecondition, "OTHER_CLUSTER", Some("cluster"), None, "'demo', not 'other'"),
    case!("", "qos bad priority=8" => InvalidArgument, "INVALID_VALUE", Some("qos_policy.priority"), None, "0 to 7"),
    case!("", "qos bad min=2 max=1" => InvalidArgument, "INVALID_VALUE", Some("qos_policy.min_mbps"), None, "above"),
    case!("", "server bad max=0" => InvalidArgument, "INVALID_VALUE", Some("server.max_adapters"), None, "1 to 256"),
    case!("", "server bad a=10.9.0.1 b=255.255.255.255" => InvalidArgument, "INVALID_VALUE", Some("server.rails.b"), None,
        "not a unicast host address"),
    case!("", "director bad id=9 api=host:0" => InvalidArgument, "INVALID_VALUE", Some("director.api_address"), None,
        "host:port"),
    case!("", "director bad id=9 api=:7400" => InvalidArgument, "INVALID_VALUE", Some("director.api_address"), None, "host:port"),
    case!("", "director bad id=9 store=é" => InvalidArgument, "INVALID_VALUE", Some("director.store_id"), None, "'é'"),
    case!("", "lan bad d1=" => InvalidArgument, "INVALID_VALUE", Some("lan.uplinks[d1]"), None, "empty"),
    case!("", "claim-director 77 x" => InvalidArgument, "INVALID_VALUE", Some("id"), None, "77"),
    case!("", "delete-profile web-9" => NotFound, "RESOURCE_NOT_FOUND", None, Some("profiles/web-9"), "no profile 'web-9'"),
    case!("", "profile p vnic:eth0=nowhere,macs" => NotFound, "RESOURCE_NOT_FOUND", Some("profile.vnics[eth0].lan"),
        Some("lans/nowhere"), "no LAN 'nowhere'"),
    case!(WEB, "bind web-1 s9" => NotFound, "RESOURCE_NOT_FOUND", Some("server"), Some("servers/s9"), "no server 's9'"),
    case!(BOUND, "release web-1 s9" => NotFound, "RESOURCE_NOT_FOUND", Some("server"), Some("servers/s9"), "no server 's9'"),
    case!("", "lan prod" => AlreadyExists, "RESOURCE_EXISTS", None, Some("lans/prod"), "already exists"),
    case!("", "update-lan prod etag=1" => Aborted, "STALE_ETAG", Some("etag"), Some("lans/prod"), "revision 6"),
    case!("finalize 16", "update-lan prod planned=1" => Aborted, "PLAN_OUTDATED", None, Some("lans/prod"), "try again"),
    case!("update-server s1 maintenance", "batch profile p | bind p s1 |" => FailedPrecondition, "SERVER_IN_MAINTENANCE", None,
        Some("servers/s1"), "profiles/p: server 's1' is in maintenance"),
    case!(WEB, "delete pools/macs" => FailedPrecondition, "RESOURCE_IN_USE", None, Some("pools/macs"), "web-1/vnics/eth1"),
    case!("timing 20 4 200 4000", "timing-after 20 4 200 5000 30 4 200 4000" => Aborted, "TIMING_CHANGED",
        Some("cluster.timing"), None, "modified concurrently"),
    case!("", "delete failovers/f-1" => InvalidArgument, "NOT_DELETABLE", None, Some("failovers/f-1"), "a record"),
    case!("", "director d9 id=1 a=10.9.0.1 b=10.9.0.2" => AlreadyExists, "DIRECTOR_ID_TAKEN", Some("director.id"),
        Some("directors/d1"), "belongs to director 'd1'"),
    case!("", "update-director d1 id=9" => InvalidArgument, "FIELD_IMMUTABLE", Some("director.id"), Some("directors/d1"), "is 1"),
    case!("server s8 a=10.9.0.1 b=10.9.0.2", "server s9 a=10.9.0.2 b=10.9.0.3" => AlreadyExists, "ADDRESS_TAKEN",
        Some("server.rails.a"), Some("servers/s8"), "10.9.0.2"),
    case!("claim-director 1 one", "claim-director 1 two" => PermissionDenied, "DIRECTOR_CLAIMED", None, Some("directors/d1"),
        "another store"),
    case!("attach s9 m 10.9.0.1 10.9.0.2", "attach s9 n 10.9.0.1 10.9.0.2" => PermissionDenied, "SERVER_CLAIMED", None,
        Some("servers/s9"), "another machine"),
    case!("join s9 key=1 token=1", "attach s9 m 10.9.0.1 10.9.0.2 key=2" => PermissionDenied, "SERVER_CLAIMED", None,
        Some("servers/s9"), "another machine"),
    case!("attach s9 m 10.9.0.1 10.9.0.2 key=1\nforget-machine s9\njoin s9 key=2 token=1", "attach s9 m 10.9.0.1 10.9.0.2 key=1" =>
        PermissionDenied, "SERVER_CLAIMED", None, Some("servers/s9"), "another machine"),
    case!("join s9 key=1 token=1", "join s9 key=2 token=2" => PermissionDenied, "SERVER_CLAIMED", None, Some("servers/s9"), "another"),
    case!("join s9 key=1 token=1", "attach s8 m 10.9.0.1 10.9.0.2 key=1" => PermissionDenied, "KEY_REVOKED", None,
        Some("servers/s8"), "another server's"),
    case!("join s9 key=1 token=1\ndelete-server s9", "attach s9 m 10.9.0.1 10.9.0.2 key=1" => PermissionDenied, "KEY_REVOKED", None,
        Some("servers/s9"), "revoked"),
    case!("join s9 key=1 token=1\nforget-machine s9", "join s9 key=1 token=2" => PermissionDenied, "KEY_REVOKED", None,
        Some("servers/s9"), "revoked"),
    case!("join s9 key=1 token=1\nforget-machine s9", "join s9 key=2 token=1" => PermissionDenied, "TOKEN_SPENT", None,
        Some("servers/s9"), "used before"),
    case!("attach s9 m 10.9.0.1 10.9.0.2\nforget-machine s9", "attach s9 m 10.9.0.3 10.9.0.4" => PermissionDenied,
        "MACHINE_FORGOTTEN", None, Some("servers/s9"), "an empty `state_dir`"),
    case!("attach s9 m 10.9.0.1 10.9.0.2\nrename servers/s9 s8", "server s9" => AlreadyExists, "FORMER_NAME", None,
        Some("servers/s8"), "in its configuration"),
    case!("", "director d9 id=9 a=10.9.0.1 b=10.1.0.2" => AlreadyExists, "ADDRESS_TAKEN", Some("director.rails.b"),
        Some("directors/d2"), "10.1.0.2"),
];

/// About identities, pools and templates.
const IDENTITIES: &[Case] = &[
    case!(WEB, "profile p vnic:eth0=prod,02:00:00:00:00:01" => AlreadyExists, "IDENTITY_IN_USE",
        Some("profile.vnics[eth0].fixed_mac"), Some("profiles/web-1/vnics/eth0"), "02:00:00:00:00:01"),
    case!("profile p vnic:eth0=prod,macs\ndelete-profile p", "profile p vnic:eth0=prod,02:00:00:00:00:01" =>
        FailedPrecondition, "IDENTITY_IN_QUARANTINE", Some("profile.vnics[eth0].fixed_mac"), None, "another 60 s"),
    case!("pool one mac=02:cc:00:00:00:01-02:cc:00:00:00:01", "profile p vnic:a=prod,one vnic:b=prod,one" =>
        ResourceExhausted, "POOL_EXHAUSTED", Some("profile.vnics[b].mac_pool"), Some("pools/one"), "'one' is exhausted"),
    case!("", "profile p vnic:a=prod,wwns" => InvalidArgument, "WRONG_POOL_KIND", Some("profile.vnics[a].mac_pool"),
        Some("pools/wwns"), "MACs"),
    case!("", "profile p vhba:a=fast,macs" => InvalidArgument, "WRONG_POOL_KIND", Some("profile.vhbas[a].wwn_pool"),
        Some("pools/macs"), "WWNs"),
    case!("", "pool more wwn=50:00:00:00:00:00:00:08-50:00:00:00:00:00:00:09" => InvalidArgument, "POOLS_OVERLAP",
        Some("pool.wwn.ranges[0]"), Some("pools/wwns"), "'wwns'"),
    case!(WEB, "update-pool macs mac=02:00:00:00:00:02-02:00:00:00:00:08" => FailedPrecondition, "POOL_RANGE_IN_USE",
        Some("pool.ranges"), Some("pools/macs"), "02:00:00:00:00:01"),
    case!(WEB, "vnic web-1/eth0 prod,macs" => AlreadyExists, "ADAPTER_EXISTS", Some("vnic"),
        Some("profiles/web-1/vnics/eth0"), "already exists"),
    case!(WEB, "profile p template=web vnic:eth1=prod,macs" => AlreadyExists, "ADAPTER_EXISTS", Some("profile.vnics[eth1]"),
        Some("profiles/p/vnics/eth1"), "already exists"),
    case!(WEB, "delete-vnic web-1/eth9" => NotFound, "ADAPTER_NOT_FOUND", None, Some("profiles/web-1/vnics/eth9"), "eth9"),
    case!(WEB, "delete-vhba web-1/eth0" => NotFound, "ADAPTER_NOT_FOUND", None, Some("profiles/web-1/vhbas/eth0"), "eth0"),
    case!(WEB, "update-vnic web-1/eth0 dev,macs" => FailedPrecondition, "RULED_BY_TEMPLATE", None,
        Some("profiles/web-1/vnics/eth0"), "'web'"),
    case!("profile p template=web vnic:own=prod,macs", "update-template web updating vnic:own=prod,macs" =>
        FailedPrecondition, "TEMPLATE_CONFLICT", Some("template.vnics[own]"), Some("profiles/p/vnics/own"), "not from template"),
    case!("template once vnic:eth0=prod,macs\nprofile p template=once", "update-template once updating" =>
        FailedPrecondition, "TEMPLATE_MODE_FIXED", Some("template.mode"), Some("templates/once"), "(1)"),
];

/// About bindings and homes.
const BINDINGS: &[Case] = &[
    case!(BOUND, "bind web-1 s2" => FailedPrecondition, "PROFILE_ALREADY_BOUND", None, Some("profiles/web-1"), "'s1'"),
    case!(RELEASING, "bind web-1 s2" => FailedPrecondition, "PROFILE_ALREADY_BOUND", None, Some("profiles/web-1"), "'s1'"),
    case!(BOUND, "delete-profile web-1" => FailedPrecondition, "PROFILE_STILL_BOUND", None, Some("profiles/web-1"), "'s1'"),
    case!(BOUND, "cancel web-1" => FailedPrecondition, "NOTHING_PENDING", None, Some("profiles/web-1"), "no pending move"),
    case!(RELEASING, "cancel web-1" => FailedPrecondition, "NOTHING_PENDING", None, Some("profiles/web-1"), "has begun"),
    case!(WEB, "release web-1 s1" => FailedPrecondition, "PROFILE_NOT_BOUND", None, Some("profiles/web-1"), "deploy it"),
    case!(BOUND, "release web-1 s1" => InvalidArgument, "SAME_SERVER", Some("server"), Some("profiles/web-1"), "'s1'"),
    case!(WEB, "bind web-1 s3" => FailedPrecondition, "SERVER_IS_SPARE", Some("server"), Some("servers/s3"), "a spare"),
    case!("profile p template=web vnic:own=prod,macs", "bind p s2" => ResourceExhausted, "SERVER_FULL", Some("server"),
        Some("servers/s2"), "3 adapters, but its limit is 2"),
    case!("profile p template=web vnic:own=prod,macs\nbind p s1", "release p s2" => ResourceExhausted, "SERVER_FULL",
        Some("server"), Some("servers/s2"), "3 adapters"),
    case!(RELEASING, "update-server s2 max=1" => ResourceExhausted, "SERVER_FULL", Some("server"), Some("servers/s2"), "its limit is 1"),
    case!("profile p template=web\nprofile q template=web\nbind p s1", "bind q s1" => FailedPrecondition,
        "DEVICE_NAME_TAKEN", None, Some("servers/s1"), "'eth0'"),
    case!("profile p template=web\nprofile q vnic:eth5=prod,macs\nbind p s1\nbind q s1",
        "update-template web updating vnic:eth5=prod,macs" => FailedPrecondition, "DEVICE_NAME_TAKEN", None,
        Some("servers/s1"), "'eth5'"),
    case!("profile p vnic:a=prod,macs\nprofile q vnic:b=prod,macs\nbind p s1\nbind q s2\nrelease q s1",
        "vnic p/b prod,macs" => FailedPrecondition, "DEVICE_NAME_TAKEN", None, Some("servers/s1"), "'b'"),
    case!("profile p vnic:a=prod,macs,address=10.0.0.5/24\nprofile q vnic:b=prod,macs,vlan=99,address=10.0.0.5/24\nbind p s1",
        "bind q s1" => FailedPrecondition, "SUBNET_CONFLICT", None, Some("servers/s1"),
        "q/b is in 10.0.0.0/24 on VLAN 99 of LAN prod, and p/a is in 10.0.0.0/24 on LAN prod"),
    case!(RELEASING, "delete-server s2" => FailedPrecondition, "RESOURCE_IN_USE", None, Some("servers/s2"), "profiles/web-1"),
    case!(RELEASING, "complete web-1 s1 revision=1" => Aborted, "STALE_RELEASE", None, Some("profiles/web-1"), "after 1"),
    case!(BOUND, "complete web-1 s1" => Aborted, "STALE_RELEASE", None, Some("profiles/web-1"), "active"),
    case!(BOUND, "move web-1 release" => Aborted, "STALE_MOVE", None, Some("profiles/web-1"), "not at this step"),
    case!(BOUND, "move web-1 prepare s2" => FailedPrecondition, "NOT_A_VM", None, Some("profiles/web-1"), "virtual machine"),
    case!(RELEASING, "move web-1 prepare s2" => FailedPrecondition, "MOVE_IN_PROGRESS", None, Some("profiles/web-1"), "moving"),
    case!(VM, "update-profile v" => FailedPrecondition, "VM_DEPLOYED", None, Some("profiles/v"), "undeploy it"),
    case!("profile v vm\nbind v s1\nmove v prepare s2", "release v" => FailedPrecondition, "LIVE_MOVE_PREPARED", None,
        Some("profiles/v"), "'s2'"),
    case!("template t updating service=web\nprofile p template=t", "update-profile p service=db" => FailedPrecondition,
        "SET_BY_TEMPLATE", None, Some("templates/t"), "service"),
    case!(BOUND, "homes web-1/eth0=d2@9" => Aborted, "STALE_EPOCH", None, Some("profiles/web-1/vnics/eth0"), "epoch 1"),
    case!(WEB, "bind web-1 s1 eth0=d1@1" => Aborted, "STALE_EPOCH", None, Some("profiles/web-1/vnics/eth0"), "epoch 0"),
    case!("enforce\nupdate-qos gold min=81\nspeeds servers/s1=100\nprofile p template=web", "bind p s1" => ResourceExhausted,
        "BANDWIDTH_EXCEEDED", None, Some("servers/s1"),
        "guarantees of 81 Mb/s in total do not fit one rail of server 's1', which allows 80 Mb/s (80 % of 100 Mb/s)"),
    case!(BOUND, "homes #99=d1" => NotFound, "ADAPTER_GONE", None, None, "99"),
    case!(BOUND, "homes web-1/eth0=d2 web-1/eth0=d2" => InvalidArgument, "ADAPTER_NAMED_TWICE", None, None, "twice"),
    case!("profile p vnic:a=prod,macs\nprofile q vnic:b=prod,macs", "bind p s1 #2=d1" => InvalidArgument,
        "FOREIGN_ADAPTER", None, Some("profiles/q/vnics/b"), "not in profile 'p'"),
    case!(WEB, "homes web-1/eth0=d1" => FailedPrecondition, "HOME_WITHOUT_SERVER", None, Some("profiles/web-1/vnics/eth0"), "no server"),
    case!(BOUND, "homes web-1/eth0=d4" => FailedPrecondition, "DIRECTOR_UNFIT", None, Some("directors/d4"), "a witness"),
    case!(BOUND, "homes web-1/eth1=d3" => FailedPrecondition, "DIRECTOR_UNFIT", None, Some("directors/d3"), "lans/dev"),
    case!(STORED, "homes db/hba0=d3" => FailedPrecondition, "DIRECTOR_UNFIT", None, Some("directors/d3"), "sans/fast"),
    case!("update-director d2 id=2 drained\nprofile web-1 template=web\nbind web-1 s1 eth0=d1", "homes web-1/eth0=d2" =>
        FailedPrecondition, "DIRECTOR_UNFIT", None, Some("directors/d2"), "drained"),
    case!("lan edge vlans=10", "profile p vnic:a=edge,macs" => FailedPrecondition, "NOT_ALLOWED_ON_NETWORK", None,
        Some("lans/edge"), "profiles/p/vnics/a"),
    case!(WEB, "update-lan dev vlans=11" => FailedPrecondition, "ADAPTERS_EXCLUDED", None, None, "profiles/web-1/vnics/eth1"),
    case!("", "cancel-ca" => FailedPrecondition, "CA_ROTATION_REFUSED", None, None, "no rotation"),
    case!("grace 1h", "delete-director d2" => FailedPrecondition, "DIRECTOR_HAS_GRACE", None, Some("directors/d2"),
        "confirm-off d2"),
    case!(BOUND, "delete-director d1" => FailedPrecondition, "DIRECTOR_IS_HOME", None, Some("directors/d1"), "and 1 more"),
    case!(BOUND, "update-director d1 id=1 role=witness" => FailedPrecondition, "DIRECTOR_IS_HOME", None, Some("directors/d1"), "drain"),
    case!(BOUND, "update-lan prod d2=lan0" => FailedPrecondition, "UPLINK_IN_USE", Some("lan.uplinks[d1]"), Some("directors/d1"), "eth0"),
    case!(STORED, "update-san fast d2=fc0" => FailedPrecondition, "UPLINK_IN_USE", Some("san.uplinks[d1]"), Some("directors/d1"), "hba0"),
    case!("delete-director d2\ndelete-director d3", "delete-director d1" => FailedPrecondition, "LAST_DIRECTOR", None,
        Some("directors/d1"), "last one"),
    case!("profile web-1 template=web\nbind web-1 s1 eth0=d1\nhomes web-1/eth0=d2 receipt=d2",
        "carried f-18 d1 carrying=web-1/eth0:5" => InvalidArgument, "NOT_IN_RECEIPT", None, Some("failovers/f-18"), "'d1'"),
    case!(BOUND, "homes web-1/eth0=d2 receipt=d2 stray=web-1/eth1" => InvalidArgument, "RECEIPT_MISMATCH", None, None, "adapter 2"),
];

#[test]
fn each_rejection_says_what_was_wrong_and_where() {
    for case in VALUES.iter().chain(IDENTITIES).chain(BINDINGS) {
        let mut cluster = Cluster::new(CLUSTER);
        cluster.run(case.before);
        let Err(rejection) = cluster.tell(case.line) else { panic!("{} was accepted", case.line) };
        let resource = rejection.resource();
        let actual = (rejection.kind(), rejection.reason(), rejection.field(), resource.as_deref());
        assert_eq!(actual, case.expected, "{}: {rejection}", case.line);
        assert!(rejection.to_string().contains(case.says), "{}: {rejection}", case.line);
    }
}

/// Reads the reasons from the source, so that a new rejection without a test is noticed. Limits have tests of their own.
#[test]
fn no_rejection_is_without_a_test() {
    let source = include_str!("../../src/state/rejection/classify.rs");
    let quoted = source.split('"').skip(1).step_by(2);
    let reasons: BTreeSet<&str> =
        quoted.filter(|text| !text.is_empty() && text.chars().all(|c| c == '_' || c.is_ascii_uppercase())).collect();
    let tested = VALUES.iter().chain(IDENTITIES).chain(BINDINGS).map(|case| case.expected.1);
    let tested: BTreeSet<&str> = tested.chain(["LIMIT_REACHED", "QUARANTINE_FULL"]).collect();
    assert_eq!(reasons, tested);
}

#[test]
fn a_disk_of_a_file_san_may_only_grow() {
    let mut cluster = Cluster::new(CLUSTER);
    let mut tell = |verb, octets, block_length| {
        let mut command = cluster.command(&format!("{verb} store"));
        if let Operation::CreateSan(san) | Operation::UpdateSan { san, .. } = &mut command.operation {
            san.uplinks.insert("d1".parse().unwrap(), "file:/san".parse().unwrap());
            san.disks.insert("root".parse().unwrap(), SanDisk { octets, block_length });
        }
        cluster.apply(&command).map(drop).map_err(|it| it.to_string())
    };
    assert_eq!((tell("san", 1 << 20, 4096), tell("update-san", 2 << 20, 4096)), (Ok(()), Ok(())));
    assert!(tell("update-san", 4 << 20, 512).unwrap_err().contains("specify block=4096"));
    assert!(tell("update-san", 1 << 20, 4096).unwrap_err().contains("has 2097152 bytes and cannot shrink"));
}

#[test]
fn rejections_travel() {
    let mut cluster = Cluster::new(CLUSTER);
    let rejection = cluster.tell("homes #99=d1").unwrap_err();
    let json = serde_json::to_string(&rejection).unwrap();
    assert_eq!(json, r#"{"adapter_gone":{"adapter":99}}"#);
    assert_eq!(serde_json::from_str::<twinrail_raft_store::state::Rejection>(&json).unwrap(), rejection);
}
