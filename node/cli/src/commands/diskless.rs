//! The subcommands of `server` for diskless machines.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::SystemTime;

use clap::{Args, Subcommand};
use twinrail_proto::grpc::v1;

use crate::Format;
use crate::failure::Failure;
use crate::output::{Readable, print_json, say};
use crate::session::{Session, change};
use crate::text::{age, or_nothing, short};

#[derive(Subcommand, Debug)]
pub enum DisklessCommand {
    /// Build the image from which diskless machines boot.
    ///
    /// The image is one UEFI program for PXE. It contains this program, a kernel with its network drivers, the directors'
    /// addresses and the CA's fingerprint, but no secret. The command needs the package twinrail-boot-image.
    BuildImage(BuildImage),
    /// List the diskless machines that are waiting for approval.
    ListWaiting,
    /// Admit a waiting diskless machine as a server.
    ///
    /// Compare the key with the one on the machine's console first: any machine on a rail can ask for approval.
    Approve {
        /// Name of the server. It is created if it does not exist.
        name: String,
        /// Fingerprint of the machine's key, from its console or from `twinrail server list-waiting`.
        #[arg(long, value_name = "FINGERPRINT")]
        key: String,
    },
}

#[derive(Args, Debug)]
pub struct BuildImage {
    /// File to write, such as /srv/tftp/twinrail.efi.
    file: PathBuf,
    /// Kernel to use, with its modules in ../lib/modules [default: the newest in /boot]
    #[arg(long, value_name = "FILE")]
    kernel: Option<PathBuf>,
    /// Further parameters for this kernel and for those of the profiles, such as console=ttyS0.
    #[arg(long, value_name = "PARAMETERS")]
    append: Option<String>,
    /// Directory with the boot scripts; in the source tree, it is node/boot.
    #[arg(long, value_name = "DIR", default_value = "/usr/share/twinrail/boot")]
    scripts: PathBuf,
}

impl DisklessCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::BuildImage(command) => command.run(session).await?,
            Self::ListWaiting => {
                let request = session.ask(v1::ListWaitingMachinesRequest {});
                session.print_list(&session.servers().list_waiting_machines(request).await?.into_inner().machines);
            }
            Self::Approve { name, key } => {
                let server_id = short(&name);
                change!(session, servers.approve_machine(ApproveMachineRequest { server_id, key }), server, "approved");
            }
        }
        Ok(())
    }
}

impl BuildImage {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        if session.dry_run() {
            return Err(Failure::Usage("`server build-image` does not support --dry-run".to_owned()));
        }
        let request = session.ask(v1::GetBootSettingsRequest {});
        let v1::BootSettings { ca_fingerprint, directors } =
            session.servers().get_boot_settings(request).await?.into_inner();
        let directors: Vec<[String; 2]> = directors.into_iter().map(|rails| [rails.a, rails.b]).collect();
        let settings = serde_json::json!({ "ca_fingerprint": ca_fingerprint, "directors": directors });
        let script = self.scripts.join("build-image");
        let has_succeeded = self.run_script(Command::new(&script), &settings.to_string()).map_err(|error| {
            Failure::Stopped(format!("cannot run {}: {error}; install twinrail-boot-image", script.display()))
        })?;
        if !has_succeeded {
            return Err(Failure::Stopped(format!("{} was not written", self.file.display())));
        }
        match session.format() {
            Format::Json => print_json(&serde_json::json!({ "file": self.file.display().to_string() })),
            Format::Table => say(format_args!("wrote {}", self.file.display())),
        }
        Ok(())
    }

    fn run_script(&self, mut script: Command, settings: &str) -> std::io::Result<bool> {
        script.arg(&self.file).arg(std::env::current_exe()?);
        script.arg(self.kernel.clone().unwrap_or_default()).arg(self.append.clone().unwrap_or_default());
        let mut child = script.stdin(Stdio::piped()).spawn()?;
        // A script that fails at once reads nothing, and has printed the cause.
        _ = child.stdin.take().map(|mut input| input.write_all(settings.as_bytes()));
        Ok(child.wait()?.success())
    }
}

impl Readable for v1::WaitingMachine {
    const HEADINGS: &'static [&'static str] = &["KEY", "ADDRESS", "MACS", "HARDWARE", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let age = age(self.start_time.as_ref(), now);
        vec![self.key.clone(), self.address.clone(), self.macs.join(" "), or_nothing(&self.hardware), age]
    }
}
