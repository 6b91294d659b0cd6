//! A watch on a follower delivers changes in order, whether made through it or the leader. It resumes where it stopped,
//! also after a leader change, or reports that it is too far behind. The command switches to another director when its
//! own loses power, and a director forgets a client that lost power.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};
use tonic_types::StatusExt;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout, api};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::director_service_client::DirectorServiceClient;
use twinrail_proto::grpc::v1::event_service_client::EventServiceClient;
use twinrail_proto::grpc::v1::lan_service_client::LanServiceClient;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;
use twinrail_proto::grpc::v1::watch_response::Content;

use crate::harness::in_lab;
use crate::steps::{join_workers, new_server};

const COMES_WITHIN: Duration = Duration::from_secs(5);
/// What hangs tells nothing, however long one waits.
const TOLD_WITHIN: Duration = Duration::from_secs(30);
const FORGOTTEN_WITHIN: Duration = Duration::from_secs(60);
/// More changes than a director keeps for watchers that come back.
const MANY: usize = 4_200;
const AT_ONCE: usize = 32;

#[test]
fn a_watch_on_a_follower_goes_on_where_it_was_left() -> Result<()> {
    on_a_follower(async |channel, leader| {
        let start = list_lans(&channel).await?.revision;
        let mut live = Watch::start(&channel, start).await?;
        for name in ["one", "two", "three"] {
            create(&channel, name).await?;
        }
        let seen = live.names(3).await?;
        ensure!(seen.names == ["lans/one", "lans/two", "lans/three"], "the watch told {:?}", seen.names);

        // The same from there on, on any director.
        for asked in [&channel, &leader] {
            let rest = Watch::start(asked, seen.revisions[0]).await?.names(2).await?;
            ensure!(rest.names == seen.names[1..], "resumed after the first: {:?}", rest.names);
            ensure!(rest.revisions == seen.revisions[1..], "other revisions: {:?}", rest.revisions);
        }

        create(&leader, "by-the-leader").await?;
        ensure!(live.names(1).await?.names == ["lans/by-the-leader"], "a change through the leader was not told");
        let change = v1::TransferLeadershipRequest::default();
        DirectorServiceClient::new(channel.clone()).transfer_leadership(change).await?;
        create(&leader, "by-the-former-leader").await?;
        ensure!(live.names(1).await?.names == ["lans/by-the-former-leader"], "the watch ended with the leadership");
        Ok(())
    })
}

#[test]
fn the_command_goes_on_with_another_director_when_its_own_loses_power() -> Result<()> {
    in_lab(Layout::with_servers(1).short_timeouts(), |lab| {
        lab.start_cluster()?;
        let leader = lab.any_cli()?.leader()?;
        let watched = lab.layout.another_director(&leader)?;
        // It knows the others from that one.
        let endpoint = lab.endpoint(&watched)?;
        let arguments = ["event", "watch", "--resource", "lans/", "--output", "json", "--endpoint", &endpoint];
        let watch = lab.spawn("s1", "watch", lab.programs.twinrail()?, &arguments)?;
        let told = |names: &[&str]| {
            wait_until(TOLD_WITHIN, "the changes that the command is to tell", || {
                Ok(told(&std::fs::read_to_string(watch.log())?)? == names)
            })
        };
        wait_until(TOLD_WITHIN, "the beginning of the watch", || {
            Ok(std::fs::read_to_string(watch.log())?.contains("started"))
        })?;
        let cli = lab.cli(&leader)?;
        cli.run("lan create one")?;
        told(&["lans/one"])?;
        lab.power_cut(&watched)?;
        cli.run("lan create two")?;
        cli.run("lan create three")?;
        told(&["lans/one", "lans/two", "lans/three"])
    })
}

#[test]
fn a_director_forgets_a_client_without_power() -> Result<()> {
    in_lab(Layout::one_director(2).short_timeouts(), |lab| {
        lab.start_cluster()?;
        let endpoint = lab.endpoint("d1")?;
        let _watch =
            lab.spawn("s2", "watch", lab.programs.twinrail()?, &["event", "watch", "--endpoint", &endpoint])?;
        let connections = |lab: &Lab| -> Result<usize> {
            let listed = lab.namespace("d1")?.script("ss -Hnt state established '( sport = :7400 )'")?;
            Ok(listed.lines().count())
        };
        wait_until(TOLD_WITHIN, "the client's connection", || Ok(connections(lab)? == 1))?;
        lab.power_cut("s2")?;
        wait_until(FORGOTTEN_WITHIN, "the end of the connection", || Ok(connections(lab)? == 0))
    })
}

/// The LANs that a log of the command has, in its order.
fn told(log: &str) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for line in log.lines().filter(|line| line.starts_with('{') && line.ends_with('}')) {
        let message: serde_json::Value = serde_json::from_str(line)?;
        let events = message.pointer("/changes/events").and_then(|it| it.as_array());
        names.extend(events.into_iter().flatten().filter_map(|it| it["resource"].as_str().map(str::to_owned)));
    }
    Ok(names)
}

