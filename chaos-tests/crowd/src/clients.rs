//! The trial's requests to the cluster, through the API's typed clients.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context, Result, ensure};
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::cluster_service_client::ClusterServiceClient;
use twinrail_proto::grpc::v1::profile_service_client::ProfileServiceClient;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;
use twinrail_proto::grpc::v1::vhba_service_client::VhbaServiceClient;
use twinrail_proto::grpc::v1::vnic_service_client::VnicServiceClient;

use crate::agents;

const AT_ONCE: usize = 16;
const PAGE: i32 = 1000;
const ALL_PROFILES: &str = "profiles/-";

/// An adapter as one director knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adapter {
    pub id: u32,
    /// MAC, or both world-wide names.
    pub identity: String,
    /// The director's name; empty: nobody.
    pub home: String,
    /// Its server has it, and is connected to its home.
    pub in_force: bool,
}

/// Creates a profile of the template for each of these servers, and deploys it there.
pub async fn deploy_all(channel: Channel, template: &str, servers: Range<usize>) -> Result<()> {
    let mut deploying = JoinSet::new();
    for worker in 0..AT_ONCE {
        let (client, template) = (ProfileServiceClient::new(channel.clone()), template.to_owned());
        let share = servers.clone().skip(worker).step_by(AT_ONCE);
        deploying.spawn(async move {
            for server in share {
                deploy(client.clone(), &template, &agents::name(server)).await?;
            }
            anyhow::Ok(())
        });
    }
    deploying.join_all().await.into_iter().collect()
}

async fn deploy(client: ProfileServiceClient<Channel>, template: &str, server: &str) -> Result<()> {
    let profile = Some(v1::Profile { template: format!("templates/{template}"), ..Default::default() });
    let request_id = uuid::Uuid::new_v4().to_string();
    let request = v1::CreateProfileRequest { profile_id: server.to_owned(), profile, request_id, ..Default::default() };
    let created = persist(|| {
        let (mut client, request) = (client.clone(), request.clone());
        async move { client.create_profile(request).await }
    });
    created.await.with_context(|| format!("could not create profile {server}"))?;
    let (name, server) = (format!("profiles/{server}"), format!("servers/{server}"));
    let request_id = uuid::Uuid::new_v4().to_string();
    let request = v1::DeployProfileRequest { name: name.clone(), server, request_id, ..Default::default() };
    let deployed = persist(|| {
        let (mut client, request) = (client.clone(), request.clone());
        async move { client.deploy_profile(request).await }
    });
    deployed.await.with_context(|| format!("could not deploy {name}"))?;
    Ok(())
}

/// Repeats a call, which has a request id, until its answer comes: a thousand agents and all directors share two cores.
async fn persist<T, F>(call: impl Fn() -> F) -> Result<Response<T>, Status>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    loop {
        match call().await {
            // The director's deadline, or the client's own.
            Err(status) if matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled) => {}
            answer => return answer,
        }
    }
}

/// Servers that a machine has attached as.
pub async fn attached_servers(channel: Channel) -> Result<usize> {
    let mut client = ServerServiceClient::new(channel);
    let request = v1::ListServersRequest { page_size: PAGE, ..Default::default() };
    let list = client.list_servers(request).await?.into_inner();
    ensure!(list.next_page_token.is_empty(), "more than {PAGE} servers");
    Ok(list.servers.iter().filter(|it| it.rails.is_some()).count())
}

/// All adapters by their resource names.
pub async fn adapters(channel: Channel) -> Result<BTreeMap<String, Adapter>> {
    let mut all = BTreeMap::new();
    let (mut vnics, mut vhbas) = (VnicServiceClient::new(channel.clone()), VhbaServiceClient::new(channel));
    let (parent, page_size) = (ALL_PROFILES.to_owned(), PAGE);
    let mut request = v1::ListVnicsRequest { parent: parent.clone(), page_size, ..Default::default() };
    loop {
        let page = vnics.list_vnics(request.clone()).await?.into_inner();
        let known = page.vnics.into_iter().map(|it| (it.name, adapter(it.adapter_id, it.mac, it.home, it.device)));
        all.extend(known);
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    let mut request = v1::ListVhbasRequest { parent, page_size, ..Default::default() };
    loop {
        let page = vhbas.list_vhbas(request.clone()).await?.into_inner();
        let identity = |it: &v1::Vhba| format!("{} {}", it.wwpn, it.wwnn);
        all.extend(
            page.vhbas
                .into_iter()
                .map(|it| (it.name.clone(), adapter(it.adapter_id, identity(&it), it.home, it.device))),
        );
        if page.next_page_token.is_empty() {
            return Ok(all);
        }
        request.page_token = page.next_page_token;
    }
}

fn adapter(id: u32, identity: String, home: Option<v1::Home>, device: Option<v1::Device>) -> Adapter {
    let home = home.map(|it| it.director.rsplit('/').next().unwrap_or_default().to_owned()).unwrap_or_default();
    let in_force = device.is_some_and(|it| it.state() == v1::DeviceState::Up);
    Adapter { id, identity, home, in_force }
}

pub async fn rebalance(channel: Channel) -> Result<()> {
    ClusterServiceClient::new(channel)
        .max_decoding_message_size(64 << 20)
        .rebalance(v1::RebalanceRequest::default())
        .await?;
    Ok(())
}
