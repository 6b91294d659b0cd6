//! A SCSI disk never uses a registration that was not made through it.

use std::sync::mpsc::channel;
use std::time::Duration;

use twinrail_storage::disks::{Completion, Vhba};
use twinrail_storage::scsi::{Cdb, Command, Lun, Response};

use super::SIZE;
use super::directors::until;
use super::world::World;

const READ_KEYS: u8 = 0;
const REPORT_CAPABILITIES: u8 = 2;
const REGISTER: u8 = 0;
const APTPL: u8 = 1;
const KEY: [u8; 8] = [0xa; 8];

#[test]
fn a_key_survives_a_failover_but_not_a_move_to_another_server() {
    let mut world = World::new(17, &[(0, "disk", SIZE)]);
    world.scsi_disks = true;
    let first = world.vhba_at(1);
    let parameters = [[0; 8], KEY, [0, 0, 0, 0, APTPL, 0, 0, 0]].concat();
    execute(&first, Command::sending(Lun::ZERO, Cdb::persistent_reserve_out(REGISTER, 0, 24), parameters));
    world.move_home(2, &first);
    until("the new home", || first.path().attached.filter(|(home, _)| home.epoch.0 == world.epoch));
    assert_eq!(read(&first, READ_KEYS)[8..], KEY);
    drop(first);

    let second = world.vhba_at(1);
    assert_eq!(read(&second, READ_KEYS)[8..], [0; 0]);
    assert_eq!(read(&second, REPORT_CAPABILITIES)[3] & APTPL, APTPL, "the other hosts' keys must stay persistent");
}

fn read(vhba: &Vhba, action: u8) -> Vec<u8> {
    execute(vhba, Command::reading(Lun::ZERO, Cdb::persistent_reserve_in(action, 64), 64)).data_in.to_vec()
}

fn execute(vhba: &Vhba, command: Command) -> Response {
    let generation = until("a disk", || vhba.disks().get(&0).filter(|it| it.confirmed).map(|it| it.generation));
    let (sender, responses) = channel();
    vhba.scsi_device(0, generation)(command, Completion::new(move |response| _ = sender.send(response)));
    let response = responses.recv_timeout(Duration::from_secs(20)).expect("a response");
    assert!(response.is_good(), "{response:?}");
    response
}
