//! Polls each director's list of problems on the director's own machine, so that one that is cut off is covered too.
//! Like an operator, each poller receives pages, and acknowledges a problem now and then.

use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Result, anyhow};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use tonic::transport::Channel;
use twinrail_lab::Lab;
use twinrail_lab::measure::clock::{self, Nanos};
use twinrail_proto::grpc::v1::problem_service_client::ProblemServiceClient;
use twinrail_proto::grpc::v1::{AcknowledgeProblemRequest, ClusterProblem, ListProblemsRequest, ProblemList, Severity};

use super::pager::Pager;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(2);
/// With three directors, an outage is acknowledged after about five seconds.
const ACKNOWLEDGES_ONE_IN: u32 = 30;

/// One response.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    pub director: String,
    pub requested: Nanos,
    pub received: Nanos,
    /// The director has answered every request since this time.
    pub answering_since: Nanos,
    pub list: ProblemList,
    /// See `Pager::alerting_profiles`. It is read only if the list has a critical problem.
    pub alerting: Option<Vec<String>>,
    /// The events that the director has sent to the webhook since its previous response.
    pub events: Vec<Value>,
    /// The problem that the poller has tried to acknowledge since the previous response.
    pub acknowledged: Option<String>,
}

pub(super) struct ProblemPollers {
    /// The threads end when this is dropped.
    running: Arc<()>,
    threads: Vec<JoinHandle<Result<Vec<Listing>>>>,
}

impl ProblemPollers {
    pub fn start(lab: &Lab, seed: u64) -> Result<Self> {
        let running = Arc::new(());
        let mut threads = Vec::new();
        let mut seeds = SmallRng::seed_from_u64(seed);
        for director in lab.layout.director_names() {
            let api = lab.api(&director)?;
            let running = Arc::downgrade(&running);
            let pager = Pager::start(lab.namespace(&director)?)?;
            let random = SmallRng::from_rng(&mut seeds);
            threads.push(thread::spawn(move || {
                api.run(async |channel| Ok(poll(channel, &director, &pager, random, &running).await))
            }));
        }
        Ok(Self { running, threads })
    }

    /// Returns the responses in the order of their requests.
    pub fn finish(self) -> Result<Vec<Listing>> {
        drop(self.running);
        let mut listings = Vec::new();
        for thread in self.threads {
            listings.extend(thread.join().map_err(|_| anyhow!("a poller of problems panicked"))??);
        }
        listings.sort_by_key(|listing| listing.requested);
        Ok(listings)
    }
}

async fn poll(
    channel: Channel,
    director: &str,
    pager: &Pager,
    mut random: SmallRng,
    running: &Weak<()>,
) -> Vec<Listing> {
    let mut client = ProblemServiceClient::new(channel);
    let mut listings = Vec::new();
    let mut answering_since = clock::now();
    let mut acknowledged = None;
    while running.strong_count() > 0 {
        let requested = clock::now();
        let response = tokio::time::timeout(TIMEOUT, client.list_problems(ListProblemsRequest::default())).await;
        if let Ok(Ok(response)) = response {
            let list = response.into_inner();
            let is_critical = |problem: &ClusterProblem| problem.severity() == Severity::Critical;
            let alerting = list.problems.iter().any(is_critical).then(|| pager.alerting_profiles()).flatten();
            let is_due = list.incomplete.is_empty() && random.random_ratio(1, ACKNOWLEDGES_ONE_IN);
            let chosen = list.problems.choose(&mut random).filter(|_| is_due).map(|problem| problem.name.clone());
            listings.push(Listing {
                director: director.to_owned(),
                requested,
                received: clock::now(),
                answering_since,
                list,
                alerting,
                events: pager.events(),
                acknowledged: std::mem::replace(&mut acknowledged, chosen.clone()),
            });
            if let Some(name) = chosen {
                let request = AcknowledgeProblemRequest { name, ..Default::default() };
                _ = tokio::time::timeout(POLL_INTERVAL, client.acknowledge_problem(request)).await;
            }
        } else {
            answering_since = clock::now();
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    listings
}
