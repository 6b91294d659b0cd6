//! A script creates many profiles of four vNICs through the API and deploys them, on up to the maximum number of
//! servers. Failover time does not grow in proportion to the adapters that move.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::task::JoinSet;
use tonic::transport::Channel;
use twinrail_lab::scenario::{Scenario, flowed_on, longest_gap_ms};
use twinrail_lab::{Layout, remnants};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::profile_service_client::ProfileServiceClient;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;

use crate::steps::{join_workers, new_server};

const AT_ONCE: usize = 32;
/// Servers that never started: what is bound to them has its homes all the same, and changes them like everything else. One takes
/// one of the profiles, whose devices all have the same names; and there are at most a thousand.
const MOST_DEPLOYED: usize = 990;

#[test]
fn two_hundred_profiles_of_four_vnics() -> Result<()> {
    let _place = remnants::place()?;
    many_profiles(200)
}

#[test]
#[ignore = "takes a minute: `make test-long` runs it"]
fn a_thousand_profiles_of_four_vnics() -> Result<()> {
    let _turn = remnants::turn()?;
    many_profiles(1_000)
}

fn many_profiles(profiles: usize) -> Result<()> {
    Scenario::watched(Layout::with_servers(1).short_timeouts(), &["s1"])?.check(|scenario| {
        let small = lose_home(scenario)?;
        let vnics = (0..4).map(|number| format!("--vnic eth{number},lan=prod,mac-pool=macs")).collect::<Vec<_>>();
        scenario.cli()?.run(&format!("template create four {}", vnics.join(" ")))?;
        let leader = scenario.cli()?.leader()?;
        let start = Instant::now();
        scenario.lab.api(&leader)?.run(async |channel| create_all(channel, profiles).await)?;
        let elapsed = start.elapsed();
        println!(
            "{profiles} profiles of 4 vNICs in {elapsed:.1?}: {:.0} creates/s",
            profiles as f64 / elapsed.as_secs_f64()
        );

        let vnics = scenario.cli()?.vnics()?;
        ensure!(vnics.len() == 4 * profiles + 2, "{} vNICs are there", vnics.len());
        let macs: std::collections::BTreeSet<&String> = vnics.iter().map(|vnic| &vnic.mac).collect();
        ensure!(macs.len() == vnics.len(), "two vNICs have the same MAC");
        let start = Instant::now();
        scenario.lab.api(&leader)?.run(async |channel| deploy_all(channel, profiles.min(MOST_DEPLOYED)).await)?;
        println!("deployed in {:.1?}", start.elapsed());
        let home = scenario.first_home()?;
        let moves = scenario.cli()?.vnics()?.iter().filter(|vnic| vnic.home() == home).count();
        ensure!(moves > profiles, "{home} is the home of {moves} vNICs only");
        let large = lose_home(scenario)?;
        println!(
            "longest gap with 2 vNICs in the cluster {small} ms; with {}, of which {moves} move, {large} ms",
            vnics.len()
        );
        Ok(())
    })
}

/// Fails where the gap grows in proportion to what moves: that would be minutes.
fn lose_home(scenario: &mut Scenario) -> Result<u64> {
    let home = scenario.first_home()?;
    let windows = scenario.lose_director(&home)?;
    scenario.lab.return_director(&home)?;
    flowed_on(&format!("{home} lost"), &windows)?;
    Ok(longest_gap_ms(&windows))
}

async fn deploy_all(channel: Channel, profiles: usize) -> Result<()> {
    let mut client = ServerServiceClient::new(channel.clone());
    for number in 0..profiles {
        let request = new_server(&format!("x{number}"));
        client.create_server(request).await.with_context(|| format!("server x{number} was refused"))?;
    }
    let mut deploying = JoinSet::new();
    for worker in 0..AT_ONCE {
        let mut client = ProfileServiceClient::new(channel.clone());
        deploying.spawn(async move {
            for number in (worker..profiles).step_by(AT_ONCE) {
                let (name, server) = (format!("profiles/p{number}"), format!("servers/x{number}"));
                let request = v1::DeployProfileRequest { name, server, ..Default::default() };
                client.deploy_profile(request).await.with_context(|| format!("profile p{number} was not deployed"))?;
            }
            anyhow::Ok(())
        });
    }
    join_workers(deploying).await
}

async fn create_all(channel: Channel, profiles: usize) -> Result<()> {
    let mut creating = JoinSet::new();
    for worker in 0..AT_ONCE {
        let client = ProfileServiceClient::new(channel.clone());
        creating.spawn(create_share(client, worker, profiles));
    }
    join_workers(creating).await
}

async fn create_share(mut client: ProfileServiceClient<Channel>, worker: usize, profiles: usize) -> Result<()> {
    for number in (worker..profiles).step_by(AT_ONCE) {
        let template = "templates/four".to_owned();
        let request = v1::CreateProfileRequest {
            profile_id: format!("p{number}"),
            profile: Some(v1::Profile { template, ..Default::default() }),
            request_id: format!("create-p{number}"),
            ..Default::default()
        };
        let call = client.create_profile(request);
        let answer = tokio::time::timeout(Duration::from_secs(10), call).await.context("no answer")?;
        answer.with_context(|| format!("profile p{number} was refused"))?;
    }
    Ok(())
}
