//! Identifies the current boot of this server, to which the quorum grace is tied.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::{fs, io};

const KERNEL_BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Combines the kernel's boot ID with a random number in `run_dir`. The first does not change when a container boots,
/// and the second would survive a reboot if `run_dir` were on a disk. 0: unknown, so the server's profiles get no grace.
pub fn boot(run_dir: &Path, machine_id: &str) -> u64 {
    read(run_dir, machine_id).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot identify this boot of the server; its traffic will stop without a quorum");
        0
    })
}

fn read(run_dir: &Path, machine_id: &str) -> io::Result<u64> {
    // No profile's name begins with a dot. Several agents may share `run_dir`.
    let file = run_dir.join(format!(".boot-{machine_id}"));
    if !file.exists() {
        fs::create_dir_all(run_dir)?;
        fs::write(&file, rand::random::<u64>().to_string())?;
    }
    let mut hasher = DefaultHasher::new();
    (fs::read(KERNEL_BOOT_ID)?, fs::read(file)?).hash(&mut hasher);
    Ok(hasher.finish().max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_boot_outlasts_the_agent_but_not_the_run_directory() {
        let directory = tempfile::tempdir().unwrap();
        let run_dir = directory.path().join("run");
        let first = boot(&run_dir, "m1");
        assert_ne!(first, 0);
        assert_eq!(boot(&run_dir, "m1"), first);
        fs::remove_dir_all(&run_dir).unwrap();
        assert_ne!(boot(&run_dir, "m1"), first);
    }
}
