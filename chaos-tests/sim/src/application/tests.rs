//! The supervisor on one machine. [`Bench::run`] checks the order of its actions in every test.

mod maintenance;

use twinrail_failover::application::State;
use twinrail_failover::permit::RENEW_EVERY;

use super::*;

const TICK: Duration = Duration::from_millis(100);
const PERMIT: Duration = Duration::from_secs(10);
/// After the last fault, an application that can run does so within this many seconds.
const RUNS_WITHIN: u64 = 90;

const GOAL: Goal = Goal {
    version: 1,
    bound_since: 1,
    stopping_since: 0,
    has_addresses: true,
    has_mounts: true,
    has_service: true,
    has_dependencies: false,
    prepared_elsewhere: false,
    needs_permit: true,
    restart_limit: Some(3),
    maintenance: false,
    stopped: false,
    started_at: 0,
    restarted_at: 0,
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    ActionFails,
    AgentRestarts,
    PermitExpires,
}

struct Bench {
    machine: Machine,
    wanted: Wanted,
    now: Moment,
    /// When a permit was last granted, and until when none is.
    granted_at: Moment,
    cut_off_until: Moment,
    /// The actions that have begun, with their times.
    actions: Vec<(Moment, Action)>,
    /// The fault, and the number of the action during which it happens.
    fault: Option<(Fault, usize)>,
    /// An operator has changed the goal, and the application has not come up since.
    is_requested: bool,
}

impl Bench {
    fn new(goal: Goal) -> Self {
        let now = Moment::from_millis(1_000_000);
        let wanted = Wanted::Here(goal);
        Self {
            machine: Machine::default(),
            wanted,
            now,
            granted_at: now,
            cut_off_until: now,
            actions: Vec::new(),
            fault: None,
            is_requested: true,
        }
    }

    fn running(goal: Goal) -> Self {
        let mut bench = Self::new(goal);
        bench.run(5);
        assert_eq!(bench.report().progress.state(), State::Running);
        bench.actions.clear();
        bench
    }

    fn change(&mut self, change: impl FnOnce(&mut Goal)) {
        let Wanted::Here(goal) = &mut self.wanted else { panic!("the profile is not here") };
        change(goal);
        self.is_requested = true;
    }

    fn run(&mut self, seconds: u64) {
        self.run_for(Duration::from_secs(seconds));
    }

    fn run_for(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            self.now = self.now + TICK;
            self.machine.wanted = self.wanted;
            if let Wanted::Here(goal) = self.wanted
                && self.now >= self.cut_off_until.max(self.granted_at + RENEW_EVERY)
            {
                self.granted_at = self.now;
                self.machine.on_grant(goal.bound_since, Permit { asked_at: self.now, duration: PERMIT });
            }
            self.tick();
            let runs = self.machine.process != Process::None;
            if runs && self.machine.goal().needs_permit {
                assert!(self.machine.holds_permit(), "nothing enforces the permit: {:?}", self.actions);
                assert!(self.now < self.granted_at + PERMIT, "the service outlives its permit: {:?}", self.actions);
            }
            assert!(!runs || self.machine.file_system != FileSystem::Unmounted, "no mount: {:?}", self.actions);
            assert!(!runs || self.machine.mounted_under == self.machine.started_under, "stale: {:?}", self.actions);
        }
    }

    fn tick(&mut self) {
        let mut struck = None;
        let must_rest = self.machine.goal().maintenance && !self.is_requested;
        let is_unmounted = self.machine.file_system == FileSystem::Unmounted;
        self.machine.advance(self.now, |action| {
            let fault = self.fault.filter(|(_, number)| *number == self.actions.len()).map(|(fault, _)| fault);
            let sets_up = action == Action::Start || action == Action::Mount && is_unmounted;
            assert!(!(must_rest && sets_up), "{action:?} in maintenance, after {:?}", self.actions);
            struck = struck.or(fault);
            self.actions.push((self.now, action));
            let takes = match fault {
                Some(Fault::PermitExpires) if action.is_interruptible() => PERMIT,
                _ => TICK,
            };
            Fate { takes, fails: fault == Some(Fault::ActionFails) }
        });
        self.is_requested &= self.machine.report().is_none_or(|report| report.progress.state() != State::Running);
        match struck {
            Some(Fault::AgentRestarts) => {
                self.machine.kill_agent();
                self.machine.start_agent();
            }
            Some(Fault::PermitExpires) => self.cut_off_until = self.now + 2 * PERMIT,
            _ => {}
        }
    }

    fn hang(&mut self) {
        if self.machine.process != Process::None {
            self.machine.process = Process::Hangs;
        }
    }

    fn kill_file_system(&mut self) {
        if self.machine.file_system == FileSystem::Mounted {
            self.machine.file_system = FileSystem::Failed;
        }
    }

    fn report(&self) -> Report {
        self.machine.report().expect("an agent runs")
    }

    fn reason(&self) -> Option<String> {
        self.report().progress.steps.into_iter().find_map(|step| Some(step.problem?.reason))
    }

    fn works(&self) -> bool {
        let is_set_up = self.machine.file_system == FileSystem::Mounted && self.machine.has_addresses;
        is_set_up
            && matches!(self.machine.process, Process::Runs { .. })
            && self.report().progress.state() == State::Running
    }

    fn count(&self, action: Action) -> usize {
        self.actions.iter().filter(|(_, begun)| *begun == action).count()
    }

    /// The actions that change the service or its mounts.
    fn changes(&self) -> Vec<Action> {
        let changes = |action: &Action| {
            matches!(action, Action::Start | Action::Stop { .. } | Action::Fence | Action::DropMounts | Action::Unmount)
        };
        self.actions.iter().map(|(_, action)| *action).filter(changes).collect()
    }
}

