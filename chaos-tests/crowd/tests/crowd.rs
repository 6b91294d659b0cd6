//! Many servers with their agents in one process: finds problems that a small cluster never has.

use std::path::Path;

use anyhow::{Result, ensure};
use twinrail_crowd::trial::{self, Size};
use twinrail_lab::remnants;

#[test]
fn twenty_servers_keep_their_adapters_and_identities_when_a_director_is_lost() -> Result<()> {
    let _place = remnants::place()?;
    // Twenty agents in one process say hello late where other programs want the processors as well.
    let size = Size { servers: 20, hello_interval_ms: 100, quiet_s: 1, patience_s: 120 };
    let report = trial::run(Path::new(env!("CARGO_BIN_EXE_crowd")), size)?;
    println!("{report}");
    ensure!(report.moved.len() > 90, "{} of 320 adapters only had another home to go to", report.moved.len());
    Ok(())
}
