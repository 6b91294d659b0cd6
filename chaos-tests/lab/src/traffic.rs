//! Basic tests of a network card: ping and iperf3 to the LAN host.

use anyhow::{Context, Result, ensure};

use super::Lab;
use super::card::Card;
use super::layout::LAN_HOST;
use crate::measure::echo::FULL_SIZE;

/// What iperf3 must get through in two seconds, in bytes.
const SOME: u64 = 100_000;

/// Five pings from a vNIC, of which one at least must be answered.
pub fn ping(lab: &Lab, card: &Card) -> Result<()> {
    let (source, host) = (card.address.to_string(), LAN_HOST.to_string());
    lab.namespace(&card.server)?.output("ping", &["-I", &source, "-c", "5", "-i", "0.2", "-W", "5", &host]).map(drop)
}

/// Two seconds of TCP through a vNIC. `more`: further arguments of iperf3.
pub fn iperf(lab: &Lab, card: &Card, more: &[&str]) -> Result<()> {
    let (source, host) = (card.address.to_string(), LAN_HOST.to_string());
    let arguments = [&["-c", &host, "-B", &source, "-t", "2", "-J"], more].concat();
    let text = lab.namespace(&card.server)?.output("iperf3", &arguments)?;
    let report: serde_json::Value = serde_json::from_str(&text)?;
    let bytes = report["end"]["sum_received"]["bytes"].as_u64();
    let bytes = bytes.with_context(|| format!("iperf3 gave no result: {}", report["error"]))?;
    println!("{} {more:?}: {bytes} bytes in 2 s", card.short_name());
    ensure!(bytes > SOME, "only {bytes} bytes arrived through {}", card.short_name());
    Ok(())
}

/// Whether one ping that fills a frame is answered within a second.
pub fn passes_full_size(lab: &Lab, card: &Card) -> Result<bool> {
    let line = format!("ping -I {} -c 1 -W 1 -M do -s {FULL_SIZE} {LAN_HOST}", card.address);
    Ok(lab.namespace(&card.server)?.script(&line).is_ok())
}
