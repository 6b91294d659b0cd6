//! Admission of guarantees, with the speeds that the machines detect: a veth reports 10 Gb/s.

use anyhow::{Result, ensure};
use twinrail_lab::cluster::APPEARS_WITHIN;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout};

use crate::harness::in_lab;

#[test]
fn a_guarantee_that_does_not_fit_is_refused_and_after_a_loss_suspended() -> Result<()> {
    in_lab(Layout::with_servers(1), |lab| {
        let leader = lab.start_cluster()?.leader()?;
        let (cli, other) = (lab.cli(&leader)?, lab.layout.another_director(&leader)?);
        cli.run(&format!("lan create prod --uplink {leader}=lan0 --uplink {other}=lan0"))?;
        let port = format!("directors/{other}");
        cli.wait_until("lan show prod", APPEARS_WITHIN, |it| it["bandwidth"][&port]["speedMbps"] == 10_000)?;
        cli.wait_until("server show s1", APPEARS_WITHIN, |it| it["bandwidth"]["speedMbps"] == 10_000)?;
        cli.run_all([
            "pool create macs --mac-range 02:54:57:00:00:00-02:54:57:00:ff:ff",
            "qos create db --max 9G",
            "profile create db --vnic eth0,lan=prod,mac-pool=macs,qos=db --vnic eth1,lan=prod,mac-pool=macs,qos=db",
            "profile deploy db --server s1",
        ])?;
        cli.must_fail("qos update db --min 5G --min-mbps 1", "cannot be used with")?;
        for line in ["qos update db --min 5G --dry-run", "qos update db --min 5G"] {
            cli.must_fail(line, "10000 Mb/s in total do not fit one rail of server 's1', which allows 8000 Mb/s")?;
        }
        cli.run_all(["server update s1 --rail-speed 25Gbps", "qos update db --min 5G"])?;
        wait_for_guarantees(lab, "s1", 2)?;
        cli.must_fail("server update s1 --rail-speed auto", "server 's1'")?;
        cli.must_fail("lan update prod --port-speed 1G", "port lan0")?;

        let moving = if cli.vnic("db", "eth0")?.home() == other { "db/eth0" } else { "db/eth1" };
        let full = format!("do not fit one rail of director '{leader}'");
        cli.must_fail(&format!("vnic move {moving} --to {leader}"), &full)?;
        cli.must_fail(&format!("director drain {other}"), &full)?;
        cli.run_all([format!("director drain {other} --force"), format!("director resume {other}")])?;
        wait_until(APPEARS_WITHIN, "the problem of the suspended guarantee", || {
            Ok(cli.run("cluster show")?.contains(&format!("suspended for {moving}")))
        })?;
        cli.run("cluster rebalance")?;
        ensure!(cli.json("cluster show")?["guaranteeProblems"].is_null(), "the guarantee is restored");

        let moving = if cli.vnic("db", "eth0")?.home() == other { "db/eth0" } else { "db/eth1" };
        lab.kill(&other)?;
        cli.wait_until(&format!("vnic show {moving}"), APPEARS_WITHIN, |it| {
            it["device"]["guaranteeProblem"]["reason"] == "REASON_GUARANTEE_SUSPENDED"
                && it["device"]["state"] == "DEVICE_STATE_UP"
        })?;
        ensure!(lab.metrics(&leader)?.contains("guarantee_suspended"), "the metrics omit the suspension");
        ensure!(cli.run("top")?.contains("suspended"), "`top` omits the suspension");
        ["s1", &leader].into_iter().try_for_each(|it| wait_for_guarantees(lab, it, 1))
    })
}

fn wait_for_guarantees(lab: &Lab, machine: &str, count: usize) -> Result<()> {
    wait_until(APPEARS_WITHIN, &format!("{count} classes of 5 Gb/s on {machine}"), || {
        Ok(lab.namespace(machine)?.script("tc class show dev railA")?.matches("rate 5Gbit").count() == count)
    })
}
