//! The PostgreSQL guide with Debian's packages and a real systemd, followed by the failures in `postgresql.md`.

use std::process::Command;

use anyhow::Result;
use twinrail_lab::{Layout, shell};

use super::container::run_page;
use super::{SOURCE, array_for, read_page};
use crate::harness::in_lab;

#[test]
#[ignore = "it downloads Debian and boots three containers: `make test-long` runs it"]
fn the_guide_leads_from_an_empty_lun_to_a_protected_database() -> Result<()> {
    let page = include_str!("postgresql.md").replace("<!-- guide -->", &read_page("how-to/postgresql.md")?);
    in_lab(Layout { san: true, ..Layout::one_director(2).short_timeouts() }, |lab| {
        let mut build = Command::new(format!("{SOURCE}/node/debian/build"));
        build.arg(lab.programs.twinrail()?).arg(lab.run_dir().join("share"));
        shell::run(build.env("DPKG_DEB_COMPRESSOR_TYPE", "none"))?;
        let _array = array_for(lab, &page, 512)?;
        run_page(lab, &page)
    })
}
