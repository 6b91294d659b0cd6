//! Any director shows current rates, what holds an adapter back, and where a policy is not enforced.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::Layout;
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::peer::nbd;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::VHBA;

use crate::harness::{with_cards, with_disk};

const PATIENCE: Duration = Duration::from_secs(20);

/// JSON has 64-bit numbers as strings, and omits 0.
fn number(value: &Value) -> u64 {
    value.as_str().and_then(|it| it.parse().ok()).unwrap_or(0)
}

fn is_about_5_mbps(value: &Value) -> bool {
    (2_500_000..10_000_000).contains(&number(value))
}

#[test]
fn top_and_show_have_the_rate_of_a_vnic_and_a_silent_director_is_named() -> Result<()> {
    with_cards(Layout::with_servers(1), &["s1"], |lab, cards| {
        let home = lab.any_cli()?.vnic("web-1", "eth0")?.home().to_owned();
        let cli = lab.cli(&lab.layout.another_director(&home)?)?;
        cli.run("lan update prod --port-speed 20Mbps")?;
        let line = format!("-c {LAN_HOST} -B {} -b 5M -l 8K -t 100", cards[0].address);
        let _load = lab.spawn("s1", "load", Path::new("iperf3"), &line.split(' ').collect::<Vec<_>>())?;
        cli.wait_until("vnic show web-1/eth0", PATIENCE, |it| {
            let [sent, received] = ["fromServer", "toServer"].map(|way| &it["device"]["traffic"][way]["bitsPerSecond"]);
            is_about_5_mbps(sent) && number(received) < 1_000_000
        })?;
        cli.wait_until("top --limit 3", PATIENCE, |it| {
            let is_lan_port =
                |port: &Value| port["lans"][0] == "lans/prod" && is_about_5_mbps(&port["sentBitsPerSecond"]);
            it["adapters"][0]["adapter"] == "profiles/web-1/vnics/eth0"
                && is_about_5_mbps(&it["servers"][0]["sentBitsPerSecond"])
                && it["ports"].as_array().is_some_and(|it| it.len() == 3 && it.iter().any(is_lan_port))
        })?;
        cli.wait_until("top", PATIENCE, |it| matches!(it["ports"][0]["utilizationPercent"].as_u64(), Some(12..50)))?;
        lab.pause(&home)?;
        let top = cli.run("top")?;
        ensure!(top.contains(&format!("MISSING: the traffic of director {home}")) && top.contains("rail A"), "{top}");
        lab.resume(&home)
    })
}

#[test]
fn a_disk_with_a_deep_queue_keeps_its_limit_and_foreign_qdiscs_are_reported() -> Result<()> {
    with_disk(Layout::one_director(1), |storage| {
        let (cli, lab, show) = (storage.cli()?, &storage.lab, format!("vhba show {VHBA}"));
        for machine in ["s1", "d1"] {
            lab.namespace(machine)?.script("tc qdisc replace dev railB root handle 1: pfifo")?;
        }
        cli.run_all(["qos create slow --max-mbps 10", &format!("vhba update {VHBA} --qos slow")])?;
        for line in [&show, "server show s1"] {
            cli.wait_until(line, PATIENCE, |it| it.to_string().contains("REASON_QOS_FOREIGN_QDISC"))?;
        }
        wait_until(PATIENCE, "both qdiscs in `cluster show`", || {
            let shown = cli.run("cluster show")?;
            Ok(["servers/s1", "directors/d1"].iter().all(|it| shown.contains(&format!("QOS_FOREIGN_QDISC  {it}"))))
        })?;
        let disk = nbd(&lab.export(&cli, 1)?);
        for (way, counter, option) in [("toServer", "readOctets", "-q"), ("fromServer", "writtenOctets", "-w")] {
            let arguments = ["bench", "-f", "raw", "-d", "6", "-c", "1000", "-s", "1M", option, &disk];
            let _load = lab.spawn("s1", way, Path::new("qemu-img"), &arguments)?;
            cli.wait_until(&show, PATIENCE, |it| {
                let (flow, session) = (&it["device"]["traffic"][way], &it["session"]);
                // At first, the home also holds the answered commands of LUN discovery.
                let is_shallow = number(&session[counter]) > 0 && number(&session["held"]) <= 3;
                is_shallow && flow["bottleneck"] == "BOTTLENECK_MAXIMUM" && number(&flow["bitsPerSecond"]) > 0
            })?;
        }
        let mut read = lab.spawn("s1", "last", Path::new("qemu-img"), &["bench", "-f", "raw", "-c", "1", &disk])?;
        ensure!(read.wait(3 * PATIENCE)?.success(), "I/O failed");
        Ok(())
    })
}
