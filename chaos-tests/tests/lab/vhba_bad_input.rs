//! Misconfigured SANs and a temporary outage of the array cause clear API errors and waiting I/O, but no crash.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use twinrail_lab::consistency::load::{Load, Shared};
use twinrail_lab::consistency::nbd::NbdDisk;
use twinrail_lab::consistency::running::BLOCKS;
use twinrail_lab::files::FileWriter;
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::{SAN, Storage, TARGET, VHBA};
use twinrail_lab::{Lab, Layout, remnants};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::san_service_client::SanServiceClient;

use crate::harness::with_disk;
use crate::steps::everybody_lives;

const SAID_WITHIN: Duration = Duration::from_secs(15);
const SECRET: &str = "a-secret-of-16-o";
/// How long the array is gone.
const GONE: Duration = Duration::from_secs(12);
/// The patience of the agent on s2; that on s1 has the usual one, which is longer than the array is gone.
const SHORT_PATIENCE: Duration = Duration::from_secs(3);
const SETTLES_WITHIN: Duration = Duration::from_secs(40);
const SEED: u64 = 3;

#[test]
fn what_stands_in_the_way_is_said() -> Result<()> {
    with_disk(Layout::one_director(2), |storage| {
        let cli = storage.cli()?;
        cli.must_fail("profile create x --vhba hba0,san=nowhere,wwn-pool=wwns", "nowhere")?;

        storage.array.add_target("locked", &[(1, 1 << 20)])?;
        storage.array.require_chap("locked", "vhba", SECRET)?;
        let locked = storage.array.uri("locked");
        let portal = storage.array.portal();
        let shut = locked.replace(&portal.to_string(), &format!("{}:3999", portal.ip()));
        let misspelt = format!("{locked}x");
        for (san, port, words) in [
            ("locked", locked.as_str(), "the target"),
            ("misspelt", &misspelt, "the target"),
            ("shut", &shut, "refused"),
        ] {
            cli.run(&format!("san create {san} --port {port}"))?;
            cli.run(&format!("profile create {san} --vhba hba0,san={san},wwn-pool=wwns"))?;
            let said = cli.must_fail(&format!("profile deploy {san} --server s2 --timeout 3s"), "exit status: 3")?;
            println!("{said}");
            ensure!(said.contains(&format!("{san}/hba0 is waiting: ")), "{said}");
            ensure!(said.contains(words) && said.contains(&format!("`twinrail san show {san}`")), "{said}");
            let device = &cli.json(&format!("profile show {san}"))?["vhbas"]["hba0"]["device"];
            ensure!(
                device["state"] == "DEVICE_STATE_PENDING" && device["problem"].to_string().contains(words),
                "{device}"
            );
            ensure!(cli.run(&format!("profile show {san}"))?.contains(words), "the table does not say it");
        }
        let wwpn = cli.vhba("locked/hba0")?.wwpn;
        storage.array.admit("locked", &wwpn)?;
        says(storage, "shut/hba0", &["refused", "connect"])?;
        says(storage, "locked/hba0", &["authentication", "chap"])?;
        set_chap(storage, "another-secret-1")?;
        says(storage, "locked/hba0", &["authentication", "chap"])?;
        set_chap(storage, SECRET)?;
        storage.lab.export_of(&cli, "locked/hba0", 1)?;
        storage.lab.export(&cli, 1)?;
        all_run(storage)
    })
}

