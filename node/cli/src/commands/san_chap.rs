//! The CHAP settings of a SAN on the command line. Secrets come from files, because others can see a command line.

use std::path::{Path, PathBuf};

use clap::Args;
use twinrail_proto::domain::Wwn;
use twinrail_proto::grpc::v1;
use twinrail_security::files::read_secret;

use crate::failure::Failure;
use crate::spec::{Words, each};

#[derive(Args, Debug, Default)]
pub struct ChapSettings {
    /// iSCSI: CHAP user name with which directors log in to the array.
    #[arg(long, value_name = "USER", requires = "chap_secret_file")]
    chap_user: Option<String>,
    /// iSCSI: file whose first line is the secret for --chap-user.
    #[arg(long, value_name = "FILE", requires = "chap_user")]
    chap_secret_file: Option<PathBuf>,
    /// iSCSI: remove all CHAP credentials, including mutual and per-vHBA credentials.
    #[arg(long, conflicts_with_all = ["chap_user", "target_chap_user", "vhba_chap"])]
    no_chap: bool,
    /// iSCSI: user name with which the array must authenticate itself (mutual CHAP).
    #[arg(long, value_name = "USER", requires = "target_chap_secret_file")]
    target_chap_user: Option<String>,
    /// iSCSI: file whose first line is the secret for --target-chap-user.
    #[arg(long, value_name = "FILE", requires = "target_chap_user")]
    target_chap_secret_file: Option<PathBuf>,
    /// iSCSI: disable mutual CHAP.
    #[arg(long, conflicts_with = "target_chap_user")]
    no_target_chap: bool,
    /// iSCSI: CHAP credentials for one vHBA, such as 50:01:43:80:00:00:00:01,user=db,secret-file=db.secret
    /// (repeatable).
    #[arg(long, value_name = "WWPN,user=USER,secret-file=FILE")]
    vhba_chap: Vec<String>,
    /// iSCSI: remove a vHBA's own CHAP credentials, so that it uses the SAN's (repeatable).
    #[arg(long, value_name = "WWPN")]
    remove_vhba_chap: Vec<Wwn>,
}

impl ChapSettings {
    pub fn write_into(self, san: &mut v1::San) -> Result<(), Failure> {
        if self.no_chap {
            san.chap = None;
            san.vhba_chap.clear();
        }
        if self.no_chap || self.no_target_chap {
            san.target_chap = None;
        }
        if let Some((user, file)) = self.chap_user.zip(self.chap_secret_file) {
            san.chap = Some(read_chap("--chap-secret-file", user, &file)?);
        }
        if let Some((user, file)) = self.target_chap_user.zip(self.target_chap_secret_file) {
            san.target_chap = Some(read_chap("--target-chap-secret-file", user, &file)?);
        }
        for wwpn in self.remove_vhba_chap {
            if san.vhba_chap.remove(&wwpn.to_string()).is_none() {
                return Err(Failure::Usage(format!(
                    "--remove-vhba-chap {wwpn}: this vHBA has no CHAP user of its own"
                )));
            }
        }
        for (wwpn, user, file) in each(&self.vhba_chap, |it| vhba_chap(it))? {
            san.vhba_chap.insert(wwpn.to_string(), read_chap("--vhba-chap", user, &file)?);
        }
        Ok(())
    }
}

/// An empty secret has the exit code of a secret that the cluster refuses.
pub fn read_chap(option: &str, user: String, file: &Path) -> Result<v1::Chap, Failure> {
    let secret = read_secret(file).map_err(|error| {
        let failure = if error.kind() == std::io::ErrorKind::UnexpectedEof { Failure::Stopped } else { Failure::Usage };
        failure(format!("{option} {}: {error}", file.display()))
    })?;
    Ok(v1::Chap { user, secret })
}

/// Errors do not quote the input, because the user may have typed the secret into it.
fn vhba_chap(text: &str) -> Result<(Wwn, String, PathBuf), String> {
    let read = || {
        let mut parts = text.split(',');
        let words = Words::new(parts.next()?, parts, &["user", "secret-file"]).ok()?;
        Some((words.get("user")?.to_owned(), words.get("secret-file")?.into(), words.name))
    };
    let form = "--vhba-chap takes WWPN,user=USER,secret-file=FILE; the secret is the first line of that file";
    let (user, file, wwpn) = read().ok_or(form)?;
    Ok((wwpn.parse().map_err(|error| format!("--vhba-chap: {error}"))?, user, file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_secret_is_a_refusal_and_a_missing_file_a_mistake() {
        let read = |file: &str| read_chap("--chap-secret-file", "u".into(), file.as_ref());
        assert!(matches!(read("/dev/null"), Err(Failure::Stopped(_))));
        assert!(matches!(read("/dev/null/none"), Err(Failure::Usage(_))));
    }

    #[test]
    fn a_secret_that_was_typed_is_not_repeated() {
        for text in ["user=db,secret=hunter2hunter2", "user=db,hunter2hunter2", "hunter2=hunter2"] {
            let said = vhba_chap(&format!("50:01:43:80:00:00:00:01,{text}")).unwrap_err();
            assert!(said.contains("secret-file=FILE") && !said.contains("hunter2"), "{said}");
        }
    }
}
