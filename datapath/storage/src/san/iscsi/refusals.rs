//! Decides whether a portal's answers justify trying another portal. Pure.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;

use crate::san::Tag;
use crate::scsi::{Command, Lun, Opcode, Response, SenseKey};
use crate::translate::{Verdict, judge};

/// An array may turn commands away for a few seconds while it changes controllers.
const REFUSED_FOR: Nanos = 8_000_000_000;
/// A refused command is repeated sooner than this.
const REPEATED_WITHIN: Nanos = 3_000_000_000;
/// One damaged transfer is no reason for the LUN RESET that a change of the portal costs.
const MOST_PATH_ERRORS: u32 = 3;

/// Commands are tracked only after a refusal, so a session without one costs nothing.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    tracks_until: Nanos,
    sent: BTreeMap<Tag, (Lun, Opcode)>,
    /// Since when all commands of a kind have been turned away.
    since: BTreeMap<(Lun, Opcode), Nanos>,
    /// The number of consecutive answers that have blamed the path.
    path_errors: u32,
}

impl Refusals {
    pub fn on_command(&mut self, tag: Tag, command: &Command, now: Nanos) {
        if now < self.tracks_until {
            self.sent.insert(tag, (command.lun, command.cdb.opcode()));
        }
    }

    /// Returns whether to leave the portal, and to repeat this command at another.
    pub fn on_response(&mut self, tag: Tag, response: &Response, now: Nanos) -> bool {
        if now >= self.tracks_until {
            self.sent.clear();
            self.since.clear();
        }
        let kind = self.sent.remove(&tag);
        let verdict = judge(response, false);
        self.path_errors = if blames_path(response) { self.path_errors + 1 } else { 0 };
        if self.path_errors > 0 {
            return self.path_errors >= MOST_PATH_ERRORS || matches!(verdict, Verdict::Fail(_));
        }
        // A unit that is not ready either names its port's state, which ALUA follows, or is so at every portal.
        if verdict != Verdict::Hold || response.sense.is_some() {
            kind.map(|kind| self.since.remove(&kind));
            return false;
        }
        self.tracks_until = now + REPEATED_WITHIN;
        kind.is_some_and(|kind| now - *self.since.entry(kind).or_insert(now) >= REFUSED_FOR)
    }
}

/// A failed communication with the unit (08h), an internal failure of the controller (44h), or a damaged transfer (47h,
/// 4Bh). A deferred error is about an earlier write, and must reach the server.
fn blames_path(response: &Response) -> bool {
    response.sense.is_some_and(|sense| {
        matches!(sense.key, SenseKey::AbortedCommand | SenseKey::HardwareError | SenseKey::NotReady)
            && matches!(sense.code.asc, 0x08 | 0x44 | 0x47 | 0x4b)
            && !sense.deferred
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::{Cdb, Sense, SenseCode, Status};

    /// Each word is the answer to one command, two seconds after the previous one.
    fn leaves_at(answers: &str) -> Option<usize> {
        let mut refusals = Refusals::default();
        answers.split(' ').enumerate().position(|(index, answer)| {
            let (tag, now) = (Tag(index as u64), index as Nanos * 2_000_000_000);
            let response = match answer {
                "busy" => Response::with_status(Status::Busy),
                "good" => Response::good(),
                "damaged" => {
                    Response::check_condition(Sense::new(SenseKey::AbortedCommand, SenseCode::DATA_PHASE_ERROR))
                }
                "controller" => {
                    Response::check_condition(Sense::new(SenseKey::HardwareError, SenseCode::INTERNAL_TARGET_FAILURE))
                }
                "medium" => {
                    Response::check_condition(Sense::new(SenseKey::MediumError, SenseCode::UNRECOVERED_READ_ERROR))
                }
                "standby" => Response::check_condition(Sense::new(SenseKey::NotReady, SenseCode::PORT_ON_STANDBY)),
                _ => unreachable!("{answer}"),
            };
            let other_lun = Command::reading(Lun::new(2).unwrap(), Cdb::read_16(0, 1), 512);
            refusals.on_command(Tag(u64::MAX), &other_lun, now);
            refusals.on_command(tag, &Command::reading(Lun::ZERO, Cdb::read_16(0, 1), 512), now);
            let leaves = refusals.on_response(tag, &response, now);
            leaves || !blames_path(&response) && refusals.on_response(Tag(u64::MAX), &Response::good(), now)
        })
    }

    #[test]
    fn a_portal_is_left_if_it_stays_busy_or_blames_the_path() {
        for (answers, expected) in [
            ("busy busy busy busy busy busy busy", Some(5)),
            ("busy busy busy good busy busy busy", None),
            ("standby standby standby standby standby standby standby", None),
            ("good controller", Some(1)),
            ("damaged damaged good damaged", None),
            ("damaged damaged damaged", Some(2)),
            ("medium medium medium", None),
        ] {
            assert_eq!(leaves_at(answers), expected, "{answers}");
        }
    }
}
