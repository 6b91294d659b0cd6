//! A leader whose wall clock is years ahead still records its changes with the correct date.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::scenario::{network_lines, wait_until};
use twinrail_lab::{Layout, sick};

use crate::harness::in_lab;
use crate::steps::says;

const TEN_YEARS: i64 = 315_360_000;
const RESTS: Duration = Duration::from_secs(1);
const RETURNS_WITHIN: Duration = Duration::from_secs(20);

#[test]
fn a_released_mac_returns_though_the_leaders_clock_was_wrong() -> Result<()> {
    in_lab(Layout::with_servers(0).short_timeouts(), |lab| {
        let library = sick::compile(lab.run_dir())?;
        let names = lab.layout.director_names();
        let machines = names.iter().map(|name| lab.make_mortal(name, &library)).collect::<Result<Vec<_>>>()?;
        let cli = lab.start_directors()?;
        let leader = cli.leader()?;
        let wrong = names.iter().position(|name| *name == leader).context("an unknown director leads")?;
        machines[wrong].set_clock(TEN_YEARS)?;
        says(lab, &leader, "this machine's clock")?;
        cli.run_all(network_lines())?;
        cli.run(&format!("pool update macs --quarantine {}s", RESTS.as_secs()))?;
        cli.run("profile create web-1 --template web")?;
        let released = cli.vnic("web-1", "eth0")?.mac;
        cli.run("profile delete web-1")?;
        machines[wrong].set_clock(0)?;
        let mut number = 1;
        wait_until(RETURNS_WITHIN, "the MAC is free again", || {
            // Another one each time: it would get back what it had. A command that is accepted moves the state's time on.
            number += 1;
            cli.run(&format!("profile create web-{number}"))?;
            Ok(cli.run(&format!("vnic create web-{number}/eth0 --lan prod --mac {released}")).is_ok())
        })?;
        let audit = cli.json("cluster audit")?;
        let future = audit.as_array().into_iter().flatten().find(|it| year(it) > this_year());
        ensure!(future.is_none(), "a change of the future: {future:?}");
        Ok(())
    })
}

fn year(entry: &Value) -> u64 {
    entry["time"].as_str().and_then(|time| time.get(..4)?.parse().ok()).unwrap_or(u64::MAX)
}

fn this_year() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    1970 + since.as_secs() / 31_556_952
}
