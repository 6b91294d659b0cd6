//! Users. A key belongs to at most one user.

use twinrail_proto::domain::{KeyId, Name, Revision, User};

use super::checks::invalid;
use crate::state::Rejection;
use crate::state::draft::Draft;

pub(super) fn create(draft: &mut Draft<'_>, user: &User) -> Result<(), Rejection> {
    draft.create(User { key: None, ..user.clone() })
}

pub(super) fn update(draft: &mut Draft<'_>, user: &User, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<User>(&user.name, if_match)?;
    draft.edit::<User>(&user.name)?.roles.clone_from(&user.roles);
    Ok(())
}

pub(super) fn set_key(draft: &mut Draft<'_>, name: &Name, key: KeyId) -> Result<(), Rejection> {
    if let Some(other) = draft.all::<User>().find(|it| it.key == Some(key) && it.name != *name) {
        return Err(invalid(
            "public_key",
            format!("the key already belongs to user '{}'; generate a new key", other.name),
        ));
    }
    draft.edit::<User>(name)?.key = Some(key);
    Ok(())
}
