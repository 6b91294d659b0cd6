//! PostgreSQL, PgBouncer and a test copy with the database's address share three servers, with Debian's packages and a
//! real systemd.

use std::process::Command;

use anyhow::Result;
use twinrail_lab::array::Array;
use twinrail_lab::storage::TARGET;
use twinrail_lab::{Layout, shell};

use super::SOURCE;
use super::container::run_page;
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
        run_page(lab, include_str!("own_network.md"))
    })
}
