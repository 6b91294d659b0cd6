//! A home's memory for servers: little for an idle vHBA, and never more than the director has room for.

use twinrail_proto::rail::command::Body;
use twinrail_storage::scsi::{Cdb, Command, Lun, Status};

use super::pair::{Pair, write};
use crate::support::MS;

const MEBIBYTE: u32 = 1 << 20;

fn read(lba: u64) -> Command {
    Command::reading(Lun::ZERO, Cdb::read_16(lba, MEBIBYTE / 512), MEBIBYTE)
}

#[test]
fn of_a_vhba_that_rests_a_home_holds_less_than_a_mebibyte() {
    let mut pair = Pair::new();
    for lba in 1..=3 {
        pair.submit(read(lba));
        pair.pass(10 * MS);
    }
    assert_eq!((pair.answers(), pair.target.held()), (vec![1, 2, 3], (0, 0)));
    pair.submit(write(4));
    pair.pass(10 * MS);
    assert_eq!(pair.target.held(), (1, 512), "a small one is not worth a message");
}

#[test]
fn a_director_without_memory_takes_one_command_at_a_time() {
    let mut pair = Pair::new();
    pair.array.lock().depth = 0;
    pair.target.set_crowded(true);
    for lba in 1..=3 {
        pair.submit(write(lba));
    }
    let full = |pair: &Pair| pair.completed.iter().filter(|it| it.1.status == Status::TaskSetFull).count();
    assert_eq!((pair.answers(), full(&pair)), (vec![2, 3], 2), "the first one waits for the array");
    pair.array.lock().depth = 8;
    pair.pass_steps(10, MS);
    pair.submit(write(4));
    pair.pass_steps(10, MS);
    assert_eq!((pair.answers(), full(&pair)), (vec![2, 3, 1, 4], 2));
    assert_eq!((pair.given(1), pair.given(2), pair.given(4)), (1, 0, 1));
    assert!(!pair.at_agent.iter().any(|it| matches!(it, Body::Refused(_))));
}
