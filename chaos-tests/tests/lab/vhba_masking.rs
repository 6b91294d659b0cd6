//! Only the vHBA with a given WWPN sees the disks that the SAN shows to that WWPN. The disks follow the profile to
//! another server, with the same data and no change at the SAN.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::eventually;
use twinrail_lab::storage::{SAN, Storage, VHBA, Vhba};
use twinrail_lab::{Layout, remnants};

use crate::harness::with_disk;

const REFUSED_WITHIN: Duration = Duration::from_secs(15);

#[test]
fn a_disk_is_seen_by_its_vhba_alone_and_goes_where_the_profile_goes() -> Result<()> {
    let _place = remnants::place()?;
    Storage::deployed(Layout::one_director(3), None, &[(1, 16), (2, 16)])?.check(|storage| {
        let (lab, cli) = (&storage.lab, storage.cli()?);
        cli.run(&format!("profile create db-2 --vhba hba0,san={SAN},wwn-pool=wwns"))?;
        cli.run("profile deploy db-2 --server s2 --no-wait")?;
        let problem = |vhba: &Vhba| vhba.session.as_ref().is_some_and(|it| !it.problem.is_empty());
        let stranger = cli.wait_for_vhba("db-2/hba0", REFUSED_WITHIN, problem)?;
        println!("the stranger: {:?}", stranger.session);
        ensure!(!stranger.is_admitted() && stranger.luns.is_empty(), "a stranger has disks: {stranger:?}");

        let before = lab.export(&cli, 1)?;
        let s1 = lab.namespace("s1")?;
        qemu_io(s1, &nbd(&before), &["write -P 0x5a 0 1M", "flush", "read -P 0x5a 0 1M"])?;
        qemu_io(s1, &nbd(&lab.export(&cli, 2)?), &["read -P 0 0 1M"])?;

        cli.run("profile move db-1 --server s3")?;
        let there = "the disk on the server that the profile moved to";
        let after = eventually(REFUSED_WITHIN, there, || Ok(lab.export(&cli, 1).ok().filter(|it| *it != before)))?;
        ensure!(!before.exists(), "the server that gave up the profile still exports {}", before.display());
        qemu_io(lab.namespace("s3")?, &nbd(&after), &["read -P 0x5a 0 1M", "write -P 0xa5 1M 1M", "read -P 0xa5 1M 1M"])
    })
}

#[test]
fn what_waits_for_a_disk_does_not_go_to_another_sans() -> Result<()> {
    a_write_waits_during(|_| format!("vhba update {VHBA} --san other"))
}

#[test]
fn what_waits_for_a_disk_does_not_go_to_another_targets() -> Result<()> {
    a_write_waits_during(|other| format!("san update {SAN} --port {other}"))
}

/// The array is off, and a write waits for it, when this command gives the vHBA the disks of another target.
fn a_write_waits_during(change: impl FnOnce(&str) -> String) -> Result<()> {
    with_disk(Layout::one_director(1).short_timeouts(), |storage| {
        let cli = storage.cli()?;
        let Storage { lab, array } = storage;
        array.add_target("other", &[(1, 16 << 20)])?;
        array.admit("other", &cli.vhba(VHBA)?.wwpn)?;
        cli.run(&format!("san create other --port {}", array.uri("other")))?;
        let disk = nbd(&lab.export(&cli, 1)?);
        let s1 = lab.namespace("s1")?;
        qemu_io(s1, &disk, &["write -P 0x5a 0 1M", "flush"])?;

        array.power_cut()?;
        let mut writer = s1.command(Path::new("qemu-io"), &["-c", "write -P 0x5b 0 1M", &disk]);
        let mut writer = writer.stdout(Stdio::null()).spawn()?;
        let waits = |vhba: &Vhba| vhba.path.as_ref().is_some_and(|it| !["", "0"].contains(&it.held.as_str()));
        cli.wait_for_vhba(VHBA, REFUSED_WITHIN, waits)?;
        let change = change(&array.uri("other"));
        cli.must_fail(&change, "LUN 1 is in use by 1 NBD client")?;
        cli.run(&format!("{change} --force"))?;
        array.power_on()?;
        let is_refused = |vhba: &serde_json::Value| vhba["luns"][0]["reason"] == "REASON_VOLUME_CHANGED";
        cli.wait_until(&format!("vhba show {VHBA}"), REFUSED_WITHIN, is_refused)?;
        cli.run(&format!("vhba accept-volume {VHBA} 1"))?;
        writer.wait()?;
        let is_there = |vhba: &serde_json::Value| !is_refused(vhba) && vhba["luns"][0]["export"].is_string();
        cli.wait_until(&format!("vhba show {VHBA}"), REFUSED_WITHIN, is_there)?;
        qemu_io(s1, &nbd(&lab.export(&cli, 1)?), &["read -P 0 0 1M"])
    })
}
