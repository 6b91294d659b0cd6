//! Whole takeovers, step by step.

use super::*;

/// A takeover that was assigned at 1000 ms and logged in at 1010 ms. The array presents LUN 1.
fn logged_in(fenced_by: FencedBy) -> Takeover {
    let mut takeover = Takeover::default();
    assert_eq!(takeover.on_event(Event::LeaseLive, at(900)), []);
    let effects = takeover.on_event(Event::Assigned(assignment(EPOCH, fenced_by)), at(1000));
    assert_eq!(short(&effects), "log in 1");
    assert_eq!(hear(&mut takeover, Heard::LoggedIn, 1010), "confirm 1, report LUNs");
    assert_eq!(hear(&mut takeover, Heard::LunsReported(luns(&[1])), 1011), "test 1");
    takeover
}

fn reset_answer(answer: ResetAnswer) -> Heard {
    Heard::Reset { lun: lun(1), answer }
}

/// Runs the fence from the first unit attention to the admission.
fn fence(takeover: &mut Takeover) {
    assert_eq!(hear(takeover, Heard::UnitAttention(lun(1)), 1012), "test 1");
    assert_eq!(hear(takeover, Heard::Ready(lun(1)), 1013), "reset 1");
    assert_eq!(hear(takeover, reset_answer(ResetAnswer::Complete), 1200), "test 1");
    assert_eq!(hear(takeover, Heard::Ready(lun(1)), 1201), "");
    assert_eq!(confirm(takeover, 1204), "replay 1");
    assert_eq!(hear(takeover, Heard::Replayed, 1214), "admit 1");
}

fn spans(takeover: &Takeover) -> Vec<(Phase, u64)> {
    let millis = |it: Phase| takeover.times().span(it).map(|span| span.duration(at(2000)).as_millis() as u64);
    Phase::ALL.into_iter().filter_map(|it| Some((it, millis(it)?))).collect()
}

#[test]
fn the_receipt_shows_how_long_each_phase_took() {
    let mut takeover = logged_in(FencedBy::LunReset);
    fence(&mut takeover);
    let expected = [
        (Phase::Login, 10),
        (Phase::UnitAttentions, 3),
        (Phase::Reset, 188),
        (Phase::Reservations, 0),
        (Phase::Confirmation, 3),
        (Phase::Replay, 10),
        (Phase::Admitted, 786),
    ];
    assert_eq!(spans(&takeover), expected);
    assert_eq!((takeover.times().began(), takeover.times().restarts()), (at(1000), 0));
    let reset = takeover.times().span(Phase::Reset);
    assert_eq!(reset, Some(Span { start: at(1013), end: Some(at(1201)) }));
    assert_eq!(takeover.next_deadline(), None, "what is admitted waits for nothing");
}

#[test]
fn a_san_that_fences_by_its_login_is_not_reset() {
    let mut takeover = logged_in(FencedBy::Login);
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(1)), 1012), "");
    assert_eq!(confirm(&mut takeover, 1013), "replay 1");
    assert_eq!(spans(&takeover)[2], (Phase::Reset, 0));
    assert_eq!(hear(&mut takeover, Heard::Replayed, 1015), "admit 1");
    assert_eq!(hear(&mut takeover, Heard::LunsReported(luns(&[])), 1016), "withdraw 1");
    assert_eq!(hear(&mut takeover, Heard::LunsReported(luns(&[1])), 1017), "test 1");
    let again = hear(&mut takeover, Heard::Ready(lun(1)), 1018);
    assert_eq!(again, "reset 1", "what this session sent before it was hidden may still be there");
}

