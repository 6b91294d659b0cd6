//! The whole core, event by event, and the helpers of all tests.

use std::collections::BTreeMap;

use twinrail_failover::lease::LEASE;
use twinrail_failover::quality::Loss;
use twinrail_failover::vlan_probes::Probe;
use twinrail_failover::{Moment, detector};
use twinrail_proto::domain::{
    AdapterId, AdminState, Director, DirectorId, DirectorRole, Lan, MacSource, Name, QosPolicy, Rail, RailAddresses,
    Revision, Server, Timing, VnicSettings,
};
use twinrail_raft_store::state::{self, Command, Operation, ProfileSpec, State, VnicSpec, Vocabulary};

use crate::*;

pub fn name(text: &str) -> Name {
    text.parse().unwrap()
}

pub fn at(ms: u64) -> Now {
    Now { moment: Moment::from_millis(ms), wall: ms }
}

pub fn members(directors: &[&str]) -> BTreeMap<Name, Member> {
    directors.iter().map(|it| (name(it), Member { votes: true, store: Store::Current })).collect()
}

/// Both paths to each of these directors.
pub fn paths(directors: &[(&str, bool)], last_heard_ms: u64) -> Vec<Path> {
    let last_heard = Moment::from_millis(last_heard_ms);
    let both = |&(to, up): &(&str, bool)| {
        Rail::ALL.map(|rail| Path {
            peer: Peer::Director(name(to)),
            rail,
            up,
            last_heard,
            goodbye: false,
            refused: None,
        })
    };
    directors.iter().flat_map(both).collect()
}

pub fn apply(state: &mut State, operation: Operation) -> Vec<state::Event> {
    let command =
        Command { request_id: None, at: 1, actor: "test".to_owned(), intent: 0, rules: 0, operation, premise: None };
    state.apply(Revision(state.revision().0 + 1), &command).unwrap().events
}

pub fn drain(director: &str) -> Operation {
    Operation::SetAdminState { director: name(director), admin_state: AdminState::Drained, if_match: None }
}

fn rails(host: u8) -> RailAddresses {
    RailAddresses { a: [10, 0, 0, host].into(), b: [10, 0, 1, host].into() }
}

/// A cluster of the directors d1, d2 and so on.
pub fn founded(directors: u8) -> State {
    let mut state = State::default();
    apply(&mut state, Operation::Found { cluster: "test".to_owned() });
    for number in 1..=directors {
        let director = Director {
            name: name(&format!("d{number}")),
            id: DirectorId(number.into()),
            role: DirectorRole::Active,
            admin_state: AdminState::Enabled,
            rails: rails(number),
            api_address: format!("d{number}:7400"),
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Default::default(),
        };
        apply(&mut state, Operation::CreateDirector(director));
    }
    state
}

/// Director d1 of three, which all live. It is the home of the one vNIC of the server s1.
struct Bench {
    control: Control,
    state: State,
    vnic: AdapterId,
    ms: u64,
}

impl Bench {
    fn new() -> Self {
        let mut state = founded(3);
        let uplinks = ["d1", "d2", "d3"].map(|it| (name(it), "lan0".to_owned())).into();
        apply(
            &mut state,
            Operation::CreateLan(Lan {
                name: name("prod"),
                uplinks,
                port_mbps: None,
                limits: Default::default(),
                description: Default::default(),
            }),
        );
        let (machine_id, rails, forgotten_machines) =
            (Some("machine".to_owned()), Some(rails(101)), Default::default());
        let (name_, renamed_from) = (name("s1"), None);
        let server = Server {
            name: name_,
            machine_id,
            rails,
            spare: false,
            max_adapters: 8,
            shared_spare: false,
            evacuated: false,
            maintenance: false,
            forgotten_machines,
            renamed_from,
            key: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Default::default(),
        };
        apply(&mut state, Operation::CreateServer(server));
        let vnic =
            VnicSpec::new(VnicSettings::on(name("prod")), MacSource::Fixed("02:00:00:00:00:01".parse().unwrap()));
        let spec = ProfileSpec { vnics: [(name("eth0"), vnic)].into(), ..ProfileSpec::default() };
        apply(&mut state, Operation::CreateProfile { name: name("web"), spec });
        let (profile, server) = (name("web"), name("s1"));
        apply(&mut state, Operation::BindProfile { profile, server, homes: Vec::new(), if_match: None });
        let vnic = state.profiles()[&name("web")].value.vnics[&name("eth0")].id;
        let mut bench =
            Self { control: Control::new(name("d1"), &state, Timing::default(), at(1)), state, vnic, ms: 1 };
        bench.send(Event::Members(members(&["d1", "d2", "d3"])));
        bench.send(Event::Paths(paths(&[("d2", true), ("d3", true)], 1)));
        let paths = ["d1", "d2", "d3"].map(|it| (name(it), Rail::A, true)).to_vec();
        for event in [AgentEvent::Attached, AgentEvent::Paths(paths)] {
            bench.send(Event::Agent { server: name("s1"), session: 1, event });
        }
        bench.after(1_000);
        bench.move_to("d1");
        bench.send(Event::Applied { revision: bench.state.revision(), changes: None });
        bench.publish(1, true);
        bench.after(1_000);
        bench
    }

