//! The recommended layout for InfiniBand: frames on the kernel datapath over IPoIB, and disk data by RDMA.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::scenario::{Scenario, wait_until};
use twinrail_lab::storage::{PROFILE, Storage, VHBA, add_array};
use twinrail_lab::{Cli, Lab, Layout, Segment, rdma, remnants};
use twinrail_proto::domain::Rail;

const WITHIN: Duration = Duration::from_secs(20);

/// Fewer hellos than usual in the guest, which also runs the threads of the IPoIB cables.
const TIMING: &str =
    "timing = { hello_interval_ms = 250, missed_hellos = 6, director_lost_after_ms = 1500, lease_ms = 15000 }";

#[test]
fn without_an_rdma_device_disks_use_tcp_and_say_so() -> Result<()> {
    let _place = remnants::place()?;
    let extra = toml::toml! {
        rail = "rdma-disks"
        verbs = { a = { device = "absent" }, b = { device = "absent" } }
    };
    let layout =
        Layout { director_extra: extra.clone(), server_extra: extra, verbs: Vec::new(), ..Layout::one_director(1) };
    Storage::deployed(layout, None, &[(1, 16)])?.check(|storage| {
        let cli = storage.cli()?;
        cli.wait_until("problem list", WITHIN, |problems| problems.to_string().contains("RDMA cannot be opened"))?;
        reports_the_fallback(&cli)
    })
}

fn reports_the_fallback(cli: &Cli) -> Result<()> {
    cli.wait_until("problem list", WITHIN, |problems| problems.to_string().contains("because RDMA to director"))
        .map(drop)
}

#[test]
#[ignore = "needs RDMA: `make test-guest` runs it"]
fn frames_use_the_kernel_while_disks_use_rdma_or_fall_back() -> Result<()> {
    let _place = remnants::place()?;
    let (director_extra, server_extra) = (TIMING.parse()?, TIMING.parse()?);
    let layout = Layout::with_servers(1).ipoib();
    let mut lab = Lab::build(Layout { san: true, rdma_disks: true, director_extra, server_extra, ..layout })?;
    let cards = Scenario::deploy_in(&mut lab, &["s1"])?;
    Scenario::new(lab).check(|scenario| {
        let cli = scenario.cli()?;
        let _array = add_array(&scenario.lab, &cli, None, &[(1, 16)])?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let load = RunningLoad::start_paced(&scenario.lab.export(&cli, 1)?, 1, Duration::from_secs(2))?;
        scenario.watch(cards)?;
        uses_kernel_and_rdma(&scenario.lab)?;

        scenario.lose_director(cli.vhba(VHBA)?.home())?;
        uses_kernel_and_rdma(&scenario.lab)?;

        for rail in Segment::RAILS {
            let port = rdma::port("s1", rail, &scenario.lab.layout).context("a rail has no RDMA")?;
            scenario.lab.fabric.ip(&format!("link set {port} nomaster\n"))?;
        }
        reports_the_fallback(&scenario.cli()?)?;
        let then = load.progress()?;
        wait_until(WITHIN, "the disk to respond by TCP", || Ok(load.progress()? != then))?;

        scenario.finish_unbroken()?;
        let tally = load.finish()?;
        ensure!(tally.errors == 0 && tally.violations.is_empty(), "{} errors, {:?}", tally.errors, tally.violations);
        Ok(())
    })
}

fn uses_kernel_and_rdma(lab: &Lab) -> Result<()> {
    lab.wait_for_kernel("web-1")?;
    let packets = || {
        Rail::ALL.into_iter().map(|rail| rdma::sent_packets(&rdma::device(lab.id(), "s1", rail))).sum::<Result<u64>>()
    };
    let before = packets()?;
    wait_until(WITHIN, "disk data on the server's RDMA devices", || Ok(packets()? > before + 100))?;
    let status = lab.cli("s1")?.run("server status")?;
    ensure!(!status.contains("RDMA"), "{status}");
    Ok(())
}
