//! `san qualify` on iSCSI. The Fibre Channel tests run it too.

use anyhow::{Result, ensure};
use twinrail_lab::Layout;
use twinrail_lab::array::Slowness;
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::storage::{SAN, Storage, VHBA};

pub fn qualify(options: &str) -> String {
    format!("san qualify {SAN} --vhba {VHBA} --lun 1 {options}")
}

#[test]
fn a_working_san_passes_and_no_data_is_overwritten_unasked() -> Result<()> {
    Storage::deployed(Layout::with_servers(1), None, &[(1, 4), (2, 4)])?.check(|storage| {
        let cli = storage.cli()?;
        cli.must_fail(&qualify("--yes"), "further LUNs (2)")?;
        cli.run(&format!("vhba update {VHBA} --luns 1 --wait"))?;
        cli.wait_for_vhba(VHBA, std::time::Duration::from_secs(10), |vhba| vhba.luns.len() == 1)?;
        let disk = nbd(&storage.lab.export(&cli, 1)?);
        cli.must_fail(&qualify(""), "confirm with --yes")?;
        qemu_io(storage.lab.namespace("s1")?, &disk, &["write -P 0x5a 64k 512"])?;
        cli.must_fail(&qualify("--yes"), "holds data")?;
        cli.run(&qualify("--force --dry-run"))?;
        qemu_io(storage.lab.namespace("s1")?, &disk, &["read -P 0 0 64k", "read -P 0x5a 64k 512"])?;

        let home = cli.vhba(VHBA)?.home().to_owned();
        let report = cli.json(&qualify("--yes --force --takeovers 3"))?;
        let count = |part: &str| report[part].as_array().map(Vec::len);
        ensure!(["logins", "duplicates", "takeovers"].map(count) == [3, 6, 3].map(Some), "{report:#}");
        ensure!(report["passed"] == true && report["blocks"]["verified"].as_u64() > Some(3000), "{report:#}");
        ensure!(report["duplicates"][0]["endedFirst"] == true, "tgt replaces a session: {report:#}");
        ensure!(cli.vhba(VHBA)?.home() == home);
        cli.run(&qualify("--dry-run"))?;
        cli.run(&format!("director drain {}", storage.lab.layout.another_director(&home)?))?;
        cli.must_fail(&qualify("--yes"), "is drained").map(drop)
    })
}

#[test]
#[ignore = "takes half a minute: `make test-long` runs it"]
fn without_a_fence_a_slow_array_does_not_pass() -> Result<()> {
    let mut layout = Layout { flight_recorder: false, ..Layout::with_servers(1) };
    layout.director_extra.extend("trial.skip_fence = true".parse::<toml::Table>()?);
    Storage::deployed(layout, Some(Slowness::harsh(1)), &[(1, 4)])?
        .check(|storage| storage.cli()?.must_fail(&qualify("--yes"), "takeovers corrupt data").map(drop))
}
