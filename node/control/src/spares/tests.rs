//! A leader that is the only director, with the server s1 and its protected profile, in steps of 250 ms.

use twinrail_proto::domain::{Application, HomeMove, Lan, MacSource, OnServerLoss, Rail, RailAddresses, VnicSettings};
use twinrail_raft_store::state::{Command, ProfileSpec, VnicSpec};

use super::*;
use crate::tests::{founded, name};

struct Bench {
    spares: Spares,
    state: State,
    now: Moment,
    is_up: bool,
    frames: u64,
    agents: Agents,
}

impl Bench {
    fn new(on_server_loss: OnServerLoss) -> Self {
        let (spares, now, agents) = Default::default();
        let mut bench = Self { spares, state: founded(1), now, is_up: true, frames: 0, agents };
        for host in [1, 2, 3] {
            let rails = RailAddresses { a: [10, 1, 0, host].into(), b: [10, 2, 0, host].into() };
            let (name, machine_id) = (name(&format!("s{host}")), host.to_string());
            bench.apply(Operation::AttachServer { name, machine_id, rails, key: None });
        }
        let mut server = bench.state.servers()[&name("s2")].value.clone();
        server.spare = true;
        bench.apply(Operation::UpdateServer { server, if_match: None });
        bench.apply(Operation::CreateLan(Lan {
            name: name("prod"),
            uplinks: [(name("d1"), "lan0".parse().unwrap())].into(),
            port_mbps: None,
            limits: Default::default(),
            description: Default::default(),
        }));
        bench.deploy("web", "s1", on_server_loss);
        bench.run(1, 0);
        bench
    }

    fn deploy(&mut self, profile: &str, server: &str, on_server_loss: OnServerLoss) {
        let (profile, server, number) = (name(profile), name(server), self.state.profiles().len());
        let mac = MacSource::Fixed(format!("02:00:00:00:01:{number:02}").parse().unwrap());
        let vnics = [(name(&format!("eth{number}")), VnicSpec::new(VnicSettings::on(name("prod")), mac))].into();
        let application = Application { on_server_loss, ..Application::default() };
        let spec = ProfileSpec { vnics, application, ..ProfileSpec::default() };
        self.apply(Operation::CreateProfile { name: profile.clone(), spec });
        let homes = self.state.profiles()[&profile].value.adapters().map(|it| HomeMove {
            adapter: it.id,
            expected: it.home.epoch,
            to: Some(name("d1")),
            successors: vec![],
            fallbacks: vec![],
        });
        self.apply(Operation::BindProfile { homes: homes.collect(), profile, server, if_match: None });
    }

    fn apply(&mut self, operation: Operation) {
        let (actor, rules) = ("test".to_owned(), Command::NEWEST_RULES);
        let command = Command {
            request_id: None,
            at: 1 + self.now.as_nanos() / 1_000_000,
            actor,
            intent: 0,
            rules,
            operation,
            premise: None,
        };
        self.state.apply(Revision(self.state.revision().0 + 1), &command).unwrap();
    }

    fn set_up(&mut self, up: bool) {
        let (peer, last_heard) = (Peer::Server(name("s1")), self.now);
        self.spares.on_paths(&[Path { peer, rail: Rail::A, up, last_heard, goodbye: false, refused: None }]);
        self.is_up = up;
    }

    fn set_directors(&mut self, running: &[&str]) {
        let running: Vec<Name> = running.iter().map(|director| name(director)).collect();
        self.spares.on_directors(running.iter(), &self.state, self.now);
    }

    /// Runs while s1 sends `frames` in each step. Returns the committed steps, each with the silence in seconds.
    fn run(&mut self, seconds: u64, frames: u64) -> Vec<String> {
        let mut steps = Vec::new();
        for _ in 0..4 * seconds {
            (self.now, self.frames) = (self.now + LOOK_EVERY, self.frames + frames);
            let mut counts = false;
            self.spares.watch.on_quorum(self.now);
            self.spares.look(&self.state, |it| self.is_up || *it != name("s1"), self.now, || counts = true);
            if counts {
                let adapter = self.state.profiles()[&name("web")].value.adapters().next().unwrap().id;
                self.spares.on_traffic(&[(adapter, self.frames)].into(), self.now);
            }
            let lost = self.spares.lost(&[], 1, Duration::ZERO, self.now);
            for operation in lost.map(|it| it.operations(&self.state, &self.agents)).unwrap_or_default() {
                steps.push(match &operation {
                    Operation::AdvanceMove { step: MoveStep::Replace { spare, silent_ms }, .. } => {
                        format!("{spare} {}", silent_ms / 1_000)
                    }
                    Operation::AdvanceMove { step: MoveStep::Stay { silent_ms, .. }, .. } => {
                        format!("stay {}", silent_ms / 1_000)
                    }
                    other => panic!("{other:?}"),
                });
                self.apply(operation);
            }
        }
        steps
    }
}

