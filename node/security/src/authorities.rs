//! The CAs of a director: one, or two while the first is being replaced.
//!
//! | step | the directors' certificates, rail keys and tokens | other certificates | trusted |
//! |---|---|---|---|
//! | `Trust` | old | old | both |
//! | `Reissue` | old | new | both |
//! | `Switch` | new | new | both |
//! | `Retire` | new | new | new |
//!
//! One file has the new CA and the step, so each step is atomic. `ca.crt` and `ca.key` change only at the end.

use std::path::Path;
use std::sync::Arc;

use twinrail_proto::domain::CaStep;

use crate::certificate::ALSO_TRUSTED;
use crate::{Authority, Certificate, SecurityError, files};

/// Precedes the new CA, and is followed by the number of the step.
const STEP_LINE: &str = "# New CA, at step ";

#[derive(Clone)]
pub struct Authorities {
    current: Arc<Authority>,
    /// Its step is never `Retire`.
    next: Option<(Arc<Authority>, CaStep)>,
}

impl From<Arc<Authority>> for Authorities {
    fn from(current: Arc<Authority>) -> Self {
        Self { current, next: None }
    }
}

impl Authorities {
    /// The CA of the director's own certificate, rail keys and tokens.
    pub fn presenting(&self) -> &Arc<Authority> {
        self.next_from(CaStep::Switch).unwrap_or(&self.current)
    }

    /// The CA of new certificates for servers and users.
    pub fn issuing(&self) -> &Arc<Authority> {
        self.next_from(CaStep::Reissue).unwrap_or(&self.current)
    }

    pub fn newest(&self) -> &Arc<Authority> {
        self.next_from(CaStep::Trust).unwrap_or(&self.current)
    }

    /// The CA that is trusted besides the presenting one.
    pub fn other(&self) -> Option<&Arc<Authority>> {
        self.next.as_ref().map(|(next, step)| if *step >= CaStep::Switch { &self.current } else { next })
    }

    /// The presenting CA comes first.
    pub fn trusted(&self) -> impl Iterator<Item = &Arc<Authority>> {
        std::iter::once(self.presenting()).chain(self.other())
    }

    /// Those that users must trust. They learn of the new CA only when it can issue their certificates.
    pub(crate) fn for_users(&self) -> impl Iterator<Item = &Arc<Authority>> {
        self.trusted().take(if self.step() >= CaStep::Reissue { 2 } else { 1 })
    }

    pub fn has_issued(&self, certificate: &Certificate) -> bool {
        self.trusted().any(|authority| authority.has_issued(certificate))
    }

    /// The step that has been reached with [`Self::newest`].
    pub fn step(&self) -> CaStep {
        self.next.as_ref().map_or(CaStep::Retire, |(_, step)| *step)
    }

    fn next_from(&self, first: CaStep) -> Option<&Arc<Authority>> {
        self.next.as_ref().filter(|(_, step)| *step >= first).map(|(next, _)| next)
    }

    /// At this step of a rotation to `next`.
    pub fn with_next(&self, next: Arc<Authority>, step: CaStep) -> Self {
        match step {
            CaStep::Retire => next.into(),
            _ => Self { current: Arc::clone(&self.current), next: Some((next, step)) },
        }
    }

    pub fn without_next(&self) -> Self {
        Arc::clone(&self.current).into()
    }

    /// A server's `ca.crt`.
    pub fn server_pem(&self) -> String {
        bundle(self.trusted())
    }

    /// A user's `ca.crt`.
    pub fn user_pem(&self) -> String {
        bundle(self.for_users())
    }

    /// `None`: the directory has no key.
    pub fn read(folder: &Path) -> Result<Option<Self>, SecurityError> {
        let has_next = folder.join(files::NEXT_CA).exists();
        let next = has_next.then(|| files::read(folder, files::NEXT_CA, read_next)).transpose()?;
        // The other files may be half replaced.
        if let Some((next, CaStep::Retire)) = next {
            return Ok(Some(next.into()));
        }
        Ok(Authority::read(folder)?.map(|current| Self { current: current.into(), next }))
    }

    pub fn write(&self, folder: &Path) -> Result<(), SecurityError> {
        let stored = Authority::read(folder).ok().flatten();
        if stored.is_none_or(|stored| stored.fingerprint() != self.current.fingerprint()) {
            self.current.write(folder)?;
        }
        match &self.next {
            Some((next, step)) => files::write(folder, files::NEXT_CA, next_text(next, *step).as_bytes()),
            None => files::remove(folder, files::NEXT_CA),
        }
    }

