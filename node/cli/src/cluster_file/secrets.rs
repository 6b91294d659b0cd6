//! The CHAP secrets that a cluster file names. A secret's file is read only if the cluster does not know its user yet.

use std::path::PathBuf;

use twinrail_security::files::read_secret;

use super::entries::{Chap, San, Secrets};

/// Reads the secrets and removes their paths from `san`, so that it can be compared with the cluster's SAN.
pub fn take_secrets(san: &mut San, before: Option<&San>) -> Result<Secrets, String> {
    let mut secrets = Secrets::default();
    match (&san.chap_user, san.chap_secret_file.take()) {
        (None, Some(_)) => return Err("chap_secret_file: chap_user must also be set".to_owned()),
        (None, None) => {}
        (Some(user), file) => {
            secrets.common = secret("chap_", user, file, before.and_then(|it| it.chap_user.as_ref()))?;
        }
    }
    if let Some(Chap { user, secret_file }) = &mut san.target_chap {
        let known = before.and_then(|it| Some(&it.target_chap.as_ref()?.user));
        secrets.target = secret("target_chap.", user, secret_file.take(), known)?;
    }
    for (wwpn, Chap { user, secret_file }) in &mut san.vhba_chap {
        let known = before.and_then(|it| Some(&it.vhba_chap.get(wwpn)?.user));
        secrets.vhbas.insert(*wwpn, secret(&format!("vhba_chap.\"{wwpn}\"."), user, secret_file.take(), known)?);
    }
    Ok(secrets)
}

/// Returns an empty string if the cluster already has the secret. `at` is the key prefix for error messages.
fn secret(at: &str, user: &String, file: Option<PathBuf>, known: Option<&String>) -> Result<String, String> {
    match file {
        _ if known == Some(user) => Ok(String::new()),
        None => Err(format!("{at}user: the cluster does not know the secret of {user:?}; set {at}secret_file")),
        Some(file) => {
            read_secret(&file).map_err(|error| format!("{at}secret_file: cannot read {}: {error}", file.display()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");

    fn read(wanted: &str, before: &str) -> Result<Vec<String>, String> {
        let san = |text: &str| toml::from_str::<San>(&text.replace("FILE", &format!("{FILE:?}"))).unwrap();
        let Secrets { common, target, vhbas } = take_secrets(&mut san(wanted), Some(&san(before)))?;
        Ok([common, target].into_iter().chain(vhbas.into_values()).filter(|it| !it.is_empty()).collect())
    }

    #[test]
    fn a_secret_is_read_where_the_cluster_does_not_know_it() {
        for at in ["chap_", "target_chap.", "vhba_chap.5001438000000001."] {
            let (anna, bert) = (format!("{at}user = 'anna'"), format!("{at}user = 'bert'"));
            let with_file = format!("{anna}\n{at}secret_file = FILE");
            assert_eq!(read(&anna, &anna), Ok(Vec::new()));
            assert_eq!(read(&with_file, &anna), Ok(Vec::new()));
            assert_eq!(read(&with_file, ""), Ok(vec!["[package]".to_owned()]));
            assert!(read(&anna, "").unwrap_err().contains("does not know the secret of \"anna\""));
            assert!(read(&bert, &anna).unwrap_err().contains("the secret of \"bert\""));
        }
        assert!(read("chap_secret_file = FILE", "").unwrap_err().contains("chap_user must also be set"));
    }
}
