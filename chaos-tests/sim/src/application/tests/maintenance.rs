//! In maintenance, only an operator's command starts or mounts anything. [`Bench::tick`] checks that in every test.

use super::*;

const IN_MAINTENANCE: Goal = Goal { maintenance: true, ..GOAL };
const COMMANDS: [&str; 4] = ["a restart", "a new binding", "a stop and a start", "an abandoned move"];
const LOSSES: [(&str, Event); 2] = [
    ("a lost mount", |bench| {
        bench.machine.process = Process::None;
        bench.machine.file_system = FileSystem::Unmounted;
    }),
    ("a reboot", |bench| bench.machine.reboot()),
];

#[test]
fn a_command_starts_the_service_once_and_nothing_else_does() {
    for (name, event) in EVENTS.into_iter().chain(LOSSES) {
        let mut bench = Bench::running(IN_MAINTENANCE);
        event(&mut bench);
        bench.run(30);
        bench.machine.kill_agent();
        bench.machine.start_agent();
        bench.run(RUNS_WITHIN);
        assert_eq!(bench.count(Action::Start), usize::from(COMMANDS.contains(&name)), "{name}");
        bench.change(|goal| (goal.started_at, goal.restarted_at) = (9, 9));
        bench.run(2 * TIMEOUTS.command.as_secs());
        assert!(bench.works(), "{name}");
    }
}

#[test]
fn no_two_events_start_or_mount_anything() {
    let events = || EVENTS.into_iter().chain(LOSSES);
    for ((_, first), (_, second)) in events().flat_map(|first| events().map(move |second| (first, second))) {
        let mut bench = Bench::running(IN_MAINTENANCE);
        first(&mut bench);
        bench.run(8);
        second(&mut bench);
        bench.run(30);
    }
}

#[test]
fn a_reboot_starts_a_service_that_is_not_in_maintenance() {
    let mut bench = Bench::running(GOAL);
    bench.machine.reboot();
    bench.run(5);
    assert!(bench.works());
}
