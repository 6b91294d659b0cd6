//! Whether a server can take a profile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use twinrail_proto::domain::{CopiedAddresses, Digests, Memory, Name, Priority, Profile, Server};

/// The servers that are running and have an attached agent.
pub type Agents = BTreeMap<Name, Offer>;

/// What an agent has found on its server.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Offer {
    pub applications: BTreeMap<Name, Defined>,
    /// The network devices that are not vNICs.
    pub own_devices: BTreeSet<Name>,
    /// The bytes of memory that profiles may declare. `None`: the agent is too old to report it, and all profiles fit.
    pub memory: Option<u64>,
    /// Its kernel was built or started without IPv6.
    pub lacks_ipv6: bool,
    /// The agent is too old to give a profile its own network.
    pub lacks_own_networks: bool,
}

impl Offer {
    pub fn is_diskless(&self) -> bool {
        self.applications.values().any(|application| application.boots)
    }

    /// The first file of the profile's application that is not as on the profile's server.
    pub fn differing_file<'a>(&'a self, profile: &'a Profile) -> Option<&'a str> {
        let here = &self.applications.get(profile.application.service.as_ref()?)?.digests;
        let there = &profile.binding.as_ref()?.claims.digests;
        let are_known = !here.is_empty() && !there.is_empty();
        there
            .keys()
            .chain(here.keys())
            .find(|file| are_known && here.get(*file) != there.get(*file))
            .map(String::as_str)
    }
}

/// An application in a server's configuration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Defined {
    /// Only one profile at a time can use it.
    pub is_exclusive: bool,
    /// Why it cannot start, such as a missing script.
    pub defect: Option<String>,
    /// The user who owns its data.
    pub uid: Option<u32>,
    /// It is the operating system that a diskless server boots.
    pub boots: bool,
    /// Empty if they are not known.
    pub digests: Digests,
}

impl Defined {
    /// Why it could not run with the data of this user. Planned moves use the same check.
    pub fn obstacle(&self, owner: Option<u32>) -> Option<String> {
        let differing = self.uid.zip(owner).filter(|(uid, owner)| uid != owner);
        let describe = |(uid, owner)| format!("its user has uid {uid}, but the profile's data belongs to uid {owner}");
        self.defect.clone().or(differing.map(describe))
    }
}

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
    #[error("is diskless, so it takes only a profile with a boot LUN and the service `os`")]
    Diskless,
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
    #[error(
        "has the device {0} of profile {1}; give one of the profiles --own-network, or its vNIC another name with \
         `twinrail vnic update PROFILE/VNIC --device-name {{profile}}-0`"
    )]
    SameDevice(Name, &'a Name),
    #[error("has a profile whose addresses clash: {0}; give one of them --own-network")]
    Subnet(String),
    #[error("has no IPv6 in its kernel")]
    NoIpv6,
    #[error("needs a newer agent for a profile with its own network")]
    NoOwnNetworks,
    #[error("has profile {1}, which also uses the name {0} there")]
    SameName(&'a Name, &'a Name),
    #[error("would have profiles with {} of memory, but has {}", Memory::roughly(*.0), Memory::roughly(*.1))]
    Memory(u64, u64),
    #[error("is evacuated until you run `twinrail server refill {0}`")]
    Evacuated(&'a Name),
    #[error("is in maintenance")]
    Maintenance,
    #[error("is diskless, so it cannot be a shared spare")]
    DisklessShared,
    #[error(
        "has profile {other}, and traffic within a server bypasses the restrictions of profile {restricted}; give \
         {restricted} --own-network, or to allow that, a --spare-label that this server has"
    )]
    Restricted { other: &'a Name, restricted: &'a Name },
    #[error("cannot run the application {0}: {1}")]
    Unusable(&'a Name, String),
    #[error("has profile {0}, from which it is kept apart")]
    Apart(&'a Name),
    #[error("differs from the profile's server in {0}; make that the same, or if it is intended, use --to")]
    Differs(&'a str),
    #[error("has recently failed to run it")]
    FailedBefore,
}

impl Misfit<'_> {
    /// The name of a `twinrail.v1.Reason`, for a server that an operator has chosen.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Diskless | Self::UnknownApplication(_) => "REASON_APPLICATION_UNKNOWN",
            Self::ApplicationInUse(..) => "REASON_APPLICATION_IN_USE",
            Self::DeviceName(_) | Self::SameDevice(..) => "REASON_DEVICE_NAME_TAKEN",
            Self::NoIpv6 => "REASON_ADDRESS_FAILED",
            Self::Subnet(_) => "REASON_SUBNET_CONFLICT",
            _ => "REASON_APPLICATION_UNUSABLE",
        }
    }

    /// What repairs it, if the text does not say so.
    pub fn advice(&self) -> &'static str {
        match self {
            Self::UnknownApplication(_) => "; define it in a file in /etc/twinrail/applications.d",
            Self::ApplicationInUse(..) => "; use a template unit, such as web@.service, or another server",
            Self::DeviceName(_) => "; rename that device or the vNIC",
            _ => "",
        }
    }
}

