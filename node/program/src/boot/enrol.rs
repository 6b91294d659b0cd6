//! A diskless machine's calls to the directors, before it has a certificate.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde::Deserialize;
use tokio::time::sleep;
use twinrail_common::config::INTERNAL_PORT;
use twinrail_proto::grpc::internal::v1::enrol_response::Admission;
use twinrail_proto::grpc::internal::v1::join_service_client::JoinServiceClient;
use twinrail_proto::grpc::internal::v1::{EnrolRequest, EnrolResponse};
use twinrail_security::{Connector, Credentials, Fingerprint, Trust};

use super::machine::Machine;
use crate::join::connect;

/// Written by `twinrail server build-image`.
const SETTINGS: &str = "/etc/twinrail/boot.json";
const ASK_EVERY: Duration = Duration::from_secs(2);
const GUARD_EVERY: Duration = Duration::from_secs(30);
const HARDWARE: [&str; 3] = ["sys_vendor", "product_name", "product_serial"];

#[derive(Deserialize)]
pub struct Settings {
    ca_fingerprint: String,
    /// The addresses of each director on rail A and rail B.
    pub directors: Vec<[Ipv4Addr; 2]>,
}

impl Settings {
    pub fn read() -> Result<Self> {
        let text = std::fs::read(SETTINGS).with_context(|| format!("cannot read {SETTINGS}"))?;
        let settings = serde_json::from_slice::<Self>(&text).ok().filter(|settings| !settings.directors.is_empty());
        settings.with_context(|| format!("{SETTINGS} is damaged; build the image again"))
    }

    fn connector(&self) -> Result<Connector> {
        let fingerprint = Fingerprint::from_hex(&self.ca_fingerprint).context("the image has no CA fingerprint")?;
        Ok(Connector::new(Trust::Joining(fingerprint))?)
    }

    fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.directors.iter().flatten().map(|address| SocketAddr::from((*address, INTERNAL_PORT)))
    }
}

/// `None`: the machine's key was revoked. All directors are asked, because an operator may call any of them.
pub async fn await_approval(settings: &Settings, machine: &Machine) -> Result<Option<Admission>> {
    let connector = settings.connector()?;
    let request = request(machine)?;
    let key = machine.private_key()?.public().id();
    let mut shown = String::new();
    loop {
        let mut answers: FuturesUnordered<_> =
            settings.addresses().map(|address| ask(address, &connector, &request)).collect();
        let mut problems = Vec::new();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(EnrolResponse { revoked: true, .. }) => return Ok(None),
                Ok(EnrolResponse { admission: Some(admission), .. }) => return Ok(Some(admission)),
                Ok(_) => {}
                Err(problem) => problems.push(problem),
            }
        }
        problems.sort();
        let state = match problems.len() == settings.addresses().count() {
            true => format!("no director accepts this machine's calls:\n  {}", problems.join("\n  ")),
            false => format!("waiting for approval: twinrail server approve NAME --key {key}"),
        };
        if state != shown {
            println!("twinrail: {state}");
            shown = state;
        }
        sleep(ASK_EVERY).await;
    }
}

/// The agent keeps the CAs in `credentials` current, whereas the image's fingerprint is outdated by a rotation.
pub async fn await_revocation(settings: &Settings, machine: &Machine, credentials: &Path) -> Result<()> {
    let request = request(machine)?;
    loop {
        sleep(GUARD_EVERY).await;
        // The agent may be replacing the files.
        let Ok(credentials) = Credentials::read(credentials) else { continue };
        let connector = Connector::new(Trust::Client(credentials.into()))?;
        for address in settings.addresses() {
            match ask(address, &connector, &request).await {
                Ok(answer) if answer.revoked => return Ok(()),
                Ok(_) => break,
                Err(_) => {}
            }
        }
    }
}

async fn ask(address: SocketAddr, connector: &Connector, request: &EnrolRequest) -> Result<EnrolResponse, String> {
    let (_, channel) = connect(address, connector.clone()).await;
    let mut client = JoinServiceClient::new(channel.map_err(|problem| format!("{address}: {problem}"))?);
    let answer = client.enrol(request.clone()).await;
    answer.map(tonic::Response::into_inner).map_err(|status| format!("{address}: {}", status.message()))
}

fn request(machine: &Machine) -> Result<EnrolRequest> {
    let read = |name| std::fs::read_to_string(format!("/sys/class/dmi/id/{name}")).unwrap_or_default();
    Ok(EnrolRequest {
        public_key: machine.private_key()?.public().der(),
        macs: machine.rails.iter().map(|link| link.mac.clone()).collect(),
        hardware: HARDWARE.map(read).join(" ").split_whitespace().collect::<Vec<_>>().join(" "),
    })
}