    /// Like [`Self::write`] for the last step. It destroys the old key, and remembers that it was retired.
    pub fn write_retiring(&self, former: &Self, folder: &Path) -> Result<(), SecurityError> {
        let retired = format!("{}{}\n", read_retired(folder), former.current.key_id());
        files::write(folder, files::RETIRED_CAS, retired.as_bytes())?;
        files::write(folder, files::NEXT_CA, next_text(&self.current, CaStep::Retire).as_bytes())?;
        files::remove(folder, files::CA_KEY)?;
        self.write(folder)
    }

    /// Whether this director uses the key of that CA, or has retired it.
    pub fn has_used(&self, authority: &Authority, folder: &Path) -> bool {
        let key = authority.key_id();
        self.trusted().any(|own| own.key_id() == key) || read_retired(folder).contains(&key.to_string())
    }

    /// The CAs with their keys, in clear text.
    pub fn backup(&self) -> Vec<u8> {
        let next = self.next.as_ref().map(|(next, step)| next_text(next, *step)).unwrap_or_default();
        (self.current.secret_pem() + &next).into_bytes()
    }

    pub fn from_backup(file: &[u8]) -> Result<Self, SecurityError> {
        let text = String::from_utf8_lossy(file);
        let (current, next) = text.split_at(text.find(STEP_LINE).unwrap_or(text.len()));
        let next = (!next.is_empty()).then(|| read_next(next)).transpose()?;
        Ok(Self { current: Authority::from_secret_pem(current)?.into(), next })
    }
}

fn bundle<'a>(authorities: impl Iterator<Item = &'a Arc<Authority>>) -> String {
    authorities.map(|authority| authority.certificate_pem()).collect::<Vec<_>>().join(ALSO_TRUSTED)
}

fn next_text(next: &Authority, step: CaStep) -> String {
    format!("{STEP_LINE}{}\n{}", step.number(), next.secret_pem())
}

fn read_next(text: &str) -> Result<(Arc<Authority>, CaStep), SecurityError> {
    let number = text.lines().next().and_then(|line| line.strip_prefix(STEP_LINE)?.parse().ok());
    let step = number.and_then(CaStep::from_number).ok_or(SecurityError::NoStep)?;
    Ok((Authority::from_secret_pem(text)?.into(), step))
}

fn read_retired(folder: &Path) -> String {
    std::fs::read_to_string(folder.join(files::RETIRED_CAS)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(authorities: &Authorities) -> (String, String, CaStep) {
        (authorities.server_pem(), authorities.issuing().secret_pem(), authorities.step())
    }

    #[test]
    fn each_step_survives_a_restart_and_a_backup_and_the_last_destroys_the_old_key() {
        let folder = tempfile::tempdir().unwrap();
        let [old, new] = ["lab", "lab"].map(|cluster| Arc::new(Authority::generate(cluster).unwrap()));
        let before = Authorities::from(Arc::clone(&old));
        for step in CaStep::ALL {
            let at_step = before.with_next(Arc::clone(&new), step);
            match step {
                CaStep::Retire => at_step.write_retiring(&before, folder.path()).unwrap(),
                _ => at_step.write(folder.path()).unwrap(),
            }
            assert_eq!(describe(&Authorities::read(folder.path()).unwrap().unwrap()), describe(&at_step), "{step:?}");
            if step == CaStep::Switch {
                assert_eq!(describe(&Authorities::from_backup(&at_step.backup()).unwrap()), describe(&at_step));
            }
        }
        let mut names: Vec<_> =
            std::fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().file_name()).collect();
        names.sort();
        assert_eq!(names, [files::CA_CERTIFICATE, files::CA_KEY, files::RETIRED_CAS]);
        let after = Authorities::from(new);
        assert!(after.has_used(&old, folder.path()));
        assert!(!after.has_used(&Authority::generate("lab").unwrap(), folder.path()));
    }

    #[test]
    fn a_crash_while_the_old_ca_is_retired_leaves_the_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let [old, new] = ["lab", "lab"].map(|cluster| Authority::generate(cluster).unwrap());
        old.write(folder.path()).unwrap();
        files::write(folder.path(), files::NEXT_CA, next_text(&new, CaStep::Retire).as_bytes()).unwrap();
        files::remove(folder.path(), files::CA_KEY).unwrap();
        assert_eq!(Authorities::read(folder.path()).unwrap().unwrap().server_pem(), new.certificate_pem());
    }
}
