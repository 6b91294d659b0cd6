//! The nemesis finds deliberate bugs in the kernel's programs. A changed program replaces the real one in a copy of
//! `twinrail`, so the product has no switch for them.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, ensure};
use twinrail_lab::programs::{Programs, TWINRAIL_VARIABLE};
use twinrail_lab::shell;

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../datapath/bpf");

/// A run has seven machines and their clients: two of them starve each other on two cores.
static ONE_RUN: Mutex<()> = Mutex::new(());

#[test]
#[ignore = "a run of the nemesis: `make test-long` runs it"]
fn a_director_that_takes_any_mac() -> Result<()> {
    find("director", &["!may_use(it, ethernet->h_source)"], "drain target=home hold=300ms", "isolation")
}

#[test]
#[ignore = "a run of the nemesis: `make test-long` runs it"]
fn a_server_that_takes_frames_of_its_former_home() -> Result<()> {
    let checks = [
        "ahead && former != (director << 16 | arrival.epoch)",
        "director != WAY_DIRECTOR(way) && director != WAY_BEFORE(way) && WAY_BEFORE(way) != ANY_DIRECTOR",
    ];
    find("server", &checks, "pause target=home hold=3000ms", "no-old-epoch")
}

fn find(program: &str, checks: &[&str], steps: &str, invariant: &str) -> Result<()> {
    let _alone = ONE_RUN.lock().unwrap_or_else(PoisonError::into_inner);
    let folder = tempfile::tempdir()?;
    let (schedule, report) = (folder.path().join("schedule"), folder.path().join("report.html"));
    std::fs::write(&schedule, steps)?;
    let mut chaos = Command::new(env!("CARGO_BIN_EXE_chaos"));
    chaos.env(TWINRAIL_VARIABLE, without(program, checks, folder.path())?);
    chaos.args(["--seed", "1", "--beside-others", "--invariants", invariant]);
    let output = chaos.arg("--schedule").arg(schedule).arg("--report").arg(report).output()?;
    let said = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(said.lines().any(|it| it.contains(invariant) && it.contains("BROKEN")), "it was not found: {said}");
    Ok(())
}

/// A `twinrail` in whose program these conditions are never true.
fn without(program: &str, checks: &[&str], folder: &Path) -> Result<PathBuf> {
    shell::run(Command::new("cp").arg("-R").arg(PROGRAMS).arg(folder))?;
    let (source, object) = (folder.join(format!("bpf/{program}.c")), folder.join(format!("bpf/{program}.o")));
    let (mut text, real) = (std::fs::read_to_string(&source)?, std::fs::read(&object)?);
    for check in checks.iter().map(|it| format!("if ({it})")) {
        ensure!(text.matches(&check).count() == 1, "{program}.c does not have `{check}` once");
        text = text.replace(&check, "if (false)");
    }
    std::fs::write(&source, text)?;
    shell::run(&mut Command::new(folder.join("bpf/build")))?;
    let changed = std::fs::read(&object)?;
    ensure!(changed.len() <= real.len(), "the changed program is longer than the real one");

    let copy = folder.join("twinrail");
    std::fs::copy(Programs::find()?.twinrail()?, &copy)?;
    let mut bytes = std::fs::read(&copy)?;
    let at = bytes.windows(real.len()).position(|it| it == real).context("the program is not in `twinrail`")?;
    bytes[at..at + changed.len()].copy_from_slice(&changed);
    std::fs::write(&copy, bytes)?;
    Ok(copy)
}
