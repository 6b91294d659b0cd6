//! Many servers with their agents in one process: finds problems that a small cluster never has.

use std::path::Path;

use anyhow::{Result, ensure};
use twinrail_crowd::site::Size;
use twinrail_crowd::trial::{self, Rounds};
use twinrail_lab::remnants;

#[test]
fn twenty_servers_keep_their_adapters_and_identities_when_a_director_is_lost() -> Result<()> {
    let _place = remnants::place()?;
    // Twenty agents in one process say hello late where other programs want the processors as well.
    let size = Size { servers: 20, vnics: 14, vhbas: 2, hello_interval_ms: 100, patience_s: 120 };
    let report = trial::run(Path::new(env!("CARGO_BIN_EXE_crowd")), size, Rounds { cuts: 1, quiet_s: 1 })?;
    println!("{report}");
    let adapters: Vec<usize> = report.figures.iter().map(|figures| figures.adapters).collect();
    ensure!(adapters == [38, 294], "the clusters had {adapters:?} adapters");
    Ok(())
}
