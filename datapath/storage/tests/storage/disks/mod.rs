//! The disks of a vHBA, from the sockets of their clients to a SAN of files and back, while homes come and go.

mod directors;
mod reservations;
mod volumes;
mod world;

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::nbd::peers::VERIFYING;
use super::streams::session;
use directors::{san, until};
use twinrail_storage::disks::DiskState;
use world::{World, errors_of_reads};

const SIZE: u64 = 16 << 20;
const EIO: u32 = 5;
const EINVAL: u32 = 22;

#[test]
fn fio_verifies_a_disk_whose_home_changes_all_the_time() {
    let mut world = World::new(1, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 0);
    let mut fio = Command::new("timeout");
    fio.args(["60", "fio"]).args(VERIFYING).args(["--iodepth=16", "--rate_iops=400,400"]);
    fio.args([format!("--uri={}", served.uri()), format!("--aux-path={}", world.folder.path().display())]);
    let mut fio = fio.stdout(Stdio::piped()).spawn().expect("fio");
    let mut homes = [2, 1].into_iter().cycle();
    while fio.try_wait().expect("a state").is_none() {
        std::thread::sleep(Duration::from_millis(60));
        // While a command is under way, if one comes soon: else chance decides whether any has to be sent again.
        let (commands, soon) = (vhba.counts().commands, Instant::now() + Duration::from_millis(20));
        while vhba.counts().commands == commands && Instant::now() < soon {}
        world.directors.lose_home();
        std::thread::sleep(Duration::from_millis(30));
        world.move_home(homes.next().expect("a cycle"), &vhba);
    }
    let output = fio.wait_with_output().expect("an end");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("err= 0"), "{text}");
    let counts = vhba.counts();
    assert!(world.epoch > 5 && counts.replayed > 0, "nothing was disturbed: epoch {}, {counts:?}", world.epoch);
    assert!(counts.errors == 0 && counts.read_octets >= SIZE && counts.written_octets >= SIZE, "{counts:?}");
}

#[test]
fn requests_wait_for_a_home_and_fail_when_none_comes_in_time() {
    let mut world = World::new(2, &[(0, "disk", SIZE)]);
    world.io_timeout = Duration::from_secs(5);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 0);
    served.succeeds(&["write -P 1 0 1M"]);
    let began = Instant::now();
    world.directors.lose_home();
    until("the loss", || vhba.path().attached.is_none().then_some(()));
    // More at once than a unit is given: those that were not begun must not wait for those that were.
    assert_eq!(served.errors_of_reads(100), [EIO; 100]);
    let took = began.elapsed();
    assert!((world.io_timeout..2 * world.io_timeout).contains(&took), "{took:?}");
    until("all errors are counted", || (vhba.counts().errors >= 100).then_some(()));
    let began = Instant::now();
    assert_eq!(served.errors_of_reads(1), [EIO]);
    assert!(began.elapsed() < world.io_timeout / 2, "a later request waited for its own timeout");
    world.move_home(2, &vhba);
    until("the new home", || vhba.path().attached.map(drop));
    served.succeeds(&["read -P 1 0 1M", "write -P 2 0 4k", "read -P 2 0 4k"]);
}

/// `mkfs` and `qemu-img` ask for fast zeroing, and write zeros if the array has none. The directors would report a counted
/// error as a failing disk.
#[test]
fn declined_fast_zeroing_is_not_counted_as_an_error() {
    let mut world = World::new(19, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 0);
    let (_, text) = served.io(&["write -z -n 0 1M"]);
    assert!(text.contains("not supported"), "{text}");
    served.succeeds(&["write 0 4k"]);
    until("the counts of the write", || (vhba.counts().written_octets > 0).then_some(()));
    assert_eq!(vhba.counts().errors, 0);
}

