//! `profile move --live`: waits until the target is prepared.

use tokio::time::{Instant, sleep};
use twinrail_proto::grpc::v1;

use super::settle::{LOOK_AGAIN, get};
use super::task;
use crate::failure::Failure;
use crate::session::Session;
use crate::text::short;

pub fn of(profile: &v1::Profile) -> Option<&v1::LiveMove> {
    profile.binding.as_ref()?.live_move.as_ref()
}

pub fn state(live: &v1::LiveMove) -> String {
    match &live.problem {
        _ if live.ready => format!("server {} is ready; migrate the guest, or cancel the move", short(&live.target)),
        Some(problem) => format!("NOT READY: {}", problem.text),
        None => "being prepared".to_owned(),
    }
}

pub async fn follow(session: &Session, mut response: v1::MoveProfileResponse, no_wait: bool) -> Result<(), Failure> {
    if let Some(profile) = response.profile.as_mut().filter(|_| !no_wait && !session.dry_run()) {
        *profile = wait(session, profile).await?;
    }
    task::mention(response.outcome.as_ref());
    session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), "prepared for migration");
    Ok(())
}

async fn wait(session: &Session, prepared: &v1::Profile) -> Result<v1::Profile, Failure> {
    let (target, deadline) = (of(prepared).map(|it| &it.target), Instant::now() + session.timeout());
    let name = short(&prepared.name);
    loop {
        let profile = get(session, &prepared.name, false).await?;
        match of(&profile).filter(|it| Some(&it.target) == target) {
            Some(live) if live.ready => return Ok(profile),
            Some(_) if Instant::now() < deadline => sleep(LOOK_AGAIN).await,
            Some(live) => {
                let cause = live.problem.clone().unwrap_or_default().text;
                return Err(Failure::NotInForce(format!(
                    "the target is not ready: {cause}\nDo not migrate the guest. Repeat this command when the problem is \
                     fixed, or run `twinrail profile cancel {name}`."
                )));
            }
            None => {
                return Err(Failure::NotInForce(format!(
                    "the live move has ended; see `twinrail profile show {name}`"
                )));
            }
        }
    }
}
