//! A home's own operations in the session, and the agent's commands that it holds back meanwhile.

use std::collections::BTreeSet;

use twinrail_proto::rail::command::{Body, CommandNumber, Notice, RefusalCause};
use twinrail_storage::commands::initiator::outcome_unknown;
use twinrail_storage::commands::target::{LIST_AGAIN, News, TargetConfig};
use twinrail_storage::san::SessionEnd;
use twinrail_storage::scsi::{Cdb, Command, Lun, SenseCode, Status, TaskAnswer, TaskFunction, TaskManagement};

use super::pair::{Pair, write};
use crate::support::{MS, SECOND, lun, target_config};

fn luns(numbers: &[u16]) -> BTreeSet<Lun> {
    numbers.iter().map(|&it| lun(it)).collect()
}

fn write_to(number: u16, lba: u64) -> Command {
    Command { lun: lun(number), ..write(lba) }
}

/// An array that shows these LUNs, and answers at once.
fn showing(numbers: &[u16]) -> Pair {
    let pair = Pair::fencing(target_config(1));
    pair.array.lock().longest = 0;
    pair.array.lock().shown = luns(numbers);
    pair
}

/// The array shows LUN 0 alone. The LUN is admitted, and the agent is attached.
fn serving_lun_0() -> Pair {
    let mut pair = showing(&[0]);
    pair.target.admit(&luns(&[0]), pair.now);
    pair.pass(SECOND);
    pair
}

#[test]
fn nobody_is_admitted_before_the_fence_and_commands_of_each_lun_wait_for_theirs() {
    let mut pair = showing(&[0, 1]);
    pair.submit(write_to(0, 1));
    pair.pass(SECOND);
    assert!(!pair.refusals.is_empty() && pair.refusals.iter().all(|it| it.cause == RefusalCause::Fencing));
    pair.target.report_luns(pair.now);
    pair.turn();
    assert_eq!(pair.news, [News::LunsReported(luns(&[0, 1]))]);
    pair.target.admit(&luns(&[0]), pair.now);
    pair.submit(write_to(1, 2));
    pair.submit(write_to(0, 3));
    pair.submit(write_to(2, 4));
    pair.pass(SECOND);
    pair.pass(SECOND);
    assert_eq!([1, 2, 3, 4].map(|it| pair.given(it)), [1, 0, 1, 0]);
    let absent = pair.completed.iter().find(|it| it.0 == CommandNumber(4)).expect("answered");
    assert_eq!(absent.1.sense_code(), Some(SenseCode::LUN_NOT_SUPPORTED));
    pair.target.admit(&luns(&[1]), pair.now);
    pair.pass(MS);
    assert_eq!(pair.given(2), 1);
    assert_eq!(pair.target.counters().commands, 3);
    assert_eq!(pair.target.counters().written_octets, 3 * 512);
}

/// Other initiators may use the LUNs that the vHBA's server does not get: a reset would end what they do.
#[test]
fn what_the_mask_hides_is_not_there_until_the_mask_shows_it() {
    let mut pair = Pair::fencing(TargetConfig { mask: [0].into(), ..target_config(1) });
    pair.array.lock().longest = 0;
    pair.array.lock().shown = luns(&[0, 1]);
    pair.target.report_luns(pair.now);
    pair.turn();
    assert_eq!(pair.news, [News::LunsReported(luns(&[0, 1]))]);
    pair.target.admit(&luns(&[0]), pair.now);
    pair.submit(write_to(1, 1));
    pair.pass(SECOND);
    pair.pass(SECOND);
    let absent = pair.completed.iter().find(|it| it.0 == CommandNumber(1)).expect("answered");
    assert_eq!((pair.given(1), absent.1.sense_code()), (0, Some(SenseCode::LUN_NOT_SUPPORTED)));
    pair.target.set_mask([0, 1].into(), pair.now);
    pair.turn();
    assert_eq!(pair.news.last(), Some(&News::LunsChanged));
}

