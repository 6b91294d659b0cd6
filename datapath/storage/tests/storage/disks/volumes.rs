//! A write waits for its own volume, and for the claim on it.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::sync::mpsc;
use std::time::Duration;

use twinrail_proto::domain::LunRule;
use twinrail_storage::disks::{Completion, Outage, Vhba, limits};
use twinrail_storage::scsi::{Cdb, Command, Lun};

use super::SIZE;
use super::directors::until;
use super::session::identity;
use super::world::{Served, World};
use crate::nbd::support::{error_of, request};

const BLOCK: [u8; 512] = [0x5a; 512];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Change {
    Missing,
    /// The LUN is another volume, and nothing needs the disk.
    Replaced,
    /// The LUN is another volume, until the right one returns.
    Restored,
    /// The LUN is another volume, and an operator accepts it.
    Accepted,
}

#[test]
fn a_write_waits_for_its_own_volume_and_reaches_no_other() {
    let changes = [Change::Missing, Change::Replaced, Change::Restored, Change::Accepted];
    let cases = changes.into_iter().flat_map(|change| [(change, false), (change, true)]);
    std::thread::scope(|scope| {
        for (number, (change, is_scsi)) in (24..).zip(cases) {
            scope.spawn(move || restart_under_a_write(number, change, is_scsi));
        }
    });
}

#[test]
fn a_lun_that_is_deleted_under_a_write_stays_reported_until_it_is_masked() {
    let mut world = World::new(18, &[(0, "first", SIZE), (1, "own", SIZE)]);
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 1);
    present(&world, None);
    vhba.rescan();
    until("the outage", || vhba.disks()[&1].outage);
    std::thread::sleep(Duration::from_millis(2_500));
    vhba.set_expendable([(1, vhba.disks().get(&1).expect("the disk waits for its LUN").generation)].into());
    until("the removal of the disk", || (!vhba.disks().contains_key(&1)).then_some(()));
    assert!(!begin_write(&vhba, &served, false).recv_timeout(Duration::from_secs(20)).unwrap());
    until("the report", || vhba.path().failing_luns.contains(&1).then_some(()));
    vhba.set_mask([0].into());
    until("the end of the report", || vhba.path().failing_luns.is_empty().then_some(()));
}

#[test]
fn a_fresh_disk_does_not_wait_for_its_lun() {
    let mut world = World::new(55, &[(0, "first", SIZE), (1, "own", SIZE)]);
    let vhba = world.vhba_at(1);
    world.serve(&vhba, 1);
    vhba.set_fresh([(1, vhba.disks()[&1].generation)].into());
    present(&world, None);
    vhba.rescan();
    until("the removal of the disk", || (!vhba.disks().contains_key(&1)).then_some(()));
}

fn restart_under_a_write(number: u8, change: Change, is_scsi: bool) {
    let mut world = World::new(number, &[(0, "first", SIZE), (1, "own", SIZE), (2, "other", SIZE)]);
    world.scsi_disks = is_scsi;
    world.directors.array = Some(1);
    present(&world, Some("own"));
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 1);
    set_rule(&vhba, LunRule { is_writer: true, ..LunRule::default() });
    world.directors.lose_home();
    until("the end of the session", || vhba.path().attached.is_none().then_some(()));
    let write = begin_write(&vhba, &served, is_scsi);
    until("a waiting write", || (vhba.counts().held > 0).then_some(()));

    present(&world, (change != Change::Missing).then_some("other"));
    world.move_home(2, &vhba);
    assert!(write.recv_timeout(Duration::from_millis(2_500)).is_err(), "{change:?}: the write did not wait");
    let outage = if change == Change::Missing { Outage::Missing } else { Outage::OtherVolume };
    until("the outage", || vhba.disks()[&1].outage.filter(|found| *found == outage));
    assert_eq!(vhba.counts().held, 1, "{change:?}");
    let returns = matches!(change, Change::Missing | Change::Restored);
    match change {
        Change::Missing | Change::Restored => present(&world, Some("own")),
        Change::Replaced => vhba.set_expendable([(1, vhba.disks()[&1].generation)].into()),
        Change::Accepted => set_rule(&vhba, LunRule { is_writer: true, accepted_at: 7, ..LunRule::default() }),
    }
    if change == Change::Restored {
        // A SAN of files ends the session when a LUN gets another disk.
        world.move_home(1, &vhba);
    }

    let has_succeeded = write.recv_timeout(Duration::from_secs(20)).unwrap();
    let is_written = |disk| std::fs::read(world.folder.path().join(disk)).unwrap().starts_with(&BLOCK);
    assert!(!is_written("other"), "{change:?}: the write reached another volume");
    assert_eq!([has_succeeded, is_written("own")], [returns; 2], "{change:?}");
}

