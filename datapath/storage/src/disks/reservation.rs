//! Keeps a disk's persistent reservation through a takeover (SPC-4, 5.13). No I/O.
//!
//! A registration belongs to an I_T nexus. A new session usually has the same one, and nothing changes. At another port of
//! the array it has another nexus, and the key must be registered there. That must never undo a PREEMPT, by which a cluster
//! has fenced this server. A PREEMPT removes every registration of the key, so the new one is valid exactly if an older
//! one still exists afterwards.
//!
//! ```text
//!   Probe ── conflict ──▶ Check ── key found ──▶ Register ──▶ Verify ── older one found ──▶ Holder ──▶ Transfer
//!     └─▶ done              └─▶ fenced                          └─▶ Withdraw ──▶ fenced
//! ```

use crate::scsi::{Cdb, Command, Lun, Opcode, Response, Status};
use crate::translate::{Verdict, judge};

const READ_KEYS: u8 = 0;
const READ_RESERVATION: u8 = 1;
const REGISTER: u8 = 0;
const RESERVE: u8 = 1;
const RELEASE: u8 = 2;
const PREEMPT: u8 = 4;
const PREEMPT_AND_ABORT: u8 = 5;
const REGISTER_AND_IGNORE: u8 = 6;
/// ALL_TG_PT and APTPL, in byte 20 of the parameters.
const FLAGS: u8 = 0b101;
/// The types that give access to the holder alone.
const EXCLUSIVE: [u8; 2] = [1, 3];
/// Room for about a thousand keys.
const ROOM: u16 = 8192;

type Key = [u8; 8];
const NO_KEY: Key = [0; 8];

#[derive(Clone, Debug, Default)]
pub(super) struct Reservation {
    key: Key,
    flags: u8,
    /// The disk has reserved or preempted. Another vHBA of the server may hold the reservation with the same key.
    may_hold: bool,
    step: Option<Step>,
    /// The registrations that were made here and are not verified yet. They prove nothing.
    unverified: usize,
    /// The reservation may still be at another nexus.
    moved: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Probe,
    Check,
    Register,
    Verify,
    Withdraw,
    /// `shared`: more than the old and the new nexus have the key.
    Holder {
        shared: bool,
    },
    Transfer {
        kind: u8,
    },
}

impl Reservation {
    /// Learns from an application's command that has succeeded.
    pub fn observe(&mut self, Command { cdb, data_out, .. }: &Command) {
        if cdb.opcode() != Opcode::PERSISTENT_RESERVE_OUT {
            return;
        }
        let &[key, new_key, [_, _, _, _, flags, ..], ..] = data_out.as_chunks::<8>().0 else { return };
        match cdb.octets()[1] & 0x1f {
            REGISTER | REGISTER_AND_IGNORE if new_key != NO_KEY => (self.key, self.flags) = (new_key, flags & FLAGS),
            // A registration from before this process is left alone, because its flags are unknown.
            RESERVE | PREEMPT | PREEMPT_AND_ABORT => self.may_hold = key == self.key,
            RELEASE => self.may_hold = false,
            _ => *self = Self::default(),
        }
    }

    pub fn is_registered(&self) -> bool {
        self.key != NO_KEY
    }

    pub fn on_new_session(&mut self) {
        self.step = self.is_registered().then_some(Step::Probe);
    }

    /// No other command may go to the disk meanwhile.
    pub fn is_restoring(&self) -> bool {
        self.step.is_some()
    }

    pub fn command(&self, lun: Lun) -> Option<Command> {
        let read = |action| Command::reading(lun, Cdb::persistent_reserve_in(action, ROOM), ROOM.into());
        let write = |action, kind, new_key| {
            let flags = if action == PREEMPT { 0 } else { self.flags };
            let parameters = [self.key, new_key, [0, 0, 0, 0, flags, 0, 0, 0]].concat();
            Command::sending(lun, Cdb::persistent_reserve_out(action, kind, parameters.len() as u32), parameters)
        };
        Some(match self.step? {
            Step::Probe => write(REGISTER, 0, self.key),
            Step::Check | Step::Verify => read(READ_KEYS),
            Step::Register => write(REGISTER_AND_IGNORE, 0, self.key),
            Step::Withdraw => write(REGISTER_AND_IGNORE, 0, NO_KEY),
            Step::Holder { .. } => read(READ_RESERVATION),
            Step::Transfer { kind } => write(PREEMPT, kind, self.key),
        })
    }

