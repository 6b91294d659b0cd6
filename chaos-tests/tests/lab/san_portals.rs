//! A vHBA survives a busy portal and a lost one, and can use the initiator names that the array requires.

use anyhow::{Result, ensure};
use twinrail_lab::array::{Array, ArrayControl, Slowness};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::storage::{PROFILE, SAN, Storage, TARGET, VHBA};
use twinrail_lab::{Layout, remnants};

/// Beside the one that every lab's array has.
const SECOND: &str = "10.73.1.201";
const PREFIX: &str = "iqn.2026-11.example.lab:hosts";

#[test]
fn a_vhba_goes_on_by_the_other_portal_of_its_array() -> Result<()> {
    let _place = remnants::place()?;
    Storage::deployed(Layout::with_servers(1), Some(Slowness::NONE), &[(1, 16)])?.check(|storage| {
        let cli = storage.cli()?;
        let Storage { lab, array } = storage;
        let (machine, s1, first) = (lab.namespace("array")?, lab.namespace("s1")?, array.portal());
        machine.ip(&format!(
            "address add {SECOND}/32 dev san0\nroute add 10.73.1.0/24 dev san0 src {SECOND} metric 10\n"
        ))?;
        let digits = cli.vhba(VHBA)?.wwpn.replace(':', "");
        let name = format!("{PREFIX}:{digits}");
        array.admit_initiator(TARGET, &name)?;
        let (target, found) =
            (Array::target_name(TARGET), cli.run(&format!("san discover {SECOND} --initiator {name}"))?);
        ensure!(
            found.contains(&format!("iscsi://{SECOND}:3260/{target}")),
            "the portal's target is not shown: {found}"
        );

        let update = format!("san update {SAN} --initiator-prefix {PREFIX} --port iscsi://{first},{SECOND}/{target}");
        cli.must_fail(&update, "undeploy")?;
        cli.run(&format!("profile undeploy {PROFILE}"))?;
        cli.run(&update)?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let disk = nbd(&lab.export(&cli, 1)?);
        qemu_io(s1, &disk, &["write -P 0x59 0 1M", "flush"])?;
        ArrayControl::answer_busy(lab, Some(first.ip()))?;
        qemu_io(s1, &disk, &["write -P 0x5a 0 1M", "flush"])?;
        ArrayControl::answer_busy(lab, None)?;
        let history = cli.json("problem list --all")?.to_string();
        ensure!(history.contains("all writes to LUN 1 with BUSY; check the array's load"), "{history}");
        let home = cli.vhba(VHBA)?.home().to_owned();
        machine.ip(&format!("address del {SECOND}/32 dev san0\n"))?;
        qemu_io(s1, &disk, &["write -P 0x5b 0 512k", "flush", "read -P 0x5b 0 512k", "read -P 0x5a 512k 512k"])?;
        let now = cli.vhba(VHBA)?.home().to_owned();
        ensure!(now == home, "it went from {home} to {now}, though {home} reaches the array");
        Ok(())
    })
}