#[test]
fn a_write_reaches_a_lun_only_after_the_claim() {
    std::thread::scope(|scope| {
        for (number, is_scsi) in [(32, false), (33, true)] {
            scope.spawn(move || claim_under_a_write(number, is_scsi));
        }
    });
}

fn claim_under_a_write(number: u8, is_scsi: bool) {
    let mut world = World::new(number, &[(0, "first", SIZE), (1, "own", SIZE)]);
    world.scsi_disks = is_scsi;
    let vhba = world.vhba_at(1);
    let served = world.serve(&vhba, 1);
    let is_written = || std::fs::read(world.folder.path().join("own")).unwrap().starts_with(&BLOCK);
    set_rule(&vhba, LunRule::default());
    assert_eq!(served.errors_of_reads(4), [0; 4]);
    assert!(!vhba.disks()[&1].awaits_claim, "a read asks for the claim");

    let write = begin_write(&vhba, &served, is_scsi);
    until("the request for the claim", || vhba.disks()[&1].awaits_claim.then_some(()));
    set_rule(&vhba, LunRule { is_refused: true, ..LunRule::default() });
    assert!(!write.recv_timeout(Duration::from_secs(20)).unwrap() && !is_written());
    until("the end of the request", || {
        Some(&vhba.disks()[&1]).filter(|disk| disk.was_refused && !disk.awaits_claim).map(drop)
    });

    set_rule(&vhba, LunRule::default());
    std::thread::sleep(Duration::from_nanos(limits::REFUSAL));
    let write = begin_write(&vhba, &served, is_scsi);
    until("the report of the wait", || vhba.disks()[&1].outage.filter(|outage| *outage == Outage::Unclaimed));
    assert!(!is_written());
    set_rule(&vhba, LunRule { is_writer: true, ..LunRule::default() });
    assert!(write.recv_timeout(Duration::from_secs(20)).unwrap() && is_written());
}

#[test]
fn a_lun_that_is_not_the_recorded_volume_gets_no_disk() {
    let mut world = World::new(34, &[(0, "first", SIZE), (1, "own", SIZE)]);
    let vhba = world.vhba(&[], BTreeMap::new());
    set_rule(&vhba, LunRule { volume: Some("naa.61".to_owned()), ..LunRule::default() });
    world.move_home(1, &vhba);
    let refused = until("the LUN", || vhba.disks().remove(&1));
    assert_eq!((refused.unit, refused.outage), (None, Some(Outage::OtherVolume)));
    set_rule(&vhba, LunRule { accepted_at: 7, ..LunRule::default() });
    assert_eq!(world.serve(&vhba, 1).errors_of_reads(1), [0]);
}

fn set_rule(vhba: &Vhba, rule: LunRule) {
    vhba.set_rules(Some([(1, rule)].into()));
}

fn present(world: &World, disk: Option<&str>) {
    let luns = (0..).zip(["first"].into_iter().chain(disk).map(str::to_owned));
    world.san.set_masks([(identity().wwpn, luns.collect())].into()).unwrap();
}

/// The channel gets whether the write has succeeded.
fn begin_write(vhba: &Vhba, served: &Served, is_scsi: bool) -> mpsc::Receiver<bool> {
    let (result, received) = mpsc::channel();
    if is_scsi {
        let command =
            Command { data_out: BLOCK.to_vec().into(), ..Command::without_data(Lun::ZERO, Cdb::write_16(0, 1, true)) };
        let device = vhba.scsi_device(1, vhba.disks()[&1].generation);
        device(command, Completion::new(move |response| _ = result.send(response.is_good())));
    } else {
        let mut stream = served.connect();
        stream.write_all(&[&request(1, 1, 0, 0, 512)[..], &BLOCK].concat()).unwrap();
        let mut reply = [0; 16];
        std::thread::spawn(move || result.send(stream.read_exact(&mut reply).is_ok() && error_of(&reply) == 0));
    }
    received
}
