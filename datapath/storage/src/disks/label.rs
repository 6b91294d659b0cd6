//! Recognises a volume by its contents, for arrays that give a new volume the name of the one that it replaces.
//!
//! A *label* is the UUID of the file system or partition table at the start of a disk. It is taken from the client's own
//! reads and writes, and each identification of a disk that was written then checks that the label is still there.

use super::passthrough::writes;
use crate::scsi::{Cdb, Command, Opcode, Response};
use crate::translate::UnitFacts;

/// The offset and value of a magic number, and the offset of the UUID: ext4, XFS, GPT with blocks of 512 and 4,096
/// bytes, LVM and LUKS.
const FORMATS: [(u64, &[u8], u64); 6] = [
    (1080, b"\x53\xef", 1128),
    (0, b"XFSB", 32),
    (512, b"EFI PART", 568),
    (4096, b"EFI PART", 4152),
    (512, b"LABELONE", 544),
    (0, b"LUKS\xba\xbe", 168),
];
const UUID_BYTES: usize = 16;
/// All labels end before this offset.
const HEAD: u64 = 8192;

const READS: [Opcode; 4] = [Opcode::READ_6, Opcode::READ_10, Opcode::READ_12, Opcode::READ_16];
const WRITES: [Opcode; 4] = [Opcode::WRITE_6, Opcode::WRITE_10, Opcode::WRITE_12, Opcode::WRITE_16];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Label {
    /// Of the UUID on the disk.
    pub offset: u64,
    pub uuid: [u8; UUID_BYTES],
}

impl Label {
    /// Reads the block that has the label.
    pub(super) fn query(&self, facts: &UnitFacts) -> Command {
        let lba = self.offset / u64::from(facts.block_length);
        Command::reading(facts.lun, Cdb::read_16(lba, 1), facts.block_length)
    }

    /// `block` is the answer to [`Self::query`].
    pub(super) fn is_missing_from(&self, block: &[u8], facts: &UnitFacts) -> bool {
        self.differs_from(self.offset - self.offset % u64::from(facts.block_length), block)
    }

    /// `data` is at the offset `start` of the disk.
    fn find(start: u64, data: &[u8]) -> Option<Self> {
        FORMATS.into_iter().find_map(|(magic_offset, magic, offset)| {
            let has_magic = slice(start, data, magic_offset, magic.len())? == magic;
            let uuid = slice(start, data, offset, UUID_BYTES)?.try_into().ok()?;
            has_magic.then_some(Self { offset, uuid })
        })
    }

    /// A label is within one block, so data covers all of it or nothing.
    fn differs_from(&self, start: u64, data: &[u8]) -> bool {
        slice(start, data, self.offset, UUID_BYTES).is_some_and(|found| found != self.uuid)
    }
}

fn slice(start: u64, data: &[u8], offset: u64, length: usize) -> Option<&[u8]> {
    data.get(offset.checked_sub(start)? as usize..)?.get(..length)
}

/// What a command means for the label. `relabels` is the count that must still hold when the command completes, if its
/// data is to be the disk's.
#[derive(Clone, Copy, Debug)]
pub(super) enum Access {
    Other,
    /// A write that leaves the label alone.
    Write,
    Read {
        start: u64,
        relabels: u64,
    },
    /// A write that may change the label, with the label in its data.
    Relabel {
        label: Option<Label>,
        relabels: u64,
    },
}

/// The label of one disk.
#[derive(Debug, Default)]
pub(super) struct LabelWatch {
    known: Option<Label>,
    /// A disk that this profile only reads may be formatted by its writer at any time.
    has_written: bool,
    /// The number of [`Access::Relabel`] commands that were sent, and of those that have not completed.
    relabels: u64,
    in_flight: u32,
    /// The label that the last identification did not find.
    missing: Option<Label>,
    /// What [`Self::expected`] was at the last [`Self::take_change`].
    announced: Option<Label>,
}

impl LabelWatch {
    /// For a disk whose client has written through a previous device daemon.
    pub fn expecting(label: Label) -> Self {
        Self { known: Some(label), has_written: true, ..Self::default() }
    }

    /// Whether [`Self::expected`] has changed since the last call.
    pub fn take_change(&mut self) -> bool {
        let expected = self.expected();
        std::mem::replace(&mut self.announced, expected) != expected
    }

    /// The label that an identification must find.
    pub fn expected(&self) -> Option<Label> {
        self.known.filter(|_| self.has_written)
    }

    pub fn on_identified(&mut self, missing: Option<Label>) {
        self.missing = missing;
    }

    /// The client may have changed the label itself during the identification.
    pub fn is_missing(&self) -> bool {
        self.missing.is_some() && self.missing == self.expected()
    }

    pub fn on_claim_ended(&mut self) {
        self.has_written = false;
    }