#[test]
fn luns_that_appear_later_are_fenced_before_they_are_used() {
    let mut takeover = logged_in(FencedBy::LunReset);
    assert_eq!(hear(&mut takeover, Heard::LunsChanged, 1012), "report LUNs");
    assert_eq!(hear(&mut takeover, Heard::LunsReported(luns(&[1, 2])), 1012), "", "after the first batch");
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 1012), "");
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(1)), 1013), "reset 1");
    hear(&mut takeover, complete(1), 1014);
    hear(&mut takeover, Heard::Ready(lun(1)), 1015);
    assert_eq!(confirm(&mut takeover, 1016), "replay 1");
    assert_eq!(hear(&mut takeover, Heard::Replayed, 1018), "admit 1, test 2");
    let before = takeover.times().clone();
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 1019), "reset 2");
    assert_eq!(hear(&mut takeover, complete(2), 1020), "test 2");
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 1021), "replay 2");
    assert_eq!(hear(&mut takeover, Heard::Replayed, 1022), "admit 2");
    assert!(Phase::ALL.iter().all(|&it| takeover.times().span(it) == before.span(it)), "the receipt is closed");
    assert_eq!(hear(&mut takeover, Heard::LunsReported(luns(&[2])), 1023), "withdraw 1");
    assert_eq!(hear(&mut takeover, Heard::LunsReported(luns(&[1, 2])), 1024), "test 1", "it may be another unit");
}

#[test]
fn a_session_lost_in_any_phase_starts_again_from_the_login() {
    for (name, _) in WAY.iter().skip(2).take_while(|it| it.0 != "Finishing") {
        let mut takeover = on_the_way(name);
        let phase = takeover.phase().unwrap();
        let before = takeover.login.0;
        let carried = name.contains("dmitted");
        let again = format!("(SessionLost {{ phase: {phase:?} }}), hold, confirm {}", takeover.confirmation + 1);
        assert_eq!(hear(&mut takeover, Heard::Lost, 1005), again, "{name}");
        let log_in = format!("log in {}", before + 1);
        assert_eq!(confirm(&mut takeover, 1006), if carried { log_in.clone() } else { String::new() }, "{name}");
        if !carried {
            let due = takeover.next_deadline().unwrap();
            assert_eq!(due, at(1005) + RETRY_LOGIN);
            assert_eq!(short(&takeover.on_event(Event::Tick, due)), log_in, "{name}");
        }
        hear(&mut takeover, Heard::LoggedIn, 1300);
        hear(&mut takeover, Heard::LunsReported(luns(&[1])), 1300);
        assert_eq!(hear(&mut takeover, Heard::Ready(lun(1)), 1300), "reset 1", "{name}");
        assert_eq!(takeover.times().restarts(), u32::from(!carried), "{name}");
        assert_eq!(takeover.times().began(), at(if carried { 1005 } else { 1000 }), "{name}");
    }
}

/// The array delays the login for seconds, until its old writes have ended, and is just as slow to answer resets.
#[test]
fn a_slow_array_is_reported_and_waited_for() {
    let mut takeover = Takeover::default();
    takeover.on_event(Event::LeaseLive, at(0));
    takeover.on_event(assigned(EPOCH), at(0));
    for second in 1..4 {
        assert_eq!(takeover.next_deadline(), Some(at(second * 1000)));
        let effects = takeover.on_event(Event::Tick, at(second * 1000));
        let waited = Duration::from_secs(second);
        assert_eq!(effects, [Effect::Report(Report::Slow { phase: Phase::Login, waited })]);
    }
    hear(&mut takeover, Heard::LoggedIn, 3500);
    hear(&mut takeover, Heard::LunsReported(luns(&[2])), 3500);
    confirm(&mut takeover, 3501);
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 3501), "reset 2");
    let waited = Duration::from_secs(60);
    let effects = takeover.on_event(Event::Tick, at(63_501));
    assert_eq!(effects, [Effect::Report(Report::Slow { phase: Phase::Reset, waited })]);
    let unanswered = hear(&mut takeover, Heard::ResetUnanswered(lun(2)), 63_502);
    assert_eq!(unanswered, "(ResetUnanswered(Lun([2])))");
    assert_eq!(hear(&mut takeover, complete(2), 63_600), "test 2");
    assert_eq!(hear(&mut takeover, complete(2), 63_601), "", "an answer that nobody waits for");
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 63_602), "replay 2");
}

