//! The LUNs whose requests wait, because the array turns their commands away or does not answer them.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;

use crate::scsi::{Response, SenseCode, SenseKey, Status};
use crate::translate::{Verdict, judge};

/// An array may turn commands away for a few seconds while it changes controllers.
const REFUSED_FOR: Nanos = 5_000_000_000;
/// A busy array can take seconds for one command.
const UNANSWERED_FOR: Nanos = 10_000_000_000;
/// A request that waits is repeated more often than this, so after this time none is left.
const REPEATED_WITHIN: Nanos = 3_000_000_000;

#[derive(Debug, Default)]
pub struct Stalls {
    /// By LUN, and by whether the commands write: a read does not show that writes work again.
    refusals: BTreeMap<(u16, bool), Refusals>,
    /// Likewise: the last answer, if that was not a success.
    bad_answers: BTreeMap<(u16, bool), String>,
}

#[derive(Debug)]
struct Refusals {
    first: Nanos,
    last: Nanos,
}

impl Stalls {
    /// The array has answered a command that transfers data.
    pub fn on_response(&mut self, lun: u16, is_write: bool, response: &Response, now: Nanos) {
        let former = self.refusals.remove(&(lun, is_write)).filter(|former| now - former.last < REPEATED_WITHIN);
        if matches!(judge(response, is_write), Verdict::Hold | Verdict::Again) {
            let first = former.map_or(now, |former| former.first);
            self.refusals.insert((lun, is_write), Refusals { first, last: now });
        }
        if response.is_good() {
            self.bad_answers.remove(&(lun, is_write));
        } else {
            self.bad_answers.insert((lun, is_write), explain(response));
        }
    }

    /// The array's answer to the last write or read of the LUN that did not succeed, with advice.
    pub fn bad_answer(&self, lun: u16) -> Option<String> {
        [true, false].into_iter().find_map(|is_write| self.bad_answers.get(&(lun, is_write))).cloned()
    }

    /// Describes a stalled LUN. `oldest`: the LUN of the oldest unanswered command, and when that was sent.
    pub fn describe(&self, oldest: Option<(u16, Nanos)>, now: Nanos) -> Option<String> {
        let has_lasted = |refusals: &Refusals| {
            refusals.last - refusals.first >= REFUSED_FOR && now - refusals.last < REPEATED_WITHIN
        };
        if let Some((key @ (lun, is_write), _)) = self.refusals.iter().find(|(_, refusals)| has_lasted(refusals)) {
            let commands = if *is_write { "writes to" } else { "reads of" };
            return Some(format!("the array answers all {commands} LUN {lun} with {}", self.bad_answers.get(key)?));
        }
        let (lun, _) = oldest.filter(|(_, sent)| now - sent >= UNANSWERED_FOR)?;
        Some(format!("the array does not answer a command for LUN {lun}"))
    }

    /// When the description ends unless another refusal comes.
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.refusals.values().map(|refusals| refusals.last + REPEATED_WITHIN).max()
    }
}

/// The status, the sense, and what an operator can do about them.
fn explain(response: &Response) -> String {
    let sense = response.sense.map_or_else(String::new, |sense| format!(", {sense}"));
    let advice = match (response.status, response.sense.map(|sense| (sense.key, sense.code))) {
        (Status::Busy | Status::TaskSetFull, _) => "check the array's load, its queue limits and its controllers",
        (Status::ReservationConflict, _) => "another host has reserved the LUN",
        (_, Some((_, SenseCode::SPACE_ALLOCATION_FAILED))) => "free space in the array's pool",
        (_, Some((_, SenseCode::PORT_ON_STANDBY | SenseCode::PORT_UNAVAILABLE | SenseCode::PORT_IN_TRANSITION))) => {
            "give the SAN a port of the controller that has the LUN"
        }
        (_, Some((SenseKey::NotReady, _))) => "bring the LUN online on the array",
        (_, Some((SenseKey::DataProtect, _))) => "make the LUN writable on the array",
        (_, Some((SenseKey::MediumError, _))) => "check the array's drives; data may have to be restored",
        (_, Some((SenseKey::AbortedCommand, _))) => "check the cables and switch ports on the way to the array",
        _ => "read the array's log",
    };
    format!("{}{sense}; {advice}", response.status)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::Sense;

    const SECOND: Nanos = 1_000_000_000;

    /// Each word is one second.
    fn after(seconds: &str) -> Option<String> {
        let (mut stalls, mut now) = (Stalls::default(), 0);
        let busy = Response::with_status(Status::Busy);
        for event in seconds.split(' ') {
            now += SECOND;
            match event {
                "busy" => stalls.on_response(1, true, &busy, now),
                "written" => stalls.on_response(1, true, &Response::good(), now),
                "read" => stalls.on_response(1, false, &Response::good(), now),
                "other-lun" => stalls.on_response(2, true, &Response::good(), now),
                "-" => {}
                _ => unreachable!("{event}"),
            }
        }
        stalls.describe(None, now)
    }

    #[test]
    fn a_lun_is_stalled_while_commands_of_one_kind_are_turned_away() {
        for (seconds, is_stalled) in [
            ("busy busy busy busy busy", false),
            ("busy busy busy busy busy busy", true),
            ("busy read busy other-lun busy busy", true),
            ("busy busy written busy busy busy", false),
            ("busy - - - busy busy", false),
            ("busy busy busy busy busy busy written", false),
            ("busy busy busy busy busy busy - - -", false),
        ] {
            let answer = explain(&Response::with_status(Status::Busy));
            let expected = is_stalled.then(|| format!("the array answers all writes to LUN 1 with {answer}"));
            assert_eq!(after(seconds), expected, "{seconds}");
        }
    }

    #[test]
    fn a_bad_answer_has_its_own_advice_until_a_command_of_its_kind_succeeds() {
        let mut stalls = Stalls::default();
        stalls.on_response(
            1,
            true,
            &Response::check_condition(Sense::new(SenseKey::DataProtect, SenseCode::SPACE_ALLOCATION_FAILED)),
            1,
        );
        stalls.on_response(1, false, &Response::good(), 2);
        assert!(stalls.bad_answer(1).is_some_and(|answer| answer.contains("27/07") && answer.contains("free space")));
        stalls.on_response(1, true, &Response::good(), 3);
        assert_eq!(stalls.bad_answer(1), None);
    }

    #[test]
    fn a_lun_is_stalled_by_one_command_without_an_answer() {
        let described = [9, 10].map(|seconds| Stalls::default().describe(Some((3, 0)), seconds * SECOND));
        assert_eq!(described, [None, Some("the array does not answer a command for LUN 3".to_owned())]);
    }
}
