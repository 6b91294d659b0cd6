//! Three directors and four servers. Profile `a` is on s1 and `b` on s2; both have their home on d1.

use twinrail_failover::placement::Reach;
use twinrail_failover::spares::Offer;
use twinrail_proto::domain::{
    Application, HomeMove, Lan, MacSource, OnServerLoss, RailAddresses, SanPort, SanSpec, Server, VnicSettings, Wwn,
    WwnSource,
};
use twinrail_raft_store::state::{Command, Operation, ProfileSpec, VhbaSpec, VnicSpec};

use super::*;
use crate::Outline;
use crate::tests::{apply, founded, name};

const DIRECTORS: [&str; 3] = ["d1", "d2", "d3"];

/// `compact`: each director runs beside a server. `disk`, `grace`, `stay` and `after`: settings of `a`. `uplink`: only d1 has one.
pub(crate) fn cluster(options: &str) -> State {
    let mut state = founded(3);
    for host in 1..=4 {
        let called = name(&format!("s{host}"));
        let rails = RailAddresses { a: [10, 1, 0, host].into(), b: [10, 2, 0, host].into() };
        apply(
            &mut state,
            Operation::AttachServer { name: called.clone(), machine_id: host.to_string(), rails, key: None },
        );
        let server = Server { shared_spare: true, ..state.servers()[&called].value.clone() };
        apply(&mut state, Operation::UpdateServer { server, if_match: None });
        if let Some(stored) = state.directors().get(&name(&format!("d{host}"))).filter(|_| options.contains("compact"))
        {
            let director = Director { server: Some(called), ..stored.value.clone() };
            apply(&mut state, Operation::UpdateDirector { director, if_match: None });
        }
    }
    let gateways = if options.contains("uplink") { &DIRECTORS[..1] } else { &DIRECTORS };
    let uplinks = gateways.iter().map(|director| (name(director), "lan0".to_owned())).collect();
    let (limits, description) = Default::default();
    apply(&mut state, Operation::CreateLan(Lan { name: name("prod"), uplinks, port_mbps: None, limits, description }));
    let port: SanPort = "iscsi://192.0.2.7/iqn.2026-11.net.example:array".parse().unwrap();
    let uplinks = DIRECTORS.map(|director| (name(director), port.clone())).into();
    apply(&mut state, Operation::CreateSan(SanSpec::plain(name("fast"), uplinks)));
    deploy(&mut state, "b", 2, if options.contains("after") { "stay" } else { "" });
    deploy(&mut state, "a", 1, options);
    state
}

pub(crate) fn deploy(state: &mut State, profile: &str, number: u8, options: &str) {
    let on_server_loss = if options.contains("stay") { OnServerLoss::Stay } else { OnServerLoss::Spare };
    let mut application = Application { on_server_loss, ..Application::default() };
    application.settings.quorum_grace = options.contains("grace").then(|| "7d".parse().unwrap());
    application.settings.after.extend(options.contains("after").then(|| name("b")));
    application.service = Some(name("web"));
    let mac = MacSource::Fixed(format!("02:00:00:00:01:0{number}").parse().unwrap());
    let profile = name(profile);
    let vnics = [(profile.clone(), VnicSpec::new(VnicSettings::on(name("prod")), mac))].into();
    let [wwpn, wwnn] = [1, 2].map(|offset| Wwn::new((5 << 60) + offset).unwrap());
    let vhba =
        VhbaSpec { san: name("fast"), qos: None, wwn: WwnSource::Fixed { wwpn, wwnn }, luns: Default::default() };
    let vhbas = options.contains("disk").then(|| (name("hba0"), vhba)).into_iter().collect();
    let spec = ProfileSpec { vnics, vhbas, application, ..ProfileSpec::default() };
    apply(state, Operation::CreateProfile { name: profile.clone(), spec });
    let successors: Vec<Name> = state.lans()[&name("prod")].value.uplinks.keys().skip(1).cloned().collect();
    let home = |adapter: Adapter<'_>| HomeMove {
        adapter: adapter.id,
        expected: adapter.home.epoch,
        to: Some(name("d1")),
        successors: successors.clone(),
        fallbacks: Vec::new(),
    };
    let homes = state.profiles()[&profile].value.adapters().map(home).collect();
    apply(state, Operation::BindProfile { profile, server: name(&format!("s{number}")), homes, if_match: None });
}

pub(crate) fn agents(state: &State) -> Agents {
    let offer = Offer { applications: [(name("web"), Default::default())].into(), ..Offer::default() };
    state.servers().keys().map(|server| (server.clone(), offer.clone())).collect()
}

pub(crate) fn quorum() -> Quorum {
    Quorum { voters: 3, running: DIRECTORS.map(name).into() }
}

pub(crate) fn world() -> World {
    World {
        health: DIRECTORS.map(|director| (name(director), Health::Alive)).into(),
        reach: Reach::default(),
        troubles: BTreeMap::new(),
        vlan_faults: Vec::new(),
        impairments: [].into(),
    }
}