/// A server, with the profiles that are bound to it, moving to it, or planned for it.
#[derive(Clone, Debug)]
pub(super) struct Host<'a> {
    pub server: &'a Server,
    /// `None`: the server is not in [`Agents`].
    pub offer: Option<&'a Offer>,
    pub occupants: Vec<&'a Profile>,
    /// Those of the occupants that a plan has put here one by one, each with whether it waits for `preempted`.
    pub planned: Vec<(&'a Profile, bool)>,
    /// The former occupants that a plan undeploys.
    pub preempted: Vec<&'a Profile>,
    /// The bandwidth that one rail has for guarantees, in Mb/s. `None`: all guarantees are admitted.
    pub reservable: Option<u64>,
    pub policies: Arc<Policies<'a>>,
    pub leniency: Leniency,
}

/// What other resources say about a profile's adapters.
#[derive(Debug, Default)]
pub struct Policies<'a> {
    /// The guarantee of each QoS policy, in Mb/s.
    pub guarantees: BTreeMap<&'a Name, u64>,
    /// The LANs that restrict the traffic of all their vNICs.
    pub restricted_lans: BTreeSet<&'a Name>,
    pub copies: CopiedAddresses,
    /// All directors know the step with which a profile makes room.
    pub allows_preemption: bool,
}

/// Which conditions are waived, so that a profile gets a server at all. Each level includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Leniency {
    Strict,
    /// The guarantees need not fit.
    Bandwidth,
    /// The application may have failed on this server recently.
    LastResort,
}

impl<'a> Host<'a> {
    /// Checks the conditions that every target must meet, whether it is a spare or not.
    pub fn check(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if server_of(profile) == Some(&self.server.name) {
            return Err(Misfit::SameServer);
        }
        self.check_needs(profile)?;
        let settings = &profile.application.settings;
        if let Some(other) = self.others(profile).find(|other| settings.is_apart_from(&other.application.settings)) {
            return Err(Misfit::Apart(&other.name));
        }
        if self.leniency == Leniency::Strict { self.check_bandwidth(profile) } else { Ok(()) }
    }

    /// Checks that the profile can work here at all. An operator may waive the other conditions.
    pub fn check_needs(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        let offer = self.offer.ok_or(Misfit::Offline)?;
        if offer.is_diskless() && !profile.boots() {
            return Err(Misfit::Diskless);
        }
        if let Some(service) = &profile.application.service {
            let defined = offer.applications.get(service).ok_or(Misfit::UnknownApplication(service))?;
            if let Some(obstacle) = defined.obstacle(profile.service_uid()) {
                return Err(Misfit::Unusable(service, obstacle));
            }
            let user = self
                .others(profile)
                .find(|it| defined.is_exclusive && it.application.service.as_ref() == Some(service));
            user.map_or(Ok(()), |it| Err(Misfit::ApplicationInUse(service, &it.name)))?;
        }
        let needed = self.others(profile).chain([profile]).map(|it| it.vnics.len() + it.vhbas.len()).sum();
        if needed > self.server.max_adapters as usize {
            return Err(Misfit::Full(needed, self.server.max_adapters));
        }
        for name in names(profile) {
            if let Some(other) = self.others(profile).find(|other| names(other).contains(&name)) {
                return Err(Misfit::SameName(name, &other.name));
            }
        }
        for name in devices(profile) {
            if let Some(other) = self.others(profile).find(|other| devices(other).any(|device| device == name)) {
                return Err(Misfit::SameDevice(name, &other.name));
            }
        }
        // A device that is named after its MAC can only be the vNIC's own, which the server may still be removing.
        let is_own_tap = |name: &Name| {
            let mut unnamed =
                profile.vnics.values().filter(|vnic| profile.application.vm && vnic.device_name.is_none());
            unnamed.any(|vnic| profile.device_of(vnic) == *name)
        };
        if let Some(name) = profile.devices().find(|name| offer.own_devices.contains(name) && !is_own_tap(name)) {
            return Err(Misfit::DeviceName(name));
        }
        let is_copy = |adapter, address| self.policies.copies.contains(adapter, address);
        if let Some(conflict) = self.others(profile).find_map(|other| profile.subnet_conflict(other, is_copy)) {
            return Err(Misfit::Subnet(conflict.to_string()));
        }
        if offer.lacks_ipv6 && profile.needs_ipv6() {
            return Err(Misfit::NoIpv6);
        }
        if offer.lacks_own_networks && profile.application.settings.own_network {
            return Err(Misfit::NoOwnNetworks);
        }
        Ok(())
    }

    fn check_bandwidth(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        let sum = |it: &Profile| it.adapters().filter_map(|it| self.policies.guarantees.get(it.qos?)).sum::<u64>();
        let Some(limit) = self.reservable.filter(|_| sum(profile) > 0) else { return Ok(()) };
        let needed = self.others(profile).chain([profile]).map(sum).sum();
        if needed > limit { Err(Misfit::Bandwidth(needed, limit)) } else { Ok(()) }
    }

