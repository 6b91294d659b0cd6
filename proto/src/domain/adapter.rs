use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    AdapterId, AllowedMacs, Application, Claims, Description, Epoch, HostAddress, IpRoute, LunChoice, LunNumber,
    LunRecord, MacAddress, Mtu, Name, OS_SERVICE, ProfileMove, Restrictions, Revision, ServiceState, Storage, VlanMode,
    Volume, Wwn,
};

/// Where a vNIC's MAC comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MacSource {
    Pool(Name),
    Fixed(MacAddress),
}

/// Where a vHBA's world-wide names come from: both are drawn from the pool, or both are given.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WwnSource {
    Pool(Name),
    Fixed { wwpn: Wwn, wwnn: Wwn },
}

/// What a client sets on a vNIC, whether in a profile or in a template. Its fields are stored among those of the vNIC.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VnicSettings {
    pub lan: Name,
    pub vlan: VlanMode,
    pub mtu: Mtu,
    pub qos: Option<Name>,
    #[serde(default, skip_serializing_if = "AllowedMacs::is_empty")]
    pub allowed_macs: AllowedMacs,
    /// The vNIC has an address from each of these pools.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ip_pools: Vec<Name>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<IpRoute>,
    #[serde(default, skip_serializing_if = "Restrictions::is_empty")]
    pub restrictions: Restrictions,
}

impl VnicSettings {
    /// Everything but the LAN has its default.
    pub fn on(lan: Name) -> Self {
        let (allowed_macs, ip_pools, routes, restrictions) = Default::default();
        Self { lan, vlan: VlanMode::Native, mtu: Mtu::DEFAULT, qos: None, allowed_macs, ip_pools, routes, restrictions }
    }
}

/// A vNIC of a template: everything but an identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VnicTemplate {
    #[serde(flatten)]
    pub settings: VnicSettings,
    pub mac_pool: Name,
    /// The device name of new vNICs. It may contain `{profile}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device_name: Option<String>,
}

/// A vHBA of a template.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VhbaTemplate {
    pub san: Name,
    pub qos: Option<Name>,
    pub wwn_pool: Name,
    pub luns: LunChoice,
}

/// Who carries an adapter, and who comes next. Part of every adapter; unbound adapters have no home.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Home {
    /// The director that carries it now; None while its profile is unbound, released, or nobody can carry it.
    pub director: Option<Name>,
    /// Grows with every change of `director` or of the server; kept while there is no home.
    pub epoch: Epoch,
    /// Who takes over when the home dies, best first: what agents may switch to ahead of the commit.
    pub successors: Vec<Name>,
    /// The successors that cannot serve now. They are listed last, because the list cannot change without a quorum.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fallbacks: Vec<Name>,
}

impl Home {
    /// The successors that can take over now.
    pub fn fit_successors(&self) -> impl Iterator<Item = &Name> {
        self.successors.iter().filter(|successor| !self.fallbacks.contains(successor))
    }

    /// Whether the director is the home or one of the successors.
    pub fn has_candidate(&self, director: &Name) -> bool {
        self.director.as_ref() == Some(director) || self.successors.contains(director)
    }
}

/// A virtual NIC. `profiles/{profile}/vnics/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vnic {
    pub name: Name,
    pub id: AdapterId,
    pub mac: MacAddress,
    pub mac_source: MacSource,
    #[serde(flatten)]
    pub settings: VnicSettings,
    pub home: Home,
    /// Given, or allocated from [`VnicSettings::ip_pools`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<HostAddress>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device_name: Option<Name>,
}

/// The default name of a virtual machine's TAP device. It is unique, although every guest has an `eth0`.
pub fn tap_name(mac: MacAddress) -> Name {
    Name::new(format!("tap{:012x}", mac.to_u64())).expect("letters and digits are a name")
}

/// A virtual Fibre Channel host bus adapter. `profiles/{profile}/vhbas/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vhba {
    pub name: Name,
    pub id: AdapterId,
    pub wwpn: Wwn,
    pub wwnn: Wwn,
    pub wwn_source: WwnSource,
    pub san: Name,
    pub qos: Option<Name>,
    pub luns: LunChoice,
    pub home: Home,
}