/// The vHBA's thread reads the requests of a client that sends one at a time, and the client's own thread the others.
#[test]
fn clients_change_between_shallow_and_deep_queues_and_leave() {
    let mut world = World::new(16, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 0);
    std::thread::scope(|scope| {
        for deep in [1, 3, 100] {
            let mut client = served.connect();
            scope.spawn(move || {
                for depth in (0..200).map(|it| if it % 25 == 0 { deep } else { 1 }) {
                    assert_eq!(errors_of_reads(&mut client, 0, depth), vec![0; depth as usize]);
                }
            });
        }
    });
    until("all have left", || (served.server.as_ref()?.clients() == 0).then_some(()));

    let mut client = served.connect();
    (0..20).for_each(|_| assert_eq!(errors_of_reads(&mut client, 0, 1), [0]));
    drop(vhba);
    (0..20).for_each(|_| assert_eq!(errors_of_reads(&mut client, 0, 1), [EIO], "without a vHBA"));
}

#[test]
fn a_remembered_disk_is_served_at_once_and_waits_until_it_is_seen() {
    let mut world = World::new(3, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    world.serve(&vhba, 0).succeeds(&["write -P 7 0 4k"]);
    let unit = vhba.disks()[&0].unit.clone().expect("a unit");
    assert!(unit.identity.starts_with("naa.3") && unit.product == "TWINRAIL FILE LUN", "{unit:?}");
    drop(vhba);
    let vhba = world.vhba(&[], [(0, unit.clone())].into());
    let served = world.serve(&vhba, 0);
    assert!(!vhba.disks()[&0].confirmed);
    let waiting = std::thread::scope(|scope| {
        let reader = scope.spawn(|| served.io(&["read -P 7 0 4k"]));
        until("a request that waits", || (vhba.counts().held > 0).then_some(()));
        world.move_home(2, &vhba);
        reader.join().expect("no panic")
    });
    assert!(waiting.0, "{}", waiting.1);
    assert!(vhba.disks()[&0].confirmed && vhba.disks()[&0].generation == 1);
    drop((vhba, served));
    // Another disk has the LUN now, of the same size: what was meant for the old one must not reach it.
    world.san = Arc::new(san(world.folder.path(), &[(0, "other", SIZE)]));
    let vhba = world.vhba(&[], [(0, unit)].into());
    let former = world.serve(&vhba, 0);
    let (good, text) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| former.io(&["write -P 9 0 4k"]));
        until("a request that waits", || (vhba.counts().held > 0).then_some(()));
        world.move_home(1, &vhba);
        give_up_the_disk(&vhba);
        writer.join().expect("no panic")
    });
    assert!(!good, "{text}");
    assert_eq!(vhba.disks()[&0].generation, 2);
    world.serve(&vhba, 0).succeeds(&["read -P 0 0 4k"]);
}

/// Waits until LUN 0 has an outage.
fn give_up_the_disk(vhba: &twinrail_storage::disks::Vhba) {
    let disk = until("the outage", || vhba.disks().remove(&0).filter(|disk| disk.outage.is_some()));
    vhba.set_expendable([(0, disk.generation)].into());
}

#[test]
fn what_was_begun_at_one_array_does_not_reach_the_disks_of_another() {
    let mut world = World::new(7, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 0);
    served.succeeds(&["write -P 7 0 4k"]);
    let first = vhba.disks()[&0].generation;
    let during = |world: &mut World, command: &str, luns: &[(u16, &str, u64)]| {
        world.directors.lose_home();
        until("the loss", || vhba.path().attached.is_none().then_some(()));
        std::thread::scope(|scope| {
            let client = scope.spawn(|| served.io(&[command]));
            until("a request that waits", || (vhba.counts().held > 0).then_some(()));
            world.san = Arc::new(san(world.folder.path(), &[]));
            world.san = Arc::new(san(world.folder.path(), luns));
            world.move_home(2, &vhba);
            if luns[0].1 == "other" {
                give_up_the_disk(&vhba);
            }
            client.join().expect("no panic")
        })
    };
    let (good, text) = during(&mut world, "write -P 8 0 4k", &[(0, "disk", SIZE), (1, "more", SIZE)]);
    assert!(good, "the same disk, though others are there: {text}");
    let (good, text) = during(&mut world, "write -P 9 0 4k", &[(0, "other", SIZE)]);
    assert!(!good, "{text}");
    until("the other disk", || (vhba.disks().get(&0)?.generation > first).then_some(()));
    world.serve(&vhba, 0).succeeds(&["read -P 0 0 4k"]);
}