#[test]
fn what_may_have_appeared_waits_until_the_list_is_read_and_the_agent_looks_again() {
    let mut pair = serving_lun_0();
    pair.array.change_luns(luns(&[0, 1]));
    pair.pass(MS);
    assert!(pair.news.contains(&News::LunsChanged));
    pair.submit(write_to(1, 1));
    let number = pair.submit(Command::reading(lun(1), Cdb::inquiry(36), 36));
    pair.pass(MS);
    assert!(pair.answers().is_empty(), "{number:?} waits too: the unit has had no fence");
    pair.target.report_luns(pair.now);
    pair.pass(MS);
    assert!(pair.at_agent.contains(&Body::Notice(Notice::LunsChanged)));
    assert_eq!(pair.given(1), 0);
    pair.target.admit(&luns(&[1]), pair.now);
    pair.pass(MS);
    assert_eq!(pair.given(1), 1);
}

#[test]
fn a_reset_of_the_home_ends_what_was_there_with_an_outcome_that_nobody_knows() {
    let mut pair = serving_lun_0();
    pair.array.lock().longest = 1000 * SECOND;
    let number = pair.submit(write_to(0, 1));
    pair.array.lock().longest = 0;
    pair.target.withdraw(&luns(&[0]), pair.now);
    pair.target.reset(lun(0), pair.now);
    pair.pass(MS);
    assert!(pair.news.contains(&News::Reset { lun: lun(0), answer: TaskAnswer::Complete }));
    assert_eq!(pair.completed, [(number, outcome_unknown())]);
}

#[test]
fn what_a_function_of_the_agent_ended_of_the_homes_own_is_asked_again() {
    let mut pair = serving_lun_0();
    pair.array.lock().longest = 1000 * SECOND;
    pair.target.report_luns(pair.now);
    pair.array.lock().longest = 0;
    pair.agent.manage(TaskManagement { lun: lun(0), function: TaskFunction::LunReset }, pair.now).expect("taken");
    pair.pass_steps(3, MS);
    assert_eq!(pair.news, [News::LunsReported(luns(&[0]))]);
}

#[test]
fn a_session_whose_target_lost_a_question_ends_and_a_reset_is_waited_for() {
    let mut pair = showing(&[0]);
    pair.array.lock().longest = 1000 * SECOND;
    pair.target.reset(lun(0), pair.now);
    pair.pass(20 * SECOND);
    pair.pass(20 * SECOND);
    assert_eq!(pair.news, [News::ResetUnanswered(lun(0))]);
    pair.target.test_unit_ready(lun(0), pair.now);
    pair.pass(9 * SECOND);
    assert_eq!(pair.ended, 0);
    assert!(pair.target.next_deadline().is_some_and(|it| it <= pair.now + SECOND));
    pair.pass(SECOND);
    assert_eq!(pair.ended, 1);
}

#[test]
fn a_lun_that_one_list_lacks_stays_and_one_that_is_gone_goes() {
    let mut pair = showing(&[0, 1]);
    pair.target.report_luns(pair.now);
    pair.turn();
    pair.target.admit(&luns(&[0, 1]), pair.now);
    pair.array.lock().shown = luns(&[0]);
    pair.target.report_luns(pair.now);
    pair.pass(MS);
    assert_eq!(pair.news, [News::LunsReported(luns(&[0, 1]))], "a list that lacks one is not believed at once");
    pair.array.lock().shown = luns(&[0, 1]);
    pair.pass(LIST_AGAIN);
    pair.pass(MS);
    assert_eq!(pair.news[1..], [News::LunsReported(luns(&[0, 1]))]);
    pair.array.lock().shown = luns(&[0]);
    pair.target.report_luns(pair.now);
    pair.pass(MS);
    pair.pass(LIST_AGAIN);
    pair.pass(MS);
    assert_eq!(pair.news[2..], [News::LunsReported(luns(&[0]))]);
}

