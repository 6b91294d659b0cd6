//! Users. A key or an API token belongs to at most one user.

use twinrail_proto::domain::{ApiToken, KeyId, Name, Revision, User};

use super::checks::invalid;
use crate::state::Rejection;
use crate::state::draft::Draft;

const MAX_TOKENS: usize = 8;

pub(super) fn create(draft: &mut Draft<'_>, user: &User) -> Result<(), Rejection> {
    draft.create(User { key: None, tokens: Default::default(), ..user.clone() })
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

pub(super) fn create_token(draft: &mut Draft<'_>, user: &Name, name: &Name, token: ApiToken) -> Result<(), Rejection> {
    if draft.all::<User>().any(|other| other.token_with(token.hash).is_some()) {
        return Err(invalid("hash", "this token is already registered; generate a new one".to_owned()));
    }
    let tokens = &mut draft.edit::<User>(user)?.tokens;
    if tokens.contains_key(name) {
        return Err(invalid("token_id", format!("user '{user}' already has a token '{name}'")));
    }
    if tokens.len() >= MAX_TOKENS {
        return Err(invalid("token_id", format!("user '{user}' already has {MAX_TOKENS} tokens; delete one first")));
    }
    tokens.insert(name.clone(), token);
    Ok(())
}

pub(super) fn delete_token(draft: &mut Draft<'_>, user: &Name, name: &Name) -> Result<(), Rejection> {
    let removed = draft.edit::<User>(user)?.tokens.remove(name);
    removed.map(drop).ok_or_else(|| invalid("token_id", format!("user '{user}' has no token '{name}'")))
}