    pub fn classify(&self, command: &Command, block_length: u32) -> Access {
        let opcode = command.cdb.opcode();
        let start = first_block(command).saturating_mul(block_length.into());
        let is_alone = self.in_flight == 0;
        if !writes(command) {
            let teaches = READS.contains(&opcode) && start < HEAD && is_alone;
            return if teaches { Access::Read { start, relabels: self.relabels } } else { Access::Other };
        }
        let data = WRITES.contains(&opcode).then_some(&command.data_out);
        let keeps_label = match (self.known, data) {
            (Some(known), Some(data)) => !known.differs_from(start, data),
            (Some(known), None) => start > known.offset,
            (None, _) => start >= HEAD,
        };
        if keeps_label {
            return Access::Write;
        }
        let label = data.filter(|_| is_alone).and_then(|data| Label::find(start, data));
        Access::Relabel { label, relabels: self.relabels + 1 }
    }

    pub fn on_sent(&mut self, access: Access) {
        self.has_written |= matches!(access, Access::Write | Access::Relabel { .. });
        if let Access::Relabel { relabels, .. } = access {
            self.known = None;
            self.relabels = relabels;
            self.in_flight += 1;
        }
    }

    pub fn on_completed(&mut self, access: Access, response: &Response) {
        match access {
            Access::Read { start, relabels } if relabels == self.relabels && response.is_good() => {
                let confirmed = self.known.filter(|known| !known.differs_from(start, &response.data_in));
                self.known = confirmed.or_else(|| Label::find(start, &response.data_in));
            }
            Access::Relabel { label, relabels } => {
                self.in_flight -= 1;
                self.known = label.filter(|_| relabels == self.relabels && response.is_good());
            }
            Access::Other | Access::Write | Access::Read { .. } => {}
        }
    }
}

/// A command that names no block may concern any.
fn first_block(command: &Command) -> u64 {
    if command.cdb.opcode() != Opcode::UNMAP {
        return command.cdb.lba().unwrap_or(0);
    }
    // SBC-3, 5.28.2: a header of 8 bytes, and descriptors of 16 that begin with their LBA.
    let descriptors = command.data_out.get(8..).unwrap_or_default().chunks(16);
    descriptors
        .filter_map(|descriptor| descriptor.first_chunk().copied().map(u64::from_be_bytes))
        .min()
        .unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::{Lun, Status};

    fn xfs(uuid: u8) -> Vec<u8> {
        [b"XFSB".as_slice(), &[uuid; 508]].concat()
    }

    fn command(name: &str) -> (Command, Vec<u8>) {
        let write = |lba, data| (Command::sending(Lun::ZERO, Cdb::write_16(lba, 1, false), data), Vec::new());
        let read = |data| (Command::reading(Lun::ZERO, Cdb::read_16(0, 1), 512), data);
        let unmap = |lba: u64| {
            let list = [0, lba, 1 << 32].map(u64::to_be_bytes).concat();
            (Command::sending(Lun::ZERO, Cdb::unmap(24), list), Vec::new())
        };
        match name {
            "read1" => read(xfs(1)),
            "read2" => read(xfs(2)),
            "read-blank" => read(vec![0; 512]),
            "format1" => write(0, xfs(1)),
            "format2" => write(0, xfs(2)),
            "wipe" => write(0, vec![0; 512]),
            "write" => write(100, vec![7; 512]),
            "trim" => unmap(100),
            "discard" => unmap(0),
            _ => panic!("{name}"),
        }
    }

    /// `+name` sends a command, `-name` completes it and `!name` fails it. A plain name is sent and completes.
    fn expected_after(events: &str) -> Option<u8> {
        let mut watch = LabelWatch::default();
        let mut sent = std::collections::BTreeMap::new();
        for event in events.split_whitespace() {
            let name = event.trim_start_matches(['+', '-', '!']);
            if name == "unclaim" {
                watch.on_claim_ended();
                continue;
            }
            let (command, data) = command(name);
            if !event.starts_with(['-', '!']) {
                let access = watch.classify(&command, 512);
                watch.on_sent(access);
                sent.insert(name, access);
            }
            if !event.starts_with('+') {
                let status = if event.starts_with('!') { Status::TaskAborted } else { Status::Good };
                watch.on_completed(sent[name], &Response { data_in: data.into(), ..Response::with_status(status) });
            }
        }
        watch.expected().map(|label| label.uuid[0])
    }

    #[test]
    fn a_label_is_expected_only_while_the_written_disk_is_sure_to_have_it() {
        for (events, expected) in [
            ("read1", None),
            ("read1 write", Some(1)),
            ("read1 read2 write", Some(2)),
            ("read1 read-blank write", None),
            ("read1 write unclaim", None),
            ("read1 trim", Some(1)),
            ("read1 discard", None),
            ("format1", Some(1)),
            ("format1 +format1", Some(1)),
            ("format1 wipe", None),
            ("format1 +format2", None),
            ("format1 +format2 -format2", Some(2)),
            ("format1 +format2 !format2", None),
            ("format1 +read1 wipe -read1", None),
            ("format1 +wipe read1", None),
            ("+format1 +format2 -format2 -format1", None),
        ] {
            assert_eq!(expected_after(events), expected, "{events}");
        }
    }
}
