//! `cluster rotate-ca`: starts the rotation, and follows it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use tokio::time::Instant;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1::{self, CaRotationStep};
use twinrail_security::files;

use super::user::follow_ca_rotation;
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, say};
use crate::session::{Session, send};
use crate::text::time;

const POLL: Duration = Duration::from_millis(250);
/// Unless `--timeout` is given. A cluster whose members all follow needs about ten seconds.
const WAIT: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub struct RotateCa {
    /// Use your organisation's new CA: a directory with ca.crt and ca.key.
    #[arg(long, value_name = "DIR")]
    ca_dir: Option<PathBuf>,
    /// End a rotation that is still in its first step.
    #[arg(long, conflicts_with = "ca_dir")]
    cancel: bool,
}

impl RotateCa {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let ca_pem = self.ca_dir.as_deref().map(read_ca).transpose()?.unwrap_or_default();
        let (force, cancel) = (session.force(), self.cancel);
        let response = send!(session, cluster.rotate_ca(RotateCaRequest { ca_pem, force, cancel }));
        let (text, json) = if session.dry_run() {
            (format!("dry run: {}", preview(&cluster(session).await?, force, cancel)), to_json(&response))
        } else if cancel {
            ("the rotation was cancelled".to_owned(), to_json(&response))
        } else {
            let rotation = follow(session, response.outcome.map_or(0, |outcome| outcome.revision)).await?;
            (format!("{}. Take a new backup now.", describe(&rotation)), to_json(&rotation))
        };
        match session.format() {
            Format::Table => say(text),
            _ => print_json(&json),
        }
        Ok(())
    }
}

async fn cluster(session: &Session) -> Result<v1::Cluster, Failure> {
    Ok(session.cluster().get_cluster(session.ask(v1::GetClusterRequest::default())).await?.into_inner())
}

fn preview(cluster: &v1::Cluster, force: bool, cancel: bool) -> String {
    let action = match cluster.ca_rotation.as_ref().filter(|rotation| rotation.end_time.is_none()) {
        _ if cancel => "the rotation would be cancelled".to_owned(),
        Some(rotation) => format!("the rotation would continue with {}", describe(rotation)),
        None => "a rotation of the CA would begin".to_owned(),
    };
    let lockout = ". Users that have not followed, and servers that are off, would be locked out";
    action + if force && !cancel { lockout } else { "" }
}

fn advice(rotation: &v1::CaRotation) -> String {
    let hints = [
        ("directors/", " Start the directors, or remove those that are lost."),
        ("servers/", " A running server needs an agent of this release, and a device daemon that responds."),
        ("users/", " A user follows by running any command."),
    ];
    let waits_for = |prefix: &str| rotation.waiting_for.iter().any(|name| name.starts_with(prefix));
    let mut text: String = hints.into_iter().filter(|(prefix, _)| waits_for(prefix)).map(|(_, hint)| hint).collect();
    if waits_for("servers/") || waits_for("users/") {
        text += " To lock out users, and servers that are off, repeat this command with --force.";
    }
    text
}

fn read_ca(folder: &Path) -> Result<String, Failure> {
    let read = |name| {
        let path = folder.join(name);
        let text = std::fs::read_to_string(&path)
            .map_err(|error| Failure::Usage(format!("cannot read {}: {error}", path.display())))?;
        Ok::<_, Failure>(format!("{}\n", text.trim_start_matches('\u{feff}')))
    };
    Ok(read(files::CA_CERTIFICATE)? + &read(files::CA_KEY)?)
}

/// `begun_at` is the revision of the request. A director that has not applied it may still show the last rotation.
async fn follow(session: &Session, begun_at: u64) -> Result<v1::CaRotation, Failure> {
    let deadline = Instant::now() + if session.has_own_timeout() { session.timeout() } else { WAIT };
    let mut last = v1::CaRotation::default();
    while Instant::now() < deadline {
        let cluster = cluster(session).await?;
        if cluster.revision >= begun_at {
            let rotation = cluster.ca_rotation.ok_or(Failure::Stopped("the rotation was cancelled".to_owned()))?;
            follow_ca_rotation(session).await;
            if rotation.step() == CaRotationStep::Done {
                return Ok(rotation);
            }
            if rotation.step != last.step {
                note!("{}", step_text(rotation.step()));
            }
            last = rotation;
        }
        tokio::time::sleep(POLL).await;
    }
    Err(Failure::NotInForce(format!(
        "{}. The directors continue by themselves, and `twinrail cluster show` has the progress.{}",
        describe(&last),
        advice(&last)
    )))
}

fn step_text(step: CaRotationStep) -> &'static str {
    match step {
        CaRotationStep::Unspecified | CaRotationStep::Trust => "step 1 of 4: directors get the new CA",
        CaRotationStep::Reissue => "step 2 of 4: servers and users get new certificates",
        CaRotationStep::Switch => "step 3 of 4: directors and servers switch to the new CA",
        CaRotationStep::Retire => "step 4 of 4: directors and servers retire the old CA",
        CaRotationStep::Done => "the CA was replaced",
    }
}

pub fn describe(rotation: &v1::CaRotation) -> String {
    let mut text = step_text(rotation.step()).to_owned();
    if rotation.end_time.is_some() {
        text += &format!(" at {}", time(rotation.end_time.as_ref()));
    }
    for (label, names) in [("waiting for", &rotation.waiting_for), ("locked out:", &rotation.locked_out)] {
        if !names.is_empty() {
            text += &format!("; {label} {}", names.join(", "));
        }
    }
    if !rotation.removed_directors.is_empty() {
        let removed = rotation.removed_directors.join(", ");
        text += &format!(
            "; replace the CA again, because a director that was removed during the rotation may have the new key: {removed}"
        );
    }
    text
}
