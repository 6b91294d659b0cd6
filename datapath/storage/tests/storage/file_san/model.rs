//! A model test: random commands on a logical unit, compared with a plain array of bytes.

use proptest::prelude::*;
use twinrail_storage::scsi::{Cdb, SenseCode};

use super::support::Unit;
use crate::support::{BLOCK, BLOCKS};

#[derive(Clone, Debug)]
enum Step {
    Read {
        lba: usize,
        blocks: usize,
    },
    Write {
        lba: usize,
        bytes: Vec<u8>,
        durable: bool,
    },
    /// With the right expectation, or with one that is wrong in one byte.
    CompareAndWrite {
        lba: usize,
        bytes: Vec<u8>,
        wrong_at: Option<usize>,
    },
    Same {
        lba: usize,
        blocks: usize,
        byte: u8,
        unmap: bool,
    },
    Unmap {
        lba: usize,
        blocks: usize,
    },
    Reopen,
}

/// Ranges that may reach a little beyond the end.
fn step() -> impl Strategy<Value = Step> {
    let range = (0..BLOCKS + 4, 0..9usize);
    let data = prop::collection::vec(any::<u8>(), 0..5usize);
    prop_oneof![
        3 => range.clone().prop_map(|(lba, blocks)| Step::Read { lba, blocks }),
        4 => (0..BLOCKS + 2, data.clone(), any::<bool>())
            .prop_map(|(lba, bytes, durable)| Step::Write { lba, bytes, durable }),
        3 => (0..BLOCKS + 2, data, prop::option::of(0..4 * BLOCK))
            .prop_map(|(lba, bytes, wrong_at)| Step::CompareAndWrite { lba, bytes, wrong_at }),
        2 => (range.clone(), 0..3u8, any::<bool>())
            .prop_map(|((lba, blocks), byte, unmap)| Step::Same { lba, blocks, byte, unmap }),
        2 => range.prop_map(|(lba, blocks)| Step::Unmap { lba, blocks }),
        1 => Just(Step::Reopen),
    ]
}

/// Each block full of its byte.
fn filled(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().flat_map(|&byte| [byte; BLOCK]).collect()
}

struct Pair {
    unit: Unit,
    model: Vec<u8>,
}

impl Pair {
    fn range(&self, lba: usize, blocks: usize) -> Option<std::ops::Range<usize>> {
        (lba + blocks <= BLOCKS).then_some(lba * BLOCK..(lba + blocks) * BLOCK)
    }

    /// The model first says whether the command is to succeed; the unit must agree.
    fn step(mut self, step: Step) -> Self {
        match step {
            Step::Read { lba, blocks } => {
                let response = self.unit.execute(1, Cdb::read_16(lba as u64, blocks as u32), vec![]).response;
                match self.range(lba, blocks) {
                    Some(range) => assert!(response.is_good() && response.data_in == self.model[range]),
                    None => assert_eq!(response.sense_code(), Some(SenseCode::LBA_OUT_OF_RANGE)),
                }
            }
            Step::Write { lba, bytes, durable } => {
                let cdb = Cdb::write_16(lba as u64, bytes.len() as u32, durable);
                let good = self.unit.execute(1, cdb, filled(&bytes)).response.is_good();
                self.expect(good, lba, &filled(&bytes));
            }
            Step::CompareAndWrite { lba, bytes, wrong_at } => self.compare_and_write(lba, &bytes, wrong_at),
            Step::Same { lba, blocks, byte, unmap } => {
                let cdb = Cdb::write_same_16(lba as u64, blocks as u32, unmap);
                let good = self.unit.execute(1, cdb, vec![byte; BLOCK]).response.is_good();
                assert!(blocks > 0 || !good, "of no blocks is refused");
                self.expect(good || blocks == 0, lba, &vec![byte; blocks * BLOCK]);
            }
            Step::Unmap { lba, blocks } => {
                let mut list = vec![0, 22, 0, 16, 0, 0, 0, 0];
                list.extend((lba as u64).to_be_bytes());
                list.extend((blocks as u32).to_be_bytes());
                list.extend([0; 4]);
                let good = self.unit.execute(1, Cdb::unmap(24), list).response.is_good();
                self.expect(good, lba, &vec![0; blocks * BLOCK]);
            }
            Step::Reopen => {
                self.unit = self.unit.reopen();
                self.unit.log_in(&[1]);
            }
        }
        self
    }