    fn send(&mut self, event: Event<'_>) -> Vec<Effect> {
        self.control.on_event(event, &self.state, at(self.ms))
    }

    fn after(&mut self, ms: u64) -> Vec<Effect> {
        self.ms += ms;
        self.send(Event::Tick)
    }

    fn move_to(&mut self, home: &str) -> Vec<state::Event> {
        let world = self.control.world(at(self.ms).moment);
        let step = world.view(&self.state, |view| twinrail_failover::placement::move_to(view, self.vnic, &name(home)));
        let moves = vec![step.unwrap()];
        apply(&mut self.state, Operation::ChangeHomes { cause_note: "test".to_owned(), moves, receipt: None })
    }

    fn applied(&mut self, changes: &[state::Event]) -> Vec<Effect> {
        self.send(Event::Applied { revision: self.state.revision(), changes: Some(changes.iter().collect()) })
    }

    fn publish(&mut self, table: u64, carries: bool) -> Vec<Effect> {
        let epoch = self.state.adapter(self.vnic).unwrap().1.home.epoch;
        let mut effects = self.send(Event::Published(carries.then_some((self.vnic, epoch)).into_iter().collect()));
        effects.extend(self.send(Event::Adopted(table)));
        effects
    }

    fn led_by(&mut self, leader: &str) -> Vec<Effect> {
        self.send(Event::Leadership(Leadership { term: 1, leader: Some(name(leader)), leads: leader == "d1" }))
    }

    /// Requests a lease, and receives a grant that names this commit.
    fn renew(&mut self, commit: Revision) -> Vec<Effect> {
        let Ok([Effect::RenewLease(renewal)]) = <[Effect; 1]>::try_from(self.send(Event::RenewNow)) else { panic!() };
        self.send(Event::LeaseGranted(
            renewal,
            LeaseGrant { commit, lease: LEASE, troubles: [].into(), gathering: false },
        ))
    }

    fn request(&mut self, director: &str) -> Result<LeaseGrant, Refusal> {
        let commit = self.state.revision();
        let request = LeaseRequest {
            director: name(director),
            enforced: commit,
            troubles: [].into(),
            cut_off: vec![],
            lost_servers: [].into(),
            last_permits: [].into(),
        };
        match self.send(Event::LeaseRequested { ticket: 1, request, commit }).remove(0) {
            Effect::AnswerLease { ticket: 1, answer } => answer,
            other => panic!("{other:?}"),
        }
    }
}

fn job(effects: Vec<Effect>) -> Option<Job> {
    effects.into_iter().find_map(|it| if let Effect::Job(job) = it { Some(*job) } else { None })
}

#[test]
fn a_server_hears_of_a_new_home_before_the_old_one_drops_its_vnic() {
    let mut bench = Bench::new();
    let notify = || Effect::NotifyAgents(Some([name("s1")].into()));
    let changes = bench.move_to("d2");
    assert_eq!(bench.applied(&changes), [notify()]);
    assert_eq!(bench.control.next_deadline(), at(bench.ms + 30).moment);
    assert_eq!((bench.after(29), bench.after(1)), (vec![], vec![Effect::Publish(2)]));
    assert_eq!((bench.publish(2, false), bench.control.carried()), (vec![notify(), Effect::Settled], 0));
}

#[test]
fn a_change_that_no_table_shows_is_only_told_to_the_server() {
    let mut bench = Bench::new();
    let profile = bench.state.adapter(bench.vnic).unwrap().0.clone();
    let mut application = profile.application;
    application.settings.maintenance = true;
    let update =
        Operation::UpdateProfile { name: profile.name, application, description: profile.description, if_match: None };
    let changes = apply(&mut bench.state, update);
    assert_eq!(bench.applied(&changes), [Effect::NotifyAgents(Some([name("s1")].into()))]);
}

