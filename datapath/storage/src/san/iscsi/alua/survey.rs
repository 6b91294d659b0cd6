//! The questions that find out the access states of the LUNs that a session uses, one at a time. No I/O and no clock.

use std::collections::{BTreeSet, VecDeque};

use twinrail_datapath::Nanos;

use crate::san::port_groups::{Membership, ROOM, States, parse_group, parse_states, suggests_change};
use crate::scsi::designators::IDENTIFICATION;
use crate::scsi::{Cdb, Command, Lun, Opcode, Response, SenseCode, SenseKey};

const SECOND: Nanos = 1_000_000_000;
/// Between two rounds, however many answers speak of a change.
const SHORTEST_REST: Nanos = SECOND / 20;
/// After a round that left a LUN blocked or unanswered. An array need not tell when *another* group becomes active.
pub const SOON: Nanos = SECOND / 2;
/// After a round that found the long way; and the time that a round has.
pub const LATER: Nanos = 10 * SECOND;
/// Unit attentions in one round, for each LUN.
const MOST_ATTENTIONS: u8 = 4;

/// A takeover sends these before its LUN RESET, which would end a question.
const OF_THE_FENCE: [Opcode; 2] = [Opcode::TEST_UNIT_READY, Opcode::REPORT_LUNS];

#[derive(Default)]
pub struct Survey {
    /// Of the session's portal.
    pub membership: Membership,
    /// Of the LUNs that have ALUA and have answered.
    pub states: States,
    /// A LUN did not answer in the last round.
    pub incomplete: bool,
    /// So many said in the last round that the portal is offline. They answer no question there.
    pub offline: usize,
    /// Until then the session may not have seen all its LUNs.
    pub young_until: Nanos,
    /// The LUNs of earlier sessions. They count while this one is young.
    expected: BTreeSet<Lun>,
    used: BTreeSet<Lun>,
    /// What is left of this round. The first one is being asked.
    round: VecDeque<Lun>,
    attentions: u8,
    began: Nanos,
    /// When a command starts the next round.
    due: Nanos,
    /// An answer has spoken of a change since this round began.
    changed: bool,
    /// One has in this session.
    doubted: bool,
}

impl Survey {
    pub fn new(expected: BTreeSet<Lun>, now: Nanos) -> Self {
        Self { expected, young_until: now + LATER, ..Self::default() }
    }

    /// A command has gone out. True: a round begins, and questions of the former one count no more.
    pub fn sent(&mut self, lun: Lun, opcode: Opcode, now: Nanos) -> bool {
        if OF_THE_FENCE.contains(&opcode) && !(self.doubted && opcode == Opcode::TEST_UNIT_READY) {
            return false;
        }
        let is_new = self.used.insert(lun);
        if !self.round.is_empty() && now < self.due {
            self.round.extend((is_new && !self.expected.contains(&lun)).then_some(lun));
            return false;
        }
        if !is_new && now < self.due && !(self.changed && now >= self.began + SHORTEST_REST) {
            return false;
        }
        if now >= self.young_until {
            self.expected.clear();
        }
        self.round = self.used.union(&self.expected).copied().collect();
        self.states.clear();
        (self.began, self.due, self.attentions) = (now, now + LATER, 0);
        (self.changed, self.incomplete, self.offline) = (false, false, 0);
        true
    }

    /// A command that is not a question was answered.
    pub fn heard(&mut self, response: &Response) {
        if suggests_change(response) {
            (self.changed, self.doubted) = (true, true);
        }
    }

    /// None: the round is over.
    pub fn question(&self) -> Option<Command> {
        let lun = *self.round.front()?;
        let cdb = match self.membership.contains_key(&lun) {
            true => Cdb::report_target_port_groups(ROOM.into()),
            false => Cdb::inquiry_page(IDENTIFICATION, ROOM),
        };
        Some(Command::reading(lun, cdb, ROOM.into()))
    }

    /// The answer to [`Self::question`].
    pub fn answered(&mut self, response: &Response) {
        let Some(&lun) = self.round.front() else { return };
        let key = response.sense.map(|it| it.key);
        if key == Some(SenseKey::UnitAttention) && self.attentions < MOST_ATTENTIONS {
            self.attentions += 1;
            return;
        }
        self.states.remove(&lun);
        match self.membership.get(&lun) {
            _ if response.sense_code() == Some(SenseCode::OFFLINE) => self.offline += 1,
            _ if !response.is_good() => self.incomplete |= key != Some(SenseKey::IllegalRequest),
            Some(own) => {
                let states = parse_states(&response.data_in);
                self.states.extend(states.contains_key(own).then_some((lun, states)));
            }
            None => {
                if let Some(group) = parse_group(&response.data_in) {
                    self.membership.insert(lun, group);
                    return;
                }
            }
        }
        self.round.pop_front();
        self.attentions = 0;
    }

    /// The round is over or given up. The first command from then on starts another.
    pub fn rest_until(&mut self, due: Nanos) {
        self.round.clear();
        self.due = due;
    }

    pub fn is_asking(&self) -> bool {
        !self.round.is_empty()
    }
}
