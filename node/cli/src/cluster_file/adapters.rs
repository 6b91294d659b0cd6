//! Code that vNICs and vHBAs share for comparing a profile with the file.

use std::collections::BTreeMap;

use serde::Serialize;
use twinrail_proto::domain::{AdapterKind, Name, ResourceKind};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::v1;

use super::ClusterFile;
use super::calls::Call;
use super::entries::{Profile, Template, Vhba, Vnic};

pub trait Adapter: Clone + Default + PartialEq + Serialize + 'static {
    /// The key prefix in the file, such as `vnic` in `vnic.eth0`.
    const NOUN: &'static str;
    fn of_template(template: &Template) -> &BTreeMap<Name, Self>;
    fn of_template_mut(template: &mut Template) -> &mut BTreeMap<Name, Self>;
    fn of_profile(profile: &Profile) -> &Option<BTreeMap<Name, Self>>;
    fn of_profile_mut(profile: &mut Profile) -> &mut Option<BTreeMap<Name, Self>>;
    /// Only the identity, which is all that the file has for an adapter managed by an updating template.
    fn identity(&self) -> Self;
    /// A copy without the identity, so that a new one is allocated.
    fn drawn(&self) -> Self;
    fn pool(&self) -> Option<&Name>;
    /// The fields that can name another resource.
    fn references(&self) -> [(&'static str, ResourceKind, &Option<Name>); 3];
    /// The first two of these fields.
    fn network_and_pool(&mut self) -> [(&'static str, &mut Option<Name>); 2];
    /// The addresses that no other adapter may have.
    fn addresses(&self) -> Vec<String>;
    /// A copy without the identity and pool fields that `other` omits.
    fn in_words_of(&self, other: &Self) -> Self;
    /// Whether updating `present` to this entry preserves its identity.
    fn keeps_identity_of(&self, present: &Self) -> bool;
    fn create(&self, profile: &Name, name: &Name) -> Result<Call, String>;
    /// `kept` is the existing profile if the identity is unchanged. The identity's source is then preserved too.
    fn update(&self, profile: &Name, name: &Name, kept: Option<&v1::Profile>) -> Result<Call, String>;
}

macro_rules! adapter {
    (
        $Entry:ident, $noun:ident in $collection:ident: [$($address:ident),*] or $pool:ident as $source:ident;
        on $network:ident: $Network:ident; $Create:ident, $Update:ident
    ) => {
        impl Adapter for $Entry {
            const NOUN: &'static str = stringify!($noun);

            fn of_template(template: &Template) -> &BTreeMap<Name, Self> {
                &template.$noun
            }

            fn of_template_mut(template: &mut Template) -> &mut BTreeMap<Name, Self> {
                &mut template.$noun
            }

            fn of_profile(profile: &Profile) -> &Option<BTreeMap<Name, Self>> {
                &profile.$noun
            }

            fn of_profile_mut(profile: &mut Profile) -> &mut Option<BTreeMap<Name, Self>> {
                &mut profile.$noun
            }

            fn identity(&self) -> Self {
                Self { $($address: self.$address,)* ..Default::default() }
            }

            fn drawn(&self) -> Self {
                Self { $($address: None,)* ..self.clone() }
            }

            fn pool(&self) -> Option<&Name> {
                self.$pool.as_ref()
            }

            fn references(&self) -> [(&'static str, ResourceKind, &Option<Name>); 3] {
                [
                    (stringify!($network), ResourceKind::$Network, &self.$network),
                    (stringify!($pool), ResourceKind::Pool, &self.$pool),
                    ("qos", ResourceKind::QosPolicy, &self.qos),
                ]
            }

            fn network_and_pool(&mut self) -> [(&'static str, &mut Option<Name>); 2] {
                [(stringify!($network), &mut self.$network), (stringify!($pool), &mut self.$pool)]
            }

            fn addresses(&self) -> Vec<String> {
                [$(self.$address),*].into_iter().flatten().map(|it| it.to_string()).collect()
            }

            fn in_words_of(&self, other: &Self) -> Self {
                let $pool = self.$pool.clone().filter(|_| other.$pool.is_some());
                Self { $($address: self.$address.filter(|_| other.$address.is_some()),)* $pool, ..self.clone() }
            }

            fn keeps_identity_of(&self, present: &Self) -> bool {
                let present = present.in_words_of(self);
                self.identity() == present.identity() && self.$pool == present.$pool
            }

            fn create(&self, profile: &Name, name: &Name) -> Result<Call, String> {
                Ok(Call::$Create(resource_name(ResourceKind::Profile, profile), name.to_string(), self.message()?))
            }

            fn update(&self, profile: &Name, name: &Name, kept: Option<&v1::Profile>) -> Result<Call, String> {
                let mut message = self.message()?;
                message.name = adapter_name(profile, AdapterKind::$Entry, name);
                if let Some(present) = kept.and_then(|it| it.$collection.get(name.as_str())) {
                    message.$source = present.$source.clone();
                }
                Ok(Call::$Update(message))
            }
        }
    };
}

adapter!(Vnic, vnic in vnics: [mac] or mac_pool as mac_source; on lan: Lan; CreateVnic, UpdateVnic);
adapter!(Vhba, vhba in vhbas: [wwpn, wwnn] or wwn_pool as wwn_source; on san: San; CreateVhba, UpdateVhba);

/// The adapters of all profiles, each with its location in the file.
pub fn adapters_of<A: Adapter>(file: &ClusterFile) -> impl Iterator<Item = (String, &A)> {
    let of_profile = |(profile, it)| A::of_profile(it).iter().flatten().map(move |adapter| (profile, adapter));
    let place = |(profile, (name, adapter))| (format!("profile {profile}: {}.{name}", A::NOUN), adapter);
    file.profile.iter().flat_map(of_profile).map(place)
}
