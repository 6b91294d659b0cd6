//! vNICs and vHBAs: the same methods for both, and those that only vHBAs have.

use tonic::{Request, Response};
use twinrail_proto::domain::{Vhba, Vnic};
use twinrail_proto::grpc::v1;

use crate::api::call::{Head, Reply};
use crate::api::page::Page;

macro_rules! adapter_service {
    (
        $module:ident::$service:ident of $type:ident { $one:ident, $id:ident, $many:ident $(, $force:ident)? }:
        $list:ident, $ListRequest:ident, $ListResponse:ident;
        $get:ident, $GetRequest:ident;
        $create:ident, $CreateRequest:ident, $CreateResponse:ident;
        $update:ident, $UpdateRequest:ident, $UpdateResponse:ident;
        $delete:ident, $DeleteRequest:ident, $DeleteResponse:ident;
        $move:ident, $MoveRequest:ident, $MoveResponse:ident;
        $rename:ident, $RenameRequest:ident, $RenameResponse:ident;
        also { $($also:tt)* }
    ) => {
        #[tonic::async_trait]
        impl v1::$module::$service for $crate::api::Api {
            async fn $list(&self, request: Request<v1::$ListRequest>) -> Reply<v1::$ListResponse> {
                let (head, v1::$ListRequest { parent, page_size, page_token, stale_ok }) = Head::split(request);
                let wanted = (page_size, page_token.as_str(), stale_ok);
                let (page, revision) = self.list_adapters::<$type>(&head, &parent, wanted).await?;
                let Page { items, next_page_token, total_size } = page;
                Ok(Response::new(v1::$ListResponse { $many: items, next_page_token, total_size, revision }))
            }

            async fn $get(&self, request: Request<v1::$GetRequest>) -> Reply<v1::$type> {
                let (head, v1::$GetRequest { name, stale_ok }) = Head::split(request);
                Ok(Response::new(self.get_adapter::<$type>(&head, &name, stale_ok).await?))
            }

            async fn $create(&self, request: Request<v1::$CreateRequest>) -> Reply<v1::$CreateResponse> {
                let (head, v1::$CreateRequest { parent, $id, $one, etag, request_id, validate_only }) =
                    Head::split(request);
                let head = head.change(request_id, validate_only);
                let ($one, outcome) = self.create_adapter::<$type>(&head, (&parent, &$id, &etag), $one).await?;
                Ok(Response::new(v1::$CreateResponse { $one, outcome: Some(outcome) }))
            }

            async fn $update(&self, request: Request<v1::$UpdateRequest>) -> Reply<v1::$UpdateResponse> {
                let (head, v1::$UpdateRequest { $one, update_mask, request_id, validate_only $(, $force)? }) = Head::split(request);
                let head = head.change(request_id, validate_only)$(.forced($force))?;
                let ($one, outcome) = self.update_adapter::<$type>(&head, $one, update_mask.as_ref()).await?;
                Ok(Response::new(v1::$UpdateResponse { $one, outcome: Some(outcome) }))
            }

            async fn $delete(&self, request: Request<v1::$DeleteRequest>) -> Reply<v1::$DeleteResponse> {
                let (head, v1::$DeleteRequest { name, etag, request_id, validate_only $(, $force)? }) = Head::split(request);
                let head = head.change(request_id, validate_only)$(.forced($force))?;
                let outcome = self.delete_adapter::<$type>(&head, &name, &etag).await?;
                Ok(Response::new(v1::$DeleteResponse { outcome: Some(outcome) }))
            }

            async fn $move(&self, request: Request<v1::$MoveRequest>) -> Reply<v1::$MoveResponse> {
                let (head, v1::$MoveRequest { name, director, etag, request_id, validate_only }) = Head::split(request);
                let head = head.change(request_id, validate_only);
                let ($one, outcome) = self.move_home::<$type>(&head, (&name, &director, &etag)).await?;
                Ok(Response::new(v1::$MoveResponse { $one, outcome: Some(outcome) }))
            }

            async fn $rename(&self, request: Request<v1::$RenameRequest>) -> Reply<v1::$RenameResponse> {
                let (head, v1::$RenameRequest { name, new_id, etag, request_id, validate_only }) = Head::split(request);
                let head = head.change(request_id, validate_only);
                let ($one, outcome) = self.rename_adapter::<$type>(&head, (&name, &new_id, &etag)).await?;
                Ok(Response::new(v1::$RenameResponse { $one, outcome: Some(outcome) }))
            }

            $($also)*
        }
    };
}

adapter_service! {
    vnic_service_server::VnicService of Vnic { vnic, vnic_id, vnics }:
    list_vnics, ListVnicsRequest, ListVnicsResponse;
    get_vnic, GetVnicRequest;
    create_vnic, CreateVnicRequest, CreateVnicResponse;
    update_vnic, UpdateVnicRequest, UpdateVnicResponse;
    delete_vnic, DeleteVnicRequest, DeleteVnicResponse;
    move_vnic_home, MoveVnicHomeRequest, MoveVnicHomeResponse;
    rename_vnic, RenameVnicRequest, RenameVnicResponse;
    also {}
}

adapter_service! {
    vhba_service_server::VhbaService of Vhba { vhba, vhba_id, vhbas, force }:
    list_vhbas, ListVhbasRequest, ListVhbasResponse;
    get_vhba, GetVhbaRequest;
    create_vhba, CreateVhbaRequest, CreateVhbaResponse;
    update_vhba, UpdateVhbaRequest, UpdateVhbaResponse;
    delete_vhba, DeleteVhbaRequest, DeleteVhbaResponse;
    move_vhba_home, MoveVhbaHomeRequest, MoveVhbaHomeResponse;
    rename_vhba, RenameVhbaRequest, RenameVhbaResponse;
    also {
        async fn rescan_vhba(&self, request: Request<v1::RescanVhbaRequest>) -> Reply<v1::RescanVhbaResponse> {
            let (head, v1::RescanVhbaRequest { name }) = Head::split(request);
            let vhba = self.rescan_vhba(&head, &name).await?;
            Ok(Response::new(v1::RescanVhbaResponse { vhba: Some(vhba) }))
        }

        async fn test_duplicate_login(
            &self,
            request: Request<v1::TestDuplicateLoginRequest>,
        ) -> Reply<v1::TestDuplicateLoginResponse> {
            let (head, v1::TestDuplicateLoginRequest { name, director }) = Head::split(request);
            self.test_duplicate_login(&head, &name, &director).await.map(Response::new)
        }
    }
}