#[test]
fn a_leader_trusts_the_silence_of_servers_only_after_leading_a_majority_for_a_while() {
    let mut bench = Bench::new();
    let hears_all_after = |bench: &mut Bench, ms| {
        bench.after(ms);
        bench.control.hears_all_servers(at(bench.ms).moment)
    };
    assert!(!hears_all_after(&mut bench, 60_000), "it does not lead");
    bench.led_by("d1");
    assert_eq!([9_999, 1].map(|ms| hears_all_after(&mut bench, ms)), [false, true]);
    for is_up in [false, true] {
        bench.send(Event::Paths(paths(&[("d2", is_up), ("d3", is_up)], bench.ms)));
    }
    assert_eq!([9_999, 1].map(|ms| hears_all_after(&mut bench, ms)), [false, true], "its rails were down");
}

#[test]
fn a_grant_takes_effect_only_with_the_tables_of_its_revision() {
    let mut bench = Bench::new();
    bench.led_by("d2");
    let changes = bench.move_to("d2");
    let lease = Lease { asked_at: at(bench.ms).moment, until: at(bench.ms).moment + LEASE };
    assert_eq!(bench.renew(bench.state.revision()), []);
    bench.applied(&changes);
    assert_eq!(bench.after(30), [Effect::Publish(2)]);
    assert!(!bench.send(Event::Published([].into())).contains(&Effect::ExtendLease(lease)), "the vHBAs are behind");
    assert_eq!(bench.send(Event::Adopted(2)), [Effect::Settled, Effect::ExtendLease(lease)]);
}

#[test]
fn a_director_that_has_applied_more_than_the_leader_takes_no_lease() {
    let mut bench = Bench::new();
    bench.led_by("d2");
    assert_eq!(bench.renew(Revision(bench.state.revision().0 - 1)), []);
    assert!(matches!(bench.renew(bench.state.revision())[..], [Effect::ExtendLease(_)]));
}

#[test]
fn only_the_leader_grants_and_not_to_a_director_that_is_leaving() {
    let mut bench = Bench::new();
    assert_eq!(bench.request("d2"), Err(Refusal::NotLeader));
    bench.led_by("d1");
    bench.control.withhold_lease(Some(name("d2")));
    assert_eq!((bench.request("d2"), bench.request("d3").is_ok()), (Err(Refusal::Leaving), true));
}

#[test]
fn the_leader_plans_at_once_when_a_home_is_lost() {
    let mut bench = Bench::new();
    let changes = bench.move_to("d2");
    bench.applied(&changes);
    assert!(matches!(job(bench.led_by("d1")), Some(Job::Place(..))));
    assert_eq!(job(bench.send(Event::JobDone(None))), None);
    bench.send(Event::Paths(paths(&[("d2", false), ("d3", true)], bench.ms)));
    bench.send(Event::JobDone(None));
    let lost = detector::Event::Lost { director: name("d2"), last_seen: at(bench.ms).moment };
    let effects = bench.after(80);
    assert_eq!(effects[0], Effect::Verdicts(vec![lost]));
    let Some(Job::Place(world, mut losses)) = job(effects) else { panic!() };
    let change = Change::next(&bench.state, &world, &mut losses).unwrap();
    assert_eq!((note(&change.cause).as_str(), change.moves.len()), ("director d2 lost", 1));
}

#[test]
fn a_leader_without_a_majority_plans_nothing() {
    let mut bench = Bench::new();
    bench.send(Event::Paths(paths(&[("d2", false), ("d3", false)], bench.ms)));
    assert_eq!((job(bench.led_by("d1")), job(bench.after(5_000))), (None, None));
}

#[test]
fn a_drained_leader_hands_over_to_a_director_whose_store_is_current() {
    let mut bench = Bench::new();
    apply(&mut bench.state, drain("d1"));
    let mut members = members(&["d1", "d2", "d3"]);
    members.insert(name("d2"), Member { votes: true, store: Store::CatchingUp });
    bench.send(Event::Members(members));
    bench.led_by("d1");
    assert_eq!(job(bench.send(Event::JobDone(None))), Some(Job::HandOver(name("d3"))));
}

