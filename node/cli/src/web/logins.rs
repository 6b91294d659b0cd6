//! Sessions of browsers.
//!
//! A session has two secrets, and each call needs both. The cookie is hidden from scripts, but browsers send it to every
//! port of the host. The key is in the page's local storage, which belongs to one port.

use std::collections::VecDeque;

use http::HeaderMap;
use http::header::COOKIE;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use twinrail_security::{SESSION_LIFETIME, Secret, SessionToken};

use super::guard::authority;

const KEY_HEADER: &str = "x-twinrail-session";
/// For each user. A further login ends that user's oldest session.
const MAX_SESSIONS: usize = 32;

#[derive(Default)]
pub struct Logins {
    /// The unused link of a personal UI.
    link: Mutex<Option<Secret>>,
    sessions: Mutex<VecDeque<Entry>>,
}

struct Entry {
    secrets: [Secret; 2],
    login: Login,
    /// Dropping it ends the session's streams.
    _alive: watch::Sender<()>,
}

#[derive(Clone)]
pub struct Login {
    /// The cluster's session token. None in a personal UI.
    pub token: Option<String>,
    ends: Instant,
    alive: watch::Receiver<()>,
}

impl Login {
    fn user(&self) -> Option<&str> {
        SessionToken::user_of(self.token.as_ref()?)
    }

    pub async fn ended(mut self) {
        _ = timeout_at(self.ends, self.alive.changed()).await;
    }
}

/// The secret is in the fragment, so that neither logs nor link previews receive it.
pub fn link(url: &str, secret: &str) -> String {
    format!("{url}/#login={secret}")
}

impl Logins {
    pub fn create_link(&self, url: &str) -> String {
        let (text, secret) = Secret::generate();
        *self.link.lock() = Some(secret);
        link(url, &text)
    }

    pub fn redeem_link(&self, secret: &str) -> bool {
        self.link.lock().take_if(|it| *it == Secret::of(secret)).is_some()
    }

    /// Returns the `Set-Cookie` value and the key.
    pub fn begin(&self, token: Option<String>, headers: &HeaderMap, is_tls: bool) -> (String, String) {
        let ((cookie, first), (key, second)) = (Secret::generate(), Secret::generate());
        let (_alive, alive) = watch::channel(());
        let login = Login { token, ends: Instant::now() + SESSION_LIFETIME, alive };
        let mut sessions = self.sessions.lock();
        let mut own = 1;
        sessions.retain(|it| {
            let is_own = it.login.user() == login.user();
            own += usize::from(is_own);
            it.login.ends > Instant::now() && !(is_own && own > MAX_SESSIONS)
        });
        sessions.push_front(Entry { secrets: [first, second], login, _alive });
        let (name, age, secure) =
            (cookie_name(headers), SESSION_LIFETIME.as_secs(), if is_tls { "; Secure" } else { "" });
        (format!("{name}={cookie}; Path=/; Max-Age={age}; HttpOnly; SameSite=Strict{secure}"), key)
    }

    pub fn find(&self, headers: &HeaderMap) -> Option<Login> {
        let (secrets, sessions) = (secrets(headers)?, self.sessions.lock());
        let login = &sessions.iter().find(|it| it.secrets == secrets)?.login;
        (Instant::now() < login.ends).then(|| login.clone())
    }

    pub fn end(&self, headers: &HeaderMap) {
        let secrets = secrets(headers);
        self.sessions.lock().retain(|it| Some(it.secrets) != secrets);
    }
}

/// Includes the port, so that the UIs of several clusters can share a host.
fn cookie_name(headers: &HeaderMap) -> String {
    format!("twinrail-{}", authority(headers).and_then(|it| it.port_u16()).unwrap_or_default())
}

fn secrets(headers: &HeaderMap) -> Option<[Secret; 2]> {
    // Cookies of other programs on the host need not be ASCII.
    let (cookies, prefix) = (String::from_utf8_lossy(headers.get(COOKIE)?.as_bytes()), cookie_name(headers) + "=");
    let cookie = cookies.split(';').find_map(|it| it.trim().strip_prefix(&prefix))?;
    Some([cookie, headers.get(KEY_HEADER)?.to_str().ok()?].map(Secret::of))
}
