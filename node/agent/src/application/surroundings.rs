//! What the programs of a profile with its own network see: that network, only the profile's mounts, and a resolver
//! that they can reach.
//!
//! The mounts are in `MOUNT_DIR/self`, and also at their usual path. A copy whose files still name the original's
//! directory thus never reaches the original's data. A clone finds its own mounts there.

#![expect(clippy::disallowed_methods, reason = "the agent's directories, and the resolver's configuration")]

use std::ffi::OsStr;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use tokio::process::Command;
use twinrail_proto::domain::Name;

use super::network::Network;

const SELF: &str = "self";
const RESOLVER: &str = "/etc/resolv.conf";
/// Where an operator, systemd-resolved and NetworkManager name the servers behind a resolver on the loopback device.
const UPSTREAM_RESOLVERS: [&str; 3] =
    ["/etc/twinrail/resolv.conf", "/run/systemd/resolve/resolv.conf", "/run/NetworkManager/no-stub-resolv.conf"];

pub struct Surroundings<'a> {
    pub network: &'a Network,
    pub mount_dir: &'a Path,
    pub profile: &'a Name,
    /// Of a clone: the name of its original, under which the mounts appear too.
    pub original: Option<&'a Name>,
}

/// A file or directory, and the place at which the programs see it.
pub type Bind = [PathBuf; 2];

impl Surroundings<'_> {
    /// The directory of the profile's mounts, as its programs see it.
    pub fn mounts(&self) -> PathBuf {
        self.mount_dir.join(if self.network.is_own() { SELF } else { self.profile.as_str() })
    }

    pub fn command(&self, program: impl AsRef<OsStr>) -> Result<Command, String> {
        if !self.network.is_own() {
            return Ok(Command::new(program));
        }
        let resolver = self.prepare()?;
        let mut command = self.network.command("unshare");
        command.args(["--mount", "--propagation=slave", "/bin/sh", "-c", include_str!("surroundings.sh"), "twinrail"]);
        command.arg(self.mount_dir).arg(self.profile.as_str()).args(resolver.unwrap_or_default());
        command.arg(self.original.unwrap_or(self.profile).as_str()).arg(program);
        Ok(command)
    }

    /// What a unit needs besides the network and an empty `mount_dir`.
    pub fn binds(&self) -> Result<Vec<Bind>, String> {
        let own = self.mount_dir.join(self.profile.as_str());
        let original =
            self.original.filter(|name| *name != self.profile).map(|name| self.mount_dir.join(name.as_str()));
        let places = [own.clone(), self.mounts()].into_iter().chain(original);
        Ok(places.map(|place| [own.clone(), place]).chain(self.prepare()?).collect())
    }

    /// Returns the replacement for the resolver's configuration, if that needs one.
    fn prepare(&self) -> Result<Option<Bind>, String> {
        self.network.create()?;
        let prepare = || {
            std::fs::create_dir_all(self.mount_dir.join(self.profile.as_str()))?;
            self.network.file().map_or(Ok(None), |file| replace_resolver(&file.with_extension("dns")))
        };
        prepare().map_err(|error| format!("cannot prepare the profile's own network: {error}"))
    }

    pub fn remove(&self) {
        if let Some(file) = self.network.file().filter(|file| file.exists()) {
            _ = std::fs::remove_dir_all(file.with_extension("dns"));
            // It stays if it has mount points.
            _ = std::fs::remove_dir(self.mount_dir.join(self.profile.as_str()));
            self.network.remove();
        }
    }
}

/// `directory`: for the copy.
fn replace_resolver(directory: &Path) -> std::io::Result<Option<Bind>> {
    let read = |path: &str| std::fs::read_to_string(path).ok().filter(|text| names_remote_server(text));
    let [chosen, others @ ..] = UPSTREAM_RESOLVERS;
    let upstream = || read(RESOLVER).is_none().then(|| others.into_iter().find_map(read)).flatten();
    let Some((text, place)) = read(chosen).or_else(upstream).zip(Path::new(RESOLVER).canonicalize().ok()) else {
        return Ok(None);
    };
    let copy = directory.join(place.file_name().unwrap_or_default());
    if std::fs::read_to_string(&copy).ok().as_ref() != Some(&text) {
        std::fs::create_dir_all(directory)?;
        std::fs::write(&copy, text)?;
        for (path, mode) in [(directory, 0o755), (&copy, 0o644)] {
            std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))?;
        }
    }
    // A resolver replaces its file whenever a link changes, and that would end a mount on the file.
    Ok(Some(match place.parent().filter(|parent| parent.starts_with("/run") && *parent != Path::new("/run")) {
        Some(parent) => [directory.to_owned(), parent.to_owned()],
        None => [copy, place],
    }))
}

fn names_remote_server(configuration: &str) -> bool {
    let servers = configuration.lines().filter_map(|line| line.strip_prefix("nameserver")?.split_whitespace().next());
    servers.into_iter().any(|server| !server.parse().is_ok_and(|address: IpAddr| address.is_loopback()))
}
