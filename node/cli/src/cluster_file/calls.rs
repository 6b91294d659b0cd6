//! The API calls that make a cluster match the file.

use prost_types::FieldMask;
use tonic::Status;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use crate::session::Session;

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
    Delete {
        kind: ResourceKind,
        name: String,
        etag: String,
    },
}

impl Call {
    /// Whether the call may be valid only after an earlier call for the same profile: a mount needs its vHBA and LUN.
    pub fn may_need(&self, earlier: &Self) -> bool {
        matches!((self, earlier), (Self::UpdateProfile(_), Self::CreateVhba(..) | Self::UpdateVhba(_)))
    }

    /// Sends the call. Request fields that are not set here keep their defaults.
    #[allow(clippy::needless_update)]
    pub async fn send(self, session: &Session, validate_only: bool) -> Result<v1::Outcome, Status> {
        let (request_id, force) = (uuid::Uuid::new_v4().to_string(), session.force());
        macro_rules! send {
            ($client:ident.$method:ident($Request:ident { $($field:ident),* })) => {{
                let request = v1::$Request { $($field: $field.into(),)* request_id, validate_only, ..Default::default() };
                session.$client().$method(session.ask(request)).await?.into_inner().outcome
            }};
        }
        // The mask lists only changed fields, which preserves fields that this client does not know.
        macro_rules! update {
            ($client:ident: $get:ident($Get:ident), $update:ident($Update:ident { $one:ident $(, $force:ident)? })) => {{
                let request = v1::$Get { name: $one.name.clone(), ..Default::default() };
                let present = session.$client().$get(session.ask(request)).await?.into_inner();
                let update_mask = changes(&present, &$one);
                send!($client.$update($Update { $one, update_mask $(, $force)? }))
            }};
        }
        let outcome = match self {
            Self::CreateLan(lan_id, lan) => send!(lans.create_lan(CreateLanRequest { lan_id, lan })),
            Self::UpdateLan(lan) => update!(lans: get_lan(GetLanRequest), update_lan(UpdateLanRequest { lan })),
            Self::CreateSan(san_id, san) => send!(sans.create_san(CreateSanRequest { san_id, san })),
            Self::UpdateSan(san) => update!(sans: get_san(GetSanRequest), update_san(UpdateSanRequest { san, force })),
            Self::CreatePool(pool_id, pool) => send!(pools.create_pool(CreatePoolRequest { pool_id, pool })),
            Self::UpdatePool(pool) => update!(pools: get_pool(GetPoolRequest), update_pool(UpdatePoolRequest { pool })),
            Self::CreateQosPolicy(qos_policy_id, qos_policy) => {
                send!(qos_policies.create_qos_policy(CreateQosPolicyRequest { qos_policy_id, qos_policy }))
            }
            Self::UpdateQosPolicy(qos_policy) => {
                update!(qos_policies: get_qos_policy(GetQosPolicyRequest), update_qos_policy(UpdateQosPolicyRequest { qos_policy }))
            }
            Self::CreateAccessList(access_list_id, access_list) => {
                send!(access_lists.create_access_list(CreateAccessListRequest { access_list_id, access_list }))
            }
            Self::UpdateAccessList(access_list) => update!(
                access_lists: get_access_list(GetAccessListRequest),
                update_access_list(UpdateAccessListRequest { access_list })
            ),
            Self::CreateTemplate(template_id, template) => {
                send!(templates.create_template(CreateTemplateRequest { template_id, template }))
            }
            Self::UpdateTemplate(template) => update!(
                templates: get_template(GetTemplateRequest),
                update_template(UpdateTemplateRequest { template, force })
            ),
            Self::CreateProfile(request) => {
                let request = v1::CreateProfileRequest { request_id, validate_only, ..*request };
                session.profiles().create_profile(session.ask(request)).await?.into_inner().outcome
            }
            Self::UpdateProfile(profile) => {
                let profile = *profile;
                update!(profiles: get_profile(GetProfileRequest), update_profile(UpdateProfileRequest { profile, force }))
            }
            Self::UpdateVnicFields(vnic, update_mask) => {
                send!(vnics.update_vnic(UpdateVnicRequest { vnic, update_mask }))
            }
            Self::CreateVnic(parent, vnic_id, vnic) => {
                send!(vnics.create_vnic(CreateVnicRequest { parent, vnic_id, vnic }))
            }
            Self::UpdateVnic(vnic) => update!(vnics: get_vnic(GetVnicRequest), update_vnic(UpdateVnicRequest { vnic })),
            Self::CreateVhba(parent, vhba_id, vhba) => {
                send!(vhbas.create_vhba(CreateVhbaRequest { parent, vhba_id, vhba }))
            }
            Self::UpdateVhba(vhba) => {
                update!(vhbas: get_vhba(GetVhbaRequest), update_vhba(UpdateVhbaRequest { vhba, force }))
            }
            Self::UpdateServer(server) => {
                let server = *server;
                update!(servers: get_server(GetServerRequest), update_server(UpdateServerRequest { server, force }))
            }
            Self::Deploy { name, server } => send!(profiles.deploy_profile(DeployProfileRequest { name, server })),
            Self::Delete { kind, name, etag } => match kind {
                ResourceKind::Profile => send!(profiles.delete_profile(DeleteProfileRequest { name, etag })),
                ResourceKind::Template => send!(templates.delete_template(DeleteTemplateRequest { name, etag })),
                ResourceKind::Lan => send!(lans.delete_lan(DeleteLanRequest { name, etag })),
                ResourceKind::San => send!(sans.delete_san(DeleteSanRequest { name, etag })),
                ResourceKind::QosPolicy => send!(qos_policies.delete_qos_policy(DeleteQosPolicyRequest { name, etag })),
                ResourceKind::AccessList => {
                    send!(access_lists.delete_access_list(DeleteAccessListRequest { name, etag }))
                }
                ResourceKind::Pool => send!(pools.delete_pool(DeletePoolRequest { name, etag })),
                _ => unreachable!("a cluster file cannot create a {}", kind.noun()),
            },
        };
        Ok(outcome.unwrap_or_default())
    }
}