#[test]
fn a_watch_that_was_left_for_too_long_is_told_so() -> Result<()> {
    on_one_director(async |channel| {
        let old = list_lans(&channel).await?.revision;
        create(&channel, "before").await?;
        change_much(&channel).await?;
        // After a linearizable read, the director has applied every change, and its oldest revision stays the same.
        list_lans(&channel).await?;

        let Err(status) = Watch::open(&channel, old).await else { bail!("events after {old} should be forgotten") };
        ensure!(status.code() == Code::OutOfRange, "the status is {status:?}");
        let details = status.get_error_details();
        let info = details.error_info().context("no ErrorInfo")?;
        ensure!((info.reason.as_str(), info.domain.as_str()) == ("COMPACTED", "twinrail.v1"), "{info:?}");
        let oldest: u64 = info.metadata.get("oldest_revision").context("no oldest_revision")?.parse()?;
        ensure!(oldest > old, "the oldest revision is {oldest}, and {old} was asked for");
        ensure!(Watch::open(&channel, oldest - 1).await.is_err(), "{oldest} is not the oldest to resume from");
        Watch::start(&channel, oldest).await.context("the oldest revision that is said to be there")?;

        // As the error says: list, then watch from the revision of the list.
        let list = list_lans(&channel).await?;
        ensure!(list.lans.iter().any(|lan| lan.name == "lans/before"), "the list lacks a LAN: {:?}", list.lans);
        let mut watch = Watch::start(&channel, list.revision).await?;
        create(&channel, "after").await?;
        ensure!(watch.names(1).await?.names == ["lans/after"], "a change after the list was not told");
        Ok(())
    })
}

async fn list_lans(channel: &Channel) -> Result<v1::ListLansResponse> {
    Ok(LanServiceClient::new(channel.clone()).list_lans(v1::ListLansRequest::default()).await?.into_inner())
}

fn on_one_director(calls: impl AsyncFnOnce(Channel) -> Result<()> + Send) -> Result<()> {
    in_lab(Layout::one_director(0), |lab| {
        lab.start_cluster()?;
        lab.api("d1")?.run(calls)
    })
}

/// Runs calls on channels to a director that does not lead, and to the leader.
fn on_a_follower(calls: impl AsyncFnOnce(Channel, Channel) -> Result<()> + Send) -> Result<()> {
    in_lab(Layout::with_servers(0), |lab| {
        lab.start_cluster()?;
        let leader = lab.any_cli()?.leader()?;
        let follower = lab.layout.another_director(&leader)?;
        let (address, operator) = (lab.api_address(&leader)?, lab.layout.secure.then(|| lab.operator()));
        lab.api(&follower)?.run(async |channel| {
            let leader = api::connect(address, operator.as_deref()).await?;
            calls(channel, leader).await
        })
    })
}

/// A stream of changes of LANs.
struct Watch {
    stream: Streaming<v1::WatchResponse>,
}

/// What a watch told, one entry a change.
#[derive(Default)]
struct Told {
    names: Vec<String>,
    revisions: Vec<u64>,
}

impl Watch {
    async fn open(channel: &Channel, after: u64) -> Result<Self, Status> {
        let request = v1::WatchRequest { after_revision: Some(after), resource_prefixes: vec!["lans/".to_owned()] };
        let stream = EventServiceClient::new(channel.clone()).watch(request).await?.into_inner();
        Ok(Self { stream })
    }

    /// Opens it and reads its first message.
    async fn start(channel: &Channel, after: u64) -> Result<Self> {
        let mut watch = Self::open(channel, after).await?;
        let first = watch.next().await?;
        ensure!(matches!(first.content, Some(Content::Started(_))), "the first message is {first:?}");
        ensure!(first.revision == after, "it starts after {} and not after {after}", first.revision);
        Ok(watch)
    }

    async fn next(&mut self) -> Result<v1::WatchResponse> {
        let message =
            tokio::time::timeout(COMES_WITHIN, self.stream.message()).await.context("nothing more is told")?;
        message?.context("the stream ended")
    }

    /// The next so many changes.
    async fn names(&mut self, count: usize) -> Result<Told> {
        let mut told = Told::default();
        while told.names.len() < count {
            let message = self.next().await?;
            let Some(Content::Changes(changes)) = message.content else { continue };
            for event in changes.events {
                ensure!(told.revisions.last() <= Some(&event.revision), "a revision goes back: {event:?}");
                told.names.push(event.resource);
                told.revisions.push(event.revision);
            }
        }
        Ok(told)
    }
}

async fn create(channel: &Channel, name: &str) -> Result<()> {
    let request = v1::CreateLanRequest { lan_id: name.to_owned(), lan: Some(v1::Lan::default()), ..Default::default() };
    LanServiceClient::new(channel.clone())
        .create_lan(request)
        .await
        .with_context(|| format!("creating {name}"))
        .map(drop)
}

/// Many small changes, of servers so that the LANs of the watches stay what they are.
async fn change_much(channel: &Channel) -> Result<()> {
    let mut workers = JoinSet::new();
    for worker in 0..AT_ONCE {
        workers.spawn(change_server(channel.clone(), format!("busy-{worker}"), MANY / AT_ONCE + 1));
    }
    join_workers(workers).await
}

async fn change_server(channel: Channel, id: String, times: usize) -> Result<()> {
    let mut servers = ServerServiceClient::new(channel);
    servers.create_server(new_server(&id)).await?;
    for number in 1..=times {
        let server =
            v1::Server { name: format!("servers/{id}"), max_adapters: number as u32 % 7 + 1, ..Default::default() };
        servers.update_server(v1::UpdateServerRequest { server: Some(server), ..Default::default() }).await?;
    }
    Ok(())
}
