//! Deletion of resources that others can refer to. It is refused while a reference exists.

use twinrail_proto::domain::{
    AccessList, Lan, Pool, QosPolicy, ResourceKey, ResourceKind, Revision, San, Template, User,
};

use super::checks::check_unused;
use super::{directors, profiles, servers};
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::stored_resource::StoredResource;

pub(super) fn delete(draft: &mut Draft<'_>, key: &ResourceKey, if_match: Option<Revision>) -> Result<(), Rejection> {
    match key.kind {
        ResourceKind::Director => directors::delete(draft, &key.name, if_match),
        ResourceKind::Server => servers::delete(draft, &key.name, if_match),
        ResourceKind::Profile => profiles::delete(draft, &key.name, if_match),
        ResourceKind::Failover => Err(Rejection::NotDeletable { key: key.clone() }),
        ResourceKind::Lan => remove_unused::<Lan>(draft, key, if_match),
        ResourceKind::San => remove_unused::<San>(draft, key, if_match),
        ResourceKind::Pool => remove_unused::<Pool>(draft, key, if_match),
        ResourceKind::QosPolicy => remove_unused::<QosPolicy>(draft, key, if_match),
        ResourceKind::Template => remove_unused::<Template>(draft, key, if_match),
        ResourceKind::User => remove_unused::<User>(draft, key, if_match),
        ResourceKind::AccessList => remove_unused::<AccessList>(draft, key, if_match),
    }
}

fn remove_unused<T: StoredResource>(
    draft: &mut Draft<'_>,
    key: &ResourceKey,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<T>(&key.name, if_match)?;
    check_unused(draft, key)?;
    draft.remove::<T>(&key.name);
    Ok(())
}
