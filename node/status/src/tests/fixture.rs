//! A cluster of three directors and two servers, with the profiles `a` and `b` on s1. The director's tests use it too.

use twinrail_proto::domain::*;
use twinrail_raft_store::state::{Command, Operation, ProfileSpec, State, VhbaSpec, VnicSpec, Vocabulary};

pub const DIRECTORS: [&str; 3] = ["d1", "d2", "d3"];

pub fn name(text: &str) -> Name {
    text.parse().unwrap()
}

pub fn apply(state: &mut State, operation: Operation) -> Revision {
    let revision = Revision(state.revision().0 + 1);
    let rules = Command::NEWEST_RULES;
    let command = Command {
        request_id: None,
        at: revision.0,
        actor: "test".to_owned(),
        intent: 0,
        rules,
        operation,
        premise: None,
    };
    state.apply(revision, &command).unwrap().revision
}

pub fn cluster() -> State {
    cluster_at(Vocabulary::NEWEST)
}

pub fn cluster_at(Vocabulary(level): Vocabulary) -> State {
    let mut state = State::default();
    apply(&mut state, Operation::Finalize { level, luns: Vec::new(), quorum_grace: None });
    let rails = |host: u8| RailAddresses { a: [10, 0, 0, host].into(), b: [10, 0, 1, host].into() };
    for (number, director) in (1..).zip(DIRECTORS) {
        let director = Director {
            name: name(director),
            id: DirectorId(u64::from(number)),
            role: DirectorRole::Active,
            admin_state: AdminState::Enabled,
            rails: rails(number),
            api_address: format!("{director}:7400"),
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Description::default(),
        };
        apply(&mut state, Operation::CreateDirector(director));
    }
    for (host, server) in [(11, "s1"), (12, "s2")] {
        let machine_id = server.to_owned();
        apply(&mut state, Operation::AttachServer { name: name(server), machine_id, rails: rails(host), key: None });
    }
    let uplinks = DIRECTORS.map(|director| (name(director), "lan0".to_owned())).into();
    let lan = Lan {
        name: name("prod"),
        uplinks,
        port_mbps: None,
        limits: Default::default(),
        description: Description::default(),
    };
    apply(&mut state, Operation::CreateLan(lan));
    let port: SanPort = "iscsi://192.0.2.7/iqn.2026-11.net.example:array".parse().unwrap();
    let uplinks = DIRECTORS.map(|director| (name(director), port.clone())).into();
    apply(&mut state, Operation::CreateSan(SanSpec::plain(name("fast"), uplinks)));
    deploy(&mut state, "a", 1);
    deploy(&mut state, "b", 2);
    state
}

/// The home of both adapters is d1 for an odd number, and d2 for an even one. The profile `os` boots from its LUN.
pub fn deploy(state: &mut State, profile: &str, number: u64) {
    let boots = profile == OS_SERVICE;
    let luns = LunChoice { boot: boots.then(|| LunNumber::new(1).unwrap()), ..LunChoice::default() };
    let service = name(if boots { OS_SERVICE } else { "web" });
    let mac = MacSource::Fixed(MacAddress::from_u64(0x0200_0000_0000 + number).unwrap());
    let [wwpn, wwnn] = [0, 8].map(|offset| Wwn::new((5 << 60) + number + offset).unwrap());
    let vhba = VhbaSpec { san: name("fast"), qos: None, wwn: WwnSource::Fixed { wwpn, wwnn }, luns };
    let spec = ProfileSpec {
        vnics: [(name(profile), VnicSpec::new(VnicSettings::on(name("prod")), mac))].into(),
        vhbas: [(name("hba0"), vhba)].into(),
        application: Application { service: Some(service), ..Application::default() },
        ..ProfileSpec::default()
    };
    apply(state, Operation::CreateProfile { name: name(profile), spec });
    let home = |adapter: Adapter<'_>| HomeMove {
        adapter: adapter.id,
        expected: adapter.home.epoch,
        to: Some(name(&format!("d{}", 2 - number % 2))),
        successors: vec![name("d3")],
        fallbacks: vec![],
    };
    let homes = state.profiles()[&name(profile)].value.adapters().map(home).collect();
    apply(state, Operation::BindProfile { profile: name(profile), server: name("s1"), homes, if_match: None });
}