/// tgt takes the offer of SHA-256 for one of SHA-1, so this is a test of the second try with MD5 too.
#[test]
fn a_vhba_logs_in_as_its_own_chap_user_and_the_array_must_prove_itself() -> Result<()> {
    with_disk(Layout::one_director(1), |storage| {
        let (cli, folder) = (storage.cli()?, storage.lab.run_dir().to_owned());
        let file = |user: &str| {
            let path = folder.join(format!("{user}.secret"));
            std::fs::write(&path, format!("\u{feff}hush-hush-of-{user}\r\n")).map(|()| path.display().to_string())
        };
        let (all, db, array, wwpn) = (file("all")?, file("db")?, file("array")?, cli.vhba(VHBA)?.wwpn);
        storage.array.require_chap(TARGET, "db", "hush-hush-of-db")?;
        cli.run(&format!("san update {SAN} --chap-user all --chap-secret-file {all}"))?;
        says(storage, VHBA, &["authentication failed"])?;
        cli.run(&format!("san update {SAN} --vhba-chap {},user=db,secret-file={db}", wwpn.replace(':', "")))?;
        qemu_io(storage.lab.namespace("s1")?, &nbd(&storage.lab.export(&cli, 1)?), &["write 0 4k"])?;

        let mutual = format!("san update {SAN} --target-chap-user array --target-chap-secret-file");
        cli.must_fail(&format!("{mutual} {db}"), "must differ")?;
        storage.array.prove_by_chap(TARGET, "array", "hush-hush-of-array")?;
        cli.run(&format!("{mutual} {}", file("another")?))?;
        says(storage, VHBA, &["mutual chap failed: the target's response does not match the configured secret"])?;
        cli.run(&format!("{mutual} {array}"))?;
        qemu_io(storage.lab.namespace("s1")?, &nbd(&storage.lab.export(&cli, 1)?), &["write 0 4k"])?;

        let mut told = vec![cli.run(&format!("san show {SAN}"))?, cli.run("export")?];
        ensure!(told.iter().all(|it| it.contains(&wwpn) && it.contains("array")), "users are not shown: {told:?}");
        told.push(cli.json("san list")?.to_string());
        for machine in storage.lab.layout.directors_and_servers() {
            told.push(storage.lab.log(&machine)?);
        }
        ensure!(!told.iter().any(|it| it.contains("hush-hush")), "a secret is shown");
        cli.run(&format!("san update {SAN} --no-target-chap --remove-vhba-chap {wwpn}"))?;
        says(storage, VHBA, &["authentication failed"])
    })
}

/// Waits until the API says what is wrong with a vHBA, in one of these words.
fn says(storage: &Storage, vhba: &str, words: &[&str]) -> Result<()> {
    let problem = storage.cli()?.wait_for_vhba(vhba, SAID_WITHIN, |it| {
        let problem = it.session.as_ref().map(|it| it.problem.to_lowercase()).unwrap_or_default();
        words.iter().any(|word| problem.contains(word))
    });
    let seen = problem.with_context(|| format!("nothing of {words:?} is said"))?;
    println!("{vhba}: {}", seen.session.unwrap_or_default().problem);
    Ok(())
}

fn set_chap(storage: &Storage, secret: &str) -> Result<()> {
    storage.lab.api("d1")?.run(async |channel| {
        let mut sans = SanServiceClient::new(channel);
        let request = v1::GetSanRequest { name: "sans/locked".to_owned(), stale_ok: false };
        let mut san = sans.get_san(request).await.context("GetSan")?.into_inner();
        san.chap = Some(v1::Chap { user: "vhba".to_owned(), secret: secret.to_owned() });
        let request = v1::UpdateSanRequest { san: Some(san), ..Default::default() };
        let updated = sans.update_san(request).await.context("UpdateSan")?.into_inner().san.unwrap_or_default();
        let shown = updated.chap.context("the SAN has no CHAP")?;
        ensure!(shown.secret.is_empty() && shown.user == "vhba", "the API shows the secret, or not the user");
        Ok(())
    })
}

#[test]
fn io_waits_for_an_array_that_is_gone_and_fails_only_when_its_time_is_out() -> Result<()> {
    let layout = Layout { servers: vec!["s1".to_owned(), "s2".to_owned()], ..Layout::default().short_timeouts() };
    with_disk(layout, |storage| {
        let cli = storage.cli()?;
        restart_with_short_patience(storage)?;
        storage.array.add_target("other", &[(1, 16 << 20)])?;
        cli.run(&format!("san create other --port {}", storage.array.uri("other")))?;
        cli.run("profile create db-2 --vhba hba0,san=other,wwn-pool=wwns")?;
        storage.array.admit("other", &cli.vhba("db-2/hba0")?.wwpn)?;
        cli.run("profile deploy db-2 --server s2")?;
        let load = |vhba| {
            let socket = storage.lab.export_of(&cli, vhba, 1)?;
            Ok::<_, anyhow::Error>(Load::new(NbdDisk::attach(&socket)?, BLOCKS, SEED, Shared::default()))
        };
        let (mut patient, mut impatient) = (load(VHBA)?, load("db-2/hba0")?);
        for _ in 0..50 {
            patient.turn()?;
            impatient.turn()?;
        }
        storage.array.power_cut()?;
        let end = Instant::now() + GONE;
        while Instant::now() < end {
            patient.turn()?;
            impatient.turn()?;
        }
        let errors = impatient.tally().errors;
        ensure!(errors > 0, "no error after {GONE:?} with a patience of {SHORT_PATIENCE:?}");
        storage.array.power_on()?;
        for load in [&mut patient, &mut impatient] {
            load.settle(SETTLES_WITHIN)?;
        }
        storage.lab.export_of(&cli, "db-2/hba0", 1)?;
        for load in [&mut patient, &mut impatient] {
            load.read_all(SETTLES_WITHIN)?;
            (0..50).try_for_each(|_| load.turn())?;
            load.settle(SETTLES_WITHIN)?;
            load.read_all(SETTLES_WITHIN)?;
        }
        let (patient, impatient) = (patient.finish(), impatient.finish());
        println!("errors: {} of the patient, {} of the impatient", patient.errors, impatient.errors);
        ensure!(patient.errors == 0, "I/O failed that should have waited: {} errors", patient.errors);
        ensure!(patient.violations.is_empty() && impatient.violations.is_empty(), "{patient:?}, {impatient:?}");
        all_run(storage)
    })
}

