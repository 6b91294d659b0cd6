//! `make bench-vhba`: a vHBA's disk, beside a client that logs in to the same array itself.
//!
//! ```text
//!   client ── loop device or SCSI disk ──┐
//!   client ── NBD socket ────────────────┴── device daemon ══ rail ══ director ──┐
//!   client ── libiscsi, or open-iscsi in the guest ──────────────────────────────┴── SAN ── tgtd
//! ```

pub mod applications;
pub mod busy;
mod client;
pub mod failover;
pub mod guest;
pub mod requests;

use std::time::Duration;

use anyhow::Result;

use super::table::{in_turns, median};
use crate::Layout;
use crate::array::Slowness;
use crate::storage::Storage;

const LUN: u16 = 1;
/// The WWPN from which the direct client derives its initiator name.
const DIRECT: &str = "50:01:43:80:00:0f:00:01";
/// The latency of an ordinary array.
const LATENCY: Duration = Duration::from_millis(2);

/// One director: the others would have machines of their own, and here they would take CPU time from the load.
fn deploy(mebibytes: u64) -> Result<Storage> {
    let layout = Layout { flight_recorder: false, applications: true, ..Layout::one_director(1).with_loop_devices() };
    Storage::deployed(layout, Some(Slowness::NONE), &[(LUN, mebibytes)])
}

/// For each client, its median and the median of its ratios to the first client.
fn cells(rates: &[Vec<f64>]) -> impl Iterator<Item = String> {
    rates.iter().map(|own| {
        let ratio = median(own.iter().zip(&rates[0]).map(|(own, first)| own / first));
        format!("{:.0} ({ratio:.2})", median(own.iter().copied()))
    })
}
