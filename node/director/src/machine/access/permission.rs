//! The permission that a user needs for a call. It is checked on arrival, and again against the state that answers the
//! call. A committed revocation therefore applies to every change and linearizable read, on any director.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{KeyId, Name, Role, User};
use twinrail_raft_store::state::State;
use twinrail_security::{Fingerprint, now};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Permission {
    /// As the certificate says.
    pub user: Name,
    pub key: KeyId,
    /// `key` is the hash of an API token.
    #[serde(default)]
    pub is_token: bool,
    /// One of them is enough.
    pub roles: Vec<Role>,
    /// A call with several changes also needs one role of each entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further_roles: Vec<Vec<Role>>,
    /// The CA that signed the caller's session token. Only the director that received the call checks it.
    #[serde(skip)]
    pub session_ca: Option<Fingerprint>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Denial {
    #[error("the certificate of user '{0}' was revoked: the user was deleted or was issued a newer certificate")]
    Revoked(Name),
    #[error("permission denied: user '{user}' needs one of the roles {}", words(needs))]
    Role { user: Name, needs: Vec<Role> },
    #[error("the session was revoked, because the cluster's CA was replaced: log in again")]
    RetiredCa,
    #[error("the API token is unknown, was deleted, or has expired")]
    InvalidToken,
}

fn words(roles: &[Role]) -> String {
    roles.iter().map(Role::to_string).collect::<Vec<_>>().join(", ")
}

impl Permission {
    /// For a user with this certificate key.
    pub fn new(user: Name, key: KeyId, roles: &[Role]) -> Self {
        Self { user, key, is_token: false, roles: roles.to_vec(), further_roles: Vec::new(), session_ca: None }
    }

    pub fn check<'a>(&self, state: &'a State) -> Result<&'a User, Denial> {
        let user = if self.is_token {
            let valid = state.api_token(self.key).filter(|(_, (_, token))| now() < token.expires / 1_000);
            valid.map(|(user, _)| user).ok_or(Denial::InvalidToken)?
        } else {
            state.user_with(self.key, &self.user).ok_or_else(|| Denial::Revoked(self.user.clone()))?
        };
        let mut needs = std::iter::once(&self.roles).chain(&self.further_roles);
        match needs.find(|roles| !roles.iter().any(|role| user.roles.contains(role))) {
            None => Ok(user),
            Some(roles) => Err(Denial::Role { user: user.name.clone(), needs: roles.clone() }),
        }
    }
}
