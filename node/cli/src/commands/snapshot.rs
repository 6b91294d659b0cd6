//! `snapshot`, and the verbs of `profile` that belong with it: `clone`, `freeze` and `thaw`.

use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::task::Waiting;
use crate::failure::Failure;
use crate::output::Readable;
use crate::session::{Session, act, list_all, send};
use crate::text::{format_bytes, full, full_or_nothing, millis, time};

#[derive(Subcommand, Debug)]
pub enum SnapshotCommand {
    /// List snapshots, oldest first.
    List {
        /// Name of the profile [default: all profiles]
        profile: Option<String>,
    },
    /// Take a snapshot of all writable mounts of a profile at one moment.
    ///
    /// The server runs the application's freeze hook, and holds its writes while the array takes the snapshot.
    Create(Named),
    /// Return a profile's mounts to a snapshot.
    ///
    /// The service is stopped and started again. The replaced data is kept as a new snapshot.
    Restore(Named),
    /// Delete a snapshot and its data.
    Delete(Named),
}

#[derive(Args, Debug)]
pub struct Named {
    /// Name of the profile.
    profile: String,
    /// Name of the snapshot.
    snapshot: String,
    #[command(flatten)]
    waiting: Waiting,
}

impl SnapshotCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::List { profile } => {
                let (parent, stale_ok) =
                    (full_or_nothing(ResourceKind::Profile, profile.as_deref()), session.stale_ok());
                let mut all =
                    list_all!(session, volumes.list_snapshots(ListSnapshotsRequest { parent, stale_ok }), snapshots);
                all.sort_by_key(|snapshot| snapshot.create_time.map(|time| (time.seconds, time.nanos)));
                session.print_list(&all);
                Ok(())
            }
            Self::Create(Named { profile, snapshot: snapshot_id, waiting }) => {
                let parent = full(ResourceKind::Profile, &profile);
                let response = send!(session, volumes.create_snapshot(CreateSnapshotRequest { parent, snapshot_id }));
                waiting.print(session, &response, response.outcome.as_ref(), "created").await
            }
            Self::Restore(Named { profile, snapshot, waiting }) => {
                let name = snapshot_name(&profile, &snapshot);
                let response = send!(session, volumes.restore_snapshot(RestoreSnapshotRequest { name }));
                waiting.print(session, &response, response.outcome.as_ref(), "restored").await
            }
            Self::Delete(Named { profile, snapshot, waiting }) => {
                let name = snapshot_name(&profile, &snapshot);
                let response = send!(session, volumes.delete_snapshot(DeleteSnapshotRequest { name }));
                waiting.print(session, &response, response.outcome.as_ref(), "deleted").await
            }
        }
    }
}

fn snapshot_name(profile: &str, snapshot: &str) -> String {
    format!("{}/snapshots/{}", full(ResourceKind::Profile, profile), snapshot.trim())
}

#[derive(Args, Debug)]
pub struct NewClone {
    /// Name of the original profile.
    name: String,
    /// Name of the new profile.
    new_name: String,
    /// Snapshot of the original whose data the clone gets.
    #[arg(long)]
    snapshot: String,
    /// VLAN for all vNICs of the clone [default: the LAN's native VLAN]
    #[arg(long, value_name = "ID")]
    vlan: Option<u32>,
    /// LAN for all vNICs of the clone [default: that of the original]
    #[arg(long)]
    lan: Option<String>,
    #[command(flatten)]
    waiting: Waiting,
}

impl NewClone {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let response = send!(
            session,
            volumes.clone_profile(CloneProfileRequest {
                snapshot: snapshot_name(&self.name, &self.snapshot),
                profile_id: self.new_name,
                lan: full_or_nothing(ResourceKind::Lan, self.lan.as_deref()),
                vlan: self.vlan.unwrap_or_default(),
                force: session.force()
            })
        );
        self.waiting.print(session, &response, response.outcome.as_ref(), "cloned").await
    }
}

#[derive(Args, Debug)]
pub struct Freeze {
    /// Name of the profile.
    name: String,
    /// Longest time for which writes are held: 1s to 5m.
    #[arg(long = "for", value_name = "TIME", default_value = "30s", value_parser = humantime::parse_duration)]
    duration: Duration,
}

impl Freeze {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let (name, duration) = (full(ResourceKind::Profile, &self.name), self.duration.try_into().ok());
        act!(session, volumes.freeze_profile(FreezeProfileRequest { name, duration }), "frozen");
        Ok(())
    }
}

pub async fn thaw(session: &Session, name: &str) -> Result<(), Failure> {
    if session.dry_run() {
        return Err(Failure::Usage("`profile thaw` does not support --dry-run".to_owned()));
    }
    let request = v1::ThawProfileRequest { name: full(ResourceKind::Profile, name) };
    let response = session.volumes().thaw_profile(session.ask(request)).await?.into_inner();
    session.print_result(&response, &format!("thawed after {}", millis(response.pause.as_ref())));
    Ok(())
}

impl Readable for v1::Snapshot {
    const HEADINGS: &'static [&'static str] = &["PROFILE", "NAME", "TAKEN", "PAUSE", "MOUNTS"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        let (profile, name) = self.name.trim_start_matches("profiles/").split_once("/snapshots/").unwrap_or_default();
        let mounts: Vec<_> =
            self.mounts.iter().map(|(mount, bytes)| format!("{mount} ({})", format_bytes(*bytes))).collect();
        let taken = time(self.create_time.as_ref());
        vec![profile.to_owned(), name.to_owned(), taken, millis(self.pause.as_ref()), mounts.join(", ")]
    }
}
