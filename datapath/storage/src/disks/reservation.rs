//! Keeps a disk's persistent reservation through a takeover (SPC-4, 5.13). No I/O.
//!
//! A registration belongs to an I_T nexus. A new session usually has the same one, and nothing changes. At another port of
//! the array it has another nexus, and the key must be registered there. That must never undo a PREEMPT, by which a cluster
//! has fenced this server. A PREEMPT removes every registration of the key, so the new one is valid exactly if an older
//! one still exists afterwards.
//!
//! A nexus may also have a key from an earlier server or device daemon, which a PREEMPT of the current key does not
//! remove. So a session that does not get the disk's own key loses any registration before the first I/O.
//!
//! ```text
//!   Probe ── conflict ──▶ Check ── key found ──▶ Register ──▶ Verify ── older one found ──▶ Holder ──▶ Transfer
//!     └─▶ done              │ fenced                            └─▶ Withdraw ──▶ fenced
//!                           ▼
//!   no key ─────────▶ Capabilities ──▶ Unregister
//! ```

use super::reservation_memory::Saved;
use crate::scsi::{Cdb, Command, Lun, Opcode, Response, SenseKey, Status};
use crate::translate::{Verdict, judge};

const READ_KEYS: u8 = 0;
const READ_RESERVATION: u8 = 1;
const REPORT_CAPABILITIES: u8 = 2;
const REGISTER: u8 = 0;
const RESERVE: u8 = 1;
const RELEASE: u8 = 2;
const PREEMPT: u8 = 4;
const PREEMPT_AND_ABORT: u8 = 5;
const REGISTER_AND_IGNORE: u8 = 6;
/// ALL_TG_PT and APTPL, in byte 20 of the parameters.
const FLAGS: u8 = 0b101;
/// APTPL in the parameters, and PTPL_A in byte 3 of the capabilities.
const PERSISTENT: u8 = 1;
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
    /// The APTPL bit of the last REGISTER applies to all hosts, so [`Self::Unregister`] must repeat the current value.
    Capabilities,
    Unregister {
        flags: u8,
    },
}

impl Reservation {
    /// Processes of different releases read each other's bytes, so the layout must stay.
    pub fn to_bytes(&self) -> Saved {
        let [a, b, c, d, e, f, g, h] = self.key;
        let [low, high] = u16::try_from(self.unverified).unwrap_or(u16::MAX).to_le_bytes();
        [a, b, c, d, e, f, g, h, self.flags, self.may_hold.into(), self.moved.into(), low, high, 0, 0, 0]
    }

    /// To the array, a successor is like a new session: the last command's outcome is unknown.
    pub fn inherited([key @ .., flags, may_hold, moved, low, high, _, _, _]: Saved) -> Self {
        let unverified = u16::from_le_bytes([low, high]).into();
        let mut reservation = Self { key, flags, may_hold: may_hold != 0, step: None, unverified, moved: moved != 0 };
        reservation.on_new_session();
        reservation
    }

    /// Learns from an application's command that has succeeded.
    pub fn observe(&mut self, Command { cdb, data_out, .. }: &Command) {
        if cdb.opcode() != Opcode::PERSISTENT_RESERVE_OUT {
            return;
        }
        let &[key, new_key, [_, _, _, _, flags, ..], ..] = data_out.as_chunks::<8>().0 else { return };
        match cdb.bytes()[1] & 0x1f {
            REGISTER | REGISTER_AND_IGNORE if new_key != NO_KEY => (self.key, self.flags) = (new_key, flags & FLAGS),
            RESERVE | PREEMPT | PREEMPT_AND_ABORT => self.may_hold = key == self.key,
            RELEASE => self.may_hold = false,
            _ => *self = Self::default(),
        }
    }

    pub fn has_key(&self) -> bool {
        self.key != NO_KEY
    }

    pub fn on_new_session(&mut self) {
        self.step = Some(if self.key == NO_KEY { Step::Capabilities } else { Step::Probe });
    }