/// How far a binding of a profile to a server is.
///
/// ```text
///                 bind                      move / unbind
///   (unbound) ───────────▶ Active(S1) ───────────────────▶ Releasing(S1 → S2 | none)
///       ▲                     ▲                                │ S1's agent has acknowledged, or its
///       │                     └────────── Active(S2) ◀─────────┤ lease and its home's have certainly ended
///       └──────────────────────────────────────────────────────┘ (no target)
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BindingPhase {
    Active,
    /// The server must let go and say so; then the profile goes to `to`, or becomes unbound.
    Releasing {
        to: Option<Name>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    pub server: Name,
    pub phase: BindingPhase,
    /// What was renamed since the profile came to this server.
    #[serde(default, skip_serializing_if = "Renamed::is_empty")]
    pub renamed: Renamed,
    /// When the profile came to this server. A server that was cut off tells by it that the profile was elsewhere meanwhile. None: an
    /// older release has bound it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Revision>,
    /// A release that waits until it is safe. Only while the binding is active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<PendingRelease>,
    /// The target of a live move, from its preparation until the release is complete. Excludes `pending`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepared: Option<Prepared>,
    #[serde(default, skip_serializing_if = "Claims::is_empty")]
    pub claims: Claims,
    /// The ID of a machine that has lost the server's name, and may still be running the profile. The server's agent is
    /// then on another machine, and cannot acknowledge a release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_machine: Option<String>,
    /// The servers from which automatic moves and evacuations have taken the profile, oldest first. After a return, the
    /// last one is the present server, so that the profile remains displaced if it fails to start there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub displaced_from: Vec<Name>,
}

/// A server that has a virtual machine's devices before the profile arrives. No director serves them yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prepared {
    pub server: Name,
    /// Identifies this preparation. It becomes [`Binding::since`], so the server keeps the devices.
    pub since: Revision,
}

/// A move or undeployment that was requested but would lose data or stop the profile if it began now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRelease {
    /// None: the profile is to be undeployed.
    pub to: Option<Name>,
    /// It waits only for the server to flush its file systems.
    pub force: bool,
    /// The revision from which the server must stop the profile's application. `None`: the application keeps running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopping_since: Option<Revision>,
}

impl Binding {
    pub fn active(server: Name, since: Option<Revision>) -> Self {
        Self {
            server,
            phase: BindingPhase::Active,
            renamed: Renamed::default(),
            since,
            pending: None,
            prepared: None,
            claims: Claims::default(),
            former_machine: None,
            displaced_from: Vec::new(),
        }
    }

    /// Whether a move or an undeployment has been requested.
    pub fn is_leaving(&self) -> bool {
        self.phase != BindingPhase::Active || self.pending.is_some() || self.prepared.is_some()
    }

    /// The servers whose refill brings the profile back.
    pub fn origins(&self) -> impl Iterator<Item = &Name> {
        self.displaced_from.iter().filter(|server| **server != self.server)
    }

    /// See [`PendingRelease::stopping_since`].
    pub fn stopping_since(&self) -> Option<Revision> {
        self.pending.as_ref()?.stopping_since
    }

    /// The server to which the profile is moving, or is waiting to move.
    pub fn target(&self) -> Option<&Name> {
        match (&self.phase, &self.prepared) {
            (BindingPhase::Active, Some(prepared)) => Some(&prepared.server),
            (BindingPhase::Active, None) => self.pending.as_ref()?.to.as_ref(),
            (BindingPhase::Releasing { to }, _) => to.as_ref(),
        }
    }
}

/// Names under which a server goes on to know what has other ones now: a device that is up keeps its name, and so does the folder of a
/// vHBA's sockets. They end with the binding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renamed {
    pub profile: Option<Name>,
    pub adapters: BTreeMap<AdapterId, Name>,
}

impl Renamed {
    pub fn is_empty(&self) -> bool {
        self.profile.is_none() && self.adapters.is_empty()
    }
}

/// The set of adapters that moves as one. `profiles/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    pub name: Name,
    pub template: Option<Name>,
    pub vnics: BTreeMap<Name, Vnic>,
    pub vhbas: BTreeMap<Name, Vhba>,
    pub binding: Option<Binding>,
    #[serde(default, skip_serializing_if = "Application::is_empty")]
    pub application: Application,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_move: Option<Box<ProfileMove>>,
    #[serde(default, skip_serializing_if = "ServiceState::is_empty")]
    pub service_state: ServiceState,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<Volume>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lun_records: Vec<LunRecord>,
    /// A former name that all servers keep using, because mount paths, units and scripts depend on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local_name: Option<Name>,
    #[serde(default, skip_serializing_if = "Storage::is_empty")]
    pub storage: Storage,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AdapterKind {
    Vnic,
    Vhba,
}