    /// Takes the response to [`Self::command`]. Returns false if the command must be repeated.
    pub fn answered(&mut self, response: &Response) -> bool {
        let Some(step) = self.step else { return true };
        self.step = match (step, judge(response, false)) {
            (_, Verdict::Done) => self.after(step, &response.data_in),
            (Step::Probe, _) if response.status == Status::ReservationConflict => Some(Step::Check),
            (_, Verdict::Again | Verdict::AgainAfterLoss | Verdict::Hold) => return false,
            // No I/O may use a registration that is not verified.
            (Step::Probe | Step::Verify | Step::Withdraw, _) if self.unverified > 0 => return false,
            (_, Verdict::Unsupported | Verdict::Fail(_)) => {
                tracing::warn!(?step, status = ?response.status, sense = ?response.sense, "cannot restore a reservation");
                None
            }
        };
        true
    }

    fn after(&mut self, step: Step, data: &[u8]) -> Option<Step> {
        let (header, list) = data.as_chunks::<8>().0.split_first().unwrap_or((&NO_KEY, &[]));
        let list = &list[..list.len().min(u64::from_be_bytes(*header) as u32 as usize / 8)];
        let count = list.iter().filter(|it| **it == self.key).count();
        match step {
            Step::Probe if !self.moved => None,
            Step::Probe | Step::Register => Some(Step::Verify),
            Step::Check if count > self.unverified => {
                (self.unverified, self.moved) = (self.unverified + 1, true);
                Some(Step::Register)
            }
            Step::Verify if count <= self.unverified => Some(Step::Withdraw),
            Step::Verify => {
                (self.unverified, self.moved) = (0, self.may_hold);
                self.may_hold.then_some(Step::Holder { shared: count > 2 })
            }
            Step::Check | Step::Withdraw => {
                tracing::warn!(key = u64::from_be_bytes(self.key), "a reservation key was removed at the array");
                *self = Self::default();
                None
            }
            Step::Holder { shared } => {
                let &[holder, [.., kind, _, _]] = list else { return None };
                // The transfer removes the key's other registrations, which other vHBAs may need.
                (holder == self.key && (!shared || EXCLUSIVE.contains(&kind))).then_some(Step::Transfer { kind })
            }
            Step::Transfer { .. } => {
                self.moved = false;
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Key = [7; 8];

    /// The registrations of [`KEY`], by nexus, and the nexus that has the reservation.
    struct Array(std::collections::BTreeSet<u8>, Option<u8>);

    impl Array {
        fn execute(&mut self, nexus: u8, command: &Command) -> Response {
            let data = |list: Vec<Key>| {
                let header = (8 * list.len() as u64).to_be_bytes();
                Response { data_in: [&header, list.as_flattened()].concat().into(), ..Response::good() }
            };
            match (command.data_out.get(8), command.cdb.octets()[1]) {
                (None, READ_KEYS) => return data(vec![KEY; self.0.len()]),
                (None, _) => return data(self.1.map_or(vec![], |_| vec![KEY, [0, 0, 0, 0, 0, 1, 0, 0]])),
                (Some(0), REGISTER_AND_IGNORE) => _ = self.0.remove(&nexus),
                (_, REGISTER_AND_IGNORE) => _ = self.0.insert(nexus),
                _ if !self.0.contains(&nexus) => return Response::with_status(Status::ReservationConflict),
                (_, PREEMPT) => *self = Self([nexus].into(), Some(nexus)),
                _ => {}
            }
            Response::good()
        }
    }

    /// Nexus 0 holds the reservation. Before command number `preempt`, another server removes the key. The response to
    /// command number `lost` is lost in a second takeover. Returns whether the last nexus is registered, and the holder.
    fn take_over(nexuses: [u8; 2], preempt: usize, lost: usize) -> (bool, bool) {
        let mut reservation = Reservation::default();
        for action in [REGISTER, RESERVE] {
            reservation.observe(&Command::sending(
                Lun::ZERO,
                Cdb::persistent_reserve_out(action, 1, 24),
                [7; 24].to_vec(),
            ));
        }
        let (mut array, mut nexus) = (Array([0].into(), Some(0)), nexuses[0]);
        reservation.on_new_session();
        for number in 0..20 {
            if number == preempt {
                array = Array([].into(), None);
            }
            let response = reservation.command(Lun::ZERO).map(|it| array.execute(nexus, &it));
            if number == lost {
                nexus = nexuses[1];
                reservation.on_new_session();
            } else if let Some(response) = response {
                assert!(reservation.answered(&response));
            }
        }
        assert!(!reservation.is_restoring());
        (array.0.contains(&nexus), array.1 == Some(nexus))
    }

    #[test]
    fn a_reservation_follows_the_session_unless_it_is_preempted_at_any_moment() {
        for nexuses in [[0, 0], [0, 1], [1, 0], [1, 1], [1, 2]] {
            for lost in 0..8 {
                assert_eq!(take_over(nexuses, usize::MAX, lost), (true, true), "{nexuses:?} {lost}");
                for preempt in 0..16 {
                    assert_eq!(take_over(nexuses, preempt, lost), (false, false), "{nexuses:?} {preempt} {lost}");
                }
            }
        }
    }
}
