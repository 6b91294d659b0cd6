//! `make bench-api`: committed writes per second through the public API of three directors, beside three etcd
//! processes. Both use the same machine, run, disk, rails and load generator. No agents run, because etcd has no
//! agents.
//!
//! etcd puts values of 256 bytes. Our cluster has 300 deployed profiles, and each client repeats four writes: it updates a
//! deployed profile, updates a template of at least 256 bytes, and creates and deletes a profile.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use prost::Message;
use prost_types::FieldMask;
use tokio::runtime::{Builder, Runtime};
use tonic::transport::Channel;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::profile_service_client::ProfileServiceClient;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;
use twinrail_proto::grpc::v1::template_service_client::TemplateServiceClient;

use super::Sides;
use super::load::{LoadReport, closed_loop};
use super::table::{ratio, table};
use crate::api;
use crate::baseline::etcd::{EtcdClient, EtcdCluster};
use crate::measure::clock::{milliseconds, nanos};
use crate::scenario::network_lines;
use crate::{Cli, Lab, Layout};

const CLIENTS: [usize; 3] = [1, 64, 256];
/// What each write carries at least.
const VALUE: usize = 256;
const SERVERS: usize = 30;
const PROFILES: usize = 300;
/// The machine from which the load comes: it is on the rails.
const LOAD_MACHINE: &str = "s1";

pub fn run(sides: Sides) -> Result<()> {
    println!("Committed API writes on three machines, with {PROFILES} deployed profiles; etcd puts {VALUE} bytes");
    let etcd = if sides.others { Some(measure_etcd()?) } else { None };
    let twinrail = if sides.twinrail { Some(measure_twinrail()?) } else { None };
    let mut out =
        table(&["clients", "etcd writes/s", "p50 ms", "p99 ms", "twinrail writes/s", "p50 ms", "p99 ms", "ratio"]);
    for (index, clients) in CLIENTS.iter().enumerate() {
        let theirs = etcd.as_ref().map(|reports| reports[index]);
        let own = twinrail.as_ref().map(|reports| reports[index]);
        let mut row = vec![clients.to_string()];
        row.extend(columns(theirs));
        row.extend(columns(own));
        let per_second = |report: Option<LoadReport>| report.map_or(0.0, |report| report.per_second);
        row.push(ratio(per_second(own), per_second(theirs)));
        out.add_row(row);
    }
    println!("{out}");
    Ok(())
}

fn columns(report: Option<LoadReport>) -> [String; 3] {
    let latency = |time: Duration| format!("{:.1}", milliseconds(nanos(time)));
    match report {
        Some(report) => [format!("{:.0}", report.per_second), latency(report.p50), latency(report.p99)],
        None => std::array::from_fn(|_| "-".to_owned()),
    }
}

/// Each round starts at another member. Otherwise a single client's result would depend on which member is the leader.
fn medians(measure: impl Fn(Range<usize>) -> Result<LoadReport>) -> Result<Vec<LoadReport>> {
    let median = |clients| {
        let mut rounds = (0..3).map(|first| measure(first..first + clients)).collect::<Result<Vec<_>>>()?;
        rounds.sort_by(|a, b| a.per_second.total_cmp(&b.per_second));
        Ok(rounds[1])
    };
    CLIENTS.into_iter().map(median).collect()
}

fn measure_etcd() -> Result<Vec<LoadReport>> {
    Lab::with(Layout::default(), |lab| {
        let cluster = EtcdCluster::start(lab)?;
        let namespace = lab.namespace(LOAD_MACHINE)?;
        medians(|clients| namespace.run(|| measure_puts(&cluster, clients)))
    })
}

fn measure_puts(cluster: &EtcdCluster, clients: Range<usize>) -> Result<LoadReport> {
    let runtime = runtime()?;
    let connected: Vec<EtcdClient> =
        clients.map(|index| runtime.block_on(cluster.client(index))).collect::<Result<_>>()?;
    let writer = |(index, mut client): (usize, EtcdClient)| {
        async move |_: u64| client.put(format!("bench/{index}").into_bytes(), vec![b'x'; VALUE]).await
    };
    closed_loop(connected.into_iter().enumerate().map(writer).collect(), &runtime)
}

fn measure_twinrail() -> Result<Vec<LoadReport>> {
    Lab::with(Layout::default(), |lab| {
        let cli = lab.start_directors()?;
        let names = lab.layout.director_names();
        let endpoints = names.iter().map(|name| lab.api_address(name)).collect::<Result<Vec<_>>>()?;
        let user = lab.layout.secure.then(|| lab.create_user(&names[0], "bench", "server-admin")).transpose()?;
        let namespace = lab.namespace(LOAD_MACHINE)?;
        namespace.run(|| runtime()?.block_on(register_servers(endpoints[0], user.as_deref())))?;
        deploy_profiles(lab, &cli)?;
        medians(|clients| namespace.run(|| measure_writes(&endpoints, user.as_deref(), clients)))
    })
}

