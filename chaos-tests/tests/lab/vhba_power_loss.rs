//! After a power loss of the whole cluster and the server, a vHBA's disk has all acknowledged writes. A write in flight
//! is complete or absent, never partial.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::array::Slowness;
use twinrail_lab::consistency::load::{Load, Shared};
use twinrail_lab::consistency::nbd::NbdDisk;
use twinrail_lab::consistency::running::BLOCKS;
use twinrail_lab::storage::Storage;
use twinrail_lab::{Layout, remnants};

const SEED: u64 = 5;
const CUTS: usize = 2;
const LOADED: Duration = Duration::from_secs(1);
const SETTLES_WITHIN: Duration = Duration::from_secs(30);

#[test]
fn acknowledged_writes_outlive_the_power_of_everything() -> Result<()> {
    let _place = remnants::place()?;
    Storage::deployed(Layout::with_servers(1).short_timeouts(), Some(Slowness::usual(SEED)), &[(1, 16)])?.check(
        |storage| {
            let socket = storage.lab.export(&storage.cli()?, 1)?;
            let mut load = Load::new(NbdDisk::attach(&socket)?, BLOCKS, SEED, Shared::default());
            for _ in 0..CUTS {
                let end = std::time::Instant::now() + LOADED;
                while std::time::Instant::now() < end {
                    load.turn()?;
                }
                let names = storage.lab.layout.directors_and_servers();
                names.iter().try_for_each(|name| storage.lab.power_cut(name).map(drop))?;
                names.iter().try_for_each(|name| storage.lab.power_on(name))?;
                let socket = storage.lab.export(&storage.cli()?, 1)?;
                load.go_on_with(NbdDisk::attach(&socket)?);
                load.read_all(SETTLES_WITHIN)?;
            }
            let tally = load.finish();
            println!("{} writes and {} reads around {CUTS} losses of all power", tally.writes, tally.reads);
            ensure!(tally.violations.is_empty(), "{:?}", tally.violations);
            ensure!(tally.errors == 0, "{} errors", tally.errors);
            Ok(())
        },
    )
}
