//! Passes the commands of disks to the initiator.

use twinrail_datapath::Nanos;
use twinrail_proto::rail::command::CommandNumber;

use super::{Engine, Owner, Sent};
use crate::commands::Initiator;
use crate::commands::initiator::NotTaken;
use crate::disks::disk::Disk;
use crate::scsi::{Command, Response, Sense, SenseCode};

impl<T> Engine<T> {
    /// False: the initiator takes no more now.
    pub(super) fn feed_passthrough(&mut self, lun: u16, initiator: &mut Initiator, now: Nanos) -> bool {
        let Some(disk) = self.disks.get_mut(&lun).filter(|it| it.confirmed && self.attachment.is_some()) else {
            return true;
        };
        while disk.bytes_in_flight < self.most_bytes_in_flight
            && let Some((tag, command)) = disk.passthrough.next_command(
                disk.unit.facts.lun,
                self.closed_since.is_none(),
                disk.gate.is_open(),
                now,
            )
        {
            let owner = Owner::Passthrough { lun, generation: disk.generation, tag };
            match send(disk, command, owner, initiator, now) {
                Ok((number, sent)) => _ = self.sent.insert(number, sent),
                Err(NotTaken::Full) => {
                    disk.passthrough.refused(tag);
                    return false;
                }
                Err(NotTaken::TooLong) => {
                    let sense = Sense::illegal_request(SenseCode::INVALID_FIELD_IN_CDB);
                    disk.passthrough.completed(tag, &Response::check_condition(sense), now);
                }
            }
        }
        true
    }

    /// False: the initiator takes no more now.
    pub(super) fn feed_disk(&mut self, lun: u16, initiator: &mut Initiator, now: Nanos) -> bool {
        let Some(disk) = self.disks.get_mut(&lun) else { return true };
        if disk.passthrough.reservation.is_restoring() && self.attachment.is_some() {
            return true;
        }
        let open = self.closed_since.is_none() && self.attachment.is_some();
        while disk.bytes_in_flight < self.most_bytes_in_flight
            && let Some((tag, command)) = disk.next_command(open, now)
        {
            // Without a home, commands wait here: the initiator would give each one a timeout of its own.
            if let Some(deadline) = self.away.deadline() {
                if now < deadline {
                    disk.translator.refused(tag);
                    break;
                }
                disk.translator.lost(tag);
                continue;
            }
            let owner = Owner::Disk { lun, generation: disk.generation, tag };
            match send(disk, command, owner, initiator, now) {
                Ok((number, sent)) => _ = self.sent.insert(number, sent),
                Err(NotTaken::Full) => {
                    disk.translator.refused(tag);
                    return false;
                }
                Err(NotTaken::TooLong) => disk.translator.lost(tag),
            }
        }
        true
    }
}

fn send<T>(
    disk: &mut Disk<T>,
    command: Command,
    owner: Owner,
    initiator: &mut Initiator,
    now: Nanos,
) -> Result<(CommandNumber, Sent), NotTaken> {
    let reads = command.data_in_length.into();
    let writes = command.data_out.len() as u64;
    let access = disk.label.classify(&command, disk.unit.facts.block_length);
    let number = initiator.submit(command, now)?;
    disk.bytes_in_flight += reads + writes;
    disk.label.on_sent(access);
    Ok((number, Sent { owner, since: now, reads, writes, access }))
}
