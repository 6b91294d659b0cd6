//! `profile stop`, `start`, `restart` and `accept-volume`.

use clap::Args;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::settle::{Change, follow, get};
use crate::Precondition;
use crate::failure::Failure;
use crate::session::{Session, send};
use crate::text::{full, short};

#[derive(Args, Debug)]
pub struct ServiceControl {
    /// Name of the profile.
    name: String,
    #[command(flatten)]
    precondition: Precondition,
    /// Return as soon as the request is committed.
    #[arg(long)]
    no_wait: bool,
}

impl ServiceControl {
    pub async fn stop(self, session: &Session) -> Result<(), Failure> {
        let name = full(ResourceKind::Profile, &self.name);
        let etag = self.precondition.etag();
        let mut response = send!(session, profiles.stop_profile(StopProfileRequest { name, etag }));
        let is_done = !self.no_wait && wait(session, &mut response.profile).await?;
        let done = if is_done { "stopped" } else { "stop recorded" };
        session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), done);
        Ok(())
    }

    pub async fn start(self, session: &Session) -> Result<(), Failure> {
        let name = full(ResourceKind::Profile, &self.name);
        let etag = self.precondition.etag();
        let mut response = send!(session, profiles.start_profile(StartProfileRequest { name, etag }));
        let is_done = !self.no_wait && wait(session, &mut response.profile).await?;
        let done = if is_done { "started" } else { "start recorded" };
        session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), done);
        Ok(())
    }

    pub async fn restart(self, session: &Session) -> Result<(), Failure> {
        let name = full(ResourceKind::Profile, &self.name);
        let etag = self.precondition.etag();
        let mut response = send!(session, profiles.restart_profile(RestartProfileRequest { name, etag }));
        let is_done = !self.no_wait && wait(session, &mut response.profile).await?;
        let done = if is_done { "restarted" } else { "restart recorded" };
        session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), done);
        Ok(())
    }

    pub async fn accept_volume(self, session: &Session, mount: String) -> Result<(), Failure> {
        let name = full(ResourceKind::Profile, &self.name);
        let etag = self.precondition.etag();
        let vhba = String::new();
        let lun = 0;
        let mut response = send!(session, profiles.accept_volume(AcceptVolumeRequest { name, mount, vhba, lun, etag }));
        if !self.no_wait {
            wait(session, &mut response.profile).await?;
        }
        session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), "volume accepted");
        Ok(())
    }
}

/// Waits for the server and updates the response's profile. Returns false for a dry run or an undeployed profile.
async fn wait(session: &Session, profile: &mut Option<v1::Profile>) -> Result<bool, Failure> {
    let Some(profile) = profile else { return Ok(false) };
    if !follow(session, &profile.name, Change::Settings, true).await? {
        return Ok(false);
    }
    let current = get(session, &profile.name, false).await?;
    if current.stopped != profile.stopped {
        let action = if current.stopped { "stopped" } else { "started" };
        let name = short(&profile.name);
        return Err(Failure::NotInForce(format!("another command has {action} profile {name} in the meantime")));
    }
    *profile = current;
    Ok(true)
}