type Event = fn(&mut Bench);

/// Everything that can happen to a running application, and after which it must run again.
const EVENTS: [(&str, Event); 12] = [
    ("nothing", |_| {}),
    ("an exit", |bench| bench.machine.process = Process::None),
    ("a hang", Bench::hang),
    ("a dead file system", Bench::kill_file_system),
    ("a restart", |bench| bench.change(|goal| (goal.started_at, goal.restarted_at) = (5, 5))),
    ("a new binding", |bench| bench.change(|goal| goal.bound_since = 5)),
    ("lost contact", |bench| bench.cut_off_until = bench.now + 2 * PERMIT),
    ("a hang without contact", |bench| {
        bench.hang();
        bench.cut_off_until = bench.now + 2 * PERMIT;
    }),
    ("a stop and a start", |bench| {
        bench.change(|goal| goal.stopped = true);
        bench.run(3);
        bench.change(|goal| (goal.stopped, goal.started_at) = (false, 5));
    }),
    ("an abandoned move", |bench| {
        bench.change(|goal| goal.stopping_since = 5);
        bench.run(3);
        bench.change(|goal| goal.stopping_since = 0);
    }),
    ("an exit in an outage", |bench| {
        bench.machine.surroundings.lacks_devices = true;
        bench.machine.process = Process::None;
        bench.run(8);
        bench.machine.surroundings.lacks_devices = false;
    }),
    ("a late dependency", |bench| {
        bench.machine.surroundings.is_broken = true;
        bench.run(25);
        bench.machine.surroundings.is_broken = false;
    }),
];

/// Runs the story once for each kind of fault during each of the story's actions.
fn with_each_fault(name: &str, story: impl Fn(&mut Bench), check: impl Fn(&Bench) -> bool) {
    let mut undisturbed = Bench::new(GOAL);
    story(&mut undisturbed);
    assert!(undisturbed.actions.len() > 10, "{name}");
    for (number, (_, action)) in undisturbed.actions.iter().enumerate() {
        for fault in [Fault::ActionFails, Fault::AgentRestarts, Fault::PermitExpires] {
            let mut bench = Bench { fault: Some((fault, number)), ..Bench::new(GOAL) };
            story(&mut bench);
            bench.run(RUNS_WITHIN);
            assert!(check(&bench), "{name}; {fault:?} in action {number}, {action:?}: {:#?}", bench.machine);
        }
    }
}

#[test]
fn an_application_comes_back_after_a_fault_at_any_step() {
    for (name, event) in EVENTS {
        let story = |bench: &mut Bench| {
            bench.run(3);
            event(bench);
            bench.run(if name.contains("contact") { 23 } else { 12 });
        };
        with_each_fault(name, story, Bench::works);
    }
}

#[test]
fn a_profile_that_leaves_is_removed_after_a_fault_at_any_step() {
    let story = |bench: &mut Bench| {
        bench.run(3);
        bench.change(|goal| goal.stopping_since = 5);
        bench.run(2);
        bench.wanted = Wanted::Gone;
        bench.run(1);
    };
    let is_removed = |Bench { machine, .. }: &Bench| {
        let has_parts = machine.has_addresses || machine.holds_permit() || machine.file_system != FileSystem::Unmounted;
        machine.has_left() && machine.process == Process::None && !has_parts
    };
    with_each_fault("a move", story, is_removed);
}

