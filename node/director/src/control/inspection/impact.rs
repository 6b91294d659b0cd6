//! What a change would do to deployed adapters, derived from the state before and after it. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    AdapterId, AdapterKind, BindingPhase, Director, IscsiLogin, Lan, LunNumber, Mount, Name, Profile, Resource, San,
    SanFiles, SanKind, Server, Vhba, VlanMode, Vnic,
};
use twinrail_proto::grpc::internal::v1::Inspection;
use twinrail_proto::grpc::internal::v1::inspection::Disks;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{Event, State};

#[derive(Debug, Default, PartialEq)]
pub struct Impact {
    /// By the server on which the adapters run. It counts only for servers that turn out to be running.
    pub servers: BTreeMap<Name, OnServer>,
    /// LANs with deployed vNICs: the directors that get another port, and that port.
    pub ports: BTreeMap<Name, BTreeMap<Name, String>>,
    /// Directors that get other rail addresses.
    pub readdressed: Vec<Name>,
    /// The live move that is being prepared.
    pub prepares: Option<Move>,
    /// The target of a cancelled live move, and the devices that it loses.
    pub cancels: Option<(Name, Inspection)>,
    /// The profiles that leave their servers, or whose applications are stopped.
    pub interrupted: BTreeSet<Name>,
    /// The servers that must be able to give a profile its own network.
    pub need_own_networks: BTreeSet<Name>,
}

#[derive(Debug, Default, PartialEq)]
pub struct OnServer {
    pub stops: Vec<(AdapterId, Reason, String)>,
    /// The disks that leave the server.
    pub disks: Vec<Disks>,
    /// The TAP devices of virtual machines that leave the server.
    pub taps: BTreeMap<u32, String>,
    pub moves: Option<Move>,
    /// The profiles whose applications are stopped or restarted, each with a description.
    pub applications: Vec<(Name, String)>,
    /// The profiles that the server already has, and that get another service.
    pub new_services: Vec<Profile>,
    /// The server stops an application before the disks leave.
    pub stops_first: Option<Stop>,
}

/// Which uses of the disks end with the application.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Stop {
    Mounts,
    /// A service may use its disks in any way.
    Service,
}

#[derive(Debug, PartialEq)]
pub struct Move {
    pub profile: Box<Profile>,
    pub to: Name,
}

impl Move {
    pub fn of(profile: &Profile, to: &Name) -> Self {
        Self { profile: Box::new(profile.clone()), to: to.clone() }
    }
}

impl Impact {
    /// `events`: of the change's preview.
    pub fn of(state: &State, events: &[Event]) -> Self {
        let mut impact = Self::default();
        for event in events {
            impact.add(state, event);
        }
        impact
    }

    /// Of a release of this profile. `to`: None for an undeployment.
    pub fn of_release(profile: &Profile, to: Option<&Name>) -> Self {
        let mut impact = Self::default();
        impact.release(profile, to);
        impact
    }

    pub fn disrupts_nothing(mut self) -> bool {
        self.servers.retain(|_, server| !server.is_empty());
        self == Self::default()
    }

    /// The same release, once the application has stopped.
    pub fn after_stop(mut self) -> Self {
        self.servers.values_mut().for_each(|it| it.stops_first = None);
        self
    }

    fn add(&mut self, state: &State, event: &Event) -> Option<()> {
        let name = &event.key.name;
        match event.resource.as_ref()? {
            Resource::Profile(after) => {
                if let Some(binding) = after.binding.as_ref().filter(|_| after.application.settings.own_network) {
                    self.need_own_networks.insert(binding.target().unwrap_or(&binding.server).clone());
                }
                self.profile(&state.profiles().get(name)?.value, after);
            }
            Resource::Server(after) => self.server(state, &state.servers().get(name)?.value, after),
            Resource::Lan(after) => self.lan(state, &state.lans().get(name)?.value, after),
            Resource::San(after) => self.san(state, &state.sans().get(name)?.value, after),
            Resource::Director(after) => self.director(&state.directors().get(name)?.value, after),
            _ => {}
        }
        Some(())
    }

