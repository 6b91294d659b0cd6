//! Marks this machine as a clone of its server, once a director has seen both. The agent persists and reports the mark,
//! so that the clone cannot take the name while the original is silent.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use twinrail_proto::domain::RailAddresses;

use super::directory::replace;

const FILE: &str = "copy";

/// The mark applies only to a machine with these addresses, so it has no effect on the original.
pub struct CopyMark {
    folder: PathBuf,
    text: String,
    set: AtomicBool,
}

impl CopyMark {
    /// A file that cannot be read says nothing: directors will say it again.
    pub fn open(folder: PathBuf, rails: RailAddresses) -> Self {
        let text = format!("{} {}\n", rails.a, rails.b);
        let set = std::fs::read_to_string(folder.join(FILE)).is_ok_and(|it| it == text);
        Self { folder, text, set: set.into() }
    }

    pub fn is_set(&self) -> bool {
        self.set.load(Ordering::Relaxed)
    }

    /// Waits for the disk when that is news.
    pub fn set(&self, copy: bool) {
        if self.set.swap(copy, Ordering::Relaxed) == copy {
            return;
        }
        let written = match copy {
            true => replace(&self.folder, FILE, self.text.as_bytes()).map_err(|error| error.source),
            false => std::fs::remove_file(self.folder.join(FILE)),
        };
        if let Err(error) = written {
            tracing::warn!(
                %error, folder = %self.folder.display(), copy,
                "cannot record whether this server is a clone"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_stays_one_at_its_addresses() {
        let folder = tempfile::tempdir().unwrap();
        let open = |last| {
            let rails = RailAddresses { a: [10, 71, 1, last].into(), b: [10, 72, 1, last].into() };
            CopyMark::open(folder.path().to_owned(), rails)
        };
        assert!(!open(2).is_set());
        open(2).set(true);
        assert!(open(2).is_set() && !open(1).is_set());
        open(2).set(false);
        assert!(!open(2).is_set());
    }
}
