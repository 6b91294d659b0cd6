//! Locates the user's key and certificate.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use twinrail_security::Credentials;

const VARIABLE: &str = "TWINRAIL_CREDENTIALS";

/// The directory given by the option or the environment.
fn named(option: Option<&Path>) -> Option<PathBuf> {
    option.map(Path::to_owned).or_else(|| std::env::var_os(VARIABLE).filter(|it| !it.is_empty()).map(PathBuf::from))
}

pub fn usual_folder() -> Option<PathBuf> {
    Some(std::env::home_dir()?.join(".config/twinrail"))
}

/// Returns `None` if no directory is given and the default directory has no key. A read error is reported only when a
/// connection needs the credentials.
pub fn find(option: Option<&Path>) -> Option<Result<Arc<Credentials>, String>> {
    let folder = named(option).or_else(|| usual_folder().filter(|it| Credentials::exist_in(it)))?;
    Some(Credentials::read(&folder).map(Arc::new).map_err(|error| error.to_string()))
}