    /// None: the profile is not running on any server.
    fn on(&mut self, profile: &Profile) -> Option<&mut OnServer> {
        let binding = profile.binding.as_ref().filter(|it| it.phase == BindingPhase::Active)?;
        Some(self.servers.entry(binding.server.clone()).or_default())
    }

    fn release(&mut self, profile: &Profile, to: Option<&Name>) {
        self.need_own_networks.extend(to.filter(|_| profile.application.settings.own_network).cloned());
        let is_active = profile.binding.as_ref().is_some_and(|binding| binding.phase == BindingPhase::Active);
        self.interrupted.extend(is_active.then(|| profile.name.clone()));
        let Some(server) = self.on(profile) else { return };
        let (stop, text) = match &profile.application.service {
            Some(service) => (Stop::Service, format!("service {service} is stopped")),
            None => (Stop::Mounts, "its file systems are unmounted".to_owned()),
        };
        if profile.application.needs_stop() {
            server.stops_first = Some(stop);
            server.applications.push((profile.name.clone(), text));
        }
        server.taps.extend(taps(profile));
        let Some(to) = to else { return server.remove_all(profile) };
        server.disks.extend(profile.vhbas.values().map(|it| disks(it, [])));
        server.moves = Some(Move::of(profile, to));
    }

    fn profile(&mut self, before: &Profile, after: &Profile) {
        if let Some(BindingPhase::Releasing { to }) = after.binding.as_ref().map(|it| &it.phase) {
            return self.release(before, to.as_ref());
        }
        match (before.prepared(), after.prepared()) {
            (None, Some(target)) => self.prepares = Some(Move::of(after, &target.server)),
            (Some(target), None) => {
                let disks = before.vhbas.values().map(|it| disks(it, [])).collect();
                self.cancels =
                    Some((target.server.clone(), Inspection { disks, taps: taps(before), ..Default::default() }));
            }
            _ => {}
        }
        let change = application_change(before, after);
        self.interrupted.extend((change.is_some() && before.binding.is_some()).then(|| before.name.clone()));
        let Some(server) = self.on(before) else { return };
        server.applications.extend(change.map(|text| (before.name.clone(), text)));
        if before.boots()
            && after.application.service == before.application.service
            && before.boot_lun() != after.boot_lun()
        {
            server
                .applications
                .push((before.name.clone(), "the system shuts down, because its boot LUN changes".to_owned()));
        }
        if after.application.service.is_some() && after.application.service != before.application.service {
            server.new_services.push(after.clone());
        }
        let changes_network = before.application.settings.own_network != after.application.settings.own_network;
        for vnic in before.vnics.values() {
            match after.vnics.values().find(|it| it.id == vnic.id) {
                Some(_) if changes_network => {
                    let text = "the NIC is created again in another network namespace, and its connections end";
                    server.stops.push((vnic.id, Reason::VnicChanged, text.to_owned()));
                }
                Some(after) => {
                    server.stops.extend(vnic_change(vnic, after).map(|it| (vnic.id, Reason::VnicChanged, it)))
                }
                None => server.remove_vnic(vnic),
            }
        }
        for vhba in before.vhbas.values() {
            let same_disks = |it: &&Vhba| (it.id, it.wwpn, &it.san) == (vhba.id, vhba.wwpn, &vhba.san);
            match after.vhbas.values().find(same_disks).map(|it| &it.luns.mask) {
                Some(mask) if mask.is_empty() || !vhba.luns.mask.is_empty() && vhba.luns.mask.is_subset(mask) => {}
                Some(mask) => server.remove_luns(vhba, mask.iter().copied(), "LUNs outside the new mask are removed"),
                None => server.remove_vhba(vhba),
            }
        }
    }

    fn server(&mut self, state: &State, before: &Server, after: &Server) {
        for profile in state.profiles_on(&before.name) {
            let Some(server) = self.on(profile) else { continue };
            if before.machine_id != after.machine_id {
                server.remove_all(profile);
            } else if before.rails != after.rails {
                let text = "traffic stops until the server is reached at its new addresses";
                server.stops.extend(profile.adapters().map(|it| (it.id, Reason::AddressChanged, text.to_owned())));
            }
        }
    }