#[test]
#[ignore = "takes a minute and a half: `make test-long` runs it"]
fn a_mounted_disk_outlasts_an_array_that_is_off_for_75_seconds() -> Result<()> {
    let _place = remnants::place()?;
    let layout =
        Layout { server_extra: "[vhba]\ndevice_nodes = true".parse()?, ..Layout::with_servers(1).short_timeouts() };
    Storage::deployed(layout, None, &[(1, 128)])?.check(|storage| {
        let device = storage.cli()?.wait_for_device_node(1, SAID_WITHIN)?;
        let mut writer = FileWriter::start(&storage.lab, "s1", &device)?;
        writer.wait_for_files(8)?;
        storage.array.power_cut()?;
        std::thread::sleep(Duration::from_secs(75));
        storage.array.power_on()?;
        let back = Instant::now();
        writer.wait_for_files(1)?;
        println!("writes went on {:?} after the array was back", back.elapsed());
        writer.wait_for_files(8)?;
        writer.finish().map(drop)
    })
}

/// As many open files as it has, and not one more: a connection that comes then waits, and what is there goes on.
#[test]
fn a_director_without_descriptors_takes_vhbas_again_when_it_has_some() -> Result<()> {
    with_disk(Layout::with_servers(1).short_timeouts(), |storage| {
        let cli = storage.cli()?;
        let vhba = cli.vhba(VHBA)?;
        let home = vhba.home();
        let file = storage.lab.run_dir().join(format!("{home}.toml"));
        let limit_files = |lab: &Lab, files: &str| {
            let line = format!("prlimit --nofile={files} --pid $(pgrep -f 'director --config[ ]{}')", file.display());
            lab.namespace(home)?.script(&line).map(drop)
        };
        cli.run("lan create extra --port lan0")?;
        limit_files(&storage.lab, "20:4096")?;
        storage.lab.kill("s1")?;
        storage.lab.kill_device_daemon("s1")?;
        storage.lab.start("s1")?;
        wait_until(SAID_WITHIN, "the home says that it cannot take a connection", || {
            Ok(storage.lab.log(home)?.contains("cannot accept a vHBA connection"))
        })?;
        ensure!(!storage.lab.log(home)?.contains("uplink lost"), "its ports on LANs count as gone");
        limit_files(&storage.lab, "4096:4096")?;
        let socket = storage.lab.export(&cli, 1)?;
        qemu_io(storage.lab.namespace("s1")?, &nbd(&socket), &["write -P 0x5a 0 1M", "flush", "read -P 0x5a 0 1M"])?;
        all_run(storage)
    })
}

fn restart_with_short_patience(storage: &mut Storage) -> Result<()> {
    storage.lab.kill("s2")?;
    storage.lab.start_with("s2", |file| {
        let vhba = file.entry("vhba").or_insert_with(|| toml::Table::new().into());
        let patience = SHORT_PATIENCE.as_secs() as i64;
        vhba.as_table_mut().map(|it| it.insert("io_timeout_s".to_owned(), patience.into()));
    })
}

fn all_run(storage: &mut Storage) -> Result<()> {
    everybody_lives(&mut storage.lab)?;
    wait_until(SAID_WITHIN, "the disk of the first vHBA", || Ok(storage.cli()?.vhba(VHBA)?.is_admitted()))
}
