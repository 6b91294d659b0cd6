//! libiscsi's test suite against the SAN of files and through vHBAs, which are offered as iSCSI targets for it. Needs Debian's libiscsi-bin.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use twinrail_chaos_tests::target::{Target, Vhbas};
use twinrail_lab::array::{Array, Disk, Make, initiator};
use twinrail_lab::layout::ARRAY;
use twinrail_lab::setting::setting;
use twinrail_lab::storage::{PROFILE, SAN, VHBA, plan_disk, port};
use twinrail_lab::{Lab, Layout, preload};
use twinrail_proto::domain::Wwn;
use twinrail_storage::san::file::{DiskConfig, FileSan, FileSanConfig};

use crate::harness::in_lab;

const TARGET: &str = "iqn.2026-01.io.twinrail:files";
const FIRST: u64 = 0x5001_4380_0000_0001;
const SECOND: u64 = 0x5001_4380_0000_0002;
/// With `timeout`: the suite has tests that wait for what does not come.
const SUITE_SECONDS: &str = "240";
const EMULATED_SUITE_SECONDS: &str = "2400";
const ALL: &str = "ALL";

/// What istgt lives through. It never answers a transfer of no bytes (`ZeroBlocks`, `Alloclen`), the suite crashes at
/// its control page (`Control-SWP`), and failed tests of reservations leave the disk reserved for all later ones.
const FOR_ISTGT: &str = "ALL.[CEGINOSTUV]*,ALL.Mandatory,ALL.ModeSense6.*[!P],ALL.Pr[ei]*,ALL.Re[cp]*,ALL.Read[6DO]*,\
                         ALL.ReadCapacity*.[!A]*,ALL.Read1?.[!Z]*,ALL.Write1?.[!Z]*,ALL.WriteVerify*.[!Z]*,ALL.Write[AS]*";

const OF_256_BLOCKS: &str =
    "asks for 256 blocks, which the field of eight bits holds as 0: there is nothing to do, so it succeeds";
const TOO_LITTLE_DATA: &str = "wants a write with less data than its CDB says to be done in part; it is refused whole, with the \
                               residual, which later versions of the suite take as well";

/// The tests of libiscsi 1.19 that fail, each with the reason.
const EXPLAINED: [(&str, &str); 10] = [
    ("CompareAndWrite.Simple", OF_256_BLOCKS),
    ("CompareAndWrite.Miscompare", OF_256_BLOCKS),
    ("WriteSame16.Unmap", "writes 32 MiB by one command, though the block limits page says that 8 MiB is the most"),
    ("iSCSIResiduals.Write10Residuals", TOO_LITTLE_DATA),
    ("iSCSIResiduals.Write12Residuals", TOO_LITTLE_DATA),
    ("iSCSIResiduals.Write16Residuals", TOO_LITTLE_DATA),
    ("iSCSIResiduals.WriteVerify10Residuals", TOO_LITTLE_DATA),
    ("iSCSIResiduals.WriteVerify12Residuals", TOO_LITTLE_DATA),
    ("iSCSIResiduals.WriteVerify16Residuals", TOO_LITTLE_DATA),
    (
        "iSCSIdatasn.iSCSIDataSnInvalid",
        "connects anew between its parts, and the next write then goes without a Data-Out to be wrong",
    ),
];

/// They want RESERVE(6) to end with the initiator's connection. A vHBA's session at the array outlives agents, on purpose.
const NEED_A_LOGOUT: [&str; 2] = ["Reserve6.ITNexusLoss", "Reserve6.Logout"];

#[test]
fn libiscsis_suite_agrees_with_the_san_of_files() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let disk = |name: &str| DiskConfig {
        name: name.to_owned(),
        path: folder.path().join(name),
        bytes: 64 << 20,
        block_length: 512,
    };
    let mask = BTreeMap::from([(1, "a".to_owned())]);
    let masks = [FIRST, SECOND].map(|wwpn| Ok((Wwn::new(wwpn)?, mask.clone())));
    let masks = masks.into_iter().collect::<Result<_>>()?;
    let san = FileSan::open(&FileSanConfig { disks: vec![disk("a")], masks })?;
    let portal = serve(Target::new(TARGET, Arc::new(san)))?;

    let names = [FIRST, SECOND].map(|wwpn| format!("naa.{wwpn:016x}"));
    let (outcomes, text) = run_suite(Command::new("timeout"), ALL, &names, &format!("{portal}/{TARGET}"))?;
    let failed = failed(&outcomes);
    println!("{} tests of libiscsi's suite, failed: {failed:?}", outcomes.len());
    let unexplained: Vec<&str> =
        failed.iter().filter(|name| !EXPLAINED.iter().any(|(it, _)| it == *name)).copied().collect();
    ensure!(unexplained.is_empty(), "no reason is known why these fail: {unexplained:?}\n{text}");
    for (name, why) in EXPLAINED {
        println!("{name}: {why}");
    }
    let mended: Vec<&str> = EXPLAINED.iter().map(|(name, _)| *name).filter(|name| !failed.contains(name)).collect();
    ensure!(mended.is_empty(), "these do not fail any more: {mended:?}");
    Ok(())
}

#[test]
#[ignore = "takes minutes: `make test-long` runs it"]
fn what_passes_straight_at_tgt_passes_through_a_vhba() -> Result<()> {
    compare_at(Make::Tgt, ALL)
}

