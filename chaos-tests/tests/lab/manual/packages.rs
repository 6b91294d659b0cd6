//! The Debian packages on bare machines with a real systemd: the getting-started guide, and then `packages.md`.

use std::process::Command;

use anyhow::Result;
use twinrail_lab::programs::copy_as_other_build;
use twinrail_lab::{Lab, Layout, remnants, shell};

use super::container::run_page;
use super::{SOURCE, array_for, read_page};

#[test]
#[ignore = "it downloads Debian and boots four containers: `make test-long` runs it"]
fn an_application_survives_restarts_package_upgrades_and_reboots() -> Result<()> {
    let _turn = remnants::turn()?;
    let page = read_page("getting-started.md")? + include_str!("packages.md");
    Lab::with(Layout { san: true, ..Layout::with_servers(1).short_timeouts() }, |lab| {
        build_packages(lab)?;
        let _array = array_for(lab, &page, 16)?;
        run_page(lab, &page)
    })
}

#[test]
#[ignore = "it downloads Debian and boots four containers: `make test-long` runs it"]
fn a_cluster_works_beside_firewalld_and_the_network_managers() -> Result<()> {
    let _turn = remnants::turn()?;
    let page = read_page("getting-started.md")? + include_str!("network_managers.md");
    Lab::with(Layout { san: true, ..Layout::with_servers(1).short_timeouts() }, |lab| {
        let mut build = Command::new(format!("{SOURCE}/node/debian/build"));
        build.arg(lab.programs.twinrail()?).arg(lab.run_dir().join("share"));
        shell::run(build.env("DPKG_DEB_COMPRESSOR_TYPE", "none"))?;
        let _array = array_for(lab, &page, 16)?;
        run_page(lab, &page)
    })
}

fn build_packages(lab: &Lab) -> Result<()> {
    copy_as_other_build(lab.programs.twinrail()?, &lab.run_dir().join("next"))?;
    let script = r#"export DPKG_DEB_COMPRESSOR_LEVEL=0; "$0" "$1" share; "$0" next share/next 99; lintian --allow-root --fail-on error share/*.deb >&2"#;
    let mut command = Command::new("sh");
    command.args(["-ec", script, &format!("{SOURCE}/node/debian/build")]).arg(lab.programs.twinrail()?);
    shell::run(command.current_dir(lab.run_dir())).map(drop)
}
