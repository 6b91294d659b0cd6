//! LUN masking follows the WWPN, and placement respects the limit of ports.

use anyhow::{Context, Result, ensure};
use twinrail_lab::Lab;
use twinrail_lab::array::{Disk, FcArray};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::eventually;
use twinrail_lab::storage::{PROFILE, SAN, TARGET, VHBA};

use super::{WITHIN, deploy, layout, reports, wait_for_ports};

#[test]
#[ignore = "runs in the guest"]
fn a_lun_follows_its_wwpn_and_no_other_vhba_sees_it() -> Result<()> {
    let mut array = FcArray::start()?;
    Lab::with(layout(2, "")?, |lab| {
        let cli = deploy(lab, &mut array, ",max-ports=1", None)?;
        let before = lab.export(&cli, 1)?;
        qemu_io(lab.namespace("s1")?, &nbd(&before), &["write -P 0x5a 0 1M", "flush"])?;
        let shown = cli.run(&format!("vhba show {VHBA}"))?;
        println!("{shown}");
        ensure!(shown.contains("FC ID") && shown.contains("(in use)"), "the login is not shown");

        cli.run(&format!("profile create db-2 --vhba hba0,san={SAN},wwn-pool=wwns"))?;
        cli.run("profile deploy db-2 --server s1 --no-wait")?;
        let other = cli.wait_for_vhba("db-2/hba0", WITHIN, |it| reports(it, "no target presents a LUN"))?;
        let own = cli.vhba(VHBA)?;
        // A new target for the other vHBA, and a new LUN in the running session of this one.
        for (lun, vhba) in [(2, &other), (3, &own)] {
            array.add(
                lab,
                &Disk { target: TARGET, lun, bytes: 1 << 20, wwpns: vec![vhba.wwpn.clone()], slowness: None },
            )?;
        }
        qemu_io(lab.namespace("s1")?, &nbd(&before), &["read -P 0x5a 0 4k"])?;
        lab.export(&cli, 3)?;

        let refused = cli.run(&format!("vhba move {VHBA} --to {}", other.home()));
        ensure!(format!("{refused:?}").contains("no NPIV port left"), "a move to a full HBA: {refused:?}");
        cli.run(&format!("director drain {} --timeout 60s", own.home()))?;
        cli.wait_for_vhba(VHBA, WITHIN, |it| it.is_admitted() && ![own.home(), other.home()].contains(&it.home()))?;
        cli.run(&format!("profile move {PROFILE} --server s2 --timeout 60s"))?;
        let after = eventually(WITHIN, "the disk on s2", || Ok(Some(lab.export(&cli, 1)?).filter(|it| *it != before)))?;
        qemu_io(lab.namespace("s2")?, &nbd(&after), &["read -P 0x5a 0 1M"])?;

        lab.export_of(&cli, "db-2/hba0", 2)?;
        for (vhba, luns) in [(VHBA, vec![1, 3]), ("db-2/hba0", vec![2])] {
            let session = cli.vhba(vhba)?.session.context("no session")?;
            ensure!(session.luns == luns, "{vhba}: {session:?}");
        }
        lab.layout.director_names().iter().try_for_each(|it| lab.kill(it))?;
        wait_for_ports(0)
    })
}