#[test]
#[ignore = "takes minutes: `make test-long` runs it"]
fn the_same_at_istgt() -> Result<()> {
    compare_at(Make::Istgt, FOR_ISTGT)
}

#[test]
#[ignore = "takes half an hour: `make test-guest TRIAL=iscsi_test_cu` runs it"]
fn the_whole_suite_at_lio() -> Result<()> {
    compare_at(Make::Lio, ALL)
}

/// Each run has an array of its own, since the suite leaves reservations and settings behind.
pub fn compare_at(make: Make, tests: &str) -> Result<()> {
    in_lab(Layout { san: true, ..Layout::one_director(1) }, |lab| {
        let cli = lab.start_cluster()?;
        let disk = plan_disk(&cli, &format!("--port {}", port(&[ARRAY])), None)?;
        cli.run(&format!("vhba create {PROFILE}/hba1 --san {SAN} --wwn-pool wwns"))?;
        let vhbas = || Ok::<_, anyhow::Error>([cli.vhba(VHBA)?, cli.vhba(&format!("{PROFILE}/hba1"))?]);
        let wwpns = vhbas()?.map(|it| it.wwpn);
        let disk = Disk { bytes: 64 << 20, wwpns: wwpns.to_vec(), ..disk };
        let names = wwpns.map(|it| initiator(&it));
        let on = |lab: &Lab, machine| timeout_on(lab, machine, make);
        let array = make.start(lab, &disk)?;
        let at_array = format!("{ARRAY}/{}", Array::target_name(disk.target));
        let (straight, text) = run_suite(on(lab, "d1")?, tests, &names, &at_array)?;
        let proof = if make == Make::Istgt { "Write10.Simple" } else { "ProutReserve.Simple" };
        ensure!(straight.get(proof) == Some(&true), "the array fails {proof}:\n{text}");
        drop(array);

        let _array = make.start(lab, &disk)?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let target = Target::new(TARGET, Arc::new(Vhbas::new(lab, "s1", &vhbas()?)?));
        lab.stop("s1")?;
        lab.cli("s1")?.run("server leave")?;
        let portal = lab.namespace("s1")?.run(|| serve(target))?;
        let (through, text) = run_suite(on(lab, "s1")?, tests, &names, &format!("{portal}/{TARGET}"))?;
        ensure!(through.keys().eq(straight.keys()), "other tests ran through a vHBA:\n{text}");
        let expected: Vec<&str> = NEED_A_LOGOUT.into_iter().filter(|it| straight.get(*it) == Some(&true)).collect();
        let (all, straight, through) = (straight.len(), failed(&straight), failed(&through));
        println!("of {all} tests, failed straight: {straight:?}; through a vHBA: {through:?}");
        let only_through: Vec<&str> = through.iter().filter(|it| !straight.contains(it)).copied().collect();
        ensure!(only_through == expected, "these fail only through a vHBA: {only_through:?}\n{text}");
        Ok(())
    })
}

/// The program `timeout` on this machine, with what the suite needs for this array.
fn timeout_on(lab: &Lab, machine: &str, make: Make) -> Result<Command> {
    let mut command = lab.namespace(machine)?.command(Path::new("timeout"), &[]);
    if make == Make::Istgt {
        command.env("LD_PRELOAD", preload::compile(lab.run_dir(), "short_answers", include_str!("short_answers.c"))?);
    }
    Ok(command)
}

/// Returns its portal.
fn serve(target: Arc<Target>) -> Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let portal = listener.local_addr()?;
    std::thread::spawn(move || target.serve(&listener));
    Ok(portal)
}

/// Runs these tests on LUN 1 of `PORTAL/TARGET`, by the program `timeout`. Returns the outcomes and all that it said.
fn run_suite(
    mut timeout: Command,
    tests: &str,
    names: &[String; 2],
    target: &str,
) -> Result<(BTreeMap<String, bool>, String)> {
    let seconds = if setting().emulated { EMULATED_SUITE_SECONDS } else { SUITE_SECONDS };
    let start = Instant::now();
    let output = timeout
        .args([seconds, "iscsi-test-cu", "--dataloss", "--ignore", "--verbose", "--test", tests])
        .args(["--initiator-name", &names[0], "--initiator-name-2", &names[1]])
        .arg(format!("iscsi://{target}/1"))
        .output()
        .context("cannot run iscsi-test-cu (Debian's libiscsi-bin)")?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    println!("the suite took {} s at {target}", start.elapsed().as_secs());
    ensure!(text.contains("Run Summary"), "the suite did not come to its end:\n{text}");
    Ok((outcomes(&text), text))
}

fn failed(outcomes: &BTreeMap<String, bool>) -> Vec<&str> {
    outcomes.iter().filter(|(_, passed)| !**passed).map(|(name, _)| name.as_str()).collect()
}

/// Of each `Suite.Test` whether it passed. CUnit counts a test that was skipped as passed.
fn outcomes(text: &str) -> BTreeMap<String, bool> {
    let mut outcomes = BTreeMap::new();
    let (mut suite, mut test) = ("", String::new());
    for line in text.lines() {
        if let Some(name) = line.trim().strip_prefix("Suite: ") {
            suite = name.trim();
        }
        if let Some((_, rest)) = line.split_once("Test: ") {
            test = format!("{suite}.{}", rest.split_whitespace().next().unwrap_or_default());
        }
        if line.ends_with("passed") || line.ends_with("FAILED") {
            outcomes.entry(test.clone()).or_insert(line.ends_with("passed"));
        }
    }
    outcomes
}
