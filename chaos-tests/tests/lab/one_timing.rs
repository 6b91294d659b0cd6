//! All machines use one timing: a longer lease in one director's file is ignored, and a change of the timing applies to
//! all machines while traffic flows.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tonic::transport::Channel;
use twinrail_lab::cluster::{APPEARS_WITHIN, ELECTS_WITHIN};
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{AFTERMATH, RETURNS_WITHIN, flowed_on};
use twinrail_lab::{Layout, setting};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::cluster_service_client::ClusterServiceClient;

use crate::harness::{in_lab, with_traffic};

#[test]
fn a_longer_lease_in_one_file_gives_no_mac_to_two_servers() -> Result<()> {
    with_traffic(Layout::with_servers(2).short_timeouts(), &["s1"], |scenario| {
        let names = scenario.lab.layout.director_names();
        let leader = scenario.cli()?.leader()?;
        let odd = scenario.lab.layout.another_director(&leader)?;
        scenario.lab.stop(&odd)?;
        scenario.lab.start_with(&odd, |file| {
            let timing =
                file.get_mut("timing").and_then(toml::Value::as_table_mut).expect("the lab's files have a timing");
            timing.insert("lease_ms".into(), 30_000.into());
        })?;
        let cli = scenario.lab.cli(&leader)?;
        cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(&odd))?;
        for watched in &scenario.watched {
            // Refused as long as it has only just come back.
            let line = format!("vnic move {} --to {odd}", watched.card.short_name());
            cli.run_past_refusal(&line, "cannot be moved there", RETURNS_WITHIN)?;
        }
        cli.wait_for_homes(APPEARS_WITHIN)?;
        scenario.wait_for_answers()?;

        // It goes on carrying for the old server, for as long as its lease lets it.
        let others: Vec<&str> = names.iter().filter(|name| **name != odd).map(String::as_str).chain(["s2"]).collect();
        scenario.lab.partition(&[&odd, "s1"], &others)?;
        cli.run("profile move web-1 --server s2")?;
        scenario.lab.wait_for_device("s2", "eth0")?;
        scenario.lab.dhcp("s2", "eth0")?;
        std::thread::sleep(AFTERMATH);
        scenario.lab.check_flights()?;
        let shown = scenario.lab.cli(&odd)?.run(&format!("--stale director show {odd}"))?;
        ensure!(shown.contains("[timing] in its configuration"), "the file is not told of: {shown}");
        Ok(())
    })
}

#[test]
fn the_timing_changes_for_all_while_traffic_flows() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let (cli, homes) = (scenario.cli()?, scenario.homes()?);
        let from = clock::now();
        let in_files =
            |key| format!("0.{:03}s", setting::Timeouts::Short.settings()[key].as_integer().expect("milliseconds"));
        let (hello, lost) = (in_files("hello_interval_ms"), in_files("director_lost_after_ms"));
        for (hello, lost, lease) in [("0.100s", "0.800s", "8s"), (&hello, &lost, "2.400s")] {
            // What was before is heeded for ten seconds: the second change comes when the first holds alone.
            std::thread::sleep(Duration::from_secs(if lease == "8s" { 0 } else { 12 }));
            cli.run(&format!("cluster update --hello-interval {hello} --director-lost-after {lost} --lease {lease}"))?;
            for director in scenario.lab.layout.director_names() {
                let follows = |cluster: &Value| {
                    let timing = &cluster["timing"];
                    timing["helloInterval"] == hello && timing["directorLostAfter"] == lost && timing["lease"] == lease
                };
                scenario.lab.cli(&director)?.wait_until("cluster show", ELECTS_WITHIN, follows)?;
            }
            // Its file has the second timing.
            let differs = |server: &Value| server["problems"].to_string().contains("[timing]") == (lease == "8s");
            cli.wait_until("server show s1", ELECTS_WITHIN, differs)?;
        }
        std::thread::sleep(2 * AFTERMATH);
        cli.must_fail("cluster update --lease 1s", "at least ten times")?;
        flowed_on("changes of the timing", &scenario.windows(from)?)?;
        let after = scenario.homes()?;
        ensure!(after == homes, "homes changed from {homes:?} to {after:?}");
        scenario.lab.check_flights().map(drop)
    })
}

/// The follower has not yet applied the change to 3 s, so in its own state the change back to 10 s looks like no change.
#[test]
fn an_update_through_a_lagging_follower_is_not_lost() -> Result<()> {
    in_lab(Layout::default().short_timeouts(), |lab| {
        let leader = lab.start_directors()?.leader()?;
        let follower = lab.layout.another_director(&leader)?;
        let at_leader = lab.api(&leader)?;
        lab.api(&follower)?.run(async |at_follower| {
            for _ in 0..5 {
                lab.pause(&follower)?;
                at_leader.run(async |channel| set_server_lost_after(channel, 3).await)?;
                let (updated, resumed) = tokio::join!(set_server_lost_after(at_follower.clone(), 10), async {
                    // Let the request reach the follower's socket first.
                    tokio::time::sleep(Duration::from_millis(5)).await;
                    lab.resume(&follower)
                });
                resumed.and(updated)?;
            }
            Ok(())
        })
    })
}

async fn set_server_lost_after(channel: Channel, seconds: i64) -> Result<()> {
    let server_lost_after = Some(prost_types::Duration { seconds, nanos: 0 });
    let request = v1::UpdateClusterRequest {
        cluster: Some(v1::Cluster { server_lost_after, ..Default::default() }),
        update_mask: Some(prost_types::FieldMask { paths: vec!["server_lost_after".to_owned()] }),
        ..Default::default()
    };
    let response = ClusterServiceClient::new(channel).update_cluster(request).await?.into_inner();
    let stored = response.cluster.context("the response has no cluster")?.server_lost_after;
    ensure!(stored == server_lost_after, "server_lost_after was set to {seconds} s, but is {stored:?}");
    Ok(())
}
