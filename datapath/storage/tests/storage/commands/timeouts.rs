//! Timeouts of held commands, and slow arrays.

use twinrail_proto::rail::command::{Body, Credits, MAX_DATA, Notice, RefusalCause};
use twinrail_storage::commands::initiator::{NotTaken, Timeouts, nobody_took_it, outcome_unknown, timed_out};
use twinrail_storage::commands::target::SLOW;
use twinrail_storage::san::Report;
use twinrail_storage::scsi::{Command, Lun, SenseCode};

use super::pair::{Pair, write};
use crate::support::{MS, SECOND};

const IO_TIMEOUT: u64 = Timeouts::BRIEF.director;

#[test]
fn what_nobody_takes_ends_after_the_time_for_io_and_not_before() {
    let mut pair = Pair::new();
    pair.target.pause(RefusalCause::NoLease);
    pair.turn();
    pair.submit(write(1));
    pair.pass(IO_TIMEOUT - 1);
    assert!(pair.completed.is_empty());
    pair.pass(1);
    assert_eq!(pair.completed, [(twinrail_proto::rail::command::CommandNumber(1), nobody_took_it())]);
    pair.target.resume(pair.now);
    pair.pass(SECOND);
    assert_eq!((pair.answers(), pair.given(1)), (vec![1], 0), "never sent, although the home is back");
}

#[test]
fn an_array_that_is_away_is_waited_for_longer_than_a_director() {
    let mut pair = Pair::new();
    pair.target.pause(RefusalCause::Fencing);
    pair.turn();
    pair.submit(write(1));
    let seconds = (1..).find(|_| {
        pair.pass(SECOND);
        !pair.answers().is_empty()
    });
    assert_eq!(seconds, Some(180));
}

#[test]
fn nothing_new_overtakes_a_command_whose_owner_has_given_up() {
    let mut pair = Pair::with_longest(0);
    pair.array.lock().depth = 0;
    pair.submit(write(1));
    pair.target.pause(RefusalCause::NoLease);
    pair.turn();
    pair.pass(IO_TIMEOUT);
    assert_eq!(pair.completed.last().expect("ended").1, timed_out());
    pair.submit(write(2));
    pair.target.resume(pair.now);
    pair.pass(SECOND);
    assert_eq!((pair.given(1), pair.given(2)), (0, 0), "the array takes nothing, so the home has said nothing of 1");
    pair.array.lock().depth = 8;
    pair.pass_steps(100, MS);
    assert_eq!((pair.answers(), pair.given(1), pair.given(2)), (vec![1, 2], 1, 1));
    let order: Vec<u64> = pair.array.lock().logins[&1].given.iter().map(|it| it.1).collect();
    assert_eq!(order, [1, 2]);
}

#[test]
fn a_slow_array_is_waited_for_and_the_agent_is_told_once() {
    let mut pair = Pair::with_longest(u64::MAX / 2);
    pair.submit(write(1));
    pair.pass(SLOW - 1);
    let told = |pair: &Pair| pair.at_agent.iter().filter(|it| matches!(it, Body::Notice(_))).count();
    assert_eq!(told(&pair), 0);
    pair.pass(1);
    assert!(pair.at_agent.contains(&Body::Notice(Notice::ArraySlow(5000))));
    pair.pass(24 * SECOND);
    assert_eq!((told(&pair), pair.answers()), (1, vec![]));
}

#[test]
fn a_command_that_the_array_forgot_ends_after_its_time_and_no_other_waits_longer() {
    let mut pair = Pair::with_longest(0);
    pair.array.lock().forgets = true;
    let lost = pair.submit(write(1));
    pair.array.lock().forgets = false;
    for lba in 2..=300 {
        pair.submit(write(lba));
        pair.pass(MS);
    }
    pair.pass_steps(20, MS);
    assert_eq!(
        pair.sorted_answers(),
        (2..=300).collect::<Vec<_>>(),
        "the home has room for them, though one before has no answer"
    );
    assert!(pair.target.held().0 < 64, "{:?}", pair.target.held());
    let deadline = pair.target.next_deadline().expect("it waits");
    assert!(deadline <= 31 * SECOND, "{deadline}");
    pair.pass(30 * SECOND);
    pair.pass_steps(200, MS);
    assert_eq!(pair.sorted_answers(), (1..=300).collect::<Vec<_>>());
    let ended = pair.completed.iter().find(|it| it.0 == lost);
    assert_eq!(ended, Some(&(lost, outcome_unknown())));
}

