//! The options with which `director init` and `director join` put a director beside a server.

use std::io::{self, IsTerminal};
use std::net::IpAddr;

use anyhow::{anyhow, ensure};
use clap::Args;
use twinrail_common::config::{Namespace, Nic, RailChoice};
use twinrail_proto::domain::Name;

use super::config_file::Machine;
use super::redeem::JoinError;
use crate::namespace::Draft;

const WEAKER: &str = "Whoever is root on this server will have the key of the cluster's CA, the LANs and the SANs. \
    The server and the director will also fail together. See docs/how-to/three-machines.md.";

#[derive(Args)]
#[command(next_help_heading = "A director beside a server")]
pub struct Beside {
    /// This machine is also the server with this name. The director gets its own network namespace.
    #[arg(long, value_name = "NAME", requires_all = ["server_rail_a", "server_rail_b", "rail_a", "rail_b"])]
    beside_server: Option<Name>,
    /// The NIC of rail A, which must have no address, and the server's address on it.
    #[arg(long, value_name = "NIC=ADDRESS/LENGTH", requires = "beside_server")]
    server_rail_a: Option<Nic>,
    /// The NIC of rail B, which must have no address, and the server's address on it.
    #[arg(long, value_name = "NIC=ADDRESS/LENGTH", requires = "beside_server")]
    server_rail_b: Option<Nic>,
    /// A LAN or SAN port that moves into the namespace, and the director's address on it (repeatable).
    #[arg(long, value_name = "NIC[=ADDRESS/LENGTH]", requires = "beside_server")]
    port: Vec<Nic>,
    /// The director's default route, for arrays, API clients and webhooks on other subnets.
    #[arg(long, value_name = "ADDRESS", requires = "beside_server")]
    gateway: Option<IpAddr>,
}

impl Beside {
    pub fn namespace(&self) -> Option<Namespace> {
        Some(Namespace {
            server: self.beside_server.clone()?,
            rail_a: self.server_rail_a.clone()?,
            rail_b: self.server_rail_b.clone()?,
            ports: self.port.clone(),
            gateway: self.gateway,
        })
    }

    /// Builds the namespace and enters it, if the director has one.
    pub fn prepare(&self, machine: &Machine, is_confirmed: bool) -> Result<Option<Draft>, JoinError> {
        let Some(namespace) = self.namespace() else { return Ok(None) };
        let [a, b] = machine.transports;
        if let Some(found) = namespace.problems(machine.rails, RailChoice { a, b }).first() {
            let option = found.field.replace("namespace.rail_", "--server-rail-").replace("namespace.", "--");
            return Err(JoinError::Unfit(format!("{option}: {}", found.problem)));
        }
        let confirm = || {
            if is_confirmed {
                return Ok(());
            }
            ensure!(io::stdin().is_terminal(), "{WEAKER} To accept that, add --yes");
            twinrail_cli::ask_to_continue(WEAKER).map_err(|_| anyhow!("not confirmed"))
        };
        Draft::create(&namespace, machine.rails, confirm)
            .map(Some)
            .map_err(|error| JoinError::Unfit(format!("{error:#}")))
    }
}
