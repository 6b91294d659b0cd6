//! The five standard methods (AIP-131 to 135) and rename, written once. Services differ in their message names, and in
//! what the responding director adds to the replicated state.

/// Implements a service whose resource has the standard methods. `Message + method`: that method of `Api` adds to each message that
/// is read. `[function]` prepares each message that is written. What follows `also` is put into the same `impl`.
macro_rules! standard_service {
    (
        $module:ident::$service:ident of $type:ident $([$prepare:ident])?:
        $list:ident, $ListRequest:ident, $ListResponse:ident { $many:ident };
        $get:ident, $GetRequest:ident, $Message:ident $(+ $add:ident)?;
        $create:ident, $CreateRequest:ident { $id:ident, $one:ident }, $CreateResponse:ident;
        $update:ident, $UpdateRequest:ident $({ $force:ident })?, $UpdateResponse:ident;
        $delete:ident, $DeleteRequest:ident, $DeleteResponse:ident;
        $rename:ident, $RenameRequest:ident, $RenameResponse:ident;
        also { $($also:tt)* }
    ) => {
        #[tonic::async_trait]
        impl v1::$module::$service for $crate::api::Api {
            async fn $list(&self, request: Request<v1::$ListRequest>) -> Reply<v1::$ListResponse> {
                let (head, v1::$ListRequest { page_size, page_token, stale_ok }) = Head::split(request);
                let (page, revision) = self.list::<$type>(&head, (page_size, &page_token, stale_ok)).await?;
                let Page { items, next_page_token, total_size } = page;
                $(let items = items.into_iter().map(|it| self.$add(it)).collect();)?
                Ok(Response::new(v1::$ListResponse { $many: items, next_page_token, total_size, revision }))
            }

            async fn $get(&self, request: Request<v1::$GetRequest>) -> Reply<v1::$Message> {
                let (head, v1::$GetRequest { name, stale_ok }) = Head::split(request);
                let message = self.get::<$type>(&head, &name, stale_ok).await?;
                $(let message = self.$add(message);)?
                Ok(Response::new(message))
            }

            async fn $create(&self, request: Request<v1::$CreateRequest>) -> Reply<v1::$CreateResponse> {
                let (head, v1::$CreateRequest { $id, $one, request_id, validate_only }) = Head::split(request);
                let head = head.change(request_id, validate_only);
                $(let $one = $prepare($one).await?;)?
                let ($one, outcome) = self.create::<$type>(&head, &$id, $one).await?;
                Ok(Response::new(v1::$CreateResponse { $one, outcome: Some(outcome) }))
            }

            async fn $update(&self, request: Request<v1::$UpdateRequest>) -> Reply<v1::$UpdateResponse> {
                let (head, v1::$UpdateRequest { $one, update_mask, request_id, validate_only $(, $force)? }) = Head::split(request);
                let head = head.change(request_id, validate_only)$(.forced($force))?;
                $(let $one = $prepare($one).await?;)?
                let ($one, outcome) = self.update::<$type>(&head, $one, update_mask.as_ref()).await?;
                Ok(Response::new(v1::$UpdateResponse { $one, outcome: Some(outcome) }))
            }

            async fn $delete(&self, request: Request<v1::$DeleteRequest>) -> Reply<v1::$DeleteResponse> {
                let (head, v1::$DeleteRequest { name, etag, request_id, validate_only }) = Head::split(request);
                let head = head.change(request_id, validate_only);
                let outcome = self.delete::<$type>(&head, &name, &etag).await?;
                Ok(Response::new(v1::$DeleteResponse { outcome: Some(outcome) }))
            }

            async fn $rename(&self, request: Request<v1::$RenameRequest>) -> Reply<v1::$RenameResponse> {
                let (head, v1::$RenameRequest { name, new_id, etag, request_id, validate_only }) = Head::split(request);
                let head = head.change(request_id, validate_only);
                let ($one, outcome) = self.rename::<$type>(&head, (&name, &new_id, &etag)).await?;
                Ok(Response::new(v1::$RenameResponse { $one, outcome: Some(outcome) }))
            }

            $($also)*
        }
    };
}

pub(super) use standard_service;
