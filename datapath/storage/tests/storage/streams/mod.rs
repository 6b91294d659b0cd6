//! Command streams over real TCP sockets on loopback, from an agent to directors with a SAN of files.

mod auth;
mod limit;
pub mod session;
pub mod world;

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use twinrail_datapath::{QosClass, monotonic_ns};
use twinrail_proto::domain::{DirectorId, Epoch, Rail};
use twinrail_proto::rail::command::{COMMAND_PORT, RefusalCause};
use twinrail_storage::commands::initiator::Home;
use twinrail_storage::scsi::{Cdb, Command, Lun};

use crate::support::{ADAPTER, is_closed};
use world::{BLOCK, BLOCKS, World, addresses};

#[test]
fn data_comes_through_and_the_other_rail_takes_over() {
    let mut world = World::with_home(8, Default::default());
    world.write(BLOCKS, 1);
    world.holds(BLOCKS, 1);
    assert_eq!(world.attached_by(), Some(Rail::A), "the first path that is up");
    let under_way = world.submit(Command::reading(Lun::ZERO, Cdb::read_16(0, 1), BLOCK as u32));
    world.agent.initiator().set_path(Rail::A, false, monotonic_ns());
    world.until(|it| it.completed.contains_key(&under_way));
    assert_eq!(world.attached_by(), Some(Rail::B));
    world.write(3, 2);
    world.holds(3, 2);
}

#[test]
fn commands_wait_for_a_home_that_dies_and_go_on_at_the_next() {
    let mut world = World::with_home(9, Default::default());
    world.write(8, 1);
    drop(world.directors.remove(&1));
    let command = Command::sending(Lun::ZERO, Cdb::write_16(0, 8, false), vec![2; 8 * BLOCK]);
    let waiting = world.submit(command);
    let until = Instant::now() + Duration::from_millis(100);
    world.until(|_| Instant::now() > until);
    assert!(world.completed.is_empty(), "held");
    world.start_director(2);
    world.move_home(2);
    world.until(|it| it.completed.contains_key(&waiting));
    world.holds(8, 2);
}

#[test]
fn a_director_that_is_not_the_home_says_so_until_it_is() {
    let mut world = World::new(10, Default::default());
    world.start_director(1);
    let home = Home { director: DirectorId(1), epoch: Epoch(1) };
    world.agent.initiator().set_home(Some(home), monotonic_ns());
    world.until(|it| !it.refused.is_empty());
    assert_eq!(world.refused[0], RefusalCause::NotHome);
    world.move_home(1);
    world.write(1, 1);
}

#[test]
fn a_machine_that_is_the_server_no_longer_is_cut_off() {
    let mut world = World::with_home(12, Default::default());
    world.write(1, 1);
    world.directors.get_mut(&1).expect("a director").set_servers(BTreeMap::new());
    let waiting = world.submit(Command::reading(Lun::ZERO, Cdb::read_16(0, 1), BLOCK as u32));
    let until = Instant::now() + Duration::from_millis(200);
    world.until(|_| Instant::now() > until);
    assert!(!world.completed.contains_key(&waiting), "its command was done");
}

#[test]
fn strangers_and_rubbish_disturb_nobody() {
    let mut world = World::with_home(11, Default::default());
    world.write(1, 1);
    let to = SocketAddr::new(addresses(11, 1).a, COMMAND_PORT);
    let stranger = TcpStream::connect(to).expect("connected");
    let own = addresses(11, 9).a;
    let mut rubbish = twinrail_datapath_sys::begin_connection(Some(own), to).expect("begun");
    world.until(|_| rubbish.peer_addr().is_ok());
    rubbish.write_all(&[0x54; 100]).expect("written");
    for connection in [&stranger, &rubbish] {
        let deadline = Instant::now() + Duration::from_secs(20);
        while !is_closed(connection) {
            assert!(Instant::now() < deadline, "it was not closed");
            world.turn();
        }
    }
    world.holds(1, 1);
    assert_eq!(world.attached_by(), Some(Rail::A));
}

#[test]
fn both_ends_of_current_and_later_connections_are_in_the_class() {
    let mut world = World::with_home(0, Default::default());
    // Priorities above 6 need privileges.
    let set = |world: &mut World, priority| {
        world.agent.set_class(QosClass { priority, ..QosClass::default() });
        world.directors.values_mut().for_each(|it| it.set_priorities([(ADAPTER, priority)].into()));
    };
    let expect = |rail, class: &str| {
        let filter = format!("src {0} or dst {0}", addresses(0, 9).on(rail));
        let ss = std::process::Command::new("ss").args(["-Htn", "--tos", "state", "established", &filter]).output();
        let sockets = String::from_utf8(ss.expect("ss").stdout).expect("text");
        assert_eq!(sockets.matches(class).count(), 2, "{sockets}");
    };
    set(&mut world, 3);
    world.until(|it| it.attached_by().is_some());
    expect(Rail::A, "class_id:0x3");
    set(&mut world, 5);
    expect(Rail::A, "class_id:0x5");
    world.agent.initiator().set_path(Rail::A, false, monotonic_ns());
    world.until(|it| it.attached_by().is_some());
    expect(Rail::B, "class_id:0x5");
}