#[test]
fn a_reset_that_the_array_has_lost_is_asked_for_in_another_session() {
    let mut takeover = on_the_way("Reset, 1 done, 2 in reset");
    hear(&mut takeover, Heard::ResetUnanswered(lun(2)), 2_000);
    let (early, due) = (takeover.on_event(Event::Tick, at(21_999)), at(2_000) + GIVE_UP_RESET);
    assert!(matches!(early[..], [Effect::Report(Report::Slow { .. })]), "{early:?}");
    assert_eq!(takeover.next_deadline(), Some(due));
    let again = format!("stop, (SessionLost {{ phase: Reset }}), hold, confirm {}", takeover.confirmation + 1);
    assert_eq!(short(&takeover.on_event(Event::Tick, due)), again);
    assert_eq!(hear(&mut takeover, complete(2), 22_001), "", "an answer after all, in a session that is over");
}

#[test]
fn a_late_reset_that_is_answered_ends_no_session() {
    let mut takeover = on_the_way("Reset, 1 done, 2 in reset");
    hear(&mut takeover, Heard::ResetUnanswered(lun(2)), 2_000);
    assert_eq!(
        hear(&mut takeover, Heard::Reset { lun: lun(2), answer: ResetAnswer::Rejected }, 21_000),
        "(ResetRejected(Lun([2])))"
    );
    assert!(short(&takeover.on_event(Event::Tick, at(21_500))).contains("reset 2"));
    assert!(!short(&takeover.on_event(Event::Tick, at(22_500))).contains("stop"), "it has just been sent again");
}

#[test]
fn a_busy_lun_holds_up_no_other() {
    let mut takeover = on_the_way("UnitAttentions, 1 ready, 2 tested");
    assert_eq!(hear(&mut takeover, Heard::Busy(lun(2)), 3_000), "(Busy(Lun([2]))), reset 1");
    hear(&mut takeover, complete(1), 3_001);
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(1)), 3_002), "");
    assert_eq!(confirm(&mut takeover, 3_004), "replay 1");
    assert_eq!(hear(&mut takeover, Heard::Replayed, 3_005), "admit 1, test 2");
    assert_eq!(hear(&mut takeover, Heard::Busy(lun(2)), 5_005), "test 2", "it is asked for as long as it is shown");
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 5_006), "reset 2");
}

#[test]
fn luns_that_are_all_busy_are_asked_again() {
    let mut takeover = on_the_way("UnitAttentions, 1 ready, 2 tested");
    hear(&mut takeover, Heard::LunsReported(luns(&[2])), 1_001);
    assert_eq!(hear(&mut takeover, Heard::Busy(lun(2)), 3_000), "(Busy(Lun([2]))), test 2");
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 3_001), "reset 2");
}

#[test]
fn a_rejected_reset_is_tried_again_for_ever() {
    let mut takeover = on_the_way("Reset, 1 done, 2 in reset");
    let mut now = REACHED;
    for _ in 0..5 {
        hear(&mut takeover, Heard::Reset { lun: lun(2), answer: ResetAnswer::Rejected }, now);
        assert_eq!(confirm(&mut takeover, now), "");
        now += RETRY_RESET.as_millis() as u64;
        assert!(takeover.next_deadline() <= Some(at(now)));
        assert!(short(&takeover.on_event(Event::Tick, at(now))).contains("reset 2"));
    }
    assert_eq!(takeover.phase(), Some(Phase::Reset));
}

#[test]
fn more_luns_than_the_limit_are_reported_and_not_used() {
    let mut takeover = on_the_way("UnitAttentions, nothing listed");
    let many: BTreeSet<Lun> = (0..300u16).map(|it| Lun([0x40, 0, 0, 0, 0, 0, (it >> 8) as u8, it as u8])).collect();
    let login = takeover.login;
    let effects = takeover.on_event(Event::Session { login, heard: Heard::LunsReported(many) }, at(1001));
    assert_eq!(effects[0], Effect::Report(Report::TooManyLuns { shown: 300, limit: MAX_LUNS }));
    assert_eq!(effects.len(), 1 + MAX_LUNS);
}

#[test]
fn a_planned_move_finishes_logs_out_and_releases_in_this_order() {
    let mut takeover = on_the_way("Admitted");
    assert_eq!(short(&takeover.on_event(Event::LetGo(Epoch(EPOCH)), at(1001))), "hold");
    assert_eq!(takeover.next_deadline(), Some(at(1001) + FINISH_WITHIN));
    assert_eq!(hear(&mut takeover, Heard::Drained, 1010), "log out");
    assert_eq!(hear(&mut takeover, Heard::LoggedOut, 1020), "released 5");
    let again = takeover.on_event(Event::LetGo(Epoch(EPOCH)), at(1030));
    assert_eq!(short(&again), "released 5", "the word may have been lost");
}