    /// The conditions for a spare that the cluster chooses. A spare stands in for only one server.
    pub fn check_as_spare(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if let Some(other) = self.others(profile).find(|it| self.origin_of(it) != server_of(profile)) {
            return Err(Misfit::Occupied(&other.name));
        }
        self.check_as_choice(profile)
    }

    /// The conditions for a shared spare.
    pub fn check_as_shared(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if self.offer.is_some_and(Offer::is_diskless) {
            return Err(Misfit::DisklessShared);
        }
        self.check_as_choice(profile)?;
        if self.server.evacuated {
            return Err(Misfit::Evacuated(&self.server.name));
        }
        // Profiles that leave one server together have shared a kernel before.
        for other in self.others(profile).filter(|other| server_of(other) != server_of(profile)) {
            let pair = [profile, other];
            if pair.iter().all(|one| one.uses_servers_network())
                && let Some(restricted) = pair.into_iter().find(|one| self.needs_own_kernel(one))
            {
                return Err(Misfit::Restricted { other: &other.name, restricted: &restricted.name });
            }
        }
        Ok(())
    }

    pub fn check_by_role(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if self.server.shared_spare { self.check_as_shared(profile) } else { self.check_as_spare(profile) }
    }

    pub fn plan(&mut self, profile: &'a Profile) {
        self.occupants.push(profile);
        self.planned.push((profile, !self.preempted.is_empty()));
    }

    /// Takes back what was planned.
    pub fn unplan(&mut self) -> Vec<&'a Profile> {
        self.occupants.truncate(self.occupants.len() - self.planned.len());
        self.planned.drain(..).map(|(profile, _)| profile).collect()
    }

    /// The conditions for any server that the cluster chooses, and not an operator.
    fn check_as_choice(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        if self.server.maintenance {
            return Err(Misfit::Maintenance);
        }
        if let Some((key, value)) = self.missing_label(profile) {
            return Err(Misfit::Label(key, value));
        }
        self.check(profile)?;
        self.check_memory(profile)?;
        if let Some(file) = self.offer.and_then(|offer| offer.differing_file(profile)) {
            return Err(Misfit::Differs(file));
        }
        if self.has_failed(profile) && self.leniency < Leniency::LastResort {
            Err(Misfit::FailedBefore)
        } else {
            Ok(())
        }
    }

    /// A profile that declares no memory fits everywhere.
    pub fn check_memory(&self, profile: &'a Profile) -> Result<(), Misfit<'a>> {
        let needed = self.others(profile).chain([profile]).map(memory_of).sum();
        match self.offer.and_then(|offer| offer.memory) {
            Some(limit) if memory_of(profile) > 0 && needed > limit => Err(Misfit::Memory(needed, limit)),
            _ => Ok(()),
        }
    }

    pub fn free_memory(&self) -> u64 {
        let total = self.offer.and_then(|offer| offer.memory).unwrap_or(0);
        total.saturating_sub(self.occupants.iter().copied().map(memory_of).sum())
    }

    /// The least leniency with which the profile could fit.
    pub fn leniency_for(&self, profile: &'a Profile) -> Leniency {
        match self.check_bandwidth(profile) {
            _ if self.has_failed(profile) => Leniency::LastResort,
            Err(_) => Leniency::Bandwidth,
            Ok(()) => Leniency::Strict,
        }
    }

    fn has_failed(&self, profile: &Profile) -> bool {
        profile.service_state.failed_on.contains(&self.server.name)
    }

    fn missing_label(&self, profile: &'a Profile) -> Option<(&'a String, &'a String)> {
        profile.application.spare_labels.iter().find(|(key, value)| self.server.labels.get(*key) != Some(value))
    }

    /// Traffic between the addresses of one kernel passes no director, and so no restriction.
    fn needs_own_kernel(&self, profile: &'a Profile) -> bool {
        let has_consented = !profile.application.spare_labels.is_empty() && self.missing_label(profile).is_none();
        let mut vnics = profile.vnics.values().map(|vnic| &vnic.settings);
        let is_restricted =
            vnics.any(|vnic| !vnic.restrictions.is_empty() || self.policies.restricted_lans.contains(&vnic.lan));
        is_restricted && !has_consented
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

pub(super) fn memory_of(profile: &Profile) -> u64 {
    profile.application.settings.memory.bytes()
}

/// A renamed profile occupies its old and its new name.
fn names(profile: &Profile) -> [&Name; 2] {
    [&profile.name, profile.name_there()]
}

/// A renamed vNIC occupies its old and its new device name.
fn devices(profile: &Profile) -> impl Iterator<Item = Name> {
    let former = profile.vnics.values().filter_map(|it| profile.binding.as_ref()?.renamed.adapters.get(&it.id));
    profile.devices().chain(former.filter(|_| !profile.application.settings.own_network).cloned())
}

pub(super) fn priority_of(profile: &Profile) -> Priority {
    profile.application.settings.priority
}