#[test]
fn after_the_reset_of_another_host_what_the_array_forgot_ends_soon() {
    for code in [SenseCode::POWER_ON_OR_RESET, SenseCode::DEVICE_RESET, SenseCode::COMMANDS_CLEARED] {
        let mut pair = Pair::with_longest(0);
        pair.array.lock().forgets = true;
        let lost = pair.submit(write(1));
        let elsewhere = pair.submit(Command { lun: Lun::new(1).expect("a LUN"), ..write(2) });
        pair.array.lock().forgets = false;
        pair.array.lock().attention = Some(code);
        let told = pair.submit(write(3));
        pair.submit(write(4));
        pair.pass(5 * SECOND);
        pair.pass(MS);
        assert!(pair.completed.contains(&(lost, outcome_unknown())), "{code}");
        assert!(pair.answers().contains(&told.0) && pair.answers().contains(&4), "{code}");
        assert!(!pair.answers().contains(&elsewhere.0), "{code}: the other LUN was not reset");
    }
}

#[test]
fn the_same_when_a_question_of_the_session_has_met_the_unit_attention() {
    let mut pair = Pair::with_longest(0);
    pair.array.lock().forgets = true;
    let lost = pair.submit(write(1));
    pair.array.lock().forgets = false;
    pair.array.report(Report::Attention(write(1).lun, SenseCode::DEVICE_RESET));
    pair.pass_steps(7, SECOND);
    assert!(pair.completed.contains(&(lost, outcome_unknown())));
}

#[test]
fn a_session_whose_target_ends_no_command_when_it_is_asked_to_is_given_up() {
    let mut pair = Pair::new();
    pair.array.lock().forgets = true;
    pair.array.lock().manages_nothing = true;
    // More than are aborted at one time.
    (1..=20).for_each(|lba| _ = pair.submit(write(lba)));
    pair.pass(30 * SECOND);
    pair.pass(29 * SECOND);
    assert_eq!(pair.ended, 0);
    pair.pass(SECOND);
    assert_eq!((pair.ended, pair.answers()), (1, vec![]));
    pair.array.lock().forgets = false;
    pair.array.lock().manages_nothing = false;
    pair.log_in_again(2);
    pair.pass_steps(100, SECOND / 10);
    assert_eq!(pair.sorted_answers(), (1..=20).collect::<Vec<_>>(), "they are sent again after the next fence");
}

#[test]
fn an_array_that_takes_nothing_pushes_back_to_the_agent() {
    let credits = Credits { commands: 4, ..Credits::LEAST };
    let mut pair = Pair::new();
    pair.target.set_credits(credits);
    pair.array.lock().depth = 0;
    for lba in 1..=20 {
        pair.submit(write(lba));
    }
    assert_eq!(pair.target.held(), (4, 4 * 512));
    let sent = pair.at_home.iter().filter(|it| matches!(it, Body::Command(_))).count();
    assert_eq!(sent, 4);
    pair.array.lock().depth = 8;
    for _ in 0..300 {
        pair.pass(MS);
        assert!(pair.target.held().0 <= 4);
    }
    assert_eq!(pair.sorted_answers(), (1..=20).collect::<Vec<_>>());
}

#[test]
fn a_vhba_takes_no_more_than_its_limits() {
    let mut pair = Pair::new();
    pair.target.pause(RefusalCause::NoLease);
    pair.turn();
    let mut long = write(1);
    long.data_in_length = MAX_DATA + 1;
    assert_eq!(pair.agent.submit(long, pair.now), Err(NotTaken::TooLong));
    for lba in 1..=1024 {
        pair.submit(write(lba));
    }
    assert_eq!(pair.agent.submit(write(1025), pair.now), Err(NotTaken::Full));
}
