//! Golden tests of the output for resources with nested tables.

use std::time::{Duration, SystemTime};

use prost_types::Timestamp;
use twinrail_proto::grpc::v1;

use super::application::state_summary;
use crate::output::describe;

const START: i64 = 1_700_000_000;

fn now() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(START as u64 + 300)
}

fn at(millis: i32) -> Option<Timestamp> {
    Some(Timestamp { seconds: START, nanos: millis * 1_000_000 })
}

fn home(director: &str, successors: &[&str]) -> Option<v1::Home> {
    let successors = successors.iter().map(ToString::to_string).collect();
    Some(v1::Home { director: director.into(), epoch: 4, successors, fallbacks: Vec::new() })
}

#[test]
#[allow(clippy::needless_update, reason = "a new setting needs no line here")]
fn a_profile() {
    let vnic = v1::Vnic {
        name: "profiles/web-1/vnics/eth0".into(),
        adapter_id: 7,
        mac: "02:00:5e:10:00:01".into(),
        mac_source: Some(v1::vnic::MacSource::MacPool("pools/macs".into())),
        lan: "lans/prod".into(),
        vlan: Some(v1::Vlan { mode: Some(v1::vlan::Mode::Access(10)) }),
        mtu: Some(9000),
        qos_policy: "qosPolicies/gold".into(),
        home: home("directors/d1", &["directors/d2", "directors/d3"]),
        etag: "42".into(),
        device: Some(v1::Device {
            state: v1::DeviceState::Failed.into(),
            problem: "the name is taken".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let vhba = v1::Vhba {
        name: "profiles/web-1/vhbas/hba0".into(),
        adapter_id: 8,
        wwpn: "50:01:43:80:00:00:00:01".into(),
        wwnn: "50:01:43:80:00:00:00:02".into(),
        wwn_source: None,
        san: "sans/array".into(),
        home: home("", &[]),
        etag: "42".into(),
        lun_mask: vec![0, 7],
        boot_lun: Some(0),
        ..Default::default()
    };
    let profile = v1::Profile {
        name: "profiles/web-1".into(),
        template: "templates/web".into(),
        vnics: [("eth0".into(), vnic)].into(),
        vhbas: [("hba0".into(), vhba)].into(),
        binding: Some(v1::Binding {
            server: "servers/s1".into(),
            state: v1::BindingState::Releasing.into(),
            target: "servers/s4".into(),
            ..Default::default()
        }),
        etag: "42".into(),
        create_time: at(0),
        update_time: at(123),
        ..Default::default()
    };
    insta::assert_snapshot!(describe(&profile, now()));
    insta::assert_snapshot!(describe(&profile.vnics["eth0"], now()));
    insta::assert_snapshot!(describe(&profile.vhbas["hba0"], now()));
}

fn problem(text: &str) -> Option<v1::Problem> {
    Some(v1::Problem { text: text.into(), ..Default::default() })
}

fn failed_move() -> v1::ProfileMove {
    v1::ProfileMove {
        live: false,
        failure: None,
        profile: "profiles/web-1".into(),
        from: "servers/s1".into(),
        to: "servers/s2".into(),
        state: v1::MoveState::Failed.into(),
        server_lost: false,
        begin_time: at(0),
        steps: [("stop", 120), ("release", 31)].map(|(phase, ms)| v1::PhaseTime { phase: phase.into(), ms }).into(),
        problem: problem("nginx.service failed: port 80 is in use"),
    }
}

#[test]
fn an_application() {
    let step = |name: &str, state: v1::StepState, ms, problem| v1::ApplicationStep {
        name: name.into(),
        state: state.into(),
        ms,
        problem,
    };
    let options = super::application::tests::options(
        "--mount data,vhba=hba0,lun=1,noatime --mount static,vhba=hba0,lun=2,partition=1,read-only --service nginx \
         --on-server-loss spare --spare-label rack=r1 --on-failure move --apart web --spare-old-server --maintenance",
    );
    let words: super::vnic::VnicWords =
        "eth0,lan=prod,mac-pool=macs,ip-pool=ips,route=default@10.0.0.1,device-name=web0".parse().unwrap();
    let vnic = v1::Vnic { addresses: vec!["10.0.0.5/24".into(), "2001:db8::5/64".into()], ..words.vnic().unwrap().1 };
    let profile = v1::Profile {
        name: "profiles/web-1".into(),
        vnics: [("eth0".into(), vnic.clone())].into(),
        application: Some(v1::ApplicationStatus {
            check: Some(v1::ServiceCheck { state: v1::CheckState::Failing.into(), ..Default::default() }),
            last_failure: None,
            last_failure_time: None,
            state: v1::ApplicationState::Failed.into(),
            steps: vec![
                step("addresses", v1::StepState::Done, 3, None),
                step("mounts", v1::StepState::Failed, 12, problem("LUN 1 has no file system")),
                step("start", v1::StepState::Waiting, 0, None),
            ],
            mount_directory: "/mnt/twinrail/web-1".into(),
            restarts: 3,
            recovery_problem: problem("no spare has the label rack=r1"),
            warnings: Vec::from_iter(problem("profile web-2 of group web is on the same server")),
        }),
        stopped: true,
        last_move: Some(failed_move()),
        ..Default::default()
    };
    let template = v1::Template { vnics: [words.template().unwrap()].into(), ..Default::default() };
    let ranges = crate::ip::IpRange::message(&["10.0.0.100-10.0.0.199/24".parse().unwrap()]).unwrap();
    let usage = Some(v1::PoolUsage { total: 100, used: 3, quarantined: 0, free: 97, retired: 0 });
    let pool = v1::Pool {
        usage,
        description: "web tier".into(),
        ranges: Some(v1::pool::Ranges::Ip(ranges)),
        ..Default::default()
    };
    let shown = [
        describe(&options.apply_to(profile).unwrap(), now()),
        describe(&options.apply_to(template).unwrap(), now()),
        describe(&vnic, now()),
        describe(&pool, now()),
    ];
    insta::assert_snapshot!(shown.join("\n\n----\n"));
}

#[test]
fn a_profile_with_an_outage_is_not_just_running() {
    let status = v1::ApplicationStatus { state: v1::ApplicationState::Running.into(), ..Default::default() };
    let mut profile = v1::Profile { application: Some(status), outage: problem("writes fail"), ..Default::default() };
    let text = describe(&profile, now());
    assert!(text.contains("OUTAGE (service running)") && text.contains("writes fail"), "{text}");
    assert_eq!(state_summary(&profile), "OUTAGE (service running)");
    profile.application = None;
    assert_eq!(state_summary(&profile), "OUTAGE");
}

#[test]
fn the_receipt_of_a_move() {
    let (name, cause) = ("failovers/f-42".to_owned(), Some(v1::failover::Cause::ProfileMove(failed_move())));
    let failover = v1::Failover { name: name.clone(), cause, ..Default::default() };
    let content = Some(v1::event::Content::Failover(failover.clone()));
    let event = v1::Event { revision: 42, change: v1::ChangeType::Created.into(), resource: name, content };
    insta::assert_snapshot!(format!("{}\n\n{}", describe(&failover, now()), super::event::line(&event)));
}

#[test]
fn the_receipt_of_an_automatic_move() {
    let record = v1::ProfileMove { failure: problem("port 80 refuses connections"), ..failed_move() };
    let failover = v1::Failover { cause: Some(v1::failover::Cause::ProfileMove(record)), ..Default::default() };
    let text = describe(&failover, now());
    assert!(text.contains("application failed on s1, automatic move to s2: FAILED"), "{text}");
    assert!(text.contains("failure  port 80 refuses connections"), "{text}");
}

#[test]
fn a_failover() {
    let seen = v1::AdapterMove {
        adapter_id: 7,
        resource: "profiles/web-1/vnics/eth0".into(),
        from: "directors/d1".into(),
        to: "directors/d2".into(),
        epoch: 4,
        carry_time: at(140),
        announce_time: at(141),
        phases: Vec::new(),
    };
    let unseen = v1::AdapterMove { to: String::new(), carry_time: None, announce_time: None, ..seen.clone() };
    let failover = v1::Failover {
        name: "failovers/f-42".into(),
        cause: Some(v1::failover::Cause::DirectorLost("directors/d1".into())),
        decided_by: "directors/d3".into(),
        last_seen_time: at(0),
        detect_time: at(80),
        decide_time: at(90),
        commit_time: at(123),
        moves: vec![seen, unseen],
        ..Default::default()
    };
    insta::assert_snapshot!(describe(&failover, now()));
}

#[test]
fn a_cluster() {
    let uplink = |lan: &str, state: v1::UplinkState| v1::Uplink {
        lan: lan.into(),
        port: "lan0".into(),
        state: state.into(),
        ..Default::default()
    };
    let san = |state: v1::UplinkState| v1::Uplink {
        san: "sans/fast".into(),
        port: "192.0.2.7:3260".into(),
        state: state.into(),
        ..Default::default()
    };
    let path = v1::Path { rail: v1::Rail::A.into(), up: true, ..Default::default() };
    let down = v1::Path { rail: v1::Rail::B.into(), up: false, ..Default::default() };
    let own = v1::DirectorStatus {
        director: "directors/d1".into(),
        role: v1::DirectorRole::Active.into(),
        admin_state: v1::AdminState::Enabled.into(),
        alive: true,
        voter: true,
        leader: true,
        lease_remaining: Some(prost_types::Duration { seconds: 1, nanos: 234_000_000 }),
        adapters: 4,
        paths: Vec::new(),
        uplinks: vec![uplink("lans/prod", v1::UplinkState::Up)],
        san_uplinks: vec![san(v1::UplinkState::Down)],
        vote: v1::Vote::Counts.into(),
        vote_problem: String::new(),
        disk_used_percent: 12,
        network_problems: Vec::new(),
        security: v1::Security::Secure.into(),
        stands_still: false,
        carrier: Some(v1::Carrier { kind: v1::CarrierKind::Kernel.into(), ..Default::default() }),
    };
    let other = v1::DirectorStatus {
        director: "directors/d2".into(),
        role: v1::DirectorRole::Spare.into(),
        admin_state: v1::AdminState::Drained.into(),
        leader: false,
        lease_remaining: None,
        adapters: 0,
        paths: vec![path, down],
        uplinks: vec![
            uplink("lans/backup", v1::UplinkState::Up),
            uplink("lans/prod", v1::UplinkState::NoCarrier),
            uplink("lans/test", v1::UplinkState::Unspecified),
        ],
        vote: v1::Vote::Refused.into(),
        vote_problem: "it has another store".into(),
        disk_used_percent: 93,
        stands_still: true,
        carrier: Some(v1::Carrier {
            kind: v1::CarrierKind::UserSpace.into(),
            reason: "a rail uses RDMA".into(),
            ..Default::default()
        }),
        ..own.clone()
    };
    let cluster = v1::Cluster {
        problem_list: None,
        ca_rotation: None,
        stopped: false,
        upgrade_unfinalized: false,
        quorum_grace: Some(prost_types::Duration { seconds: 7 * 86_400, nanos: 0 }),
        grace_status: Some(v1::GraceStatus {
            quorum_lost: false,
            continuing: 1,
            stopping: 1,
            stopping_profiles: vec!["profiles/db-1".into()],
            remaining: Some(prost_types::Duration { seconds: 7 * 86_400, nanos: 0 }),
        }),
        adapters_without_guarantee: 0,
        guarantee_problems: Vec::new(),
        timing: Some(v1::Timing {
            hello_interval: Some(prost_types::Duration { seconds: 0, nanos: 10_000_000 }),
            missed_hellos: 3,
            director_lost_after: Some(prost_types::Duration { seconds: 0, nanos: 80_000_000 }),
            lease: Some(prost_types::Duration { seconds: 1, nanos: 500_000_000 }),
        }),
        name: "lab".into(),
        leader: "directors/d1".into(),
        term: 3,
        revision: 42,
        state_hash: "21f38c43b3d96d1c".into(),
        state_revision: 42,
        directors: vec![own, other],
        bound_adapters: 4,
        adapters_without_home: 0,
        adapters_without_successor: 2,
        answered_by: "directors/d1".into(),
        losses_tolerated: 0,
        waits_for: String::new(),
        waits_for_reason: 0,
        server_qos_problems: Vec::new(),
        server_counts: [(v1::ServerState::Online, 3), (v1::ServerState::Offline, 1)]
            .map(|(state, servers)| v1::ServerCount { state: state.into(), servers })
            .into(),
        unhealthy_servers: Vec::new(),
        server_lost_after: Some(prost_types::Duration { seconds: 10, nanos: 0 }),
        spare_coverage: Some(v1::SpareCoverage {
            shared_spares: 0,
            available_spares: 1,
            protected_profiles: 320,
            server_losses_covered: 0,
            uncovered_profiles: Vec::new(),
        }),
    };
    insta::assert_snapshot!(describe(&cluster, now()));
}
