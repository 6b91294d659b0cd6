//! The users of the disks. Each writes numbered files, and knows which of them must exist.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use twinrail_lab::{Cli, Lab};

/// Of the pattern that an NBD client writes in place of a file.
const BLOCK_BYTES: u32 = 4096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The profile has a `--mount`.
    Mount,
    /// The operator mounts the block device.
    HandMount,
    Nbd,
}

pub struct User {
    pub access: Access,
    /// The profile's present name.
    pub profile: String,
    /// The name for which the application is configured.
    first_name: String,
    /// The server on which the disk is open, and its directory or socket there.
    pub opened: Option<(String, PathBuf)>,
    last_number: u32,
    closed: BTreeSet<u32>,
    synced: BTreeSet<u32>,
}

impl User {
    pub fn new(access: Access, profile: &str) -> Self {
        let (profile, first_name) = (profile.to_owned(), profile.to_owned());
        Self {
            access,
            profile,
            first_name,
            opened: None,
            last_number: 0,
            closed: BTreeSet::new(),
            synced: BTreeSet::new(),
        }
    }

    pub fn files(&self) -> usize {
        self.synced.len()
    }

    pub fn is_on(&self, server: &str) -> bool {
        self.opened.as_ref().is_some_and(|(opened_on, _)| opened_on == server)
    }

    /// Begins to use the disk on the server where the profile now is.
    pub fn open(&mut self, lab: &Lab, cli: &Cli, server: &str) -> Result<()> {
        if self.is_on(server) {
            return Ok(());
        }
        self.close(lab)?;
        let (vhba, home) = (format!("{}/hba0", self.profile), lab.run_dir().join(server));
        let socket = lab.export_of(cli, &vhba, 1)?;
        let path = match self.access {
            Access::Mount => home.join("mnt").join(&self.first_name).join("data"),
            Access::Nbd => socket,
            Access::HandMount => {
                let (device, directory) = (socket.with_file_name("lun1"), home.join("by-hand"));
                lab.script(server, &format!("mount --mkdir {} {}", device.display(), directory.display()))?;
                directory
            }
        };
        self.opened = Some((server.to_owned(), path));
        Ok(())
    }

    pub fn close(&mut self, lab: &Lab) -> Result<()> {
        match self.opened.take() {
            Some((server, path)) if self.access == Access::HandMount => {
                // The lock waits for the end of a writeback, which keeps the file system busy.
                lab.script(&server, &format!("flock {0}.lock umount {0}", path.display())).map(drop)
            }
            _ => Ok(()),
        }
    }

    /// Only the files that were not synced may be lost with the server's memory.
    pub fn lose_power(&mut self) {
        self.opened = None;
        self.closed.clear();
    }

    /// Writes a synced file, and then one that is only closed. An NBD client has no cache, so it syncs both.
    pub fn write(&mut self, lab: &Lab) -> Result<()> {
        let (synced, closed) = (self.last_number + 1, self.last_number + 2);
        self.last_number = closed;
        if self.access == Access::Nbd {
            self.run_nbd(lab, "write", [synced, closed])?;
            self.synced.insert(closed);
        } else {
            self.run(lab, &format!("seq {synced} 9999 > {synced}; sync -f .; seq {closed} 9999 > {closed}"))?;
            self.closed.insert(closed);
        }
        self.synced.insert(synced);
        Ok(())
    }

    /// Starts to write out the closed files, as the kernel would after half a minute.
    pub fn begin_writeback(&self, lab: &Lab) -> Result<()> {
        match &self.opened {
            Some((server, path)) if self.access != Access::Nbd => {
                lab.script(server, &format!("flock {0}.lock sync -f {0} > /dev/null 2>&1 &", path.display())).map(drop)
            }
            _ => Ok(()),
        }
    }

    /// Syncs the closed files, and reads all files from the array.
    pub fn verify(&mut self, lab: &Lab) -> Result<()> {
        self.synced.append(&mut self.closed);
        if self.access == Access::Nbd {
            return self.run_nbd(lab, "read", self.synced.iter().copied()).context("a flushed block is lost");
        }
        let numbers: Vec<String> = self.synced.iter().map(u32::to_string).collect();
        let compare = r#"[ "$(dd if=$n iflag=direct bs=64k status=none)" = "$(seq $n 9999)" ] || echo $n"#;
        let lost =
            self.run(lab, &format!("sync -f . || echo all; for n in {}; do {compare}; done", numbers.join(" ")))?;
        ensure!(lost.is_empty(), "these files are lost: {}", lost.trim().replace('\n', ", "));
        Ok(())
    }

    fn run(&self, lab: &Lab, script: &str) -> Result<String> {
        let (server, path) = self.opened.as_ref().context("the disk is not open")?;
        lab.script(server, &format!("cd {}; mountpoint . >&2; {script}", path.display()))
            .with_context(|| format!("the file system on {server} is lost"))
    }

    fn run_nbd(&self, lab: &Lab, verb: &str, numbers: impl IntoIterator<Item = u32>) -> Result<()> {
        let (server, socket) = self.opened.as_ref().context("the disk is not open")?;
        let command = |number| format!("-c '{verb} -P {} {} {BLOCK_BYTES}' ", number % 255 + 1, number * BLOCK_BYTES);
        let commands: String = numbers.into_iter().map(command).collect();
        lab.script(server, &format!("qemu-io -f raw {commands} -c flush 'nbd+unix://?socket={}' >&2", socket.display()))
            .map(drop)
    }
}