/// What both kinds of adapter share, borrowed.
#[derive(Clone, Copy, Debug)]
pub struct Adapter<'a> {
    pub id: AdapterId,
    pub kind: AdapterKind,
    pub name: &'a Name,
    /// The LAN of a vNIC, the SAN of a vHBA.
    pub network: &'a Name,
    pub qos: Option<&'a Name>,
    pub home: &'a Home,
}

/// What the binding allows at this moment: derived, never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficState<'a> {
    /// Traffic flows to and from this server.
    Carry(&'a Name),
    /// The server must stop; frames towards it may be held for a short while.
    Hold(&'a Name),
    /// Nobody uses it.
    Idle,
}

impl Profile {
    /// As its server knows it.
    pub fn name_there(&self) -> &Name {
        let of_binding = self.binding.as_ref().and_then(|binding| binding.renamed.profile.as_ref());
        of_binding.or(self.local_name.as_ref()).unwrap_or(&self.name)
    }

    /// An adapter's name, as the server knows it.
    pub fn adapter_there<'a>(&'a self, id: AdapterId, name: &'a Name) -> &'a Name {
        self.binding.as_ref().and_then(|binding| binding.renamed.adapters.get(&id)).unwrap_or(name)
    }

    /// The name that the vNIC's device gets when the profile comes to a server.
    pub fn device_of(&self, vnic: &Vnic) -> Name {
        let default = || if self.application.vm { tap_name(vnic.mac) } else { vnic.name.clone() };
        vnic.device_name.clone().unwrap_or_else(default)
    }

    /// The device names that the profile takes on the server's network.
    pub fn devices(&self) -> impl Iterator<Item = Name> {
        self.vnics.values().filter(|_| !self.application.settings.own_network).map(|it| self.device_of(it))
    }

    pub fn prepared(&self) -> Option<&Prepared> {
        self.binding.as_ref()?.prepared.as_ref()
    }

    /// Whether its server has addresses, mounts or a service to set up.
    pub fn has_application(&self) -> bool {
        self.application.needs_stop() || self.vnics.values().any(|it| !it.addresses.is_empty())
    }

    /// Whether its service is the operating system on its boot LUN.
    pub fn boots(&self) -> bool {
        self.boot_lun().is_some() && self.application.service.as_ref().is_some_and(|name| name.as_str() == OS_SERVICE)
    }

    /// That of the first vHBA which has one.
    pub fn boot_lun(&self) -> Option<(AdapterId, LunNumber)> {
        self.vhbas.values().find_map(|vhba| Some((vhba.id, vhba.luns.boot?)))
    }

    /// Whether it has a service that an operator has stopped.
    pub fn is_stopped(&self) -> bool {
        self.service_state.stopped && self.application.service.is_some()
    }

    /// The user ID under which its service last worked, if known.
    pub fn service_uid(&self) -> Option<u32> {
        self.binding.as_ref()?.claims.uid
    }

    pub fn unfinished_move(&self) -> Option<&ProfileMove> {
        self.last_move.as_deref().filter(|it| it.is_unfinished())
    }

    pub fn adapters(&self) -> impl Iterator<Item = Adapter<'_>> {
        let vnics = self.vnics.values().map(|it| Adapter {
            id: it.id,
            kind: AdapterKind::Vnic,
            name: &it.name,
            network: &it.settings.lan,
            qos: it.settings.qos.as_ref(),
            home: &it.home,
        });
        let vhbas = self.vhbas.values().map(|it| Adapter {
            id: it.id,
            kind: AdapterKind::Vhba,
            name: &it.name,
            network: &it.san,
            qos: it.qos.as_ref(),
            home: &it.home,
        });
        vnics.chain(vhbas)
    }

    /// The homes of all adapters, to change them.
    pub fn homes_mut(&mut self) -> impl Iterator<Item = (AdapterId, &mut Home)> {
        let vnics = self.vnics.values_mut().map(|it| (it.id, &mut it.home));
        let vhbas = self.vhbas.values_mut().map(|it| (it.id, &mut it.home));
        vnics.chain(vhbas)
    }

    pub fn traffic_state(&self) -> TrafficState<'_> {
        match &self.binding {
            None => TrafficState::Idle,
            Some(Binding { server, phase: BindingPhase::Active, .. }) => TrafficState::Carry(server),
            Some(Binding { server, phase: BindingPhase::Releasing { .. }, .. }) => TrafficState::Hold(server),
        }
    }
}
