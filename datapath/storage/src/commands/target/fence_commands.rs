use std::collections::{BTreeSet, VecDeque};

use twinrail_datapath::Nanos;

use crate::scsi::{Cdb, Command, Lun, Response, SenseKey, Status};

/// What the home itself wants to know of the array, or to be done there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FenceCommand {
    /// Every LUN that is shown, asked at LUN 0 (SPC-4, 6.33).
    ReportLuns,
    TestUnitReady(Lun),
    Reset(Lun),
}

/// Those that have no answer.
#[derive(Debug, Default)]
pub struct FenceCommands {
    waiting: VecDeque<Waiting>,
}

#[derive(Clone, Copy, Debug)]
pub struct Waiting {
    pub fence_command: FenceCommand,
    /// Since when it is wanted, however often it was sent.
    pub since: Nanos,
    not_before: Nanos,
}

/// What an answer means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    Done,
    /// It met a unit attention, which is over now.
    UnitAttention,
    /// Nothing was executed: it is sent again.
    Later,
}

/// Bytes of a list of LUNs: more than the LUNs that a vHBA may have, so that too many are noticed. istgt
/// never answers a command that asks for more.
const LIST: u32 = 8 << 10;

/// When what was not executed is sent again.
pub const RETRY: Nanos = 50_000_000;

/// A target that has not answered a question of the home for so long has lost it: nothing is known of the session then, and
/// it is ended. LUN RESET is waited for without end: another one might come after its answer.
pub const WITHIN: Nanos = 10_000_000_000;

impl FenceCommand {
    pub fn lun(self) -> Lun {
        match self {
            Self::ReportLuns => Lun::ZERO,
            Self::TestUnitReady(lun) | Self::Reset(lun) => lun,
        }
    }

    /// None: it is a task management function.
    pub fn command(self) -> Option<Command> {
        match self {
            Self::ReportLuns => Some(Command::reading(Lun::ZERO, Cdb::report_luns(LIST), LIST)),
            Self::TestUnitReady(lun) => Some(Command::without_data(lun, Cdb::test_unit_ready())),
            Self::Reset(_) => None,
        }
    }

    /// Whatever else a unit says to TEST UNIT READY is between it and the initiator; a list has to be had.
    pub fn meaning(self, response: &Response) -> Meaning {
        let key = response.sense.as_ref().map(|it| it.key);
        match (self, response.status) {
            (_, Status::CheckCondition) if key == Some(SenseKey::UnitAttention) => Meaning::UnitAttention,
            (_, Status::Busy | Status::TaskSetFull | Status::TaskAborted) => Meaning::Later,
            (Self::ReportLuns, status) if status != Status::Good => Meaning::Later,
            _ => Meaning::Done,
        }
    }
}

impl FenceCommands {
    /// Adds a new one, or one that was sent and not executed.
    pub fn push(&mut self, fence_command: FenceCommand, since: Nanos, not_before: Nanos) {
        self.waiting.push_back(Waiting { fence_command, since, not_before });
    }

    pub fn take_due(&mut self, now: Nanos) -> Option<Waiting> {
        let index = self.waiting.iter().position(|it| it.not_before <= now)?;
        self.waiting.remove(index)
    }

    pub fn give_back(&mut self, waiting: Waiting) {
        self.waiting.push_front(waiting);
    }

    pub fn clear(&mut self) {
        self.waiting.clear();
    }

    pub fn waiting(&self) -> impl Iterator<Item = (FenceCommand, Nanos)> + '_ {
        self.waiting.iter().map(|it| (it.fence_command, it.since))
    }

    /// Those that wait because the session takes no more are looked at again when it has something to say.
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.waiting.iter().map(|it| if it.not_before > it.since { it.not_before } else { it.since + WITHIN }).min()
    }
}

