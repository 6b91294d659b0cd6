//! `make bench-web`: the web UI during failovers in a small cluster, and beside a stream of changes in a large one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use tokio::task::JoinSet;
use tonic::Status;
use tonic::transport::Channel;
use twinrail_lab::scenario::{deploy_lines, network_lines};
use twinrail_lab::{Lab, Layout};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::profile_service_client::ProfileServiceClient;
use twinrail_proto::grpc::v1::vnic_service_client::VnicServiceClient;

use crate::agents;

/// The machine that runs the browser.
const WORKSTATION: &str = "s2";
const CHANGE_EVERY: Duration = Duration::from_millis(10);
/// Further changes wait, so an overloaded cluster lowers the reported rate.
const MAX_IN_FLIGHT: usize = 256;

pub fn measure_failovers() -> Result<String> {
    Lab::with(Layout::with_servers(2).short_timeouts(), |lab| {
        let cli = lab.start_directors()?;
        lab.start("s1")?;
        cli.wait_until("server show s1", Duration::from_secs(20), |it| it["state"] == "SERVER_STATE_ONLINE")?;
        cli.run_all(network_lines().into_iter().chain(deploy_lines("web-1", "s1")))?;
        lab.run_playwright(WORKSTATION, "bench/failover")
    })
}

pub fn measure_frames(lab: &mut Lab, servers: usize) -> Result<String> {
    let (api, done) = (lab.api(&lab.any_cli()?.leader()?)?, AtomicBool::new(false));
    std::thread::scope(|scope| {
        let changes = scope.spawn(|| api.run(async |channel| Ok(keep_changing(channel, servers, &done).await)));
        let output = lab.run_playwright(WORKSTATION, "bench/frames");
        done.store(true, Ordering::Relaxed);
        let rate = changes.join().map_err(|_| anyhow!("the load generator panicked"))??;
        Ok(format!("{}committed changes per second: {rate:.0}", output?))
    })
}

/// Returns the number of successful changes per second.
async fn keep_changing(channel: Channel, servers: usize, done: &AtomicBool) -> f64 {
    let (start, mut ticks, mut calls) = (Instant::now(), tokio::time::interval(CHANGE_EVERY), JoinSet::new());
    let mut committed = 0;
    for number in (0..).take_while(|_| !done.load(Ordering::Relaxed)) {
        ticks.tick().await;
        calls.spawn(change(channel.clone(), number, servers));
        if calls.len() > MAX_IN_FLIGHT {
            committed += u32::from(matches!(calls.join_next().await, Some(Ok(Ok(())))));
        }
    }
    committed += std::iter::from_fn(|| calls.try_join_next()).filter(|it| matches!(it, Ok(Ok(())))).count() as u32;
    f64::from(committed) / start.elapsed().as_secs_f64()
}

/// Every change sends a whole profile to the browser. One in fifty moves a vNIC, which also adds a failover record.
async fn change(channel: Channel, number: usize, servers: usize) -> Result<(), Status> {
    let profile = |number| format!("profiles/{}", agents::name(number % servers));
    if number.is_multiple_of(50) {
        let (name, director) = (profile(number / 50) + "/vnics/eth0", format!("directors/d{}", number % 3 + 1));
        let request = v1::MoveVnicHomeRequest { name, director, ..Default::default() };
        return VnicServiceClient::new(channel).move_vnic_home(request).await.map(drop);
    }
    let spare_labels = [("change".to_owned(), number.to_string())].into();
    let profile = Some(v1::Profile { name: profile(number), spare_labels, ..Default::default() });
    let request = v1::UpdateProfileRequest { profile, ..Default::default() };
    ProfileServiceClient::new(channel).update_profile(request).await.map(drop)
}
