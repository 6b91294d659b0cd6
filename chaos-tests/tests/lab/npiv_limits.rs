//! Placement respects the limit of NPIV ports, and a missing HBA is reported. This needs no fabric.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::storage::{POOL_LINE, Vhba};
use twinrail_lab::{Lab, Layout, remnants};

#[test]
fn no_director_gets_more_vhbas_than_its_hba_allows() -> Result<()> {
    let _place = remnants::place()?;
    Lab::with(Layout { san: true, ..Layout::with_servers(1) }, |lab| {
        let cli = lab.start_cluster()?;
        cli.run("san create fabric --port fc:host99999,max-ports=1")?;
        cli.run(POOL_LINE)?;
        let deploy = |number| {
            cli.run(&format!("profile create db-{number} --vhba hba0,san=fabric,wwn-pool=wwns"))?;
            cli.run(&format!("profile deploy db-{number} --server s1 --no-wait"))
        };
        let no_hba = |it: &Vhba| it.session.as_ref().is_some_and(|it| it.problem.contains("has no Fibre Channel HBA"));
        let mut homes = Vec::new();
        for number in 1..=3 {
            deploy(number)?;
            homes.push(
                cli.wait_for_vhba(&format!("db-{number}/hba0"), Duration::from_secs(3), no_hba)?.home().to_owned(),
            );
        }
        ensure!(BTreeSet::from_iter(&homes).len() == 3, "{homes:?}");
        let moved = cli.run(&format!("vhba move db-1/hba0 --to {}", homes[1]));
        ensure!(format!("{moved:?}").contains("no NPIV port left"), "{moved:?}");
        let shown = format!("{:?} {}", deploy(4), cli.run("vhba show db-4/hba0")?);
        ensure!(cli.vhba("db-4/hba0")?.home().is_empty() && shown.contains("no NPIV port left"), "{shown}");
        Ok(())
    })
}
