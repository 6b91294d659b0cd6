//! Whether a server can take a profile.

use std::collections::BTreeMap;
use std::sync::Arc;

use twinrail_proto::domain::{Name, Profile, Server};

/// The applications that a server defines. The value is true if only one profile at a time can use the application.
pub type Applications = BTreeMap<Name, bool>;

/// The servers that are running and have an attached agent.
pub type Agents = BTreeMap<Name, Applications>;

/// Why a server cannot take a profile. The text follows the server's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum Misfit<'a> {
    #[error("is the profile's current server")]
    SameServer,
    #[error("is offline, or its agent is not attached")]
    Offline,
    #[error("is in use by profile {0}")]
    Occupied(&'a Name),
    #[error("lacks the label {0}={1}")]
    Label(&'a str, &'a str),
    #[error("does not define the application {0}")]
    UnknownApplication(&'a Name),
    #[error("already runs the application {0} for profile {1}")]
    ApplicationInUse(&'a Name, &'a Name),
    #[error("would have {0} adapters, but allows {1}")]
    Full(usize, u32),
    #[error("would have guarantees of {0} Mb/s, but one rail allows {1} Mb/s")]
    Bandwidth(u64, u64),
    #[error("already has a device named {0}")]
    DeviceName(Name),
}

/// A server, with the profiles that are bound to it, moving to it, or planned for it.
#[derive(Clone, Debug)]
pub(super) struct Host<'a> {
    pub server: &'a Server,
    /// `None`: the server is not in [`Agents`].
    pub applications: Option<&'a Applications>,
    pub occupants: Vec<&'a Profile>,
    /// The bandwidth that one rail has for guarantees, in Mb/s. `None`: all guarantees are admitted.
    pub reservable: Option<u64>,
    /// The guarantee of each QoS policy.
    pub guarantees: Arc<BTreeMap<&'a Name, u64>>,
}

impl<'a> Host<'a> {
    /// Checks the conditions that every target must meet, whether it is a spare or not.
    pub fn check(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if server_of(profile) == Some(&self.server.name) {
            return Err(Misfit::SameServer);
        }
        let applications = self.applications.ok_or(Misfit::Offline)?;
        if let Some(service) = &profile.application.service {
            let is_exclusive = *applications.get(service).ok_or(Misfit::UnknownApplication(service))?;
            let user = self.others(profile).find(|it| is_exclusive && it.application.service.as_ref() == Some(service));
            user.map_or(Ok(()), |it| Err(Misfit::ApplicationInUse(service, &it.name)))?;
        }
        let needed = self.others(profile).chain([profile]).map(|it| it.vnics.len() + it.vhbas.len()).sum();
        if needed > self.server.max_adapters as usize {
            return Err(Misfit::Full(needed, self.server.max_adapters));
        }
        let taken = devices(profile).find(|name| self.others(profile).flat_map(devices).any(|it| it == *name));
        taken.map_or(Ok(()), |it| Err(Misfit::DeviceName(it)))?;
        self.check_bandwidth(profile)
    }

    fn check_bandwidth(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        let sum = |it: &Profile| it.adapters().filter_map(|it| self.guarantees.get(it.qos?)).sum::<u64>();
        let Some(limit) = self.reservable.filter(|_| sum(profile) > 0) else { return Ok(()) };
        let needed = self.others(profile).chain([profile]).map(sum).sum();
        if needed > limit { Err(Misfit::Bandwidth(needed, limit)) } else { Ok(()) }
    }

    /// The conditions for a spare that the cluster chooses. A spare stands in for only one server.
    pub fn check_as_spare(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if let Some(other) = self.others(profile).find(|it| self.origin_of(it) != server_of(profile)) {
            return Err(Misfit::Occupied(&other.name));
        }
        let mut labels = profile.application.spare_labels.iter();
        if let Some((key, value)) = labels.find(|(key, value)| self.server.labels.get(*key) != Some(value)) {
            return Err(Misfit::Label(key, value));
        }
        self.check(profile)
    }

    /// Adds those of the profiles that fit on this spare, and returns them.
    pub fn take(&mut self, profiles: &[&'a Profile]) -> Vec<&'a Profile> {
        let before = self.occupants.len();
        for profile in profiles {
            if self.check_as_spare(profile).is_ok() {
                self.occupants.push(profile);
            }
        }
        self.occupants[before..].to_vec()
    }

    /// The number of the profiles that fit on this spare together.
    pub fn capacity_for(&self, profiles: &[&'a Profile]) -> usize {
        self.clone().take(profiles).len()
    }

    fn others(&self, profile: &'a Profile) -> impl Iterator<Item = &'a Profile> {
        self.occupants.iter().copied().filter(move |it| it.name != profile.name)
    }

    /// The server from which an occupant comes or came.
    fn origin_of(&self, occupant: &'a Profile) -> Option<&'a Name> {
        let here = Some(&self.server.name);
        let arrival = || occupant.last_move.as_deref().filter(|it| it.to.as_ref() == here).map(|it| &it.from);
        server_of(occupant).filter(|it| Some(*it) != here).or_else(arrival)
    }
}

pub(super) fn server_of(profile: &Profile) -> Option<&Name> {
    profile.binding.as_ref().map(|it| &it.server)
}

/// A renamed vNIC occupies its old and its new device name.
fn devices(profile: &Profile) -> impl Iterator<Item = Name> {
    let former = profile.vnics.values().filter_map(|it| profile.binding.as_ref()?.renamed.adapters.get(&it.id));
    profile.devices().chain(former.cloned())
}