#[test]
fn only_a_failed_service_is_killed() {
    let gently = Action::Stop { kill_after: None };
    let soon = Action::Stop { kill_after: Some(TIMEOUTS.kill_after) };
    let depart: Event = |bench| bench.change(|goal| goal.stopping_since = 5);
    let cases: [(Option<u32>, Event, &[Action]); 5] = [
        (Some(3), |_| {}, &[gently, Action::Unmount]),
        (Some(3), Bench::hang, &[soon, Action::Unmount]),
        (None, Bench::hang, &[gently]),
        (None, Bench::kill_file_system, &[soon, Action::Unmount]),
        (
            Some(3),
            |bench| {
                bench.change(|goal| goal.stopping_since = 5);
                bench.machine.wanted = bench.wanted;
                while bench.changes().is_empty() {
                    bench.now = bench.now + TICK;
                    bench.tick();
                }
                bench.hang();
                bench.kill_file_system();
            },
            &[gently, Action::Stop { kill_after: Some(Duration::ZERO) }, Action::Unmount],
        ),
    ];
    for (number, (restart_limit, event, expected)) in cases.into_iter().enumerate() {
        let mut bench = Bench::running(Goal { restart_limit, ..GOAL });
        event(&mut bench);
        depart(&mut bench);
        bench.run(300);
        assert_eq!(bench.changes(), expected, "case {number}");
    }
}

#[test]
fn a_request_during_a_stop_that_hangs_does_not_wait_for_a_second_timeout() {
    let requests: [(&str, Event); 6] = [
        ("another move", |bench| bench.change(|goal| goal.stopping_since = 6)),
        ("a new address", |bench| bench.change(|goal| goal.version = 6)),
        ("a stop", |bench| bench.change(|goal| (goal.stopping_since, goal.stopped) = (0, true))),
        ("a restart", |bench| {
            bench.change(|goal| *goal = Goal { stopping_since: 0, started_at: 6, restarted_at: 6, ..*goal });
        }),
        ("a new binding", |bench| bench.change(|goal| (goal.stopping_since, goal.bound_since) = (0, 6))),
        ("a forced release", |bench| bench.wanted = Wanted::Gone),
    ];
    for (name, request) in requests {
        let mut bench = Bench::new(Goal { needs_permit: false, ..GOAL });
        bench.machine.surroundings.never_answers = true;
        while bench.count(Action::Start) == 0 {
            bench.now = bench.now + TICK;
            bench.machine.wanted = bench.wanted;
            bench.tick();
        }
        bench.change(|goal| goal.stopping_since = 5);
        bench.run(60);
        bench.machine.surroundings.never_answers = false;
        request(&mut bench);
        bench.run(55);
        assert_eq!(bench.machine.process, Process::Hangs, "{name} has shortened the timeout");
        bench.run(10);
        assert_ne!(bench.machine.process, Process::Hangs, "{name}: {:?}", bench.changes());
    }
}

#[test]
fn an_application_follows_the_end_of_an_outside_fault_of_any_length() {
    type Switch = fn(&mut Machine, bool);
    let faults: [(&str, Switch); 5] = [
        ("a dependency", |machine, is_on| machine.surroundings.is_broken = is_on),
        ("the devices", |machine, is_on| machine.surroundings.lacks_devices = is_on),
        ("a silent array", |machine, is_on| machine.surroundings.disks_are_silent = is_on),
        ("a failing array", |machine, is_on| machine.surroundings.array_fails = is_on),
        ("a full /run", |machine, is_on| machine.surroundings.is_full = is_on),
    ];
    for (name, switch) in faults {
        for restart_limit in [None, Some(1), Some(3)] {
            for seconds in [1, 25, 70, 200, 4_000] {
                let mut bench = Bench::new(Goal { restart_limit, ..GOAL });
                switch(&mut bench.machine, true);
                bench.run(seconds);
                switch(&mut bench.machine, false);
                bench.run(RUNS_WITHIN);
                assert!(bench.works(), "{name} for {seconds} s, with the limit {restart_limit:?}");
                assert!(bench.count(Action::Start) < 12 + seconds as usize / 60 || name.contains("full"), "{name}");
            }
        }
    }
}

#[test]
fn the_limits_end_the_restarts_of_a_service_that_starts_and_crashes() {
    let mut bench = Bench::running(GOAL);
    for _ in 0..10 {
        bench.machine.process = Process::None;
        bench.run(20);
    }
    bench.run(1_000);
    assert_eq!(bench.count(Action::Start), 3);
    assert!(bench.report().condition.is_exhausted);
    bench.change(|goal| goal.started_at = 5);
    bench.run(3);
    assert!(bench.works() && bench.report().restarts == 0);
}

#[test]
fn a_slow_retry_keeps_the_problem_until_it_succeeds() {
    let mut bench = Bench::running(GOAL);
    bench.machine.surroundings.is_broken = true;
    bench.run(30);
    for _ in 0..200 {
        bench.run(1);
        let Report { condition, gave_up, progress, .. } = bench.report();
        assert!(condition.is_exhausted && progress.state() == State::Failed);
        assert!(gave_up.unwrap().text.ends_with("once a minute"));
    }
    assert_eq!(bench.count(Action::Start), 3 + 3);
    bench.machine.surroundings.is_broken = false;
    bench.run(RUNS_WITHIN);
    assert!(bench.works() && bench.report().restarts == 0);
}

