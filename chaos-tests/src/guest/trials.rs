//! The tests that run in the guest: the lab's tests, on RDMA rails.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde_json::Value;
use twinrail_lab::array::compile_shim;
use twinrail_lab::preload::MADE_VARIABLE;
use twinrail_lab::programs::TWINRAIL_VARIABLE;
use twinrail_lab::setting::{EMULATED_VARIABLE, VERBS_VARIABLE};
use twinrail_lab::shell;

use super::{Guest, quoted_line};

/// One test program, and which of its tests.
struct Trial {
    program: &'static str,
    /// What the names of its tests begin with: their file, and perhaps more.
    tests: &'static str,
    /// The rails that are RDMA.
    verbs: &'static str,
    patience: Duration,
}

const fn trial(program: &'static str, tests: &'static str, verbs: &'static str, seconds: u64) -> Trial {
    Trial { program, tests, verbs, patience: Duration::from_secs(seconds) }
}

/// The kernel datapath on Debian's own kernel, also in ESP. The RDMA rail itself between two devices; a whole cluster
/// on such rails, and on one of them beside one of UDP; a disk under load through takeovers; vHBAs at LIO.
const TRIALS: [Trial; 23] = [
    trial("datapath", "forwarding::both_datapaths::", "", 600),
    trial("datapath", "forwarding::kernel::", "", 1500),
    trial("datapath", "forwarding::mtu::", "", 900),
    trial("datapath", "forwarding::networks::", "", 900),
    trial("datapath", "forwarding::qos::", "", 900),
    trial("lab", "esp::", "", 900),
    trial("lab", "vlan_probes::an_lacp_bond", "", 900),
    trial("datapath", "verbs::", "", 450),
    trial("storage", "rdma::", "", 300),
    trial("lab", "rdma_cluster::", "AB", 900),
    trial("lab", "rdma_cluster::", "A", 900),
    trial("lab", "rdma_disks::", "AB", 900),
    trial("lab", "kernel_datapath::user_space_switches", "AB", 900),
    trial("lab", "qos::rdma_clusters", "AB", 900),
    trial("lab", "vhba_check::nothing_acknowledged", "AB", 900),
    trial("twinrail_agent", "vhba::tests::last_process::", "", 300),
    trial("lab", "permits::the_watchdog", "", 900),
    trial("lab", "vhba_overlap::", "", 900),
    trial("lab", "pacemaker::", "", 3000),
    trial("lab", "scsi_disks::", "", 3000),
    trial("lab", "fibre_channel::", "", 3600),
    trial("lab", "lio::", "", 1800),
    trial("lab", "snapshots::lio::", "", 1800),
];

/// These run only when they are named: each takes as long as all the others.
const ON_REQUEST: [Trial; 1] = [trial("lab", "iscsi_test_cu::the_whole_suite_at_lio", "", 4800)];

/// What is run.
#[derive(Args)]
pub struct TrialOptions {
    /// Override which rails use RDMA: A, B, AB, or empty for none.
    #[arg(long)]
    rails: Option<String>,
    /// Tests to run: forwarding, esp, verbs, rdma, rdma_cluster, rdma_disks, qos, vhba_check, fibre_channel, lio,
    /// scsi_disks, vhba, vhba_overlap, permits, pacemaker, snapshots, vlan_probes, or a subset such as
    /// verbs::delivery.
    /// iscsi_test_cu runs only if named.
    only: Vec<String>,
}

impl TrialOptions {
    /// Which of its tests are wanted, by what their names begin with.
    fn wanted<'a>(&'a self, trial: &Trial) -> Option<&'a str> {
        if self.only.is_empty() {
            return Some(trial.tests);
        }
        let is_of = |it: &&String| it.as_str() == trial.name() || it.starts_with(trial.tests);
        self.only.iter().find(is_of).map(|it| if it.starts_with(trial.tests) { it.as_str() } else { trial.tests })
    }
}