#[test]
fn a_lun_that_grows_is_the_same_disk() {
    let mut world = World::new(6, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 0);
    served.succeeds(&["write -P 7 0 1M"]);
    let mut client = served.connect();
    assert_eq!(errors_of_reads(&mut client, SIZE, 1), [EINVAL]);
    world.directors.lose_home();
    world.san = Arc::new(san(world.folder.path(), &[]));
    world.san = Arc::new(san(world.folder.path(), &[(0, "disk", 2 * SIZE)]));
    world.move_home(2, &vhba);
    let grown = until("the new size", || Some(vhba.disks()[&0].clone()).filter(|it| size(it) == 2 * SIZE));
    assert_eq!(grown.generation, 1);
    let server = served.server.as_ref().expect("it runs");
    server.update(vec![grown.unit.expect("a unit").facts.export("disk")]).expect("a good export");
    assert_eq!(errors_of_reads(&mut client, SIZE, 1), [0], "by the connection that was there before");
    served.succeeds(&["read -P 7 0 1M", "write -P 8 31M 1M", "read -P 8 31M 1M"]);
}

fn size(state: &DiskState) -> u64 {
    state.unit.as_ref().map_or(0, |it| it.facts.export("").size)
}

#[test]
fn luns_come_and_go_with_a_rescan_as_far_as_the_mask_lets_them() {
    let mut world = World::new(4, &[(0, "a", SIZE), (300, "b", SIZE), (301, "c", SIZE)]);
    let vhba = world.vhba(&[0, 300], BTreeMap::new());
    world.move_home(1, &vhba);
    let luns = |count: usize| until("the LUNs", || Some(vhba.disks()).filter(|it| it.len() == count));
    assert_eq!(luns(2).into_keys().collect::<Vec<_>>(), [0, 300]);
    world.serve(&vhba, 300).succeeds(&["write -P 3 0 4k", "read -P 3 0 4k"]);
    vhba.set_mask([301].into());
    assert_eq!(luns(1).into_keys().collect::<Vec<_>>(), [301]);
    world.san = Arc::new(san(world.folder.path(), &[(301, "d", SIZE), (0, "e", SIZE)]));
    vhba.set_mask([].into());
    world.move_home(2, &vhba);
    until("the LUNs", || vhba.disks().into_keys().eq([0, 301]).then_some(()));
}

#[test]
fn a_vhba_that_goes_ends_what_it_began_and_begins_nothing() {
    let mut world = World::new(5, &[(0, "disk", SIZE)]);
    let vhba = world.vhba_at(1);
    let mut served = world.serve(&vhba, 0);
    let server = served.server.take();
    let (good, text) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| served.io(&["write -P 5 0 1M", "sleep 500", "write -P 6 1M 1M"]));
        until("the first write", || (vhba.counts().written_octets >= 1 << 20).then_some(()));
        vhba.quiesce();
        std::thread::sleep(Duration::from_millis(700));
        assert!(!writer.is_finished(), "what was not begun is not answered before its export closes");
        drop(server);
        writer.join().expect("no panic")
    });
    assert!(!good, "{text}");
    drop(vhba);
    let vhba = world.vhba_at(2);
    world.serve(&vhba, 0).succeeds(&["read -P 5 0 1M", "read -P 0 1M 1M"]);
}
