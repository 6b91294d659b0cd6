//! The text of a new configuration file.

use std::path::Path;

use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_security::Token;

use super::redeem::{JoinError, cannot};
use crate::config::{self, InitialDirector, Transport};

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
            text += "\n[listen]\napi = \"[::]\"\nmetrics = \"[::]\"\n";
        }
        text += "\n# The directors when this one was set up. It learns of later ones from the cluster, but needs them here\n\
            # to rejoin with an empty or outdated store.";
        for it in directors {
            let (role, api) = (format!("{:?}", it.role).to_lowercase(), toml::Value::from(it.api.as_str()));
            text += &format!("{}id = {}\nrole = \"{role}\"\napi = {api}\n", entry(&it.name, it.rails()), it.id);
        }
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

const SECURITY: &str = "\n# This section turns on TLS and authentication.\n[security]\n";

fn entry(name: &Name, RailAddresses { a, b }: RailAddresses) -> String {
    format!("\n[[directors]]\nname = \"{name}\"\nrail_a = \"{a}\"\nrail_b = \"{b}\"\n")
}

fn directory(key: &str, path: &Path) -> Result<String, JoinError> {
    config::check_path(key, Some(path)).map_err(|it| JoinError::Unfit(it.problem))?;
    let path = std::path::absolute(path).map_err(cannot("find", path))?;
    Ok(format!("{key} = {}\n", toml::Value::from(path.display().to_string())))
}
