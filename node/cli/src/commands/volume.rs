//! `volume`: what the drivers have created on the arrays.

use std::time::SystemTime;

use clap::Subcommand;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1::{self, VolumeState};

use super::task::Waiting;
use crate::failure::Failure;
use crate::output::Readable;
use crate::session::{PAGE_SIZE, Session, send};
use crate::text::{NOTHING, age, format_bytes, full, in_collection, short, word};

#[derive(Subcommand, Debug)]
pub enum VolumeCommand {
    /// List the volumes, including those of snapshots and those that no profile uses.
    ///
    /// Unless you pass --stale, the arrays are asked too. That finds volumes that are missing there, and those of which a
    /// restored cluster has no record.
    List,
    /// Give a profile a new mount with a volume that no profile uses.
    Attach {
        /// Name of the volume.
        name: String,
        /// Name of the profile. It needs a vHBA on the volume's SAN.
        #[arg(long)]
        profile: String,
        /// Name of the new mount.
        #[arg(long, value_name = "NAME")]
        mount: String,
        /// Provide the block device, and mount no file system.
        #[arg(long)]
        raw: bool,
        #[command(flatten)]
        waiting: Waiting,
    },
    /// Delete a volume that no profile uses, and its data.
    ///
    /// This cannot be undone. In a script, it needs --yes.
    Delete {
        /// Name of the volume.
        name: String,
        #[command(flatten)]
        waiting: Waiting,
    },
}

impl VolumeCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::List => list(session).await,
            Self::Attach { name, profile, mount, raw, waiting } => {
                let (name, profile) = (in_collection("volumes", &name), full(ResourceKind::Profile, &profile));
                let response = send!(session, volumes.attach_volume(AttachVolumeRequest { name, profile, mount, raw }));
                waiting.print(session, &response, response.outcome.as_ref(), "attached").await
            }
            Self::Delete { name, waiting } => {
                if !(session.options.yes || session.dry_run() || session.is_interactive()) {
                    return Err(Failure::Usage(format!("this deletes the data of volume {name}; confirm with --yes")));
                }
                let name = in_collection("volumes", &name);
                let response = send!(session, volumes.delete_volume(DeleteVolumeRequest { name }));
                waiting.print(session, &response, response.outcome.as_ref(), "deleted").await
            }
        }
    }
}

async fn list(session: &Session) -> Result<(), Failure> {
    let stale_ok = session.stale_ok();
    let mut request =
        v1::ListVolumesRequest { page_size: PAGE_SIZE, stale_ok, ask_arrays: !stale_ok, ..Default::default() };
    let mut volumes = Vec::new();
    loop {
        let page = session.volumes().list_volumes(session.ask(request.clone())).await?.into_inner();
        volumes.extend(page.volumes);
        if page.next_page_token.is_empty() {
            session.print_list(&volumes);
            page.problems.iter().for_each(|problem| note!("warning: the list may be incomplete: {}", problem.text));
            return Ok(());
        }
        request.page_token = page.next_page_token;
    }
}

impl Readable for v1::Volume {
    const HEADINGS: &'static [&'static str] = &["NAME", "SAN", "SIZE", "STATE", "USED BY", "LUN", "AGE", "PROBLEM"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let state = word(self.state().as_str_name(), "VOLUME_STATE_").replace('_', " ");
        let needs_attention = matches!(self.state(), VolumeState::Unknown | VolumeState::Missing);
        let user = match (self.profile.as_str(), self.snapshot.as_str()) {
            ("", _) => NOTHING.to_owned(),
            (profile, "") => format!("{}/{}", short(profile), self.mount),
            (profile, snapshot) => format!("{}/{}, snapshot {snapshot}", short(profile), self.mount),
        };
        vec![
            short(&self.name),
            short(&self.san),
            format_bytes(self.size_bytes),
            if needs_attention { state.to_uppercase() } else { state },
            user,
            self.lun.map_or(NOTHING.to_owned(), |lun| lun.to_string()),
            age(self.create_time.as_ref(), now),
            self.problem.as_ref().map_or(NOTHING, |problem| &problem.text).to_owned(),
        ]
    }
}
