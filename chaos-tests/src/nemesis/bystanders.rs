//! Profiles without a client, for the long outages of the array.

use anyhow::Result;
use twinrail_lab::Cli;
use twinrail_lab::array::Array;
use twinrail_lab::storage::{SAN, TARGET};

use super::faults::Fault;
use super::faults::outages::{ARRAY_DOWN, ARRAY_FREEZE, TARGET_DELETED};
use super::stage::DISK_SERVER;

/// The faults that take away all disks.
pub const FAULTS: [Fault; 3] = [ARRAY_DOWN, ARRAY_FREEZE, TARGET_DELETED];
/// Its disk gets no I/O that could reveal a fault.
pub const IDLE: &str = "idle";
/// The array never admits it. Once its problem is acknowledged, the outages of other profiles join that problem.
pub const REFUSED: &str = "refused";
pub const LUN: u16 = 2;

pub fn deploy(cli: &Cli, array: &mut Array) -> Result<()> {
    for profile in [IDLE, REFUSED] {
        cli.run(&format!("profile create {profile} --vhba hba0,san={SAN},wwn-pool=wwns,luns={LUN}"))?;
    }
    array.admit(TARGET, &cli.vhba(&format!("{IDLE}/hba0"))?.wwpn)?;
    cli.run(&format!("profile deploy {IDLE} --server {DISK_SERVER}"))?;
    cli.run(&format!("profile deploy {REFUSED} --server {DISK_SERVER} --no-wait")).map(drop)
}
