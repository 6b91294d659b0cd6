//! Disk data on InfiniBand, against the stand-in for libibverbs in `infiniband.c`. No real adapter is involved.

use std::net::Ipv4Addr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use twinrail_datapath::monotonic_ns;
use twinrail_datapath::rail::RailKind;
use twinrail_datapath::rail::verbs::{LocalPort, VerbsConfig, read_from_peer};
use twinrail_proto::domain::RailAddresses;
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::scsi::{self, Cdb, Lun};

use crate::streams::world::{BLOCK, BLOCKS, World};

const MINUTE: u64 = 60_000_000_000;

/// Runs the calling test again in a process that has the stand-in. `test` gets the stand-in's directory.
fn with_stand_in(test: impl FnOnce(&Path)) {
    if let Some(directory) = std::env::var_os("STAND_IN") {
        return test(&PathBuf::from(directory));
    }
    let directory = tempfile::tempdir().unwrap();
    let library = directory.path().join("infiniband.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/storage/infiniband.c");
    let mut compile = Command::new("gcc");
    assert!(
        compile.args(["-shared", "-fPIC", "-Wall", "-Werror", source, "-o"]).arg(&library).status().unwrap().success()
    );
    let mut again = Command::new(std::env::current_exe().unwrap());
    again.args(["--exact", std::thread::current().name().unwrap()]);
    let output = again.env("LD_PRELOAD", library).env("STAND_IN", directory.path()).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains(" 1 passed"), "{}\n{text}", output.status);
}

fn ports(device: Option<&str>) -> DataPorts {
    let kind = RailKind::RdmaDisks(VerbsConfig { device: device.map(str::to_owned), ..VerbsConfig::default() });
    let address = Ipv4Addr::LOCALHOST.into();
    DataPorts::open(RailAddresses { a: address, b: address }, &[kind.clone(), kind]).unwrap()
}

/// Transfers data in both directions, and returns why that did not use RDMA.
fn rdma_failure(world: &mut World) -> Option<String> {
    world.write(100, 1);
    world.holds(100, 1);
    world.agent.rdma_failure().map(str::to_owned)
}

fn registrations(directory: &Path) -> u64 {
    directory.join("registrations").metadata().map_or(0, |file| file.len())
}

#[test]
fn the_port_partition_and_mtu_are_those_of_the_ipoib_device() {
    with_stand_in(|directory| {
        let data = [ports(None), ports(None)];
        let mut world = World::with_home(1, data.clone());
        assert_eq!(rdma_failure(&mut world), None);
        assert!(registrations(directory) > 0);

        // The first connection still has the port open, with the former index.
        std::fs::write(directory.join("reordered"), "").unwrap();
        assert_eq!(rdma_failure(&mut World::with_home(2, data)), None);
    });
}

#[test]
fn a_director_that_cannot_connect_serves_by_tcp_until_rdma_works_again() {
    with_stand_in(|directory| {
        std::fs::write(directory.join("unrouted"), "").unwrap();
        let mut world = World::with_home(3, [ports(None), ports(Some("unrouted"))]);
        assert!(rdma_failure(&mut world).unwrap().contains("cannot use its RDMA port"));

        std::fs::remove_file(directory.join("unrouted")).unwrap();
        assert!(rdma_failure(&mut world).is_some(), "the retry waits for a minute");
        world.agent.turn(monotonic_ns() + MINUTE, &mut Vec::new()).unwrap();
        // The initiator's timers are now a minute ahead.
        while world.attached_by().is_none() {
            world.agent.turn(monotonic_ns() + MINUTE, &mut Vec::new()).unwrap();
            world.directors.get_mut(&1).unwrap().turn(monotonic_ns(), &mut Vec::new()).unwrap();
        }
        assert!(world.agent.rdma_failure().is_some(), "no data have passed yet");
        assert_eq!(rdma_failure(&mut world), None);
    });
}

#[test]
fn large_reads_register_no_more_memory_than_they_have_in_flight() {
    const DEPTH: usize = 16;
    with_stand_in(|directory| {
        let mut world = World::with_home(4, [ports(None), ports(None)]);
        for _ in 0..25 {
            let read = || scsi::Command::reading(Lun::ZERO, Cdb::read_16(0, BLOCKS as u32), (BLOCKS * BLOCK) as u32);
            (0..DEPTH).for_each(|_| _ = world.submit(read()));
            world.until(|world| world.completed.len() == DEPTH);
            assert!(std::mem::take(&mut world.completed).values().all(|response| response.is_good()));
        }
        assert!((2..=2 * DEPTH as u64).contains(&registrations(directory)), "{}", registrations(directory));
    });
}

#[test]
fn the_doctors_transfer_passes_only_in_the_right_partition() {
    with_stand_in(|_| {
        let transfer = |pkey_index| {
            let end = move |mut control: UnixStream| {
                let port =
                    LocalPort::find(Ipv4Addr::LOCALHOST.into(), &VerbsConfig { pkey_index, ..VerbsConfig::default() })?;
                read_from_peer(&port, &mut control).and_then(|()| port.describe())
            };
            let (one, other) = UnixStream::pair().unwrap();
            let peer = std::thread::spawn(move || end(other));
            end(one).and(peer.join().unwrap())
        };
        assert_eq!(transfer(None).unwrap(), "mlx5_0 port 1, LID 7, partition 0x8001, GID fe80::1, MTU 2048");
        assert!(transfer(Some(0)).is_err());
    });
}
