//! Diskless servers: the steps that the scripts in `node/boot` leave to this program.
//!
//! ```text
//!   firmware ─PXE─▶ boot image ──────kexec──────▶ the LUN's initramfs ─▶ systemd ─▶ shutdown hook
//!      ▲            enrol, agent waits            resume, agent               agent ....... │
//!      │                                                  ▲                                 │
//!      │                                                  └────── kexec: start, reboot ─────┤
//!      └──────────────────────────────── reset: the profile has left ───────────────────────┘
//! ```
//!
//! * The operating system is the agent's application `os`: a script with a check. Permits, moves, spares and restarts
//!   therefore work as for any other service.
//! * The agent, its tools and its state are one directory tree in memory, which is appended to the LUN's initramfs.
//! * What must outlast a reset is in two UEFI variables: see the modules `machine` and `record`.

mod configuration;
mod enrol;
mod machine;
mod rails;
mod record;
mod variable;

use std::ffi::CString;
use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Subcommand;
use futures::future::LocalBoxFuture;
use rustix::system::{RebootCommand, reboot};
use twinrail_agent::system::{System, reset};
use twinrail_common::config::{self, ServerConfig};
use twinrail_datapath::load_kernel;
use twinrail_proto::domain::Name;

use enrol::Settings;
use machine::Machine;

#[derive(Subcommand)]
pub enum Step {
    /// In the boot image: set up the rails, wait for approval, and write the agent's configuration.
    Enrol,
    /// In the kernel of a profile: set up the rails again.
    Resume,
    /// Reset the machine when its key is revoked.
    Guard,
    /// Fail if the last boot of this profile ended in a reset before the system was up.
    Verify {
        /// Name of the profile.
        profile: Name,
    },
    /// Load a kernel.
    Load {
        /// The kernel's file.
        kernel: PathBuf,
        /// The file of its initramfs.
        initramfs: PathBuf,
        /// Its command line.
        #[arg(allow_hyphen_values = true)]
        parameters: String,
    },
    /// Start the loaded kernel.
    Exec,
    /// Record that the profile's kernel is about to start.
    Begin {
        /// Name of the profile.
        profile: Name,
    },
    /// Record that the boot has ended: the system is up, or the agent is about to reset it.
    End {
        /// Name of the profile.
        profile: Name,
    },
}

pub fn run(step: Step) -> LocalBoxFuture<'static, Result<()>> {
    Box::pin(async move {
        match step {
            Step::Enrol => enrol_machine().await,
            Step::Resume => resume().await,
            Step::Guard => guard().await,
            Step::Verify { profile } => record::verify(&agent_config()?, profile),
            Step::Load { kernel, initramfs, parameters } => load(&kernel, &initramfs, parameters),
            Step::Exec => reboot(RebootCommand::Kexec).context("cannot start the loaded kernel"),
            Step::Begin { profile } => record::store(&agent_config()?, profile, true),
            Step::End { profile } => record::store(&agent_config()?, profile, false),
        }
    })
}

async fn enrol_machine() -> Result<()> {
    let settings = Settings::read()?;
    let stored = Machine::read()?;
    let rails = rails::discover(&settings.directors, stored.as_ref().map(|machine| &machine.rails)).await?;
    rails::configure(&rails).await?;
    rails::rename_others()?;
    let mut machine = match stored {
        Some(stored) => Machine { rails, ..stored },
        None => Machine::create(rails)?,
    };
    let admission = loop {
        machine.write()?;
        match enrol::await_approval(&settings, &machine).await? {
            Some(admission) => break admission,
            None => machine = Machine::create(machine.rails)?,
        }
    };
    configuration::write(&machine, &admission)?;
    record::restore(&agent_config()?)?;
    println!("twinrail: this machine is server {} of cluster {}", admission.server, admission.cluster);
    Ok(())
}

async fn resume() -> Result<()> {
    let machine = Machine::read()?.context("the UEFI variable with the machine's key is missing")?;
    rails::configure(&machine.rails).await?;
    let config = agent_config()?;
    let stay = record::restore(&config)?.context("the UEFI variable with the record of this boot is missing")?;
    Ok(System::new(&config.state_dir).set_booted(&stay)?)
}

/// A rejected agent hears of nothing any more, and Twinrail has no other way to restart the machine.
async fn guard() -> Result<()> {
    let machine = Machine::read()?.context("the UEFI variable with the machine's key is missing")?;
    enrol::await_revocation(&Settings::read()?, &machine, &agent_config()?.security_dir()).await?;
    eprintln!("twinrail: this machine's key was revoked; resetting the machine");
    reset();
    Ok(())
}

fn load(kernel: &Path, initramfs: &Path, parameters: String) -> Result<()> {
    let loaded = load_kernel(&File::open(kernel)?, &File::open(initramfs)?, &CString::new(parameters)?);
    loaded.context("cannot load the boot LUN's kernel; it must be a 64-bit Linux, and signed if Secure Boot is on")
}

fn agent_config() -> Result<ServerConfig> {
    let path = Path::new(config::SERVER_FILE);
    Ok(config::parse_server(path, &config::read(path)?)?)
}