#[test]
fn a_service_that_never_passes_its_check_gets_more_and_more_time() {
    let mut bench = Bench::new(GOAL);
    bench.machine.surroundings.never_answers = true;
    bench.run(1_000);
    let starts: Vec<Moment> = bench.actions.iter().filter(|(_, it)| *it == Action::Start).map(|(at, _)| *at).collect();
    let minutes: Vec<u64> = starts.windows(2).map(|pair| pair[1].since(pair[0]).as_secs() / 60).collect();
    assert_eq!(minutes, [0, 0, 0, 1, 2, 4, 8]);
}

#[test]
fn errors_of_the_array_use_neither_restarts_nor_remounts() {
    for (has_errors, expected_remounts) in [(false, 3), (true, 10)] {
        let mut bench = Bench::running(GOAL);
        for _ in 0..10 {
            bench.machine.surroundings.disk_errors += u64::from(has_errors);
            bench.kill_file_system();
            bench.run(65);
        }
        assert_eq!((bench.count(Action::DropMounts), bench.works()), (expected_remounts, has_errors));
    }
    let mut bench = Bench::running(GOAL);
    bench.machine.surroundings.array_fails = true;
    bench.machine.surroundings.disk_errors += 1;
    bench.machine.process = Process::None;
    for _ in 0..600 {
        bench.run(1);
        assert_eq!((bench.report().restarts, bench.report().condition), (0, Default::default()));
    }
}

#[test]
fn a_server_that_cannot_start_a_service_hands_it_on() {
    let mut bench = Bench::running(GOAL);
    bench.machine.surroundings.is_full = true;
    bench.machine.process = Process::None;
    bench.run(25);
    assert!(!bench.report().condition.is_exhausted);
    bench.run(10);
    assert!(bench.report().condition.is_exhausted);
    assert!(!bench.machine.holds_permit());
}

fn set_dependency(bench: &mut Bench, runs: bool) {
    bench.machine.surroundings.awaited = if runs { Vec::new() } else { vec!["db".parse().unwrap()] };
}

#[test]
fn a_start_waits_for_a_dependency_but_not_for_ever() {
    let mut bench = Bench::new(Goal { has_dependencies: true, started_at: 1, ..GOAL });
    set_dependency(&mut bench, false);
    bench.machine.surroundings.is_broken = true;
    bench.run(595);
    assert_eq!((bench.count(Action::Start), bench.machine.file_system), (0, FileSystem::Mounted));
    assert_eq!(
        (bench.report().progress.state(), bench.reason().unwrap()),
        (State::Starting, reason::WAITING_FOR_PROFILE.into())
    );
    bench.run(150);
    assert_eq!((bench.count(Action::Start), bench.reason().unwrap()), (3, reason::WAITING_FOR_PROFILE.into()));
    bench.change(|goal| goal.started_at = 5);
    bench.run(3);
    assert_eq!((bench.count(Action::Start), bench.report().condition), (4, Default::default()));
    set_dependency(&mut bench, true);
    bench.machine.surroundings.is_broken = false;
    bench.run(3);
    assert!(bench.works());
}

#[test]
fn a_failure_is_not_charged_while_a_dependency_may_be_down() {
    let mut bench = Bench::running(Goal { has_dependencies: true, ..GOAL });
    set_dependency(&mut bench, false);
    bench.run(100);
    assert!(bench.works() && bench.changes().is_empty());
    set_dependency(&mut bench, true);
    bench.run(40);

    // The dependency hangs, which its check notices only after the restarts are used up.
    bench.machine.surroundings.is_broken = true;
    for second in 0..200 {
        set_dependency(&mut bench, second < 30);
        bench.run(1);
        assert_eq!(bench.report().condition, Default::default(), "after {second} s");
    }
    assert_eq!((bench.count(Action::Start), bench.report().restarts), (3, 0));

    set_dependency(&mut bench, true);
    bench.run(60);
    assert!(bench.report().condition.is_exhausted, "now the failure is the service's own");
}

#[test]
fn a_service_that_exits_at_once_can_depart_at_any_moment() {
    for (restart_limit, ticks) in [None, Some(3)].into_iter().flat_map(|limit| (0..100).map(move |tick| (limit, tick)))
    {
        let mut bench = Bench::new(Goal { restart_limit, ..GOAL });
        bench.machine.surroundings.is_broken = true;
        bench.run_for(ticks * TICK);
        bench.change(|goal| goal.stopping_since = 5);
        bench.run(3);
        assert_eq!(bench.report().progress.state(), State::Stopped, "{restart_limit:?}, {ticks}");
    }
}
