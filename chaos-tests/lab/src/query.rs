//! Reads status over gRPC. Tests poll often, and a `twinrail` process costs many times as much CPU time as its call.

use std::time::Duration;

use anyhow::Result;
use serde_json::Value;
use tonic::Request;
use tonic::transport::Channel;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::cluster_service_client::ClusterServiceClient;
use twinrail_proto::grpc::v1::problem_service_client::ProblemServiceClient;
use twinrail_proto::grpc::v1::profile_service_client::ProfileServiceClient;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;
use twinrail_proto::grpc::v1::vhba_service_client::VhbaServiceClient;
use twinrail_proto::grpc::v1::vnic_service_client::VnicServiceClient;

/// The same as the command line's default.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A command that tests poll. The strings are resource names.
#[derive(Debug, PartialEq, Eq)]
pub enum Query {
    Cluster,
    Problems,
    Servers,
    Server(String),
    Profile(String),
    Vnics,
    Vnic(String),
    Vhba(String),
}

impl Query {
    /// Returns `None` for any other command line, including these commands with options.
    pub fn parse(line: &str) -> Option<Self> {
        Some(match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["cluster", "show"] => Self::Cluster,
            ["problem", "list"] => Self::Problems,
            ["server", "list"] => Self::Servers,
            ["server", "show", name] if !name.contains('/') => Self::Server(format!("servers/{name}")),
            ["profile", "show", name] if !name.contains('/') => Self::Profile(format!("profiles/{name}")),
            ["vnic", "list"] => Self::Vnics,
            ["vnic", "show", name] => Self::Vnic(adapter_name("vnics", name)?),
            ["vhba", "show", name] => Self::Vhba(adapter_name("vhbas", name)?),
            _ => return None,
        })
    }

    /// Returns what the command prints with `--output json`.
    pub async fn send(self, channel: Channel, stale_ok: bool) -> Result<Value> {
        Ok(match self {
            Self::Cluster => {
                let request = with_timeout(v1::GetClusterRequest::default());
                to_json(ClusterServiceClient::new(channel).get_cluster(request).await?.get_ref())
            }
            Self::Problems => {
                let request = with_timeout(v1::ListProblemsRequest::default());
                to_json(ProblemServiceClient::new(channel).list_problems(request).await?.get_ref())
            }
            Self::Servers => list_servers(channel, stale_ok).await?,
            Self::Server(name) => {
                let request = with_timeout(v1::GetServerRequest { name, stale_ok });
                to_json(ServerServiceClient::new(channel).get_server(request).await?.get_ref())
            }
            Self::Profile(name) => {
                let request = with_timeout(v1::GetProfileRequest { name, stale_ok });
                to_json(ProfileServiceClient::new(channel).get_profile(request).await?.get_ref())
            }
            Self::Vnics => list_vnics(channel, stale_ok).await?,
            Self::Vnic(name) => {
                let request = with_timeout(v1::GetVnicRequest { name, stale_ok });
                to_json(VnicServiceClient::new(channel).get_vnic(request).await?.get_ref())
            }
            Self::Vhba(name) => {
                let request = with_timeout(v1::GetVhbaRequest { name, stale_ok });
                to_json(VhbaServiceClient::new(channel).get_vhba(request).await?.get_ref())
            }
        })
    }
}

async fn list_servers(channel: Channel, stale_ok: bool) -> Result<Value> {
    let mut client = ServerServiceClient::new(channel);
    let mut request = v1::ListServersRequest { stale_ok, ..Default::default() };
    let mut servers = Vec::new();
    loop {
        let page = client.list_servers(with_timeout(request.clone())).await?.into_inner();
        servers.extend(page.servers.iter().map(to_json));
        if page.next_page_token.is_empty() {
            return Ok(servers.into());
        }
        request.page_token = page.next_page_token;
    }
}

async fn list_vnics(channel: Channel, stale_ok: bool) -> Result<Value> {
    let mut client = VnicServiceClient::new(channel);
    let mut request = v1::ListVnicsRequest { parent: "profiles/-".to_owned(), stale_ok, ..Default::default() };
    let mut vnics = Vec::new();
    loop {
        let page = client.list_vnics(with_timeout(request.clone())).await?.into_inner();
        vnics.extend(page.vnics.iter().map(to_json));
        if page.next_page_token.is_empty() {
            return Ok(vnics.into());
        }
        request.page_token = page.next_page_token;
    }
}

/// Expands `web-1/eth0` to a resource name.
fn adapter_name(collection: &str, short_name: &str) -> Option<String> {
    let (profile, adapter) = short_name.split_once('/')?;
    (!adapter.contains('/')).then(|| format!("profiles/{profile}/{collection}/{adapter}"))
}

fn with_timeout<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(TIMEOUT);
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_without_options_are_queries() {
        assert_eq!(Query::parse("vhba show db/hba0"), Some(Query::Vhba("profiles/db/vhbas/hba0".to_owned())));
        for line in ["problem list --all", "server status", "server show servers/s1", "vnic show profiles/a/vnics/b"] {
            assert_eq!(Query::parse(line), None, "{line}");
        }
    }
}
