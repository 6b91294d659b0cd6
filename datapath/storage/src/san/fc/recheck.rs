//! The identity check that precedes the commands of a LUN with a device handler.
//!
//! `scsi_dh_alua` consumes the unit attention that reports another volume, and repeats the command there. A handler
//! cannot be detached. So each command waits for an INQUIRY that was sent after it had arrived, and gets that unit
//! attention from here if the LUN's designators have changed. Commands that arrive together share one INQUIRY.

use crate::scsi::{Cdb, Command, Lun, Opcode, Response, Sense, SenseCode};

const DEVICE_IDENTIFICATION: u8 = 0x83;
const PAGE_BYTES: u16 = 1024;

/// How far a queued command has come in the check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clearance {
    Unchecked,
    /// The INQUIRY for it is in flight.
    Asked,
    Passed,
    Refused,
}

#[derive(Default)]
pub struct Recheck {
    /// The answer for the volume that the server knows. None before the LUN's first command.
    known: Option<Response>,
}

impl Recheck {
    pub fn inquiry(lun: Lun) -> Command {
        Command::reading(lun, Cdb::inquiry_page(DEVICE_IDENTIFICATION, PAGE_BYTES), PAGE_BYTES.into())
    }

    pub fn refusal() -> Response {
        Response::check_condition(Sense::unit_attention(SenseCode::REPORTED_LUNS_CHANGED))
    }

    /// A command passes without a check. If a handler is attached later, the first check then counts as a change.
    pub fn skip(&mut self) {
        self.known.get_or_insert_with(Response::good);
    }

    /// Decides on the commands that waited for this answer. A failed INQUIRY is an answer like any other: the server
    /// must identify the LUN after the refusal, and waits until it can.
    pub fn on_answer<'a>(&mut self, answer: Response, commands: impl Iterator<Item = (&'a Cdb, &'a mut Clearance)>) {
        let is_same = *self.known.get_or_insert_with(|| answer.clone()) == answer;
        let mut is_reported = false;
        for (cdb, clearance) in commands.filter(|(_, clearance)| **clearance == Clearance::Asked) {
            // SAM-5, 5.14: these commands never get a unit attention.
            let is_exempt = [Opcode::INQUIRY, Opcode::REPORT_LUNS, Opcode::REQUEST_SENSE].contains(&cdb.opcode());
            *clearance = if is_same || is_exempt { Clearance::Passed } else { Clearance::Refused };
            is_reported |= *clearance == Clearance::Refused;
        }
        if is_reported {
            self.known = Some(answer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Clearance::{Asked, Passed, Refused, Unchecked};
    use super::*;

    fn answer<const N: usize>(recheck: &mut Recheck, name: &str, mut queue: [(Cdb, Clearance); N]) -> [Clearance; N] {
        let page = Response::data(name.as_bytes().to_vec().into(), &Recheck::inquiry(Lun::ZERO));
        recheck.on_answer(page, queue.iter_mut().map(|(cdb, clearance)| (&*cdb, clearance)));
        queue.map(|(_, clearance)| clearance)
    }

    #[test]
    fn another_volume_refuses_all_waiting_writes_and_an_inquiry_does_not_use_the_notice_up() {
        let write = Cdb::write_16(0, 1, false);
        let mut recheck = Recheck::default();
        assert_eq!(answer(&mut recheck, "a", [(write, Asked), (write, Unchecked)]), [Passed, Unchecked]);
        assert_eq!(answer(&mut recheck, "b", [(Cdb::inquiry(36), Asked)]), [Passed]);
        assert_eq!(answer(&mut recheck, "b", [(write, Asked), (write, Asked)]), [Refused, Refused]);
        assert_eq!(answer(&mut recheck, "b", [(write, Asked)]), [Passed]);
    }

    #[test]
    fn a_handler_that_is_attached_late_makes_the_server_identify_the_lun() {
        let mut recheck = Recheck::default();
        recheck.skip();
        assert_eq!(answer(&mut recheck, "a", [(Cdb::write_16(0, 1, false), Asked)]), [Refused]);
    }
}
