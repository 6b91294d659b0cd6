//! Servers, LANs, SANs, pools, QoS policies, access lists and templates: the standard methods, and rename.

use tonic::{Request, Response};
use twinrail_proto::domain::{AccessList, Lan, Pool, QosPolicy, ResourceKind, San, Server, Template};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;

use super::standard::standard_service;
use crate::api::call::{Head, Reply};
use crate::api::host_names::look_up_ports;
use crate::api::page::Page;
use crate::api::resource::addressed;
use crate::api::status;
use crate::api::targets::list_targets;
use crate::raft::calls::Intent;

standard_service! {
    server_service_server::ServerService of Server:
    list_servers, ListServersRequest, ListServersResponse { servers };
    get_server, GetServerRequest, Server + with_condition;
    create_server, CreateServerRequest { server_id, server }, CreateServerResponse;
    update_server, UpdateServerRequest { force }, UpdateServerResponse;
    delete_server, DeleteServerRequest, DeleteServerResponse;
    rename_server, RenameServerRequest, RenameServerResponse;
    also {
        async fn evacuate_server(&self, request: Request<v1::EvacuateServerRequest>) -> Reply<v1::EvacuateServerResponse> {
            let (head, v1::EvacuateServerRequest { name, target, request_id, validate_only, force }) = Head::split(request);
            let head = head.change(request_id, validate_only).forced(force);
            self.evacuate(&head, &name, &target).await.map(Response::new)
        }

        async fn refill_server(&self, request: Request<v1::RefillServerRequest>) -> Reply<v1::RefillServerResponse> {
            let (head, v1::RefillServerRequest { name, request_id, validate_only, force }) = Head::split(request);
            self.refill(&head.change(request_id, validate_only).forced(force), &name).await.map(Response::new)
        }

        async fn confirm_server_off(
            &self,
            request: Request<v1::ConfirmServerOffRequest>,
        ) -> Reply<v1::ConfirmServerOffResponse> {
            let (head, v1::ConfirmServerOffRequest { name, request_id, validate_only }) = Head::split(request);
            let head = head.change(request_id, validate_only);
            let outcome = self.confirm_off(&head, ResourceKind::Server, &name, false).await?;
            Ok(Response::new(v1::ConfirmServerOffResponse { outcome: Some(outcome) }))
        }

        async fn list_waiting_machines(
            &self,
            request: Request<v1::ListWaitingMachinesRequest>,
        ) -> Reply<v1::ListWaitingMachinesResponse> {
            drop(self.read(&Head::split(request).0, true).await?);
            let machines = self.cluster.waiting_machines().into_values().collect();
            Ok(Response::new(v1::ListWaitingMachinesResponse { machines }))
        }

        async fn approve_machine(&self, request: Request<v1::ApproveMachineRequest>) -> Reply<v1::ApproveMachineResponse> {
            let (head, v1::ApproveMachineRequest { server_id, key, request_id, validate_only }) = Head::split(request);
            self.approve(&head.change(request_id, validate_only), &server_id, &key).await.map(Response::new)
        }

        async fn get_boot_settings(&self, request: Request<v1::GetBootSettingsRequest>) -> Reply<v1::BootSettings> {
            drop(self.read(&Head::split(request).0, false).await?);
            self.cluster.boot_settings().map(Response::new).map_err(status::of_call)
        }

        async fn forget_machine(&self, request: Request<v1::ForgetMachineRequest>) -> Reply<v1::ForgetMachineResponse> {
            let (head, v1::ForgetMachineRequest { name, etag, request_id, validate_only, force }) = Head::split(request);
            let head = head.change(request_id, validate_only).forced(force);
            let (server, if_match) = addressed(ResourceKind::Server, &name, &etag)?;
            let operation = Operation::ForgetMachine { server: server.clone(), if_match };
            let (server, outcome) = self.change_resource::<Server>(&head, server, Intent::Apply(operation)).await?;
            Ok(Response::new(v1::ForgetMachineResponse { server, outcome: Some(outcome) }))
        }
    }
}