#[test]
fn a_unit_that_is_busy_ends_no_session() {
    let mut pair = showing(&[0]);
    pair.array.lock().busy = true;
    pair.target.test_unit_ready(lun(0), pair.now);
    pair.pass_steps(300, 10 * MS);
    assert_eq!((pair.news.as_slice(), pair.ended), (&[News::Busy(lun(0))][..], 0));
}

#[test]
fn a_unit_whose_driver_hides_that_it_is_busy_ends_no_session_either() {
    let mut pair = showing(&[0]);
    pair.array.lock().hides_busy = true;
    pair.array.lock().longest = 60 * SECOND;
    for _ in 0..10 {
        pair.target.test_unit_ready(lun(0), pair.now);
        pair.pass_steps(21, 100 * MS);
        assert_eq!((std::mem::take(&mut pair.news), pair.ended), (vec![News::Busy(lun(0))], 0));
    }
    assert_eq!(pair.target.in_flight(), 2);
    pair.pass(60 * SECOND);
    assert_eq!((pair.news.first(), pair.ended), (Some(&News::Ready(lun(0))), 0));
}

/// More commands than the agent has room for go by one whose LUN is not admitted.
#[test]
fn commands_to_a_lun_whose_fence_takes_long_are_told_so_and_hold_up_no_others() {
    let mut pair = showing(&[0, 1]);
    pair.target.report_luns(pair.now);
    pair.turn();
    pair.target.admit(&luns(&[0]), pair.now);
    pair.pass(SECOND);
    let waits = pair.submit(write_to(1, 1));
    for lba in 2..=400 {
        pair.submit(write_to(0, lba));
        pair.pass(20 * MS);
    }
    let answer = |number| pair.completed.iter().find(|it| it.0 == number).map(|it| it.1.status);
    assert_eq!(answer(waits), Some(Status::Busy));
    assert_eq!((2..=400).filter(|&lba| pair.given(lba) != 1).count(), 0);
    let now = pair.submit(write_to(1, 500));
    pair.pass(MS);
    assert_eq!(pair.completed.last().map(|it| (it.0, it.1.status)), Some((now, Status::Busy)));
    pair.target.admit(&luns(&[1]), pair.now);
    pair.submit(write_to(1, 501));
    pair.pass(MS);
    assert_eq!(pair.given(501), 1);
}

#[test]
fn a_home_that_may_not_carry_has_no_deadline_for_what_waits() {
    let mut pair = showing(&[0, 1]);
    pair.target.report_luns(pair.now);
    pair.turn();
    pair.target.admit(&luns(&[0]), pair.now);
    pair.pass(SECOND);
    pair.submit(write_to(1, 1));
    pair.target.pause(RefusalCause::NoLease);
    pair.pass(10 * SECOND);
    assert!(pair.target.next_deadline().is_none_or(|it| it > pair.now), "its thread would never sleep");
}

#[test]
fn a_logout_that_the_array_asked_for_is_clean_only_if_nothing_is_unanswered() {
    for (end, busy, clean) in
        [(SessionEnd::SentAway, false, true), (SessionEnd::SentAway, true, false), (SessionEnd::Closed, false, false)]
    {
        let mut pair = Pair::with_longest(0);
        pair.array.lock().forgets = busy;
        pair.submit(write(1));
        pair.pass(MS);
        pair.array.end(1, end);
        pair.pass(MS);
        assert_eq!(pair.news.contains(&News::Drained), clean, "{:?}", pair.news);
    }
}

#[test]
fn a_home_that_holds_answers_what_is_at_the_san_and_sends_nothing_new() {
    let mut pair = serving_lun_0();
    pair.array.lock().longest = SECOND;
    pair.submit(write_to(0, 1));
    pair.target.hold();
    pair.submit(write_to(0, 2));
    assert!(pair.news.is_empty());
    pair.pass_steps(1100, MS);
    assert_eq!((pair.answers(), pair.given(2), pair.news.as_slice()), (vec![1], 0, &[News::Drained][..]));
    assert!(pair.at_agent.contains(&Body::Notice(Notice::HomeLeaving)));
}
