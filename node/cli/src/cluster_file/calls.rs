//! The changes that make a cluster match the file.

use std::collections::BTreeMap;

use prost_types::FieldMask;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::configuration_change::Change;

use super::present::Present;

/// Create calls take the new resource's short name. All other names are full resource names.
#[derive(Clone, Debug, PartialEq)]
pub enum Call {
    CreateLan(String, v1::Lan),
    UpdateLan(v1::Lan),
    CreateSan(String, v1::San),
    UpdateSan(v1::San),
    CreatePool(String, v1::Pool),
    UpdatePool(v1::Pool),
    CreateQosPolicy(String, v1::QosPolicy),
    UpdateQosPolicy(v1::QosPolicy),
    CreateAccessList(String, v1::AccessList),
    UpdateAccessList(v1::AccessList),
    CreateTemplate(String, v1::Template),
    UpdateTemplate(v1::Template),
    CreateProfile(Box<v1::CreateProfileRequest>),
    /// Sets the description, the mounts, the service, and the recovery and spare settings.
    UpdateProfile(Box<v1::Profile>),
    /// `parent` and the adapter's own name.
    CreateVnic(String, String, v1::Vnic),
    UpdateVnic(v1::Vnic),
    /// Sets only the fields in the mask.
    UpdateVnicFields(v1::Vnic, FieldMask),
    CreateVhba(String, String, v1::Vhba),
    UpdateVhba(v1::Vhba),
    UpdateServer(Box<v1::Server>),
    Deploy {
        name: String,
        server: String,
    },
}

impl Call {
    /// The mask of an update lists only the changed fields, which preserves those that this client does not know.
    pub fn into_change(self, present: &Present) -> v1::ConfigurationChange {
        macro_rules! request {
            ($Change:ident($Request:ident { $($field:ident),* })) => {
                Change::$Change(Box::new(v1::$Request { $($field: $field.into(),)* ..Default::default() }))
            };
        }
        macro_rules! update {
            ($Change:ident($Request:ident { $one:ident }), $before:expr) => {{
                let update_mask = $before.map(|before| changes(before, &$one));
                request!($Change($Request { $one, update_mask }))
            }};
        }
        let change = match self {
            Self::CreateLan(lan_id, lan) => request!(CreateLan(CreateLanRequest { lan_id, lan })),
            Self::UpdateLan(lan) => update!(UpdateLan(UpdateLanRequest { lan }), find(&present.lans, &lan.name)),
            Self::CreateSan(san_id, san) => request!(CreateSan(CreateSanRequest { san_id, san })),
            Self::UpdateSan(san) => update!(UpdateSan(UpdateSanRequest { san }), find(&present.sans, &san.name)),
            Self::CreatePool(pool_id, pool) => request!(CreatePool(CreatePoolRequest { pool_id, pool })),
            Self::UpdatePool(pool) => update!(UpdatePool(UpdatePoolRequest { pool }), find(&present.pools, &pool.name)),
            Self::CreateQosPolicy(qos_policy_id, qos_policy) => {
                request!(CreateQosPolicy(CreateQosPolicyRequest { qos_policy_id, qos_policy }))
            }
            Self::UpdateQosPolicy(qos_policy) => {
                let before = find(&present.qos_policies, &qos_policy.name);
                update!(UpdateQosPolicy(UpdateQosPolicyRequest { qos_policy }), before)
            }
            Self::CreateAccessList(access_list_id, access_list) => {
                request!(CreateAccessList(CreateAccessListRequest { access_list_id, access_list }))
            }
            Self::UpdateAccessList(access_list) => {
                let before = find(&present.access_lists, &access_list.name);
                update!(UpdateAccessList(UpdateAccessListRequest { access_list }), before)
            }
            Self::CreateTemplate(template_id, template) => {
                request!(CreateTemplate(CreateTemplateRequest { template_id, template }))
            }
            Self::UpdateTemplate(template) => {
                update!(UpdateTemplate(UpdateTemplateRequest { template }), find(&present.templates, &template.name))
            }
            Self::CreateProfile(request) => Change::CreateProfile(request),
            Self::UpdateProfile(profile) => {
                let profile = *profile;
                update!(UpdateProfile(UpdateProfileRequest { profile }), find(&present.profiles, &profile.name))
            }
            Self::CreateVnic(parent, vnic_id, vnic) => {
                request!(CreateVnic(CreateVnicRequest { parent, vnic_id, vnic }))
            }
            Self::UpdateVnic(vnic) => {
                let before =
                    find(&present.profiles, &vnic.name).and_then(|profile| profile.vnics.get(last(&vnic.name)));
                update!(UpdateVnic(UpdateVnicRequest { vnic }), before)
            }
            Self::UpdateVnicFields(vnic, update_mask) => request!(UpdateVnic(UpdateVnicRequest { vnic, update_mask })),
            Self::CreateVhba(parent, vhba_id, vhba) => {
                request!(CreateVhba(CreateVhbaRequest { parent, vhba_id, vhba }))
            }
            Self::UpdateVhba(vhba) => {
                let before =
                    find(&present.profiles, &vhba.name).and_then(|profile| profile.vhbas.get(last(&vhba.name)));
                update!(UpdateVhba(UpdateVhbaRequest { vhba }), before)
            }
            Self::UpdateServer(server) => {
                let server = *server;
                update!(UpdateServer(UpdateServerRequest { server }), find(&present.servers, &server.name))
            }
            Self::Deploy { name, server } => request!(DeployProfile(DeployProfileRequest { name, server })),
        };
        v1::ConfigurationChange { change: Some(change) }
    }
}

/// The resource with this resource name, or the profile of this adapter.
fn find<'a, M>(resources: &'a BTreeMap<Name, M>, name: &str) -> Option<&'a M> {
    resources.get(&Name::new(name.split('/').nth(1)?).ok()?)
}

fn last(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}
