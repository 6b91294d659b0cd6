//! The LUNs whose requests wait, because the array turns their commands away or does not answer them.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;

use crate::scsi::Response;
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
}

#[derive(Debug)]
struct Refusals {
    first: Nanos,
    last: Nanos,
    answer: String,
}

impl Stalls {
    /// The array has answered a command that transfers data.
    pub fn on_response(&mut self, lun: u16, is_write: bool, response: &Response, now: Nanos) {
        let former = self.refusals.remove(&(lun, is_write)).filter(|former| now - former.last < REPEATED_WITHIN);
        if matches!(judge(response, is_write), Verdict::Hold | Verdict::Again) {
            let sense = response.sense.map_or_else(String::new, |sense| format!(", {sense}"));
            let answer = format!("{}{sense}", response.status);
            let first = former.map_or(now, |former| former.first);
            self.refusals.insert((lun, is_write), Refusals { first, last: now, answer });
        }
    }

    /// Describes a stalled LUN. `oldest`: the LUN of the oldest unanswered command, and when that was sent.
    pub fn describe(&self, oldest: Option<(u16, Nanos)>, now: Nanos) -> Option<String> {
        let has_lasted = |refusals: &Refusals| {
            refusals.last - refusals.first >= REFUSED_FOR && now - refusals.last < REPEATED_WITHIN
        };
        if let Some(((lun, is_write), refusals)) = self.refusals.iter().find(|(_, refusals)| has_lasted(refusals)) {
            let commands = if *is_write { "writes to" } else { "reads of" };
            return Some(format!("the array answers all {commands} LUN {lun} with {}", refusals.answer));
        }
        let (lun, _) = oldest.filter(|(_, sent)| now - sent >= UNANSWERED_FOR)?;
        Some(format!("the array does not answer a command for LUN {lun}"))
    }

    /// When the description ends unless another refusal comes.
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.refusals.values().map(|refusals| refusals.last + REPEATED_WITHIN).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::Status;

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
            let expected = is_stalled.then(|| format!("the array answers all writes to LUN 1 with {}", Status::Busy));
            assert_eq!(after(seconds), expected, "{seconds}");
        }
    }

    #[test]
    fn a_lun_is_stalled_by_one_command_without_an_answer() {
        let described = [9, 10].map(|seconds| Stalls::default().describe(Some((3, 0)), seconds * SECOND));
        assert_eq!(described, [None, Some("the array does not answer a command for LUN 3".to_owned())]);
    }
}
