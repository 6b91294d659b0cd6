//! Where the time of a failover goes, from the receipts that the cluster keeps.

use anyhow::{Context, Result, ensure};
use prost_types::Timestamp;
use serde_json::Value;

use super::table::{median, table};
use crate::Cli;

const LAST_SEEN: &str = "/lastSeenTime";
/// Each step with the field of a receipt that says when it ended.
const STEPS: [(&str, &str); 4] = [
    ("missed hellos, then director_lost_after_ms", "/detectTime"),
    ("election (if the leader failed) and planning", "/decideTime"),
    ("the commit", "/commitTime"),
    ("the fence", "/moves/0/carryTime"),
];

/// For the lost directors that had an adapter.
pub fn print_steps(cli: &Cli) -> Result<()> {
    let receipts = cli.json("failover list")?;
    let receipts = receipts.as_array().context("`failover list` did not print a list")?;
    let failovers: Vec<_> = receipts.iter().filter(|it| it.get("directorLost").is_some()).filter_map(steps).collect();
    ensure!(!failovers.is_empty(), "no failover receipt has all steps");
    let mut out = table(&[&format!("steps of {} failovers, in ms", failovers.len()), "median", "longest"]);
    for (index, (name, _)) in STEPS.iter().enumerate() {
        let times = || failovers.iter().map(|it| it[index]);
        let longest = times().fold(0.0, f64::max);
        out.add_row([(*name).to_owned(), format!("{:.0}", median(times())), format!("{longest:.0}")]);
    }
    println!("{out}");
    Ok(())
}

/// The ms of each step. None: the receipt lacks one.
fn steps(receipt: &Value) -> Option<Vec<f64>> {
    let at = |field| {
        let time: Timestamp = receipt.pointer(field)?.as_str()?.parse().ok()?;
        Some(time.seconds as f64 * 1e3 + f64::from(time.nanos) / 1e6)
    };
    let ends: Vec<f64> = [LAST_SEEN].into_iter().chain(STEPS.map(|it| it.1)).map(at).collect::<Option<_>>()?;
    Some(ends.windows(2).map(|it| it[1] - it[0]).collect())
}