#[test]
fn a_profile_stays_once_for_each_loss_and_moves_when_a_spare_appears() {
    let mut bench = Bench::new(OnServerLoss::Spare);
    for _ in 0..2 {
        bench.set_up(true);
        assert!(bench.run(1, 0).is_empty());
        bench.set_up(false);
        assert_eq!(bench.run(30, 0), ["stay 10"]);
    }
    bench.agents.insert(name("s2"), Default::default());
    assert_eq!(bench.run(5, 0), ["s2 30"]);
}

#[test]
fn a_server_whose_frames_still_pass_is_not_lost() {
    let mut bench = Bench::new(OnServerLoss::Spare);
    bench.agents.insert(name("s2"), Default::default());
    bench.set_up(false);
    assert!(bench.run(40, 1).is_empty() && bench.run(9, 0).is_empty());
    assert_eq!(bench.run(1, 0), ["s2 10"]);
}

#[test]
fn a_silent_server_is_observed_for_the_full_time_after_its_first_protected_profile() {
    let mut bench = Bench::new(OnServerLoss::Stay);
    bench.deploy("mail", "s3", OnServerLoss::Spare);
    bench.agents.insert(name("s2"), Default::default());
    bench.set_up(false);
    bench.run(20, 1);
    bench.deploy("db", "s1", OnServerLoss::Spare);
    assert_eq!([bench.run(20, 1), bench.run(9, 0), bench.run(1, 0)], [vec![], vec![], vec!["s2 10"]]);
}

#[test]
fn traffic_remains_a_sign_of_life_after_its_adapter_has_left() {
    let mut bench = Bench::new(OnServerLoss::Stay);
    bench.deploy("db", "s1", OnServerLoss::Spare);
    bench.agents.insert(name("s2"), Default::default());
    bench.set_up(false);
    bench.run(20, 1);
    bench.apply(Operation::ReleaseProfile { profile: name("web"), to: None, if_match: None });
    let revision = bench.state.revision();
    bench.apply(Operation::CompleteRelease { profile: name("web"), from: name("s1"), homes: vec![], revision });
    assert_eq!([bench.run(9, 0), bench.run(1, 0)], [vec![], vec!["s2 10"]]);
}

#[test]
fn the_wait_starts_again_once_when_any_director_is_lost() {
    for director in ["d1", "d2"] {
        let mut bench = Bench::new(OnServerLoss::Spare);
        bench.set_directors(&["d1", "d2"]);
        bench.set_up(false);
        bench.run(20, 0);
        let is_lost_after = |seconds| {
            bench.run(seconds, 0);
            bench.set_directors(&[director]);
            !bench.spares.report().is_empty()
        };
        assert_eq!([0, 9, 1].map(is_lost_after), [false, false, true], "only {director} is left");
    }
}

#[test]
fn a_flapping_director_postpones_the_loss_of_a_server_only_as_its_home() {
    for (left, expected) in [("d1", [false, false, false, true, true, false]), ("d2", [false; 6])] {
        let mut bench = Bench::new(OnServerLoss::Spare);
        bench.set_up(false);
        let is_lost_at_a_failure_after = |seconds| {
            bench.set_directors(&["d1", "d2"]);
            bench.run(seconds, 0);
            bench.set_directors(&[left]);
            !bench.spares.report().is_empty()
        };
        assert_eq!([12, 12, 12, 12, 29, 30].map(is_lost_at_a_failure_after), expected, "only {left} is left");
    }
}

#[test]
fn another_directors_report_counts_only_while_it_is_recent() {
    let mut bench = Bench::new(OnServerLoss::Spare);
    bench.set_up(false);
    bench.run(10, 0);
    let (d2, second) = (name("d2"), Duration::from_secs(1));
    let is_lost = |bench: &Bench| bench.spares.lost(&[(&d2, true)], 3, second, bench.now).is_some();
    assert!(!is_lost(&bench), "d2 reports nothing");
    assert!(bench.spares.hear(&d2, bench.spares.report().clone(), bench.now) && is_lost(&bench));
    bench.run(2, 0);
    assert!(!is_lost(&bench));
}

#[test]
fn without_protected_profiles_nothing_is_scheduled_or_reported() {
    let mut bench = Bench::new(OnServerLoss::Stay);
    bench.set_up(false);
    assert!(bench.run(20, 0).is_empty() && bench.spares.report().is_empty());
    assert_eq!(bench.spares.next_deadline(), None);
}

#[test]
fn a_hung_server_is_lost_although_its_frames_still_pass() {
    let mut bench = Bench::new(OnServerLoss::Spare);
    bench.agents.insert(name("s2"), Default::default());
    bench.set_up(false);
    assert!(bench.run(59, 1).is_empty());
    let coverage = fleet(&bench.state, &bench.agents).coverage(bench.spares.watch.withheld(), |_| None).unwrap();
    assert_eq!(coverage.losses_covered, 0);
    assert_eq!(coverage.uncovered[0].problem.reason, "REASON_REPLACEMENT_WITHHELD");
    assert_eq!(bench.run(1, 1), ["s2 60"]);
}
