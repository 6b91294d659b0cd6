//! The parts of a profile from which a director builds its tables. A change of any other part needs no new table.

use twinrail_proto::domain::{Binding, Name, OnServerLoss, Profile, QuorumGrace, Vhba, Vnic};

#[derive(Debug, PartialEq)]
pub struct Served {
    binding: Binding,
    vnics: Vec<Vnic>,
    vhbas: Vec<Vhba>,
    /// They decide the profile's quorum grace.
    grace: (OnServerLoss, Option<QuorumGrace>),
}

impl Served {
    /// `None`: the profile is not deployed.
    pub fn of(Profile { binding, vnics, vhbas, application, .. }: &Profile) -> Option<Self> {
        Some(Self {
            binding: binding.clone()?,
            vnics: vnics.values().cloned().collect(),
            vhbas: vhbas.values().cloned().collect(),
            grace: (application.on_server_loss, application.settings.quorum_grace),
        })
    }

    /// Those that have the profile in their assignment.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &Name> {
        std::iter::once(&self.binding.server).chain(self.binding.prepared.iter().map(|target| &target.server))
    }
}
