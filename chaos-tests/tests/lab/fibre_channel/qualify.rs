//! `san qualify` finds out the switch's policy.

use anyhow::{Result, ensure};
use twinrail_lab::Lab;
use twinrail_lab::array::FcArray;
use twinrail_lab::storage::{SAN, VHBA};

use super::{WITHIN, deploy, layout, wait_for_ports};
use crate::qualify::qualify;

#[test]
#[ignore = "runs in the guest"]
fn a_declared_policy_passes_only_if_the_switch_has_it() -> Result<()> {
    let mut array = FcArray::start()?;
    Lab::with(layout(1, "")?, |lab| {
        let cli = deploy(lab, &mut array, ",first-login-wins", None)?;
        lab.export(&cli, 1)?;
        let other = lab.layout.another_director(cli.vhba(VHBA)?.home())?;
        cli.run(&format!("san update {SAN} --remove-uplink {other}"))?;
        let command = qualify("--yes --takeovers 1 --timeout 3m");
        let report = cli.run(&command)?;
        println!("{report}");
        ensure!(report.contains("the second login is rejected") && report.contains("fcoe"), "{report}");

        array.fabric.switch().second_login_wins = true;
        cli.wait_for_vhba(VHBA, WITHIN, |vhba| vhba.is_admitted())?;
        cli.must_fail(&command, "first-login-wins is unsafe")?;
        lab.layout.director_names().iter().try_for_each(|director| lab.kill(director))?;
        wait_for_ports(0)
    })
}