    /// Whether the new ports work is known only to their directors: see `assess`.
    fn lan(&mut self, state: &State, before: &Lan, after: &Lan) {
        let changed =
            after.uplinks.iter().filter(|(director, port)| before.uplinks.get(*director).is_some_and(|it| it != *port));
        let changed: BTreeMap<Name, String> =
            changed.map(|(director, port)| (director.clone(), port.clone())).collect();
        let mut adapters = deployed(state).flat_map(Profile::adapters);
        if !changed.is_empty() && adapters.any(|it| it.kind == AdapterKind::Vnic && *it.network == after.name) {
            self.ports.insert(after.name.clone(), changed);
        }
        let restrictions = after.limits.restrictions();
        if restrictions.is_empty() || restrictions == before.limits.restrictions() {
            return;
        }
        let text = "the restrictions of its LAN change; existing connections may stop";
        for profile in deployed(state) {
            for vnic in profile.vnics.values().filter(|vnic| vnic.settings.lan == after.name) {
                if let Some(server) = self.on(profile) {
                    server.stops.push((vnic.id, Reason::VnicChanged, text.to_owned()));
                }
            }
        }
    }

    fn san(&mut self, state: &State, before: &San, after: &San) {
        for profile in deployed(state) {
            for vhba in profile.vhbas.values().filter(|it| it.san == before.name) {
                if let (Some(home), Some(server)) = (&vhba.home.director, self.on(profile)) {
                    server.san_change(vhba, home, &before.kind, &after.kind);
                }
            }
        }
    }

    fn director(&mut self, before: &Director, after: &Director) {
        self.readdressed.extend((before.rails != after.rails).then(|| after.name.clone()));
    }
}

impl OnServer {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn remove_all(&mut self, profile: &Profile) {
        profile.vnics.values().for_each(|it| self.remove_vnic(it));
        profile.vhbas.values().for_each(|it| self.remove_vhba(it));
    }

    fn remove_vnic(&mut self, vnic: &Vnic) {
        self.stops.push((vnic.id, Reason::AdapterRemoved, "the NIC is removed, and its traffic stops".to_owned()));
    }

    fn remove_vhba(&mut self, vhba: &Vhba) {
        self.stops.push((vhba.id, Reason::AdapterRemoved, "all disks are removed".to_owned()));
        self.disks.push(disks(vhba, []));
    }

    fn remove_luns(&mut self, vhba: &Vhba, kept: impl IntoIterator<Item = LunNumber>, text: &str) {
        self.stops.push((vhba.id, Reason::LunsRemoved, text.to_owned()));
        self.disks.push(disks(vhba, kept));
    }

    fn san_change(&mut self, vhba: &Vhba, home: &Name, before: &SanKind, after: &SanKind) {
        match (before, after) {
            (SanKind::Files { folder, files, .. }, SanKind::Files { folder: new_folder, files: new_files, .. })
                if folder == new_folder =>
            {
                let luns = |files: &SanFiles| files.masks.get(&vhba.wwpn).cloned().unwrap_or_default();
                let (luns, new_luns) = (luns(files), luns(new_files));
                let kept: BTreeSet<LunNumber> =
                    luns.keys().copied().filter(|it| luns.get(it) == new_luns.get(it)).collect();
                if kept.len() < luns.len() {
                    self.remove_luns(vhba, kept, "LUNs are removed or replaced by other disks");
                }
            }
            (SanKind::Iscsi { ports, login }, SanKind::Iscsi { ports: new_ports, login: new_login }) => {
                let (Some(port), Some(new_port)) = (ports.get(home), new_ports.get(home)) else { return };
                let credentials = |it: &IscsiLogin| {
                    (it.vhba_chap.get(&vhba.wwpn).or(it.chap.as_ref()).cloned(), it.target_chap.clone(), it.digests)
                };
                let loses_portal = port.portals.iter().any(|it| !new_port.portals.contains(it));
                if port.target != new_port.target {
                    self.remove_luns(
                        vhba,
                        [],
                        &format!("the disks are replaced by those of target {}", new_port.target),
                    );
                } else if loses_portal || credentials(login) != credentials(new_login) {
                    let text = format!("director {home} logs in again at {new_port}; I/O stops if that fails");
                    self.stops.push((vhba.id, Reason::SanLoginChanged, text));
                }
            }
            (SanKind::Fc { ports }, SanKind::Fc { ports: new_ports }) => {
                let (Some(port), Some(new)) = (ports.get(home), new_ports.get(home)) else { return };
                if (port.hba, &port.targets, port.policy) != (new.hba, &new.targets, new.policy) {
                    let text = format!("director {home} logs in again at {new}; I/O stops if that fails");
                    self.stops.push((vhba.id, Reason::SanLoginChanged, text));
                }
            }
            _ => self.remove_luns(vhba, [], "the disks are replaced by those at the new port"),
        }
    }
}

