//! Polls each director's list of problems on the director's own machine, so that one that is cut off is covered too.

use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Result, anyhow};
use tonic::transport::Channel;
use twinrail_lab::Lab;
use twinrail_lab::measure::clock::{self, Nanos};
use twinrail_proto::grpc::v1::problem_service_client::ProblemServiceClient;
use twinrail_proto::grpc::v1::{ListProblemsRequest, ProblemList};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(2);

/// One response.
#[derive(Clone, Debug)]
pub struct Listing {
    pub director: String,
    pub requested: Nanos,
    pub received: Nanos,
    /// The director has answered every request since this time.
    pub answering_since: Nanos,
    pub list: ProblemList,
}

pub(super) struct ProblemPollers {
    /// The threads end when this is dropped.
    running: Arc<()>,
    threads: Vec<JoinHandle<Result<Vec<Listing>>>>,
}

impl ProblemPollers {
    pub fn start(lab: &Lab) -> Result<Self> {
        let running = Arc::new(());
        let mut threads = Vec::new();
        for director in lab.layout.director_names() {
            let api = lab.api(&director)?;
            let running = Arc::downgrade(&running);
            threads.push(thread::spawn(move || api.run(async |channel| Ok(poll(channel, &director, &running).await))));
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

async fn poll(channel: Channel, director: &str, running: &Weak<()>) -> Vec<Listing> {
    let mut client = ProblemServiceClient::new(channel);
    let mut listings = Vec::new();
    let mut answering_since = clock::now();
    while running.strong_count() > 0 {
        let requested = clock::now();
        let response = tokio::time::timeout(TIMEOUT, client.list_problems(ListProblemsRequest::default())).await;
        let received = clock::now();
        if let Ok(Ok(response)) = response {
            let list = response.into_inner();
            listings.push(Listing { director: director.to_owned(), requested, received, answering_since, list });
        } else {
            answering_since = received;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    listings
}