#[test]
fn all_agents_are_notified_when_qos_begins_changes_or_ends() {
    let mut bench = Bench::new();
    let policy = |min_mbps| QosPolicy {
        name: name("db"),
        min_mbps,
        max_mbps: 0,
        burst_kib: 0,
        priority: 0,
        enforced: true,
        description: Default::default(),
    };
    let assign = |qos| {
        let settings = VnicSettings { qos, ..VnicSettings::on(name("prod")) };
        let spec = VnicSpec::new(settings, MacSource::Fixed("02:00:00:00:00:01".parse().unwrap()));
        Operation::UpdateVnic { profile: name("web"), name: name("eth0"), spec, if_match: None }
    };
    let changes = apply(&mut bench.state, Operation::CreateQosPolicy(policy(50)));
    assert!(!bench.applied(&changes).contains(&Effect::Publish(2)), "the policy is unused");
    let update = Operation::UpdateQosPolicy { policy: policy(60), if_match: None };
    let suspend = Operation::RecordLinkSpeeds([("directors/d1".to_owned(), 10)].into());
    for (table, operation) in (2..).zip([assign(Some(name("db"))), update, suspend, assign(None)]) {
        let changes = apply(&mut bench.state, operation);
        assert!(bench.applied(&changes).contains(&Effect::Publish(table)), "{table}");
        assert!(bench.publish(table, true).contains(&Effect::NotifyAgents(None)), "{table}");
    }
}

#[test]
fn a_vnic_avoids_the_directors_that_fail_its_probes() {
    let mut bench = Bench::new();
    let mut plan = |directors: &[u64], vlan| {
        let failed = |id: &u64| ((name("prod"), DirectorId(*id)), [Probe { vlan, size: Probe::SMALL }].into());
        bench.send(Event::VlanFaults(directors.iter().map(failed).collect()));
        Change::next(&bench.state, &bench.control.world(at(bench.ms).moment), &mut Losses::default())
    };
    assert!(plan(&[1], 20).is_none(), "the vNIC does not use this VLAN");
    assert_eq!(plan(&[1, 2, 3], 0).unwrap().moves, [], "no other director can serve the vNIC");
    let change = plan(&[1, 2], 0).unwrap();
    assert_eq!(note(&change.cause), "uplink lost: director d1 to LAN prod");
    assert_eq!(change.moves[0].to, Some(name("d3")));
    assert!(change.moves[0].successors.is_empty());
}

#[test]
fn with_a_grace_a_director_that_cannot_serve_is_a_fallback() {
    let mut bench = Bench::new();
    let failed = ((name("prod"), DirectorId(2)), [Probe { vlan: 0, size: Probe::SMALL }].into());
    bench.send(Event::VlanFaults([failed].into()));
    let quorum_grace = Some(twinrail_proto::domain::QuorumGrace::DEFAULT);
    apply(&mut bench.state, Operation::Finalize { level: Vocabulary::NEWEST.0, luns: Vec::new(), quorum_grace });
    let world = bench.control.world(at(bench.ms).moment);
    let change = Change::next(&bench.state, &world, &mut Losses::default()).unwrap();
    for operation in change.operations(&name("d1"), 1, None) {
        apply(&mut bench.state, operation);
    }
    let home = bench.state.adapter(bench.vnic).unwrap().1.home;
    assert!(home.fit_successors().eq([&name("d3")]));
    assert_eq!(home.successors, [name("d3"), name("d2")]);
}

#[test]
fn a_vnic_leaves_a_lossy_uplink_which_remains_its_last_successor() {
    let mut bench = Bench::new();
    let directors = ["d1", "d2", "d3"];
    let mut links = BTreeMap::new();
    for (from, to) in
        directors.into_iter().flat_map(|from| directors.map(|to| (from, to))).filter(|(from, to)| from != to)
    {
        let loss = if to == "d1" { Loss { permille: 200, persists: true } } else { Loss::default() };
        links.insert((name(from), name(to)), loss);
    }
    let measurements = Measurements { lan_losses: [(name("prod"), links)].into(), ..Measurements::default() };
    let [at_once, confirmed] = [0, 4_000].map(|ms| {
        bench.after(ms);
        bench.send(Event::Measured(measurements.clone()));
        Change::next(&bench.state, &bench.control.world(at(bench.ms).moment), &mut Losses::default())
    });
    assert!(at_once.is_none());
    let change = confirmed.unwrap();
    assert_eq!(note(&change.cause), "uplink lost: director d1 to LAN prod");
    assert_eq!(change.moves[0].to, Some(name("d2")));
    assert_eq!(change.moves[0].successors, ["d3", "d1"].map(name));
}
