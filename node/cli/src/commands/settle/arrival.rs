//! The progress of a profile that is on its server: the directors' verdict, in the words of a waiting command.

use std::collections::BTreeMap;

use twinrail_proto::grpc::v1;

use super::{Progress, application};
use crate::text::short;

pub fn on_server(profile: &v1::Profile, server: &str) -> Progress {
    let Some(status) = &profile.status else { return Progress::Unknown };
    let failure = match status.state() {
        v1::ProfileState::Ready | v1::ProfileState::Stopped if !application::is_moving(profile) => {
            return Progress::There;
        }
        v1::ProfileState::Failed => application::failure(profile, server).or_else(|| changed_volume(profile)),
        _ => None,
    };
    let cause = || status.cause.as_ref().map_or(&status.summary, |cause| &cause.text).clone();
    failure.map_or_else(|| Progress::Missing(missing(profile, server).unwrap_or_else(cause)), Progress::Failed)
}

/// `profile` has only the adapter that was changed, so the state of its device is the verdict.
pub fn of_adapter(profile: &v1::Profile, server: &str) -> Progress {
    let failure = application::failure(profile, server).or_else(|| changed_volume(profile));
    failure.map(Progress::Failed).or_else(|| missing(profile, server).map(Progress::Missing)).unwrap_or(Progress::There)
}

fn missing(profile: &v1::Profile, server: &str) -> Option<String> {
    if application::may_be_booting(profile) {
        return Some(format!("server {server} is starting the profile's kernel, or is offline"));
    }
    devices(profile, server).or_else(|| application::arrival(profile, server))
}

fn changed_volume(profile: &v1::Profile) -> Option<String> {
    profile.vhbas.values().find_map(|vhba| {
        let device = vhba.device.as_ref().filter(|device| device.reason() == v1::Reason::VolumeChanged)?;
        Some(format!("{}: {}", short(&vhba.name), device.problem))
    })
}

/// Reports all devices that are not ready. Adapters without a device status are skipped.
pub fn devices(profile: &v1::Profile, server: &str) -> Option<String> {
    let vnics = profile.vnics.values().map(|it| (&it.name, &it.device));
    let vhbas = profile.vhbas.values().map(|it| (&it.name, &it.device));
    let told = vnics.chain(vhbas).filter_map(|(name, device)| Some((name, device.as_ref()?)));
    let mut missing = Vec::new();
    // Group the adapters by reason.
    let mut waiting: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, v1::Device { problem, .. }, state) in told.map(|(name, device)| (short(name), device, device.state())) {
        match state {
            v1::DeviceState::Unspecified | v1::DeviceState::Up => {}
            v1::DeviceState::Down => missing.push(format!("{name} passes no traffic: {problem}")),
            v1::DeviceState::Failed => missing.push(format!("server {server}'s agent cannot create {name}: {problem}")),
            v1::DeviceState::Pending if problem.is_empty() => {
                missing.push(format!("server {server}'s agent has not created {name}"));
            }
            v1::DeviceState::Pending => waiting.entry(problem).or_default().push(name),
        }
    }
    missing.extend(waiting.into_iter().map(|(problem, names)| {
        let verb = if names.len() == 1 { "is waiting" } else { "are waiting" };
        format!("{} {verb}: {problem}", names.join(", "))
    }));
    (!missing.is_empty()).then(|| missing.join("\n  "))
}