/// Logs in again, and returns the effects once LUNs 1 to 3 are ready. The previous session had LUNs 1 and 2.
fn resets_of(mut takeover: Takeover) -> String {
    heard(&mut takeover, Heard::LoggedIn);
    heard(&mut takeover, Heard::LunsReported(luns(&[1, 2, 3])));
    ready(&mut takeover, &[1, 2]);
    hear(&mut takeover, Heard::Ready(lun(3)), 1100)
}

#[test]
fn no_lun_is_reset_after_a_clean_logout_unless_another_home_may_have_been_between() {
    let all = "reset 1, reset 2, reset 3";
    for (drained, epoch, resets) in [(true, EPOCH + 1, "reset 3"), (true, EPOCH + 2, all), (false, EPOCH + 1, all)] {
        let mut takeover = on_the_way("Finishing");
        match drained {
            true => heard(&mut takeover, Heard::Drained),
            false => _ = takeover.on_event(Event::Tick, at(REACHED) + FINISH_WITHIN),
        }
        heard(&mut takeover, Heard::LoggedOut);
        told(&mut takeover, assigned(epoch));
        assert_eq!(resets_of(takeover), resets, "drained: {drained}, epoch {epoch}");
    }
}

#[test]
fn a_clean_logout_that_the_array_asked_for_spares_one_session_its_resets() {
    let lose = |takeover: &mut Takeover| {
        heard(takeover, Heard::Lost);
        confirm(takeover, 2000);
    };
    let mut takeover = on_the_way("Admitted");
    heard(&mut takeover, Heard::Drained);
    lose(&mut takeover);
    assert_eq!(resets_of(takeover.clone()), "reset 3");
    heard(&mut takeover, Heard::LoggedIn);
    lose(&mut takeover);
    assert_eq!(resets_of(takeover), "reset 1, reset 2, reset 3");
}

#[test]
fn a_lun_that_was_spared_is_reset_when_it_is_shown_anew() {
    let mut takeover = on_the_way("Finishing");
    heard(&mut takeover, Heard::Drained);
    heard(&mut takeover, Heard::LoggedOut);
    let plain = assignment(EPOCH + 1, FencedBy::Login);
    told(&mut takeover, Event::Assigned(plain));
    heard(&mut takeover, Heard::LoggedIn);
    heard(&mut takeover, Heard::LunsReported(luns(&[1, 2])));
    ready(&mut takeover, &[1, 2]);
    confirm(&mut takeover, 1100);
    assert_eq!(hear(&mut takeover, Heard::Replayed, 1100), "admit 1+2");
    [&[1][..], &[1, 2]].into_iter().for_each(|shown| heard(&mut takeover, Heard::LunsReported(luns(shown))));
    assert_eq!(hear(&mut takeover, Heard::Ready(lun(2)), 1100), "reset 2");
}

#[test]
fn a_move_does_not_wait_for_ever() {
    let mut takeover = on_the_way("Finishing");
    let late = at(REACHED) + FINISH_WITHIN;
    assert_eq!(short(&takeover.on_event(Event::Tick, late)), "(Unfinished), log out");
    let later = late + LOG_OUT_WITHIN;
    assert_eq!(takeover.next_deadline(), Some(later));
    assert_eq!(short(&takeover.on_event(Event::Tick, later)), "(LogoutUnanswered), stop, released 5");
}

/// An agent may report a newer epoch before the home has applied the commit that assigns this epoch to it.
#[test]
fn an_epoch_that_was_named_before_it_is_assigned_is_accepted() {
    let mut takeover = on_the_way("Admitted");
    assert_eq!(short(&takeover.on_event(Event::NewerEpoch(Epoch(6)), at(1001))), "stop");
    assert_eq!(short(&takeover.on_event(assigned(6), at(1002))), "log in 2");
}