/// No machines answer at their addresses.
async fn register_servers(endpoint: SocketAddr, user: Option<&Path>) -> Result<()> {
    let mut client = ServerServiceClient::new(api::connect(endpoint, user).await?);
    for number in 0..SERVERS {
        let [a, b] = [1, 2].map(|rail| format!("10.71.{rail}.{}", 200 + number));
        let server = Some(v1::Server { rails: Some(v1::RailAddresses { a, b }), ..Default::default() });
        let request = v1::CreateServerRequest { server_id: format!("x{number}"), server, ..Default::default() };
        client.create_server(request).await.context("could not create a server")?;
    }
    Ok(())
}

fn deploy_profiles(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run_all(network_lines())?;
    let profile = |number| {
        format!("[profile.p{number}]\nvnic.e{number} = {{ lan = 'prod' }}\ndeploy_to = 'x{}'\n", number % SERVERS)
    };
    let file = lab.run_dir().join("bench.toml");
    std::fs::write(&file, (0..PROFILES).map(profile).collect::<String>())
        .context("could not write the cluster file")?;
    cli.run(&format!("apply -f {}", file.display())).map(drop)
}

/// Every client changes resources of its own, through one of the directors in turn.
fn measure_writes(endpoints: &[SocketAddr], user: Option<&Path>, clients: Range<usize>) -> Result<LoadReport> {
    let runtime = runtime()?;
    let connect = |index: usize| runtime.block_on(Writer::connect(endpoints[index % endpoints.len()], user, index));
    let writers: Vec<Writer> = clients.map(connect).collect::<Result<_>>()?;
    let repeat =
        |mut writer: Writer| async move |number: u64| writer.write(number).await.context("a write was rejected");
    closed_loop(writers.into_iter().map(repeat).collect(), &runtime)
}

struct Writer {
    index: usize,
    profiles: ProfileServiceClient<Channel>,
    templates: TemplateServiceClient<Channel>,
}

impl Writer {
    /// An earlier round may have ended after any write, so this one creates its template again.
    async fn connect(endpoint: SocketAddr, user: Option<&Path>, index: usize) -> Result<Self> {
        let channel = api::connect(endpoint, user).await?;
        let (profiles, templates) = (ProfileServiceClient::new(channel.clone()), TemplateServiceClient::new(channel));
        let mut writer = Self { index, profiles, templates };
        let first = template(index, 1_400);
        let deletion = v1::DeleteTemplateRequest { name: first.name.clone(), ..Default::default() };
        for deleted in [writer.delete_profile().await, writer.templates.delete_template(deletion).await.map(drop)] {
            deleted.or_else(|status| if status.code() == tonic::Code::NotFound { Ok(()) } else { Err(status) })?;
        }
        let template_id = format!("bench-{index}");
        let creation = v1::CreateTemplateRequest { template_id, template: Some(first), ..Default::default() };
        writer.templates.create_template(creation).await.context("could not create a template")?;
        Ok(writer)
    }

    /// Each write changes something.
    async fn write(&mut self, number: u64) -> Result<(), tonic::Status> {
        let index = self.index;
        match number % 4 {
            0 => {
                let (name, description) = (format!("profiles/p{index}"), format!("{:?}", SystemTime::now()));
                let request = v1::UpdateProfileRequest {
                    profile: Some(v1::Profile { name, description, ..Default::default() }),
                    update_mask: Some(FieldMask { paths: vec!["description".to_owned()] }),
                    ..Default::default()
                };
                self.profiles.update_profile(request).await.map(drop)
            }
            1 => {
                let template = Some(template(index, if number % 8 == 1 { 1_401 } else { 1_400 }));
                self.templates
                    .update_template(v1::UpdateTemplateRequest { template, ..Default::default() })
                    .await
                    .map(drop)
            }
            2 => {
                let profile = Some(v1::Profile { template: "templates/web".to_owned(), ..Default::default() });
                let request =
                    v1::CreateProfileRequest { profile_id: format!("new-{index}"), profile, ..Default::default() };
                self.profiles.create_profile(request).await.map(drop)
            }
            _ => self.delete_profile().await,
        }
    }

    async fn delete_profile(&mut self) -> Result<(), tonic::Status> {
        let request = v1::DeleteProfileRequest { name: format!("profiles/new-{}", self.index), ..Default::default() };
        self.profiles.delete_profile(request).await.map(drop)
    }
}

/// As many vNICs as it takes to be as long as etcd's value.
fn template(index: usize, mtu: u32) -> v1::Template {
    let mut template = v1::Template {
        name: format!("templates/bench-{index}"),
        mode: v1::TemplateMode::Initial.into(),
        ..Default::default()
    };
    for number in 0.. {
        if template.encoded_len() >= VALUE {
            break;
        }
        let vnic = v1::VnicTemplate {
            lan: "lans/prod".to_owned(),
            mac_pool: "pools/macs".to_owned(),
            mtu: Some(mtu),
            ..Default::default()
        };
        template.vnics.insert(format!("eth{number}"), vnic);
    }
    template
}

fn runtime() -> Result<Runtime> {
    Builder::new_current_thread().enable_all().build().context("could not start a runtime")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_write_is_not_smaller_than_theirs() {
        let length = template(0, 1_500).encoded_len();
        assert!((VALUE..2 * VALUE).contains(&length), "{length}");
    }
}
