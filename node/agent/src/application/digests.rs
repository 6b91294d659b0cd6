//! The digests by which the directors see whether a spare has the same application as a profile's server.

#![expect(clippy::disallowed_methods, reason = "all of this runs through `foreign`")]

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};
use twinrail_common::config::{ApplicationConfig, CheckConfig};
use twinrail_proto::domain::{Digests, MAX_DIGESTS};

use super::drop_in;
use super::systemctl::Properties;

/// The properties that [`files_of_unit`] reads.
pub const UNIT_PROPERTIES: &str = "FragmentPath,DropInPaths,ExecStart";
/// These stand in place of a file's name.
const UNIT: &str = "the name of the application's unit";
const SCRIPT: &str = "the application's script";
/// The files are read every few seconds. The rest of a longer one counts only by its length.
const MAX_BYTES: u64 = 4 << 20;

pub fn check_programs(application: &ApplicationConfig) -> Result<(), String> {
    let checker = application.check.as_ref().and_then(CheckConfig::program);
    application.script.as_deref().into_iter().chain(checker).try_for_each(|path| {
        let metadata = path.metadata().map_err(|error| format!("{}: {error}", path.display()))?;
        let is_executable = metadata.is_file() && metadata.permissions().mode() & 0o111 != 0;
        if is_executable { Ok(()) } else { Err(format!("{} is not executable", path.display())) }
    })
}

/// The unit's own files, and those in /etc that its commands name.
pub fn files_of_unit(properties: &Properties) -> Vec<PathBuf> {
    let own = properties.get("DropInPaths").split(' ').chain([properties.get("FragmentPath")]);
    let commands = properties.0.lines().filter(|line| line.starts_with("ExecStart="));
    let named = commands.flat_map(|line| line.split([' ', '='])).filter(|word| word.starts_with("/etc/"));
    own.chain(named).map(PathBuf::from).filter(|path| !drop_in::is_ours(path) && path.is_file()).collect()
}

/// Servers of different releases compare these, so the way in which they are computed must not change.
pub fn of(application: &ApplicationConfig, unit_files: Vec<PathBuf>) -> Result<Digests, String> {
    // Another check or timeout loses no data, and must not prevent a takeover.
    let ApplicationConfig { unit, script, files, .. } = application;
    let mut digests: Digests = unit.iter().map(|unit| (UNIT.to_owned(), digest(unit.as_bytes()))).collect();
    let mut unread: Vec<PathBuf> = unit_files.into_iter().chain(script.clone()).chain(files.clone()).collect();
    for _ in 0..2 * MAX_DIGESTS {
        let Some(path) = unread.pop() else { break };
        let failed = |error| format!("cannot read {}, which it runs or lists in `files`: {error}", path.display());
        if path.is_dir() {
            // A link may lead nowhere, and an editor may remove its temporary file at any time.
            let entries = path.read_dir().map_err(failed)?.flatten().map(|entry| entry.path());
            unread.extend(entries.filter(|entry| (entry.is_file() || entry.is_dir()) && !is_hidden(entry)));
        } else {
            // A script may have another path on each server.
            let name = if Some(&path) == script.as_ref() { SCRIPT.to_owned() } else { path.display().to_string() };
            digests.insert(name, of_file(&path).map_err(failed)?);
        }
    }
    if !unread.is_empty() || digests.len() > MAX_DIGESTS {
        return Err(format!("it has more than {MAX_DIGESTS} files to compare; list fewer in `files`"));
    }
    Ok(digests)
}

/// Such as `.git`, and the swap and backup files of editors.
fn is_hidden(path: &Path) -> bool {
    path.file_name().map(|name| name.to_string_lossy()).is_some_and(|name| name.starts_with('.') || name.ends_with('~'))
}

fn of_file(path: &Path) -> io::Result<u64> {
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is neither a file nor a directory"));
    }
    let mut bytes = metadata.len().to_le_bytes().to_vec();
    File::open(path)?.take(MAX_BYTES).read_to_end(&mut bytes)?;
    Ok(digest(&bytes))
}

fn digest(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(*Sha256::digest(bytes).first_chunk().expect("a digest has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digests(keys: &str) -> Result<Digests, String> {
        of(&toml::from_str(&format!("name = 'db'\nunit = 'db.service'\n{keys}")).unwrap(), Vec::new())
    }

    #[test]
    fn the_digest_of_a_definition_is_the_same_in_every_release_and_ignores_the_monitoring() {
        let expected = digest(b"db.service");
        for keys in ["", "timeout_s = 9\ncheck = { port = 80, interval_s = 1 }"] {
            assert_eq!(digests(keys).unwrap()[UNIT], expected, "{keys}");
        }
        assert_eq!(digest(b"abc").to_le_bytes(), [0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea]);
    }

    #[test]
    fn only_the_content_of_a_script_counts() {
        let directory = tempfile::tempdir().unwrap();
        let [one, same, other] = [("a", "true"), ("b", "true"), ("c", "false")].map(|(name, text)| {
            let path = directory.path().join(name);
            std::fs::write(&path, text).unwrap();
            of(&toml::from_str(&format!("name = 'db'\nscript = {path:?}")).unwrap(), Vec::new()).unwrap()
        });
        assert!(one == same && one != other);
    }

    #[test]
    fn each_file_of_a_directory_has_its_own_digest() {
        let directory = tempfile::tempdir().unwrap();
        let (root, keys) = (directory.path(), format!("files = [{:?}]", directory.path()));
        std::fs::create_dir(root.join("conf.d")).unwrap();
        for name in ["db.conf", "conf.d/memory.conf", ".db.conf.swp", "db.conf~"] {
            std::fs::write(root.join(name), "old").unwrap();
        }
        let before = digests(&keys).unwrap();
        std::fs::write(root.join("conf.d/memory.conf"), "new").unwrap();
        let changed: Vec<_> = digests(&keys).unwrap().into_iter().filter(|(file, new)| before[file] != *new).collect();
        assert_eq!((before.len(), changed.len()), (3, 1));
        assert!(changed[0].0.ends_with("conf.d/memory.conf"));

        std::os::unix::fs::symlink(root, root.join("loop")).unwrap();
        (0..MAX_DIGESTS).for_each(|number| std::fs::write(root.join(number.to_string()), "").unwrap());
        assert!(digests(&keys).unwrap_err().contains("list fewer"));
        assert!(digests("files = ['/no/db.conf']").unwrap_err().starts_with("cannot read /no/db.conf"));
        assert!(digests("files = ['/dev/zero']").unwrap_err().contains("neither"));
    }

    #[test]
    fn a_unit_has_the_configuration_files_that_it_names() {
        let shown = "FragmentPath=/bin/sh\nDropInPaths=\n\
                     ExecStart={ path=/bin/true ; argv[]=/bin/true /etc/passwd --also=/etc/group /etc/none /etc/ ; }";
        assert_eq!(
            files_of_unit(&Properties(shown.to_owned())),
            ["/bin/sh", "/etc/passwd", "/etc/group"].map(PathBuf::from)
        );
    }
}