    /// No other command may go to the disk meanwhile.
    pub fn is_restoring(&self) -> bool {
        self.step.is_some()
    }

    pub fn command(&self, lun: Lun) -> Option<Command> {
        let read = |action| Command::reading(lun, Cdb::persistent_reserve_in(action, ROOM), ROOM.into());
        let write = |action, kind, new_key, flags| {
            let parameters = [self.key, new_key, [0, 0, 0, 0, flags, 0, 0, 0]].concat();
            Command::sending(lun, Cdb::persistent_reserve_out(action, kind, parameters.len() as u32), parameters)
        };
        Some(match self.step? {
            Step::Probe => write(REGISTER, 0, self.key, self.flags),
            Step::Check | Step::Verify => read(READ_KEYS),
            Step::Register => write(REGISTER_AND_IGNORE, 0, self.key, self.flags),
            Step::Withdraw => write(REGISTER_AND_IGNORE, 0, NO_KEY, self.flags),
            Step::Holder { .. } => read(READ_RESERVATION),
            Step::Transfer { kind } => write(PREEMPT, kind, self.key, 0),
            Step::Capabilities => read(REPORT_CAPABILITIES),
            Step::Unregister { flags } => write(REGISTER_AND_IGNORE, 0, NO_KEY, flags),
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
            (Step::Capabilities, _) => Some(Step::Unregister { flags: 0 }),
            (Step::Unregister { .. }, _) if is_rejection(response) => None,
            (Step::Unregister { .. }, _) => return false,
            (_, Verdict::Unsupported | Verdict::Fail(_)) => {
                tracing::warn!(?step, status = ?response.status, sense = ?response.sense, "cannot restore a reservation");
                // Until the key is registered, the nexus may have another one.
                matches!(step, Step::Probe | Step::Check | Step::Register).then_some(Step::Capabilities)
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
                (step == Step::Check).then_some(Step::Capabilities)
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
            Step::Capabilities => Some(Step::Unregister { flags: header[3] & PERSISTENT }),
            Step::Unregister { .. } => None,
        }
    }
}

/// The LUN has no persistent reservations, is write-protected, or is reserved with the SCSI-2 command. A retry would
/// fail in the same way.
fn is_rejection(response: &Response) -> bool {
    let key = response.sense.as_ref().map(|sense| sense.key);
    response.status == Status::ReservationConflict
        || matches!(key, Some(SenseKey::IllegalRequest | SenseKey::DataProtect))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::scsi::{Sense, SenseCode, SenseKey};

    const KEY: Key = [7; 8];
    /// Registered while the profile was on another server.
    const STALE_KEY: Key = [9; 8];

    struct Array {
        /// By nexus.
        keys: BTreeMap<u8, Key>,
        /// The nexus that has the reservation.
        holder: Option<u8>,
    }

    impl Array {
        fn execute(&mut self, nexus: u8, command: &Command) -> Response {
            let data = |list: Vec<Key>| {
                let header = (8 * list.len() as u64).to_be_bytes();
                Response { data_in: [&header, list.as_flattened()].concat().into(), ..Response::good() }
            };
            match (command.data_out.get(8), command.cdb.bytes()[1]) {
                (None, READ_KEYS) => return data(self.keys.values().copied().collect()),
                (None, READ_RESERVATION) => {
                    return data(self.holder.map_or(vec![], |_| vec![KEY, [0, 0, 0, 0, 0, 1, 0, 0]]));
                }
                (None, _) => return data(vec![]),
                (Some(0), REGISTER_AND_IGNORE) => _ = self.keys.remove(&nexus),
                (_, REGISTER_AND_IGNORE) => _ = self.keys.insert(nexus, KEY),
                _ if self.keys.get(&nexus) != Some(&KEY) => return Response::with_status(Status::ReservationConflict),
                (_, PREEMPT) => {
                    self.preempt();
                    self.keys.insert(nexus, KEY);
                    self.holder = Some(nexus);
                }
                _ => {}
            }
            Response::good()
        }

        fn preempt(&mut self) {
            self.keys.retain(|_, key| *key != KEY);
            self.holder = None;
        }
    }

    fn holder() -> Reservation {
        let mut reservation = Reservation::default();
        for action in [REGISTER, RESERVE] {
            let cdb = Cdb::persistent_reserve_out(action, 1, 24);
            reservation.observe(&Command::sending(Lun::ZERO, cdb, [7; 24].to_vec()));
        }
        reservation
    }

    /// Nexus 0 holds the reservation, and the others have a stale key. Before command number `preempt`, another server
    /// removes the key. The response to command number `lost` is lost with the process, or in a second takeover.
    /// Returns whether the last nexus is registered with any key, and whether it is the holder.
    fn take_over(nexuses: [u8; 2], preempt: usize, lost: usize, restarts: bool) -> (bool, bool) {
        let mut reservation = holder();
        let mut array = Array { keys: [(0, KEY), (1, STALE_KEY), (2, STALE_KEY)].into(), holder: Some(0) };
        let mut nexus = nexuses[0];
        reservation.on_new_session();
        for number in 0..20 {
            if number == preempt {
                array.preempt();
            }
            let response = reservation.command(Lun::ZERO).map(|it| array.execute(nexus, &it));
            if number == lost {
                nexus = nexuses[1];
                if restarts {
                    reservation = Reservation::inherited(reservation.to_bytes());
                } else {
                    reservation.on_new_session();
                }
            } else if let Some(response) = response {
                assert!(reservation.answered(&response));
            }
        }
        assert!(!reservation.is_restoring());
        (array.keys.contains_key(&nexus), array.holder == Some(nexus))
    }

    #[test]
    fn a_reservation_follows_the_session_unless_it_is_preempted_at_any_moment() {
        for nexuses in [[0, 0], [0, 1], [1, 0], [1, 1], [1, 2]] {
            for (lost, restarts) in (0..8).flat_map(|lost| [(lost, false), (lost, true)]) {
                let case = format!("{nexuses:?} {lost} {restarts}");
                assert_eq!(take_over(nexuses, usize::MAX, lost, restarts), (true, true), "{case}");
                for preempt in 0..16 {
                    assert_eq!(take_over(nexuses, preempt, lost, restarts), (false, false), "{case} {preempt}");
                }
            }
        }
    }

    #[test]
    fn a_stale_key_is_withdrawn_if_the_own_key_cannot_be_restored() {
        let failure = Response::check_condition(Sense::new(SenseKey::HardwareError, SenseCode::NOT_READY));
        for failing in [Step::Probe, Step::Check, Step::Register] {
            let mut reservation = holder();
            let mut array = Array { keys: [(0, KEY), (1, STALE_KEY)].into(), holder: Some(0) };
            reservation.on_new_session();
            while let Some(command) = reservation.command(Lun::ZERO) {
                let fails = reservation.step == Some(failing);
                assert!(reservation.answered(&if fails { failure.clone() } else { array.execute(1, &command) }));
            }
            assert_eq!(array.keys.get(&1), None, "{failing:?}");
        }
    }

    #[test]
    fn io_waits_for_the_withdrawal_unless_the_array_rejects_it() {
        let sense = |key| Response::check_condition(Sense::new(key, SenseCode::INVALID_OPCODE));
        for (response, waits) in [
            (sense(SenseKey::IllegalRequest), false),
            (sense(SenseKey::DataProtect), false),
            (Response::with_status(Status::ReservationConflict), false),
            (sense(SenseKey::HardwareError), true),
            (Response::with_status(Status::Busy), true),
        ] {
            let mut reservation = Reservation::default();
            reservation.on_new_session();
            (0..5).for_each(|_| _ = reservation.answered(&response));
            assert_eq!(reservation.is_restoring(), waits, "{response:?}");
        }
    }
}
