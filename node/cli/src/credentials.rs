//! Locates the user's key and certificate, or API token.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use twinrail_security::{Credentials, Fingerprint, Trust, api_token, files};

const VARIABLE: &str = "TWINRAIL_CREDENTIALS";
const TOKEN_VARIABLE: &str = "TWINRAIL_TOKEN";
const TOKEN_FILE: &str = "token";

#[derive(Clone)]
pub enum Login {
    Certificate(Arc<Credentials>),
    Token { secret: String, ca_file: PathBuf },
}

impl Login {
    pub fn trust(&self) -> Result<Trust, String> {
        match self {
            Self::Certificate(credentials) => Ok(Trust::Client(credentials.clone())),
            Self::Token { ca_file, .. } => {
                let pem = std::fs::read_to_string(ca_file).map_err(|error| {
                    format!("an API token needs the cluster's CA certificate in {}: {error}", ca_file.display())
                })?;
                Fingerprint::of_pem(&pem).map(Trust::Joining).map_err(|error| error.to_string())
            }
        }
    }

    /// Refuses a connection on which a token would be exposed, or ignored.
    pub fn check(&self, is_private: bool) -> Result<(), String> {
        let Self::Token { secret, .. } = self else { return Ok(()) };
        if !secret.starts_with(api_token::PREFIX) || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!("an API token is one word that begins with {}", api_token::PREFIX));
        }
        if is_private { Ok(()) } else { Err("an API token is sent only to an https endpoint".to_owned()) }
    }
}

/// The directory given by the option or the environment.
fn named(option: Option<&Path>) -> Option<PathBuf> {
    option.map(Path::to_owned).or_else(|| std::env::var_os(VARIABLE).filter(|it| !it.is_empty()).map(PathBuf::from))
}

pub fn usual_folder() -> Option<PathBuf> {
    Some(std::env::home_dir()?.join(".config/twinrail"))
}

/// Returns `None` if no directory is given and the default directory has no key. A read error is reported only when a
/// connection needs the credentials.
pub fn find(option: Option<&Path>) -> Option<Result<Login, String>> {
    if let Some(token) = named(option).or_else(usual_folder).and_then(|folder| find_token(&folder)) {
        return Some(Ok(token));
    }
    let folder = named(option).or_else(|| usual_folder().filter(|it| Credentials::exist_in(it)))?;
    Some(Credentials::read(&folder).map(Arc::new).map(Login::Certificate).map_err(|error| error.to_string()))
}

/// The variable precedes a certificate, which precedes the file. A value of another form may be a script's join token.
fn find_token(folder: &Path) -> Option<Login> {
    let variable = std::env::var(TOKEN_VARIABLE).ok().filter(|text| text.contains(api_token::PREFIX));
    let file = || std::fs::read_to_string(folder.join(TOKEN_FILE)).ok().filter(|_| !Credentials::exist_in(folder));
    let secret = variable.or_else(file)?.trim_start_matches('\u{feff}').trim().to_owned();
    Some(Login::Token { secret, ca_file: folder.join(files::CA_CERTIFICATE) })
}
