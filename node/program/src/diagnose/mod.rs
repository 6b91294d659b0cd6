//! The commands that examine this machine: `check-config`, `doctor` and `support-bundle`.

mod bundle;
mod cluster;
mod doctor;
mod findings;
mod machine;
mod production;
mod rail_test;
mod rdma;
mod redundancy;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Subcommand;
use serde_json::json;
use twinrail_cli::{Format, Options, say};
use twinrail_common::config;
use twinrail_common::process::version;
use twinrail_proto::domain::RailAddresses;
use twinrail_raft_store::state::Vocabulary;

pub(crate) use self::cluster::items;
use self::machine::Configs;
pub(crate) use self::machine::run_line;

#[derive(Subcommand)]
pub enum Diagnose {
    /// Report all mistakes in the configuration file of a director or server, or in an application's drop-in file.
    ///
    /// The exit status is 1 if there are any. The file may be for another machine.
    CheckConfig {
        /// Configuration file to check.
        file: PathBuf,
    },
    /// Check that this machine can run a director or an agent.
    ///
    /// The checks cover the kernel, permissions, ports, MTUs, RDMA ports, the clock and NetworkManager. Run this as root; it is safe
    /// while Twinrail runs. The exit status is 1 if a check reports an error.
    Doctor {
        /// Also check the items of the production checklist. On a director, this includes the whole cluster's redundancy.
        #[arg(long)]
        production: bool,
        /// Instead, wait on this machine's two rail addresses for `doctor --peer` on another machine.
        #[arg(long, value_name = "A,B", value_parser = rail_test::addresses, conflicts_with_all = ["production", "config"])]
        listen: Option<RailAddresses>,
        /// Instead, test both rails to a machine that runs `doctor --listen` on these addresses.
        ///
        /// The test covers Twinrail's ports, the MTU, multicast and an RDMA transfer, and changes nothing. No director or
        /// agent may be running on either machine.
        #[arg(long, value_name = "A,B", value_parser = rail_test::addresses)]
        #[arg(conflicts_with_all = ["production", "config", "listen"])]
        peer: Option<RailAddresses>,
        #[command(flatten)]
        configs: Configs,
    },
    /// Write this machine's logs and settings, and the cluster's status, to one archive.
    ///
    /// The archive contains names, addresses and the audit trail, but no keys, tokens or CHAP secrets. Run this as root
    /// on a director, and on each affected server.
    SupportBundle {
        /// Archive to create [default: twinrail-support-HOST-TIME.tar.gz]
        file: Option<PathBuf>,
        #[command(flatten)]
        configs: Configs,
    },
}

impl Diagnose {
    pub fn run(self, options: &Options) -> std::io::Result<ExitCode> {
        let (is_good, json, text) = match self {
            Self::CheckConfig { file } => check_config(&file)?,
            Self::Doctor { production, listen, peer, configs } => {
                let rail_test = listen.map(rail_test::listen).or_else(|| peer.map(rail_test::connect));
                let mut findings = rail_test.unwrap_or_else(|| doctor::examine(&configs));
                if production {
                    production::examine(&configs, &mut findings);
                }
                (!findings.has_errors(), json!(findings), findings.render())
            }
            Self::SupportBundle { file, configs } => {
                let file = bundle::write(file, &configs, options)?.display().to_string();
                (true, json!({ "file": file }), file)
            }
        };
        say(if options.format() == Format::Json { format!("{json:#}") } else { text });
        Ok(if is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

/// Older directors read `version`, `level` and `problems` before they restart into this program.
fn check_config(file: &Path) -> std::io::Result<(bool, serde_json::Value, String)> {
    let (role, problems) = config::review(&config::read(file).map_err(std::io::Error::other)?);
    let json = json!({ "version": version(), "level": Vocabulary::NEWEST.0, "role": role, "problems": problems });
    let lines: Vec<String> = problems.iter().map(|it| format!("{}: {it}", file.display())).collect();
    let text =
        if lines.is_empty() { format!("{} is a valid {role} configuration", file.display()) } else { lines.join("\n") };
    Ok((problems.is_empty(), json, text))
}
