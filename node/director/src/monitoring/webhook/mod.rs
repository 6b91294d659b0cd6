//! Reports problems, failovers and takeovers to an HTTP receiver. docs/how-to/monitoring.md states the guarantees.
//!
//! ```text
//!   problem list, receipts ── each second ──▶ event ──▶ outbox ── one at a time ──▶ client ──▶ receiver
//! ```
//!
//! The task only reads the director's state, and holds no lock while it waits for the receiver.

mod client;
mod event;
mod outbox;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;
use twinrail_common::clock;
use twinrail_common::config::WebhookConfig;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::store::StateView;

use self::event::Event;
pub use self::event::affected;
use self::outbox::{Outbox, REPLAY_WINDOW};
use crate::reports::handle::Reports;
use crate::reports::problems::write_severity;
use crate::serving::traffic::failovers::NewReceipts;

/// The list of problems changes at this interval.
const INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failure doubles up to this limit.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(30);

pub(crate) async fn notify(reports: Arc<Reports>, state: StateView, cluster: String, config: WebhookConfig) {
    let outbox = Mutex::new(Outbox::new(config.min_severity.map(write_severity).unwrap_or_default()));
    tokio::join!(observe(&reports, &state, &outbox), deliver(&reports, &cluster, &config, &outbox));
}

async fn observe(reports: &Reports, state: &StateView, outbox: &Mutex<Outbox>) {
    let mut receipts = NewReceipts::since(clock::unix_millis().saturating_sub(REPLAY_WINDOW.as_millis() as u64));
    let mut ticks = clock::every(INTERVAL);
    loop {
        ticks.tick().await;
        let now = clock::both();
        let mut outbox = outbox.lock();
        for event in receipts.take(&state.read()).into_iter().filter_map(|receipt| Event::of_receipt(receipt)) {
            outbox.push(event, now.moment);
        }
        let list = reports.monitor.list(&state.read(), true);
        outbox.observe(&list, reports.monitor.is_leading(), now);
        reports
            .monitor
            .set_webhook_error(outbox.problem(now.moment).map(|cause| format!("the webhook failed: {cause}")));
        let dropped = outbox.take_dropped();
        if dropped > 0 {
            tracing::warn!(dropped, "the webhook's queue is full: dropped the oldest events");
        }
    }
}

async fn deliver(reports: &Reports, cluster: &str, config: &WebhookConfig, outbox: &Mutex<Outbox>) {
    let mut pause = INTERVAL;
    loop {
        let Some(event) = outbox.lock().next().cloned() else {
            sleep(INTERVAL).await;
            continue;
        };
        let error = client::post(config, event.body(cluster, &reports.own)).await.err();
        let will_retry = error.as_ref().is_some_and(|error| !error.is_permanent());
        if let Some(error) = &error {
            tracing::warn!(event = event.id, %error, will_retry, "cannot deliver an event to the webhook");
        }
        // A receiver that rejects every `problem.cleared` must not reopen the webhook's own problem forever.
        let error = error.filter(|_| will_retry || !event.clears(Reason::WebhookFailed));
        outbox.lock().last_error = error.map(|error| error.to_string());
        if will_retry {
            sleep(pause).await;
            pause = MAX_RETRY_PAUSE.min(2 * pause);
        } else {
            outbox.lock().remove(&event.id);
            pause = INTERVAL;
        }
    }
}
