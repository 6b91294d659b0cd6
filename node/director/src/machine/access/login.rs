//! The unused login tokens that this director has created. No other director knows them, so each works only once.

use parking_lot::Mutex;
use twinrail_security::{Seconds, Secret, TOKEN_LIFETIME};

use super::permission::Permission;

/// Holds at most one token for each user.
#[derive(Default)]
pub struct Logins(Mutex<Vec<Login>>);

pub struct Login {
    pub user: Permission,
    /// None: root.
    pub creator: Option<Permission>,
    secret: Secret,
    ends: Seconds,
}

impl Logins {
    /// Returns the token and its expiry time.
    pub fn create(&self, user: Permission, creator: Option<Permission>, now: Seconds) -> (String, Seconds) {
        let ((text, secret), ends) = (Secret::generate(), now + TOKEN_LIFETIME.as_secs());
        let mut unused = self.0.lock();
        unused.retain(|it| it.ends >= now && it.user.key != user.key);
        unused.push(Login { user, creator, secret, ends });
        (text, ends)
    }

    pub fn revoke_all(&self) {
        self.0.lock().clear();
    }

    pub fn redeem(&self, text: &str, now: Seconds) -> Option<Login> {
        let (secret, mut unused) = (Secret::of(text), self.0.lock());
        let at = unused.iter().position(|it| it.secret == secret && it.ends >= now)?;
        Some(unused.swap_remove(at))
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{KeyId, Name};

    use super::*;

    #[test]
    fn only_the_newest_token_of_a_user_works_once_and_in_time() {
        let logins = Logins::default();
        let user = Permission::new(Name::new("anna").unwrap(), KeyId([1; 16]), &[]);
        let [(older, _), (newer, ends)] = [0, 0].map(|now| logins.create(user.clone(), None, now));
        let attempts = [(&older, 0), (&newer, ends + 1), (&newer, ends), (&newer, ends)];
        assert_eq!(attempts.map(|(text, now)| logins.redeem(text, now).is_some()), [false, false, true, false]);
    }
}