fn taps(profile: &Profile) -> BTreeMap<u32, String> {
    let vnics = profile.vnics.values().filter(|_| profile.application.vm);
    vnics.map(|it| (it.id.0, profile.device_of(it).to_string())).collect()
}

pub fn deployed(state: &State) -> impl Iterator<Item = &Profile> {
    state.profiles().values().map(|it| &it.value).filter(|it| it.binding.is_some())
}

fn disks(vhba: &Vhba, kept: impl IntoIterator<Item = LunNumber>) -> Disks {
    Disks { adapter: vhba.id.0, kept_luns: kept.into_iter().map(|it| it.get().into()).collect() }
}

fn application_change(old_profile: &Profile, new_profile: &Profile) -> Option<String> {
    let (before, after) = (&old_profile.application, &new_profile.application);
    let disks_of = |profile: &Profile, vhba: &Name| profile.vhbas.get(vhba).map(|vhba| (vhba.id, vhba.wwpn));
    let stays = |old: &Mount, new: &Mount| {
        new.is_mounted_like(old) && disks_of(old_profile, &old.vhba) == disks_of(new_profile, &old.vhba)
    };
    let unmounts = before.mounts.iter().any(|(name, old)| after.mounts.get(name).is_none_or(|new| !stays(old, new)));
    let remounts = unmounts || after.mounts.len() != before.mounts.len();
    match &before.service {
        Some(service) if after.service != before.service => Some(format!("service {service} is stopped")),
        Some(service) if remounts || after.settings.own_network != before.settings.own_network => {
            Some(format!("service {service} is restarted"))
        }
        _ => unmounts.then(|| "file systems are unmounted".to_owned()),
    }
}

/// The changes that interrupt existing traffic, if there are any.
fn vnic_change(before: &Vnic, after: &Vnic) -> Option<String> {
    let (old, new) = (&before.settings, &after.settings);
    let keeps_vlans = match (&old.vlan, &new.vlan) {
        (VlanMode::Trunk(old), VlanMode::Trunk(new)) => old.is_subset(new),
        (old, new) => old == new,
    };
    let keeps_macs = new.allowed_macs.is_any()
        || !old.allowed_macs.is_any() && old.allowed_macs.listed().all(|it| new.allowed_macs.contains(it));
    let changes = [
        (before.mac != after.mac).then(|| format!("the MAC changes to {}", after.mac)),
        (old.lan != new.lan).then(|| format!("the LAN changes to {}", new.lan)),
        (!keeps_vlans).then(|| format!("the VLAN setting changes to {}", new.vlan)),
        (new.mtu.get() < old.mtu.get()).then(|| format!("the MTU drops to {}", new.mtu.get())),
        (!keeps_macs).then(|| "allowed MACs are removed".to_owned()),
        (old.restrictions != new.restrictions && !new.restrictions.is_empty())
            .then(|| "its restrictions change".to_owned()),
        before.addresses.iter().find(|it| !after.addresses.contains(it)).map(|it| format!("address {it} is removed")),
        old.routes.iter().find(|it| !new.routes.contains(it)).map(|it| format!("route `{it}` is removed")),
    ];
    let changes: Vec<String> = changes.into_iter().flatten().collect();
    (!changes.is_empty()).then(|| format!("{}; existing connections may stop", changes.join(", ")))
}

#[cfg(test)]
mod tests;
