//! PostgreSQL, PgBouncer and a test copy with the database's address share three servers, with Debian's packages and a
//! real systemd.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::TARGET;
use twinrail_lab::{Lab, Layout, shell};

use super::SOURCE;
use super::container::{boot_all, run_blocks};
use crate::harness::in_lab;

#[test]
#[ignore = "it downloads Debian and boots four containers: `make test-long` runs it"]
fn a_test_copy_takes_no_write_from_production_through_a_takeover() -> Result<()> {
    in_lab(Layout { san: true, ..Layout::one_director(3).short_timeouts() }, |lab| {
        let mut build = Command::new(format!("{SOURCE}/node/debian/build"));
        build.arg(lab.programs.twinrail()?).arg(lab.run_dir().join("share"));
        shell::run(build.env("DPKG_DEB_COMPRESSOR_TYPE", "none"))?;
        let mut array = Array::start(lab, None)?;
        array.add_target(TARGET, &[(1, 256 << 20), (2, 256 << 20)])?;
        array.admit_only(TARGET, &["ALL".to_owned()])?;
        let mut machines = boot_all(lab, Lab::boot)?;
        run_blocks(lab, &mut machines, include_str!("own_network.md"))?;
        // The only director powers off before the servers, and comes back.
        let mounted = "grep -c /mnt/twinrail/ /proc/1/mounts || true";
        machines.get_mut("d1").context("no director")?.power_off()?;
        ensure!(machines["s3"].run(mounted)? == "0\n", "the director has left a file system behind");
        machines.get_mut("d1").context("no director")?.power_on(lab)?;
        wait_until(Duration::from_secs(90), "the applications to start", || Ok(machines["s3"].run(mounted)? != "0\n"))
    })
}