/// The prefixes of the names of all tests that run in the guest.
pub fn prefixes() -> impl Iterator<Item = &'static str> {
    TRIALS.iter().chain(&ON_REQUEST).map(|trial| trial.tests)
}

/// Runs them one after the other; whether all passed.
pub fn run(options: &TrialOptions) -> Result<bool> {
    let all = TRIALS.iter().chain(ON_REQUEST.iter().filter(|_| !options.only.is_empty()));
    let trials: Vec<(&Trial, &str)> = all.filter_map(|it| Some((it, options.wanted(it)?))).collect();
    ensure!(!trials.is_empty(), "unknown trials: {}", options.only.join(", "));
    let programs = test_programs()?;
    let mut passed = true;
    let mut booted = None;
    for (trial, tests) in trials {
        let program = programs.get(trial.program).with_context(|| format!("test {} not found", trial.program))?;
        let mut guest = booted.take().map_or_else(Guest::boot, Ok)?;
        if trial.run(&mut guest, program, tests, options.rails.as_deref().unwrap_or(trial.verbs))? {
            booted = Some(guest);
        } else {
            // What a failed one leaves in the kernel is not the next one's.
            passed = false;
        }
    }
    Ok(passed)
}

impl Trial {
    /// The file of its tests.
    fn name(&self) -> &'static str {
        self.tests.split_once("::").map_or(self.tests, |it| it.0)
    }

    fn run(&self, guest: &mut Guest, program: &str, tests: &str, verbs: &str) -> Result<bool> {
        let rails = format!("{VERBS_VARIABLE}={verbs}");
        let emulated = format!("{EMULATED_VARIABLE}=1");
        let exchange = guest.folder.exchange();
        compile_shim(&exchange)?;
        let preloads = format!("{MADE_VARIABLE}={}", exchange.display());
        let twinrail = std::env::var(TWINRAIL_VARIABLE).map(|it| format!("{TWINRAIL_VARIABLE}={it}"));
        let fixed = ["env", &rails, &emulated, &preloads, "RUST_BACKTRACE=1"].into_iter().chain(twinrail.as_deref());
        // Tests that need RDMA are ignored elsewhere.
        let options = ["--include-ignored", "--test-threads=1", "--nocapture"];
        let line = quoted_line(fixed.chain([program, tests]).chain(options));
        println!("-- {tests} on rails {verbs:?}");
        let start = Instant::now();
        let status = guest.run(&line, self.patience, &mut print)?;
        println!("-- {tests}: status {status}, {} s", start.elapsed().as_secs());
        // One test runs on several sets of rails, and each run must keep its own logs.
        guest.save_logs(&format!("{}{verbs}", self.name()))?;
        Ok(status == 0)
    }
}

/// Prints the output of a command in the guest as it comes.
pub fn print(bytes: &[u8]) {
    let mut output = std::io::stdout();
    // A reader that has gone must not end the command.
    output.write_all(bytes).and_then(|()| output.flush()).ok();
}

/// The test programs by the names of their files, as cargo says. It builds what is not there: all tests and not just these, since
/// those alone would need everything built anew with other features.
fn test_programs() -> Result<BTreeMap<String, String>> {
    let arguments = "test --quiet --workspace --tests --locked --no-run --message-format=json-render-diagnostics";
    let cargo = std::env::var_os("CARGO").map_or_else(|| PathBuf::from("cargo"), PathBuf::from);
    let messages = shell::run(Command::new(cargo).args(arguments.split(' ')))?;
    let program = |line: &str| {
        let message: Value = serde_json::from_str(line).ok()?;
        let is_test = message["profile"]["test"] == true && message["target"]["kind"][0] != "bin";
        let (name, path) = (message["target"]["name"].as_str()?, message["executable"].as_str()?);
        is_test.then(|| (name.to_owned(), path.to_owned()))
    };
    let programs: BTreeMap<String, String> = messages.lines().filter_map(program).collect();
    if programs.is_empty() {
        bail!("cargo listed no test binaries");
    }
    Ok(programs)
}
