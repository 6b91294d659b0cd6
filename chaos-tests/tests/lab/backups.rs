//! A backup restores a cluster that lost every store. Identities return, servers follow by themselves, and identities
//! assigned after the backup are not assigned twice.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::Layout;
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::{deploy_lines, eventually};
use twinrail_lab::security::PASSPHRASE;

use crate::harness::{in_lab, with_traffic};
use crate::problems::has;
use crate::steps::{lose_store, replace, same_vnics_in_later_epochs, says};

#[test]
fn a_cluster_is_restored_from_a_backup() -> Result<()> {
    with_traffic(Layout::with_servers(2).short_timeouts(), &["s1"], |scenario| {
        let before = scenario.cli()?.wait_for_homes(ELECTS_WITHIN)?;
        let lab = &mut scenario.lab;
        let (names, file) = (lab.layout.director_names(), lab.run_dir().join("backup"));
        let config = |director: &str| lab.run_dir().join(format!("{director}.toml")).display().to_string();
        let backup = format!("cluster backup {} --config {}", file.display(), config("d2"));
        let restore = |file: &Path| format!("cluster restore {} --yes --config {}", file.display(), config("d3"));
        let cli = lab.cli("d2")?;
        let stream =
            format!("cluster backup - --ca-file {0}.ca --config {1} --output json", file.display(), config("d2"));
        let script = format!("{} {stream} 2>&1 > {}", cli.program().display(), file.display());
        let streamed: Value = serde_json::from_str(&lab.namespace("d2")?.script(&script)?)?;
        ensure!(streamed["sizeBytes"] == file.metadata()?.len(), "standard output is not the backup alone: {streamed}");
        let saved = cli.json(&backup)?;
        ensure!(saved["caFile"] == format!("{}.ca", file.display()) && saved["revision"].is_string(), "{saved}");
        ensure!(std::fs::metadata(&file)?.permissions().mode() & 0o777 == 0o600, "others can read the SANs' secrets");
        ensure!(is_encrypted(&file)?, "the backup is not encrypted");
        cli.must_fail(&restore(&file), "the cluster is alive")?;
        cli.run_all(deploy_lines("later", "s2"))?;
        let later = cli.vnic("later", "eth0")?.mac;
        let restore = (restore(&file), restore(Path::new("/etc/hostname")));

        ["d1", "d3"].into_iter().try_for_each(|name| lose_store(lab, name))?;
        let cli = lab.cli("d3")?;
        eventually(ELECTS_WITHIN, "a refusal in favour of the director that has everything", || {
            let refused = cli.run(&format!("{} --dry-run", restore.0)).err().map(|error| format!("{error:#}"));
            Ok(refused.filter(|it| it.contains("are still running: d2")))
        })?;
        lose_store(lab, "d2")?;
        cli.must_fail(&restore.1, "is not a backup")?;
        ensure!(cli.json(&format!("{} --dry-run", restore.0))?["dryRun"] == true, "the dry run is not marked");
        let restored = cli.json(&restore.0)?;
        ensure!(restored["revision"] == saved["revision"], "{restored} is not {saved}");
        ensure!(restored["quarantinedIdentities"]["macs"].as_u64() > Some(0), "{restored}");
        cli.must_fail(&restore.0, "already contains cluster state")?;
        lab.start("d3")?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == "d3")?;
        for name in names.iter().filter(|name| *name != "d3") {
            lab.start(name)?;
        }
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| names.iter().all(|name| cluster.is_alive(name)))?;
        same_vnics_in_later_epochs(&before, &cli.wait_for_homes(ELECTS_WITHIN)?)?;
        cli.run_all(deploy_lines("next", "s2"))?;
        let next = cli.vnics()?.into_iter().find(|it| it.mac == later);
        ensure!(next.is_none(), "what was given away after the backup is given twice: {next:?}");
        // Its server had it when it came to the restored cluster.
        cli.run("profile create later --template web")?;
        let again = cli.vnic("later", "eth0")?.mac;
        ensure!(again == later, "a profile that is made again has {again} in place of {later}");
        scenario.check_traffic()
    })
}

#[test]
fn a_director_backs_up_by_itself_and_reports_a_failure() -> Result<()> {
    const CHECKS_WITHIN: Duration = Duration::from_secs(30);
    in_lab(Layout::one_director(0), |lab| {
        let cli = lab.start_directors()?;
        cli.run("lan create kept")?;
        let directory = lab.run_dir().join("d1-backups");
        let find = format!("ls -d {}/2*", directory.display());
        std::fs::write(lab.run_dir().join("passphrase"), PASSPHRASE)?;
        // One that is older than the change is deleted, and must be made again.
        _ = std::fs::remove_dir_all(&directory);
        let backup = eventually(CHECKS_WITHIN, "a backup", || Ok(lab.script("d1", &find).ok()))?;
        let copy = lab.run_dir().join("copy");
        std::fs::rename(backup.trim(), &copy)?;
        ensure!(is_encrypted(&copy.join("twinrail.backup"))?, "the passphrase was not used");
        std::fs::remove_dir(&directory)?;
        std::fs::write(&directory, "")?;
        cli.wait_until("problem list", CHECKS_WITHIN, |list| has(list, "BACKUP_FAILED"))?;

        lose_store(lab, "d1")?;
        cli.run(&format!("cluster restore {0}/twinrail.backup --yes --config {0}/director.toml", copy.display()))?;
        lab.start("d1")?;
        cli.wait_until("lan show kept", ELECTS_WITHIN, |lan| lan["name"] == "lans/kept").map(drop)
    })
}

/// The restored state does not know the id that it has now.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_director_that_was_replaced_after_the_backup_is_replaced_once_more() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let (names, file) = (lab.layout.director_names(), lab.run_dir().join("backup").display().to_string());
        let (cli, config) = (lab.cli("d1")?, lab.run_dir().join("d1.toml").display().to_string());
        cli.run(&format!("cluster backup {file} --config {config}"))?;
        lab.kill("d2")?;
        replace(lab, &cli, "d2", 4)?;
        names.iter().try_for_each(|name| lose_store(lab, name))?;
        let program = cli.program().display();
        lab.namespace("d1")?
            .script(&format!("cat {file} | {program} cluster restore - --yes --ca-file {file}.ca --config {config}"))?;
        names.iter().try_for_each(|name| lab.start(name))?;
        says(lab, "d1", "but this is director 4")?;
        cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.is_alive("d1") && cluster.is_alive("d3"))?;
        lab.kill("d2")?;
        replace(lab, &cli, "d2", 5)?;
        scenario.wait_for_answers()
    })
}

fn is_encrypted(file: &Path) -> Result<bool> {
    Ok(std::fs::read(file)?.starts_with(b"age-encryption.org/"))
}
