//! The text of a new configuration file.

use std::path::Path;

use twinrail_common::config::{self, InitialDirector, Namespace, Transport};
use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_security::Token;

use super::redeem::{JoinError, cannot};

/// The settings that directors and servers have in common.
pub struct Machine {
    pub cluster: String,
    pub name: Name,
    pub rails: RailAddresses,
    pub transports: [Transport; 2],
    pub protects_frames: bool,
    pub aes_gcm: bool,
}

impl Machine {
    pub fn of(token: &Token, rails: RailAddresses) -> Self {
        let Token { principal, verbs, rdma_disks, protects_frames, aes_gcm, .. } = token.clone();
        let transports = [0, 1].map(|rail| transport(verbs[rail], rdma_disks[rail]));
        Self { cluster: principal.cluster, name: principal.name, rails, transports, protects_frames, aes_gcm }
    }

    pub fn director(&self, data_dir: &Path, join: bool, directors: &[InitialDirector]) -> Result<String, JoinError> {
        let keys = format!(
            "# The store and the cluster's CA. It must be persistent.\n{}\
             # Never bootstrap a new cluster, even if data_dir is empty.\njoin = {join}\n",
            directory("data_dir", data_dir)?
        );
        let mut text = self.common("director", &keys);
        if self.rails.a.is_ipv6() || directors.iter().any(|it| it.api.starts_with('[')) {
            text += "\n[listen]\napi = \"[::]\"\n";
        }
        text += "\n# The directors to contact with an empty store. Later ones are learned from the cluster.";
        text.extend(directors.iter().map(full_entry));
        Ok(text + SECURITY)
    }

    pub fn server(&self, state_dir: &Path, device_nodes: bool, token: &Token) -> Result<String, JoinError> {
        let keys = format!(
            "# This machine's identity. Do not copy it to other servers.\n{}",
            directory("state_dir", state_dir)?
        );
        let mut text =
            self.common("server", &keys) + "\n# The directors to contact first. The agent discovers the others.";
        text.extend(token.directors.iter().map(|(name, rails)| entry(name, *rails)));
        if device_nodes {
            text += "\n[vhba]\n# Each LUN is also a block device.\ndevice_nodes = true\n";
        }
        Ok(text + SECURITY)
    }

    fn common(&self, role: &str, keys: &str) -> String {
        let Self { cluster, name, rails: RailAddresses { a, b }, transports, .. } = self;
        let mut text = format!(
            "# Configuration of a Twinrail {role}. After a change, run `twinrail check-config FILE` and restart twinrail-{role}.\n\
             # /usr/share/doc/twinrail-{role}/examples/{role}.toml describes all settings.\n\n\
             cluster = \"{cluster}\"\nname = \"{name}\"\n{keys}"
        );
        if *transports != [Transport::Udp; 2] {
            let [a, b] = transports.map(Transport::name);
            text += &format!(
                "# The transport of each rail: the same on all machines.\nrail = {{ a = \"{a}\", b = \"{b}\" }}\n"
            );
        }
        text += &format!("\n# This machine's address on each rail.\n[rails]\na = \"{a}\"\nb = \"{b}\"\n");
        text.extend(self.protects_frames.then_some("protect = \"frames\"\n"));
        text.extend(self.aes_gcm.then_some("cipher = \"aes-gcm\"\n"));
        text
    }
}

pub fn transport(verbs: bool, rdma_disks: bool) -> Transport {
    match (verbs, rdma_disks) {
        (true, _) => Transport::Verbs,
        (false, true) => Transport::RdmaDisks,
        (false, false) => Transport::Udp,
    }
}

pub fn namespace_section(namespace: &Namespace) -> String {
    let keys = toml::to_string(namespace).expect("the section is plain data");
    format!("\n# A server runs on this machine too. After a change, restart twinrail-namespace.\n[namespace]\n{keys}")
}

const SECURITY: &str = "\n# This section turns on TLS and authentication.\n[security]\n";

fn entry(name: &Name, RailAddresses { a, b }: RailAddresses) -> String {
    format!("\n[[directors]]\nname = \"{name}\"\nrail_a = \"{a}\"\nrail_b = \"{b}\"\n")
}

/// An entry in a director's file.
fn full_entry(director: &InitialDirector) -> String {
    let role = format!("{:?}", director.role).to_lowercase();
    let api = toml::Value::from(director.api.as_str());
    format!("{}id = {}\nrole = \"{role}\"\napi = {api}\n", entry(&director.name, director.rails()), director.id)
}

/// The entries to append for the cluster's `members` that are not `listed`. A member is left out if an entry has its name,
/// its ID or one of its addresses, because the file would then be invalid.
pub fn missing_entries(listed: &[InitialDirector], members: &[InitialDirector]) -> String {
    let is_missing = |member: &&InitialDirector| {
        let addresses = [member.rail_a, member.rail_b];
        listed.iter().all(|entry| {
            let shares_address = addresses.contains(&entry.rail_a) || addresses.contains(&entry.rail_b);
            entry.name != member.name && entry.id != member.id && !shares_address
        })
    };
    members.iter().filter(is_missing).map(full_entry).collect()
}

fn directory(key: &str, path: &Path) -> Result<String, JoinError> {
    config::check_path(key, Some(path)).map_err(|it| JoinError::Unfit(it.problem))?;
    let path = std::path::absolute(path).map_err(cannot("find", path))?;
    Ok(format!("{key} = {}\n", toml::Value::from(path.display().to_string())))
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::DirectorRole;

    use super::*;

    fn director(name: &str, id: u64, host: u8) -> InitialDirector {
        InitialDirector {
            name: Name::new(name).unwrap(),
            id,
            role: DirectorRole::Active,
            rail_a: [10, 71, 1, host].into(),
            rail_b: [10, 72, 1, host].into(),
            api: format!("{name}:7400"),
        }
    }

    #[test]
    fn renamed_replaced_and_renumbered_directors_are_not_listed_twice() {
        let listed = [director("d1", 1, 1), director("d2", 2, 2), director("d3", 3, 3)];
        let members = [director("new", 1, 11), director("d2", 4, 12), director("d5", 5, 3), director("d6", 6, 6)];
        assert_eq!(missing_entries(&listed, &members), full_entry(&members[3]));
    }
}