/// `s1!` is a server that is already silent.
fn predict(state: &State, machines: &str) -> String {
    let mut agents = agents(state);
    agents.retain(|server, _| !machines.contains(&format!("{server}!")));
    let lost = machines.split(' ').filter(|machine| !machine.ends_with('!'));
    let (servers, directors) = lost.map(name).partition(|machine| machine.as_str().starts_with('s'));
    let forecast = what_if(state, world(), &quorum(), agents, Machines { servers, directors });
    let line = |ProfileForecast { profile, fate, problem, .. }: &ProfileForecast<'_>| {
        let fate = match fate {
            Fate::Continues => "continues".to_owned(),
            Fate::Moves(target) => format!("moves to {target}"),
            Fate::Waits(target) => format!("waits for {target}"),
            Fate::Stops => "stops".to_owned(),
        };
        let reason = problem.as_ref().map_or(String::new(), |problem| problem.reason.replace("REASON_", " "));
        format!("{} {fate}{reason}", profile.name)
    };
    forecast.profiles.iter().map(line).collect::<Vec<_>>().join(", ")
}

#[test]
fn each_profile_continues_moves_waits_or_stops() {
    for (options, lost, expected) in [
        ("", "d1", "a continues, b continues"),
        ("", "s1", "a moves to s3, b continues"),
        ("", "s1 s2 d1", "a moves to s3, b moves to s4"),
        ("", "s1! s2", "a moves to s3 SERVER_OFFLINE, b moves to s4"),
        ("stay", "s1! d1", "a stops SERVER_OFFLINE, b continues"),
        ("", "s1 s2 s3", "a stops TOO_MANY_SERVERS_LOST, b stops TOO_MANY_SERVERS_LOST"),
        ("", "d2 d3", "a stops NO_QUORUM, b stops NO_QUORUM"),
        ("stay", "s1", "a stops SERVER_OFFLINE, b continues"),
        ("after", "s2", "a continues WAITING_FOR_PROFILE, b stops SERVER_OFFLINE"),
        ("uplink", "d1 s1", "a stops NO_HOME, b stops NO_HOME"),
        ("grace", "s1", "a moves to s3, b continues"),
        ("grace", "s1 d3", "a waits for s3 WAITING_FOR_GRACE, b continues"),
        ("grace", "d1 d2", "a continues NO_QUORUM, b stops NO_QUORUM"),
        ("grace", "d1 d2 s1", "a stops NO_QUORUM, b stops NO_QUORUM"),
        ("grace uplink", "d1 d2", "a stops NO_HOME, b stops NO_QUORUM"),
        ("compact", "d1", "a moves to s3, b continues"),
        ("compact", "s1 s3", "a stops NO_QUORUM, b stops NO_QUORUM"),
        ("compact grace", "s1", "a waits for s3 WAITING_FOR_GRACE, b continues"),
    ] {
        assert_eq!(predict(&cluster(options), lost), expected, "{options}: {lost}");
    }
}

fn uncovered(outline: &Outline<'_>, agents: &Agents, quorum: &Quorum) -> Vec<String> {
    let coverage = outline.coverage(agents, &BTreeMap::new(), quorum).unwrap();
    coverage.uncovered.iter().map(|entry| format!("{} {}", entry.profile, entry.problem.reason)).collect()
}

#[test]
fn the_director_on_the_same_machine_counts_against_the_cover() {
    let without_d3 = quorum().without([&name("d3")]);
    for (options, quorum, expected) in [
        ("grace", &without_d3, &[][..]),
        ("compact", &quorum(), &[]),
        ("compact grace", &quorum(), &["a REASON_REPLACEMENT_WITHHELD"]),
        ("compact", &without_d3, &["a REASON_QUORUM_AT_RISK", "b REASON_QUORUM_AT_RISK"]),
    ] {
        let state = cluster(options);
        assert_eq!(uncovered(&Outline::of(&state), &agents(&state), quorum), expected, "{options}");
    }
}

#[test]
fn the_cover_after_a_change_is_that_of_its_completed_moves() {
    let state = cluster("");
    let mut agents = agents(&state);
    agents.retain(|server, _| ["s1", "s2"].contains(&server.as_str()));
    let after = |operation| {
        let command = Command {
            request_id: None,
            at: 1,
            actor: "test".to_owned(),
            intent: 0,
            rules: 0,
            operation,
            premise: None,
        };
        let events = state.preview(&command).unwrap().events;
        uncovered(&Outline::of(&state).after(&Outline::settled(&events)), &agents, &quorum())
    };
    let move_to = |to: Option<&str>| Operation::ReleaseProfile { profile: name("a"), to: to.map(name), if_match: None };
    assert_eq!(after(move_to(Some("s2"))), [""; 0]);
    assert_eq!(after(move_to(None)), [""; 0]);
    assert_eq!(after(Operation::SetEvacuated { server: name("s2"), evacuated: true }), ["a REASON_NO_SPARE"]);
}
