//! The limit of a vHBA whose data pass no qdisc.

use twinrail_datapath::{AdapterQos, Nanos};
use twinrail_storage::scsi::{Cdb, Command, Lun};

use super::pair::Pair;
use crate::support::{MS, SECOND};

fn limited(max_mbps: u32) -> Pair {
    let mut pair = Pair::with_longest(0);
    pair.agent.pace(AdapterQos { max_mbps, burst_kib: 64, ..AdapterQos::default() });
    pair
}

/// Of 1 MiB.
fn read(lba: u64) -> Command {
    Command::reading(Lun::ZERO, Cdb::read_16(lba, 2048), 1 << 20)
}

fn write(lba: u64) -> Command {
    Command::sending(Lun::ZERO, Cdb::write_16(lba, 2048, false), vec![lba as u8; 1 << 20])
}

/// Wakes the agent only at its deadlines, rounded up as its thread does. Returns how long the commands took.
fn finish(pair: &mut Pair, commands: usize) -> Nanos {
    let began = pair.now;
    loop {
        pair.pass_steps(commands, 0);
        if pair.completed.len() == commands {
            assert!(pair.completed.iter().all(|it| it.1.is_good()));
            return pair.now - began;
        }
        pair.pass((pair.agent.next_deadline().expect("a deadline") - pair.now).next_multiple_of(MS));
    }
}

#[test]
fn each_direction_gets_the_limit_and_a_deep_queue_does_not_time_out() {
    // 32 MiB take 268 s at 1 Mb/s, longer than any timeout. The first commands leave at once.
    for kinds in [&[read as fn(u64) -> Command][..], &[write], &[read, write]] {
        let (mut pair, count) = (limited(1), 32 * kinds.len());
        (0..count as u64).zip(kinds.iter().cycle()).for_each(|(lba, kind)| _ = pair.submit(kind(lba)));
        let seconds = finish(&mut pair, count) / SECOND;
        assert!((250..=277).contains(&seconds), "{seconds} s for {count} commands");
    }
}

#[test]
fn paced_commands_survive_a_takeover_and_leave_when_the_limit_is_lifted() {
    let mut pair = limited(10);
    (0..8).for_each(|lba| _ = pair.submit(read(lba)));
    pair.take_over(2);
    assert_eq!(pair.given(7), 0);
    pair.agent.pace(AdapterQos::default());
    assert_eq!(finish(&mut pair, 8), 0);
}