    fn expect(&mut self, good: bool, lba: usize, data: &[u8]) {
        match self.range(lba, data.len() / BLOCK) {
            Some(range) => {
                assert!(good);
                self.model[range].copy_from_slice(data);
            }
            None => assert!(!good || data.is_empty()),
        }
    }

    fn compare_and_write(&mut self, lba: usize, bytes: &[u8], wrong_at: Option<usize>) {
        let range = self.range(lba, bytes.len());
        let mut expected = range.clone().map_or(filled(bytes), |it| self.model[it].to_vec());
        let wrong_at = wrong_at.filter(|it| *it < expected.len());
        if let Some(index) = wrong_at {
            expected[index] ^= 0x80;
        }
        let cdb = Cdb::compare_and_write(lba as u64, bytes.len() as u8);
        let response = self.unit.execute(1, cdb, [expected, filled(bytes)].concat()).response;
        match (range, wrong_at) {
            (Some(range), None) => {
                assert!(response.is_good());
                self.model[range].copy_from_slice(&filled(bytes));
            }
            (Some(_), Some(index)) => {
                let sense = response.sense.expect("sense");
                assert_eq!((sense.code, sense.information), (SenseCode::MISCOMPARE, Some(index as u64)));
            }
            (None, _) => assert_eq!(response.sense_code(), Some(SenseCode::LBA_OUT_OF_RANGE)),
        }
    }
}

/// Opcodes that the unit has; random ones are mostly unknown.
const OPCODES: [u8; 34] = [
    0x00, 0x03, 0x08, 0x0a, 0x12, 0x16, 0x17, 0x1a, 0x1b, 0x25, 0x28, 0x2a, 0x2e, 0x2f, 0x35, 0x41, 0x42, 0x5a, 0x5e,
    0x5f, 0x88, 0x89, 0x8a, 0x8e, 0x8f, 0x91, 0x93, 0x9e, 0xa0, 0xa3, 0xa8, 0xaa, 0xae, 0xaf,
];

/// Most bytes are 0 or small, so that a good part of the CDBs is accepted.
fn random_cdb() -> impl Strategy<Value = Cdb> {
    let byte = prop_oneof![6 => Just(0u8), 3 => 0..4u8, 1 => any::<u8>()];
    let opcode = prop_oneof![9 => prop::sample::select(&OPCODES[..]), 1 => any::<u8>()];
    (opcode, prop::array::uniform15(byte)).prop_filter_map("a CDB that is carried", |(opcode, rest)| {
        let mut field = [opcode; 16];
        field[1..].copy_from_slice(&rest);
        Cdb::from_padded(&field).ok()
    })
}

/// May change blocks when it succeeds.
fn writes(cdb: &Cdb) -> bool {
    matches!(cdb.opcode().0, 0x0a | 0x2a | 0xaa | 0x8a | 0x2e | 0xae | 0x8e | 0x41 | 0x93 | 0x42 | 0x89)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_content_is_the_models(steps in prop::collection::vec(step(), 1..60)) {
        let mut pair = Pair { unit: Unit::new(&[1]), model: vec![0; BLOCK * BLOCKS] };
        for step in steps {
            pair = pair.step(step);
        }
        prop_assert!(pair.unit.content() == pair.model);
    }

    #[test]
    fn random_commands_change_nothing_unless_they_succeed(
        commands in prop::collection::vec((random_cdb(), prop::collection::vec(any::<u8>(), 0..3 * BLOCK)), 1..80)
    ) {
        let mut unit = Unit::new(&[1]);
        let mut before = unit.content();
        for (cdb, data) in commands {
            let good = unit.execute(1, cdb, data).response.is_good();
            let after = unit.content();
            prop_assert!(after == before || good && writes(&cdb), "{} changed the disk", cdb);
            prop_assert_eq!(after.len(), BLOCK * BLOCKS);
            before = after;
        }
    }
}
