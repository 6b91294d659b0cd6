//! etcd as a baseline: three processes on the lab's directors, and the one call of its API that we need.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use prost::Message;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;
use twinrail_proto::domain::Rail;
use twinrail_security::files;

use crate::{Lab, Process, api};

const CLIENT_PORT: u16 = 2_379;
const PEER_PORT: u16 = 2_380;
const STARTS_WITHIN: Duration = Duration::from_secs(20);

/// etcdserverpb.PutRequest: the fields that we use.
#[derive(Clone, PartialEq, Message)]
pub struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

/// A cluster that runs on the lab's directors; it ends with this.
pub struct EtcdCluster {
    members: Vec<Ipv4Addr>,
    credentials: PathBuf,
    _processes: Vec<Process>,
}

impl EtcdCluster {
    /// Default timing, data in the lab's run directory: the same disk as ours. Peers use TLS, and clients mutual TLS.
    pub fn start(lab: &Lab) -> Result<Self> {
        let names = lab.layout.director_names();
        let members = names.iter().map(|name| lab.rail_address(name, Rail::A)).collect::<Result<Vec<_>>>()?;
        let peers = names.iter().zip(&members).map(|(name, address)| format!("{name}=https://{address}:{PEER_PORT}"));
        let peers = peers.collect::<Vec<_>>().join(",");
        let starts = names.iter().zip(&members).map(|(name, address)| start_member(lab, name, *address, &peers));
        let processes = starts.collect::<Result<Vec<_>>>()?;
        Ok(Self { members, credentials: lab.operator(), _processes: processes })
    }

    /// Client `index`, connected to one of the members in turn. Call it inside a namespace that is on rail A.
    pub async fn client(&self, index: usize) -> Result<EtcdClient> {
        let address = self.members[index % self.members.len()];
        EtcdClient::connect((address, CLIENT_PORT).into(), &self.credentials).await
    }
}

fn start_member(lab: &Lab, name: &str, address: Ipv4Addr, peers: &str) -> Result<Process> {
    let data = lab.run_dir().join(format!("etcd-{name}"));
    let data = data.to_str().context("the run directory's path is not UTF-8")?;
    let (client, peer) = (format!("https://{address}:{CLIENT_PORT}"), format!("https://{address}:{PEER_PORT}"));
    let [certificate, key, ca] =
        [files::CERTIFICATE, files::KEY, files::CA_CERTIFICATE].map(|it| lab.operator().join(it).display().to_string());
    let arguments = [
        ["--cert-file", &certificate],
        ["--key-file", &key],
        ["--trusted-ca-file", &ca],
        ["--client-cert-auth", "--peer-auto-tls"],
        ["--name", name],
        ["--data-dir", data],
        ["--listen-client-urls", &client],
        ["--advertise-client-urls", &client],
        ["--listen-peer-urls", &peer],
        ["--initial-advertise-peer-urls", &peer],
        ["--initial-cluster", peers],
        ["--initial-cluster-state", "new"],
        ["--log-level", "warn"],
    ];
    lab.spawn(name, &format!("etcd-{name}"), Path::new("etcd"), arguments.as_flattened())
}

#[derive(Clone)]
pub struct EtcdClient {
    grpc: Grpc<Channel>,
}

impl EtcdClient {
    async fn connect(address: SocketAddr, credentials: &Path) -> Result<Self> {
        let end = Instant::now() + STARTS_WITHIN;
        loop {
            match api::connect(address, Some(credentials)).await {
                Ok(channel) => {
                    // The first write waits for the election, which must not be measured.
                    let mut client = Self { grpc: Grpc::new(channel) };
                    return client.put(b"ready".to_vec(), Vec::new()).await.map(|()| client);
                }
                Err(error) if Instant::now() > end => bail!("etcd does not respond: {error:#}"),
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }

    pub async fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> Result<()> {
        let path = PathAndQuery::from_static("/etcdserverpb.KV/Put");
        // No field of the response is used.
        let codec = ProstCodec::<PutRequest, ()>::default();
        self.grpc.ready().await.context("the connection to etcd broke")?;
        let request = tonic::Request::new(PutRequest { key, value });
        self.grpc.unary(request, path, codec).await.context("etcd rejected a put").map(drop)
    }
}
