use twinrail_storage::scsi::replay::{Reason, Replay, replay};
use twinrail_storage::scsi::{Cdb, Opcode};

fn of(opcode: u8, second: u8) -> Replay {
    let mut field = [0; Cdb::MAX];
    (field[0], field[1]) = (opcode, second);
    replay(&Cdb::from_padded(&field).expect("a CDB"))
}

/// Opcodes, and opcodes with a service action. Everything that is in neither table must never be replayed.
const SAFE: &[u8] = &[
    0x00, 0x03, 0x08, 0x0a, 0x12, 0x1a, 0x25, 0x28, 0x2a, 0x2e, 0x2f, 0x34, 0x35, 0x41, 0x42, 0x4d, 0x5a, 0x5e, 0x88,
    0x8a, 0x8e, 0x8f, 0x90, 0x91, 0x93, 0xa0, 0xa8, 0xaa, 0xae, 0xaf,
];
const SAFE_ACTIONS: &[(u8, u8)] = &[(0x9e, 0x10), (0x9e, 0x12), (0xa3, 0x0a), (0xa3, 0x0c), (0xa3, 0x0d)];

#[test]
fn nothing_but_the_table_is_replayed() {
    for opcode in (0..=255).filter(|&it| !Opcode(it).is_variable()) {
        for action in 0..32 {
            let expected = SAFE.contains(&opcode) || SAFE_ACTIONS.contains(&(opcode, action));
            assert_eq!(of(opcode, action) == Replay::Safe, expected, "{opcode:02x}/{action:02x}");
        }
    }
}

#[test]
fn what_is_never_replayed_has_its_reason() {
    for (opcode, reason) in [
        (Opcode::COMPARE_AND_WRITE, Reason::Conditional),
        (Opcode::XDWRITE_10, Reason::ReadsWhatItWrites),
        (Opcode::ORWRITE_16, Reason::ReadsWhatItWrites),
        (Opcode::PERSISTENT_RESERVE_OUT, Reason::Reservation),
        (Opcode::RESERVE_6, Reason::Reservation),
        (Opcode::RELEASE_10, Reason::Reservation),
        (Opcode::MODE_SELECT_10, Reason::ChangesDevice),
        (Opcode::FORMAT_UNIT, Reason::ChangesDevice),
        (Opcode::MAINTENANCE_OUT, Reason::ChangesDevice),
        (Opcode::EXTENDED_COPY, Reason::Lasting),
        (Opcode(0xc1), Reason::Unknown),
        (Opcode(0x60), Reason::Unknown),
    ] {
        assert_eq!(of(opcode.0, 0), Replay::Never(reason), "{opcode}");
    }
}