standard_service! {
    lan_service_server::LanService of Lan:
    list_lans, ListLansRequest, ListLansResponse { lans };
    get_lan, GetLanRequest, Lan + with_port_bandwidth;
    create_lan, CreateLanRequest { lan_id, lan }, CreateLanResponse;
    update_lan, UpdateLanRequest, UpdateLanResponse;
    delete_lan, DeleteLanRequest, DeleteLanResponse;
    rename_lan, RenameLanRequest, RenameLanResponse;
    also {}
}

standard_service! {
    san_service_server::SanService of San [look_up_ports]:
    list_sans, ListSansRequest, ListSansResponse { sans };
    get_san, GetSanRequest, San;
    create_san, CreateSanRequest { san_id, san }, CreateSanResponse;
    update_san, UpdateSanRequest { force }, UpdateSanResponse;
    delete_san, DeleteSanRequest, DeleteSanResponse;
    rename_san, RenameSanRequest, RenameSanResponse;
    also {
        async fn list_targets(&self, request: Request<v1::ListTargetsRequest>) -> Reply<v1::ListTargetsResponse> {
            list_targets(request.into_inner()).await.map(Response::new)
        }
    }
}

standard_service! {
    pool_service_server::PoolService of Pool:
    list_pools, ListPoolsRequest, ListPoolsResponse { pools };
    get_pool, GetPoolRequest, Pool + with_usage;
    create_pool, CreatePoolRequest { pool_id, pool }, CreatePoolResponse;
    update_pool, UpdatePoolRequest, UpdatePoolResponse;
    delete_pool, DeletePoolRequest, DeletePoolResponse;
    rename_pool, RenamePoolRequest, RenamePoolResponse;
    also {
        async fn release_pool(&self, request: Request<v1::ReleasePoolRequest>) -> Reply<v1::ReleasePoolResponse> {
            let (head, v1::ReleasePoolRequest { name, request_id, validate_only }) = Head::split(request);
            let outcome = self.release_wwns(&head.change(request_id, validate_only), &name).await?;
            Ok(Response::new(v1::ReleasePoolResponse { outcome: Some(outcome) }))
        }
    }
}

standard_service! {
    qos_policy_service_server::QosPolicyService of QosPolicy:
    list_qos_policies, ListQosPoliciesRequest, ListQosPoliciesResponse { qos_policies };
    get_qos_policy, GetQosPolicyRequest, QosPolicy;
    create_qos_policy, CreateQosPolicyRequest { qos_policy_id, qos_policy }, CreateQosPolicyResponse;
    update_qos_policy, UpdateQosPolicyRequest, UpdateQosPolicyResponse;
    delete_qos_policy, DeleteQosPolicyRequest, DeleteQosPolicyResponse;
    rename_qos_policy, RenameQosPolicyRequest, RenameQosPolicyResponse;
    also {
        async fn enforce_qos_policies(
            &self,
            request: Request<v1::EnforceQosPoliciesRequest>,
        ) -> Reply<v1::EnforceQosPoliciesResponse> {
            let (head, v1::EnforceQosPoliciesRequest { request_id, validate_only }) = Head::split(request);
            let head = head.change(request_id, validate_only);
            let checked = self.change(&head, Intent::Apply(Operation::EnforceQosPolicies)).await?;
            Ok(Response::new(v1::EnforceQosPoliciesResponse { outcome: Some(head.outcome(checked)) }))
        }
    }
}

standard_service! {
    access_list_service_server::AccessListService of AccessList:
    list_access_lists, ListAccessListsRequest, ListAccessListsResponse { access_lists };
    get_access_list, GetAccessListRequest, AccessList;
    create_access_list, CreateAccessListRequest { access_list_id, access_list }, CreateAccessListResponse;
    update_access_list, UpdateAccessListRequest, UpdateAccessListResponse;
    delete_access_list, DeleteAccessListRequest, DeleteAccessListResponse;
    rename_access_list, RenameAccessListRequest, RenameAccessListResponse;
    also {}
}

standard_service! {
    template_service_server::TemplateService of Template:
    list_templates, ListTemplatesRequest, ListTemplatesResponse { templates };
    get_template, GetTemplateRequest, Template;
    create_template, CreateTemplateRequest { template_id, template }, CreateTemplateResponse;
    update_template, UpdateTemplateRequest { force }, UpdateTemplateResponse;
    delete_template, DeleteTemplateRequest, DeleteTemplateResponse;
    rename_template, RenameTemplateRequest, RenameTemplateResponse;
    also {}
}
