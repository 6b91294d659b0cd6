//! fio writes and verifies a vHBA's disk over NBD while its home changes.

use std::time::UNIX_EPOCH;

use anyhow::{Context, Result};
use twinrail_lab::array::Slowness;
use twinrail_lab::consistency::faults::{series, take_over};
use twinrail_lab::fio::Fio;
use twinrail_lab::storage::{Storage, TARGET};
use twinrail_lab::{Layout, remnants};

const TAKEOVERS: usize = 4;
const SEED: u64 = 11;

/// `make test` has the same without a cluster (`disks::fio_verifies_a_disk_whose_home_changes_all_the_time` in `datapath`).
#[test]
#[ignore = "takes a quarter of a minute: `make test-long` runs it"]
fn fio_verifies_what_it_writes_through_takeovers() -> Result<()> {
    let _place = remnants::place()?;
    Storage::deployed(Layout::with_servers(1).short_timeouts(), Some(Slowness::usual(SEED)), &[(1, 32)])?.check(
        |storage| {
            let cli = storage.cli()?;
            let socket = storage.lab.export(&cli, 1)?;
            let mut fio = Fio::start(&storage.lab, "s1", &socket)?;
            let medium = storage.array.medium(TARGET, 1);
            let written = || {
                let changed =
                    std::fs::metadata(&medium).and_then(|it| it.modified()).context("the medium has no time")?;
                Ok(changed.duration_since(UNIX_EPOCH).context("a time before 1970")?.as_nanos() as u64)
            };
            for plan in series(SEED).take(TAKEOVERS) {
                take_over(&mut storage.lab, plan, written)?;
                fio.check()?;
            }
            fio.finish().map(drop)
        },
    )
}
