//! A mistaken `delete` is safe: at a terminal it asks before it cuts traffic, and a recreated adapter gets its identity
//! back.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::storage::{SAN, VHBA};
use twinrail_lab::{Cli, Layout, Namespace};

use crate::harness::{with_cards, with_disk};
use crate::steps::device_is_up;

const PATIENCE: Duration = Duration::from_secs(10);

#[test]
fn a_deployed_vnic_is_asked_about_and_comes_back_as_it_was() -> Result<()> {
    with_cards(Layout::one_director(1), &["s1"], |lab, _| {
        let (cli, namespace) = (lab.any_cli()?, lab.namespace("d1")?);
        let before = cli.json("vnic show web-1/eth1")?;
        let made_again = |how: &str| {
            cli.run(&format!("vnic create web-1/eth1 --lan prod {how}"))?;
            let again = cli.wait_until("vnic show web-1/eth1", PATIENCE, device_is_up)?;
            ensure!(
                again["mac"] == before["mac"] && again["adapterId"] == before["adapterId"],
                "{before} became {again}"
            );
            lab.wait_for_device("s1", "eth1")
        };

        let Err(said) = at_terminal(namespace, &cli, "vnic delete web-1/eth1", "n") else { bail!("it did not ask") };
        let said = format!("{said:#}");
        ensure!(said.contains("web-1/eth1 on server s1") && said.contains("nothing was changed"), "{said}");
        ensure!(cli.json("vnic show web-1/eth1")?["mac"] == before["mac"], "it was deleted");
        at_terminal(namespace, &cli, "vnic delete web-1/eth1", "y")?;
        ensure!(cli.run("vnic show web-1/eth1").is_err(), "it is still there");
        cli.run("vnic create web-1/eth2 --lan prod --mac-pool macs")?;
        made_again("--mac-pool macs")?;

        cli.run("vnic delete web-1/eth1")?;
        made_again(&format!("--mac {}", before["mac"].as_str().unwrap_or_default()))?;
        let said = at_terminal(namespace, &cli, "vnic delete web-1/eth1 --yes", "")?;
        ensure!(!said.contains("Continue?"), "it asked all the same: {said}");
        a_template_that_takes_deployed_vnics_away_is_asked_about(namespace, &cli)
    })
}

/// The array admits one WWPN: who reads the disk has it.
#[test]
fn a_vhba_that_is_made_again_has_its_disk() -> Result<()> {
    with_disk(Layout::one_director(1), |storage| {
        let (lab, cli) = (&storage.lab, storage.cli()?);
        let server = lab.namespace("s1")?;
        qemu_io(server, &nbd(&lab.export(&cli, 1)?), &["write -P 0x5a 0 1M", "flush"])?;
        cli.run(&format!("vhba delete {VHBA}"))?;
        cli.run(&format!("vhba create {VHBA} --san {SAN} --wwn-pool wwns"))?;
        qemu_io(server, &nbd(&lab.export(&cli, 1)?), &["read -P 0x5a 0 1M", "write -P 0xa5 0 1M"])
    })
}

fn a_template_that_takes_deployed_vnics_away_is_asked_about(namespace: &Namespace, cli: &Cli) -> Result<()> {
    cli.run(
        "template create site --mode updating --vnic eth7,lan=prod,mac-pool=macs --vnic eth8,lan=prod,mac-pool=macs",
    )?;
    cli.run("profile create site-1 --template site")?;
    at_terminal(namespace, cli, "template update site --remove-vnic eth8", "")?;
    cli.run("template update site --vnic eth8,lan=prod,mac-pool=macs")?;
    cli.run("profile deploy site-1 --server s1")?;
    let Err(said) = at_terminal(namespace, cli, "template update site --remove-vnic eth8", "n") else {
        bail!("it did not ask")
    };
    ensure!(format!("{said:#}").contains("site-1/eth8 on server s1: the NIC is removed"), "{said:#}");
    cli.run("vnic show site-1/eth8").map(drop)
}

/// Runs a command line at a terminal of its own, with one line typed there.
fn at_terminal(namespace: &Namespace, cli: &Cli, line: &str, typed: &str) -> Result<String> {
    let command = format!("{} {line}", cli.program().display());
    let run = format!("echo '{typed}' | script --quiet --return --command '{command}' /dev/null");
    namespace.script(&format!("said=$({run}) && echo \"$said\" || {{ echo \"$said\" >&2; exit 1; }}"))
}
