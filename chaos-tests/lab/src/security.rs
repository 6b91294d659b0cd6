//! The keys of a secure lab. It makes the CA itself, as an organisation with its own CA would, and certifies its servers
//! and its operator with it. So machines can start in any order, and a director that loses its store keeps the CA.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use twinrail_proto::domain::Name;
use twinrail_security::{Authority, Connector, Credentials, Kind, LIFETIME, Principal, PrivateKey, Trust, files, now};

use super::config::CLUSTER;
use super::layout::MachineKind;
use super::{Lab, Layout};

/// Of the backups of a lab.
pub const PASSPHRASE: &str = "the lab's passphrase";

/// In the run folder.
const CA: &str = "ca";
const OPERATOR: &str = "operator";
/// Not `passphrase`: every director would spend a second of CPU time on encrypting its first backup.
const PASSPHRASE_FILE: &str = "operator-passphrase";

pub fn ca_folder(run_dir: &Path) -> PathBuf {
    run_dir.join(CA)
}

pub fn ca_folder_of(layout: &Layout, run_dir: &Path, director: &str) -> PathBuf {
    if layout.separate_cas { run_dir.join(format!("{CA}-{director}")) } else { ca_folder(run_dir) }
}

pub fn socket(run_dir: &Path, director: &str) -> PathBuf {
    run_dir.join(format!("{director}.sock"))
}

/// Before anything starts. The operator has a director's certificate, so no user has to be created for it.
pub(super) fn prepare(layout: &Layout, run_dir: &Path) -> Result<()> {
    let authority = Authority::generate(CLUSTER)?;
    authority.write(&ca_folder(run_dir))?;
    for director in layout.director_names().iter().filter(|_| layout.separate_cas) {
        authority.write(&ca_folder_of(layout, run_dir, director))?;
    }
    files::write(run_dir, PASSPHRASE_FILE, PASSPHRASE.as_bytes())?;
    certify(&ca_folder(run_dir), &run_dir.join(OPERATOR), principal(CLUSTER, Kind::Director, OPERATOR)?)
}

/// The environment of all programs on a machine.
pub(super) fn variables(
    layout: &Layout,
    run_dir: &Path,
    machine: &str,
    kind: MachineKind,
) -> Vec<(&'static str, OsString)> {
    if !layout.secure {
        return Vec::new();
    }
    let mut variables = vec![
        ("TWINRAIL_CREDENTIALS", run_dir.join(OPERATOR).into()),
        ("TWINRAIL_PASSPHRASE_FILE", run_dir.join(PASSPHRASE_FILE).into()),
    ];
    if matches!(kind, MachineKind::Director { .. }) {
        variables.push(("TWINRAIL_ENDPOINT", format!("unix://{}", socket(run_dir, machine).display()).into()));
    }
    variables
}

/// Gives the server of this configuration a key, if it is secure and has none.
pub fn certify_server(run_dir: &Path, configuration: &toml::Table) -> Result<()> {
    let text = |key: &str| configuration.get(key).and_then(toml::Value::as_str);
    let (Some(cluster), Some(name), Some(state_dir)) = (text("cluster"), text("name"), text("state_dir")) else {
        return Ok(());
    };
    let folder = Path::new(state_dir).join("security");
    if configuration.get("security").is_none_or(|security| security.get("insecure").is_some())
        || Credentials::exist_in(&folder)
    {
        return Ok(());
    }
    certify(&ca_folder(run_dir), &folder, principal(cluster, Kind::Server, name)?)
}

fn principal(cluster: &str, kind: Kind, name: &str) -> Result<Principal> {
    Ok(Principal { cluster: cluster.to_owned(), kind, name: Name::new(name)? })
}

fn certify(ca: &Path, folder: &Path, principal: Principal) -> Result<()> {
    let (authority, key) = (Authority::read(ca)?.context("the lab has no CA")?, PrivateKey::generate()?);
    let certificate = authority.issue(&principal, &key.public(), &[], now(), LIFETIME)?;
    Credentials::create(folder, &authority.certificate_pem(), key, &certificate.pem())?;
    Ok(())
}

/// With the credentials in this folder.
pub fn connector(folder: &Path) -> Result<Connector> {
    Ok(Connector::new(Trust::Client(Arc::new(Credentials::read(folder)?)))?)
}

impl Lab {
    /// The credentials with which commands on servers call directors.
    pub fn operator(&self) -> PathBuf {
        self.run_dir().join(OPERATOR)
    }

    /// Creates a user through a director, and returns the folder of its credentials.
    pub fn create_user(&self, director: &str, name: &str, role: &str) -> Result<PathBuf> {
        let folder = self.run_dir().join(format!("user-{name}"));
        let certify = format!("user certificate {name} --dir {}", folder.display());
        self.cli(director)?.run_all([format!("user create {name} --role {role}"), certify])?;
        Ok(folder)
    }
}