/// The parameter data of REPORT LUNS (SPC-4, table 214), as much of it as came.
pub fn parse_luns(data: &[u8]) -> impl Iterator<Item = Lun> + '_ {
    let length = data.first_chunk().map_or(0, |it| u32::from_be_bytes(*it) as usize);
    let list = data.get(8..).unwrap_or_default();
    let (luns, _) = list[..length.min(list.len())].as_chunks::<8>();
    luns.iter().map(|it| Lun::from_bytes(*it))
}

/// The same data without the numbers that the mask hides, which the server may not know. Its size stays the same.
pub fn masked_list(data: &[u8], mask: &BTreeSet<u16>) -> Vec<u8> {
    let Some((length, reserved)) = data.first_chunk().zip(data.get(4..8)) else { return data.to_vec() };
    let is_kept = |lun: &Lun| mask.is_empty() || lun.number().is_none_or(|number| mask.contains(&number));
    let (kept, hidden): (Vec<Lun>, Vec<Lun>) = parse_luns(data).partition(is_kept);
    let length = u32::from_be_bytes(*length) - 8 * hidden.len() as u32;
    let mut masked = [&length.to_be_bytes(), reserved].concat();
    masked.extend(kept.iter().flat_map(|lun| lun.bytes()));
    masked.resize(data.len(), 0);
    masked
}

/// A unit that answers TEST UNIT READY with BUSY for so long is not waited for: other LUNs have theirs ready.
pub const BUSY_FOR: Nanos = 2_000_000_000;

/// When a list that lacks LUNs is read again before it is believed. Arrays forget some for a moment, when a controller takes over for another one, say.
pub const LIST_AGAIN: Nanos = 1_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::{Sense, SenseCode};

    #[test]
    fn lists_are_read_as_far_as_they_go() {
        let luns = |data: &[u8]| parse_luns(data).map(|it| it.number()).collect::<Vec<_>>();
        let list = [&[0, 0, 0, 16, 0, 0, 0, 0][..], &[0, 1, 0, 0, 0, 0, 0, 0], &[0x41, 0, 0, 0, 0, 0, 0, 0]].concat();
        assert_eq!(luns(&list), [Some(1), Some(256)]);
        assert_eq!(luns(&list[..20]), [Some(1)]);
        assert_eq!(luns(&[0xff; 9]), []);
        assert_eq!(luns(&[]), []);
    }

    #[test]
    fn a_list_has_to_be_had_and_a_unit_need_not_be_ready() {
        let not_ready = Response::check_condition(Sense::new(SenseKey::NotReady, SenseCode::NOT_READY));
        let attention = Response::check_condition(Sense::unit_attention(SenseCode::POWER_ON));
        let test = FenceCommand::TestUnitReady(Lun::ZERO);
        assert_eq!(test.meaning(&not_ready), Meaning::Done);
        assert_eq!(FenceCommand::ReportLuns.meaning(&not_ready), Meaning::Later);
        assert_eq!([test, FenceCommand::ReportLuns].map(|it| it.meaning(&attention)), [Meaning::UnitAttention; 2]);
        assert_eq!(test.meaning(&Response::with_status(Status::Busy)), Meaning::Later);
    }

    #[test]
    fn a_mask_removes_only_numbered_luns_from_the_list() {
        const ODD: [u8; 8] = [0xc1, 1, 0, 0, 0, 0, 0, 0];
        let lun = |number| Lun::new(number).expect("a LUN").bytes();
        let list =
            |count: u8, luns: [[u8; 8]; 3]| [[0, 0, 0, 8 * count, 0, 0, 0, 0], luns[0], luns[1], luns[2]].concat();
        let all = list(3, [lun(1), ODD, lun(2)]);
        assert_eq!(masked_list(&all, &[].into()), all);
        assert_eq!(masked_list(&all, &[2].into()), list(2, [ODD, lun(2), [0; 8]]));
        assert_eq!(masked_list(&all[..5], &[2].into()), all[..5]);
    }
}
